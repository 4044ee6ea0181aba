/** Holds the keeper of a process, and under `next dev` gets it from the application's route. */
import { AsyncLocalStorage } from 'node:async_hooks'
import { setTimeout as sleep } from 'node:timers/promises'
import { InvalidOptionError } from '../../core/wire/index.ts'
import type { KeptOptions } from './kept-options.ts'
import { NodeKeeper } from './node-keeper.ts'
import { ownServer, statusAt } from './own-server.ts'

/** Next.js evaluates the application's module once for each bundle, and again after each edit. */
const KEEPER = Symbol.for('mpreg.next-node')
const STARTER = Symbol.for('mpreg.next-node.starter')
const holder = globalThis as {
  [KEEPER]?: NodeKeeper
  [STARTER]?: (options: KeptOptions) => NodeKeeper
}

const START_HEADER = 'mpreg-start'
const RETRY_MS = 1_000
/** Next.js logs the error again at each attempt, so the wait doubles, up to this. */
const RETRY_MS_MAX = 15_000

/** Returns the process's keeper, and gives it these options. */
export function keeperWith(options: KeptOptions): NodeKeeper {
  holder[KEEPER]?.reload(options)
  holder[KEEPER] ??= holder[STARTER]?.(options) ?? new NodeKeeper(options)
  return holder[KEEPER]
}

/**
 * Starts the node under `next dev`, by requesting the route of `mpreg.handlers` until it compiles.
 * Call it in `instrumentation.ts`. Next.js compiles the imports of that file only once, so a syntax
 * error in one of them would end the server, or fail every page even after its correction.
 * @param path The path of the route, including any `basePath`.
 * @throws {InvalidOptionError} If the path does not begin with one slash.
 */
export function startThroughRoute(path: string): void {
  if (typeof path !== 'string' || !/^\/(?!\/)/.test(path))
    throw new InvalidOptionError("startThroughRoute needs the route's path, such as '/mpreg'")
  // The keeper is created inside a request, whose context its jobs must not inherit.
  holder[STARTER] = AsyncLocalStorage.bind((options: KeptOptions) => {
    const keeper = new NodeKeeper(options)
    keeper.start()
    return keeper
  })
  holder[KEEPER]?.start()
  loadRoute(`${path.replace(/\/$/, '')}/start`).catch(({ message }: Error) => {
    console.error(
      `mpreg: the node starts only with the first page that imports it, because the request GET ${path}/start ${message}. Check that the path in instrumentation.ts includes any basePath, and that no middleware, rewrite or redirect takes that request`,
    )
  })
}

/** The request has done its job by loading the route, so it needs no login and no node. */
export function isStartRequest(request: Request): boolean {
  return holder[STARTER] !== undefined && request.headers.has(START_HEADER)
}

async function loadRoute(path: string): Promise<void> {
  const server = ownServer()
  if (server === undefined) throw new Error('has no known server')
  for (let waitMs = RETRY_MS; !holder[KEEPER]; waitMs = Math.min(2 * waitMs, RETRY_MS_MAX)) {
    const status = await statusAt(server, path, { [START_HEADER]: '1' }).catch((cause: unknown) => {
      throw new Error(`did not reach port ${server.port} of ${server.host}`, { cause })
    })
    if (holder[KEEPER]) return
    // With the option trailingSlash, Next.js redirects before it loads the route.
    if (status === 308 && !path.endsWith('/')) return loadRoute(`${path}/`)
    if (status < 500) throw new Error(`was answered with ${status}`)
    await sleep(waitMs, undefined, { ref: false })
  }
}

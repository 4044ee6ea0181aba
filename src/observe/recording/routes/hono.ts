/**
 * Learns the patterns and errors of Hono's routes. Hono publishes nothing, and its context cannot
 * be reached from the request, so the getter of `context.req` is wrapped. Hono uses that getter for
 * all middleware, and a handler needs it to read a parameter. Any other request is named by its
 * path.
 */
import { describeThrown, type LogScope, type Patch } from '../../../core/base/index.ts'
import type { ServedRequest, ServedRequests } from './served-request.ts'

const { existsSync, realpathSync } = process.getBuiltinModule('node:fs')
const { createRequire } = process.getBuiltinModule('node:module')
const { join } = process.getBuiltinModule('node:path')

interface HonoContext {
  readonly env?: { readonly incoming?: unknown } | null
  readonly error?: unknown
}

interface HonoRoute {
  readonly method: string
  readonly path: string
  readonly handler: { readonly length: number }
}

type MatchResult = readonly [matches: readonly (readonly [readonly [unknown, HonoRoute?]])[]]

/** Hono 4 has one build for `import` and one for `require`. */
const CONTEXT_FILES = ['dist/context.js', 'dist/cjs/context.js']

export function watchHono(patch: Patch, requests: ServedRequests, log: LogScope): void {
  let prototypes: Iterable<object> = []
  try {
    prototypes = contextPrototypes()
  } catch (error) {
    // The application may have Hono in its folder without using it, so this is no failure.
    if (log.debugOn) log.debug(`Hono's routes are named by path: ${describeThrown(error).message}`)
  }
  for (const prototype of prototypes) wrapGetter(patch, prototype, requests)
}

/** Returns the error that a handler or middleware of Hono has thrown, if there is one. */
export function honoError({ memo }: ServedRequest): unknown {
  return (memo as HonoContext | undefined)?.error
}

/** Looks where the application's entry file and its working directory would find Hono. */
function contextPrototypes(): Set<object> {
  const [, entry = ''] = process.argv
  const origins = [...(existsSync(entry) ? [realpathSync(entry)] : []), join(process.cwd(), '_')]
  const prototypes = origins.flatMap((origin) => {
    const load = createRequire(origin)
    const folders = (load.resolve.paths('hono') ?? []).map((modules) => join(modules, 'hono'))
    const folder = folders.find((one) => existsSync(one))
    const files = folder === undefined ? [] : CONTEXT_FILES.map((file) => join(folder, file))
    return files.filter((file) => existsSync(file)).map((file) => load(file).Context.prototype)
  })
  return new Set(prototypes)
}

function wrapGetter(patch: Patch, prototype: object, requests: ServedRequests): void {
  const read = Object.getOwnPropertyDescriptor(prototype, 'req')?.get
  if (read === undefined) return
  function get(this: HonoContext): object {
    const request: object = read?.call(this)
    try {
      const served = requests.get(this.env?.incoming)
      if (served === undefined || served.memo === this) return request
      served.memo = this
      const pattern = patternOf(request)
      if (pattern !== undefined) served.matched(pattern)
    } catch (error) {
      patch.failed(error)
    }
    return request
  }
  patch.replace(prototype, 'req', { get })
}

/** The result of the router is behind a symbol. By Hono's convention, middleware takes `next`. */
function patternOf(request: object): string | undefined {
  const [key] = Object.getOwnPropertySymbols(Object.getPrototypeOf(request))
  const result: MatchResult | undefined = key && Reflect.get(request, key)
  if (!Array.isArray(result?.[0])) return undefined
  const routes = result[0].flatMap((match) => match?.[0]?.[1] ?? []) as HonoRoute[]
  const route =
    routes.find(({ handler }) => handler?.length < 2) ??
    routes.find(({ method }) => method !== 'ALL')
  return typeof route?.path === 'string' ? route.path : undefined
}

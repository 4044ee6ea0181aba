/** Remembers the routes whose requests may have failed unnoticed, and says once what to do. */
import { type Env, isOpenTelemetryRegistered } from '../../../core/base/index.ts'
import { type UncheckedRoute, uncheckedRouteText } from '../../../core/telemetry/index.ts'

const { createRequire } = process.getBuiltinModule('node:module')

const ROUTES_MAX = 20
const REMEMBERED_MS = 300_000
const EXECUTOR_FILE = /[\\/]graphql[\\/]execution[\\/]execute\.js$/

export class UncheckedRoutes {
  readonly #env: Env
  readonly #routes = new Map<string, { readonly route: UncheckedRoute; seenMs: number }>()
  readonly #logged = new Set<string>()

  constructor(env: Env) {
    this.#env = env
  }

  /** @param isNamed Whether spans have named the request's GraphQL operation. */
  note(name: string, protocol: string, isNamed: boolean): void {
    const seenMs = this.#env.clock.monotonic()
    const known = this.#routes.get(name)
    if (known !== undefined) {
      known.seenMs = seenMs
      return
    }
    if (this.list().length >= ROUTES_MAX) return
    const route = { name, protocol, reason: reasonOf(protocol, isNamed) }
    this.#routes.set(name, { route, seenMs })
    if (this.#logged.has(route.reason)) return
    this.#logged.add(route.reason)
    const { remedy, summary } = uncheckedRouteText(route)
    this.#env.log.scope('server').warn(`${summary} ${remedy}`)
  }

  list(): UncheckedRoute[] {
    const nowMs = this.#env.clock.monotonic()
    for (const [name, { seenMs }] of this.#routes)
      if (nowMs - seenMs > REMEMBERED_MS) this.#routes.delete(name)
    return [...this.#routes.values()].map(({ route }) => route)
  }
}

function reasonOf(protocol: string, isNamed: boolean): string {
  if (protocol !== 'GraphQL' || isNamed) return 'unreadable'
  return isOpenTelemetryRegistered() && isGraphqlInstrumented() ? 'no_spans' : 'not_instrumented'
}

/** OpenTelemetry marks the functions that it has wrapped. */
function isGraphqlInstrumented(): boolean {
  const { cache } = createRequire(process.execPath)
  return Object.keys(cache).some(
    (file) => EXECUTOR_FILE.test(file) && cache[file]?.exports?.execute?.__wrapped === true,
  )
}

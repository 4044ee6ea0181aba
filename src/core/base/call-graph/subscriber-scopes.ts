/**
 * Makes a topic the `caller` of the work that a subscriber in this process starts, and gives that
 * work the trace id of the publication.
 */
import type { Clock, Env } from '../env.ts'
import { isThenable } from '../thenable.ts'
import { callerLabel } from './caller-label.ts'
import type { NestedWork } from './nested-work.ts'
import { depthIn } from './trace-chains.ts'
import { traceIdIn } from './trace-ids.ts'
import { closeScope, runInScope, type WorkScope, WorkSite } from './work-scope.ts'

interface Publication {
  readonly headers: Readonly<Record<string, unknown>> | null
}

const SITES_MAX = 1_000

/** Each subscription has its own, because a site learns how one handler behaves. */
export class SubscriberScopes {
  readonly #env: Env
  readonly #sites = new Map<string, WorkSite>()

  constructor(env: Env) {
    this.#env = env
  }

  /** @param topic The name under which the topic is measured. */
  run(topic: string, handle: () => unknown, message?: Publication): unknown {
    const scope = new SubscriberScope(this.#env.clock, message)
    let pending: Promise<unknown> | undefined
    try {
      const result = runInScope(scope, this.#siteOf(topic), handle)
      if (isThenable(result) && (scope.isFollowed || scope.nested))
        pending = Promise.resolve(result).then(
          () => closeScope(scope, true),
          (error) => {
            closeScope(scope)
            throw error
          },
        )
      return pending ?? result
    } finally {
      if (pending === undefined) closeScope(scope)
    }
  }

  #siteOf(name: string): WorkSite {
    let site = this.#sites.get(name)
    if (site === undefined) {
      if (this.#sites.size >= SITES_MAX) this.#sites.clear()
      site = new WorkSite(callerLabel({ kind: 'publication', name }), this.#env)
      this.#sites.set(name, site)
    }
    return site
  }
}

class SubscriberScope implements WorkScope {
  site: WorkSite | undefined = undefined
  nested: NestedWork | undefined = undefined
  isFollowed = false
  readonly startedMs: number
  readonly #clock: Clock
  readonly #message: Publication | undefined
  /** A node parses the headers at each reading, and most subscribers start no work. */
  #headers: Publication['headers'] | undefined

  constructor(clock: Clock, message: Publication | undefined) {
    this.#clock = clock
    this.#message = message
    this.startedMs = clock.monotonic()
  }

  get traceKey(): string | undefined {
    this.#headers ??= this.#message?.headers
    return traceIdIn(this.#headers?.traceparent)
  }

  get traceDepth(): number | undefined {
    if (this.traceKey === undefined) return undefined
    const tracestate = this.#headers?.tracestate
    return depthIn(typeof tracestate === 'string' ? tracestate : undefined) ?? 1
  }

  now(): number {
    return this.#clock.monotonic()
  }
}

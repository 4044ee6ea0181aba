/** Makes a topic the `caller` of the work that a subscriber in this process starts. */
import {
  callerLabel,
  closeScope,
  type Env,
  isThenable,
  runInScope,
  type WorkScope,
  WorkSite,
} from '../../../core/base/index.ts'

const SITES_MAX = 1_000

/** Each subscription has its own, because a site learns how one handler behaves. */
export class SubscriberScopes {
  readonly #env: Env
  readonly #sites = new Map<string, WorkSite>()
  readonly #now = (): number => this.#env.clock.monotonic()

  constructor(env: Env) {
    this.#env = env
  }

  /** @param topic The name under which the topic is measured. */
  run(topic: string, handle: () => unknown): unknown {
    const now = this.#now
    const scope: WorkScope = {
      site: undefined,
      nested: undefined,
      isFollowed: false,
      startedMs: now(),
      now,
    }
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

/**
 * Keeps debug scopes on while someone follows them. Each follower renews a lease of its own, so the
 * scopes also go off if it is killed. The log keeps these scopes apart from those of its settings,
 * so a lease and an operator's change never undo each other.
 */
import { type Cancel, type Env, TokenBucket } from '../../../core/base/index.ts'
import type { Log } from '../../../core/telemetry/index.ts'
import type { LoggingNode } from '../../../core/wire/index.ts'

const LEASE_MS = 15_000
const LEASES_MAX = 50
/** Each start writes an audit record, so starts have the rate limit of other changes. */
const START_RATE = { ratePerSecond: 0.5, burst: 30 }

interface Lease {
  readonly scopes: readonly string[]
  readonly cancel: Cancel
}

export class ScopeLeases {
  readonly #log: Log
  readonly #timers: Env['timers']
  readonly #leases = new Map<string, Lease>()
  readonly #starts: TokenBucket
  #isStopped = false

  constructor(log: Log, { clock, timers }: Pick<Env, 'clock' | 'timers'>) {
    this.#starts = new TokenBucket(clock, START_RATE)
    this.#log = log
    this.#timers = timers
  }

  /** Starts or renews the follower's lease. An empty list ends it. */
  hold(follower: string, scopes: readonly string[]): LoggingNode['lease'] {
    const former = this.#leases.get(follower)
    if (scopes.length === 0 || this.#isStopped) {
      former?.cancel()
      if (this.#leases.delete(follower)) this.#apply()
      return 'none'
    }
    if (former === undefined && this.#leases.size >= LEASES_MAX) return 'full'
    const isRenewal = former?.scopes.join() === scopes.join()
    if (!isRenewal && !this.#starts.tryTake()) return 'full'
    former?.cancel()
    const cancel = this.#timers.after(LEASE_MS, () => this.hold(follower, []))
    this.#leases.set(follower, { scopes, cancel })
    if (isRenewal) return 'renewed'
    this.#apply()
    return 'started'
  }

  stop(): void {
    this.#isStopped = true
    for (const follower of this.#leases.keys()) this.hold(follower, [])
  }

  #apply(): void {
    const scopes = [...this.#leases.values()].flatMap((lease) => lease.scopes)
    this.#log.setFollowedScopes([...new Set(scopes)])
  }
}

/** Per-actor rate limits, so that a runaway script cannot starve the node's other callers. */
import { type Clock, KeyedRateLimiter } from '../../../core/base/index.ts'
import { RequestRefusal } from '../errors.ts'
import type { Actor } from './actor.ts'

export class TooManyRequests extends RequestRefusal {
  override readonly name = 'TooManyRequests'
  readonly retryAfterSeconds: number

  constructor(what: string, waitMs: number) {
    const seconds = Math.max(1, Math.ceil(waitMs / 1000))
    super(429, `${what}: try again in ${seconds} s`)
    this.retryAfterSeconds = seconds
  }
}

export type Rates = ReturnType<typeof createRates>

const READS_PER_MINUTE = 600
const CHANGES_PER_MINUTE = 30
const STREAMS_MAX = 5
/**
 * Local applications without a token are anonymous, so they share one allowance that is this many
 * times that of a single actor.
 */
const ACTORS_OF_THIS_MACHINE = 10
const ACTORS_MAX = 10_000

export function createRates(clock: Pick<Clock, 'monotonic'>) {
  const limiter = (perMinute: number) =>
    new KeyedRateLimiter(clock, {
      ratePerSecond: perMinute / 60,
      burst: perMinute,
      keysMax: ACTORS_MAX,
    })
  const reads = limiter(READS_PER_MINUTE)
  const changes = limiter(CHANGES_PER_MINUTE)
  const streams = new Map<string, number>()

  return {
    /**
     * Counts a request against the actor's rate limit.
     * @throws {TooManyRequests} If the limit is exceeded.
     */
    admit({ key }: Pick<Actor, 'key'>, isChange: boolean) {
      const rate = isChange ? changes : reads
      const cost = key === '' ? 1 / ACTORS_OF_THIS_MACHINE : 1
      if (rate.tryTake(key, cost)) return
      const perMinute = (isChange ? CHANGES_PER_MINUTE : READS_PER_MINUTE) / cost
      throw new TooManyRequests(
        `more than ${perMinute} ${isChange ? 'changes' : 'requests'} in a minute`,
        rate.waitMs(key, cost),
      )
    },
    /**
     * Counts a newly opened event stream against the actor's limit.
     * @returns A function to call when the stream closes.
     * @throws {TooManyRequests} If the actor has too many open streams.
     */
    openStream({ key }: Pick<Actor, 'key'>): () => void {
      const open = streams.get(key) ?? 0
      const most = key === '' ? STREAMS_MAX * ACTORS_OF_THIS_MACHINE : STREAMS_MAX
      if (open >= most)
        throw new TooManyRequests(`${most} event streams are already open`, STREAM_RETRY_MS)
      streams.set(key, open + 1)
      return () => {
        const left = (streams.get(key) ?? 1) - 1
        if (left === 0) streams.delete(key)
        else streams.set(key, left)
      }
    },
  }
}

const STREAM_RETRY_MS = 10_000

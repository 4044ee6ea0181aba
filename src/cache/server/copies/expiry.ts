import { type Cancel, type Env, inTimeSlices } from '../../../core/base/index.ts'
import type { LocalCache } from '../engine/local-cache.ts'

type Expiring = Pick<LocalCache<unknown>, 'expire'>

const EVERY_MS = 1_000

/**
 * Periodically removes expired entries. Thousands may expire at once, so the work runs in time
 * slices to avoid delaying calls.
 * @param max The maximum number of removals per cache per second. Writes do not depend on these
 *   removals, because they make room for themselves.
 */
export function removeExpired(
  env: Pick<Env, 'clock' | 'timers'>,
  max: number,
  ...caches: readonly Expiring[]
): Cancel {
  return env.timers.every(EVERY_MS, () => {
    for (const cache of caches) void inTimeSlices(env, removals(cache, max), () => {})
  })
}

function* removals(cache: Expiring, max: number): IterableIterator<number> {
  for (let removed = 0; removed < max && cache.expire(1) > 0; removed++) yield removed
}

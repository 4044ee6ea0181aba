/**
 * Exponential backoff with jitter ("equal jitter": M. Brooker, Exponential Backoff and Jitter, AWS
 * Architecture Blog 2015).
 *
 * The delay doubles with each failure up to a ceiling. Half of it is fixed, so that no attempt
 * comes too soon; half is random, so that clients which lost the same server do not return
 * together.
 */

const INITIAL_MS = 1_000
const MAX_MS = 30_000

/**
 * Delay before the attempt that follows `failures` failed ones, ms. `chance` is uniform in [0, 1).
 * No failure, no delay.
 */
export function backoffMs(failures: number, chance: number): number {
  if (failures <= 0) return 0
  return Math.min(MAX_MS, INITIAL_MS * 2 ** (failures - 1)) * (0.5 + 0.5 * chance)
}

/**
 * Exponential backoff with jitter ("equal jitter": M. Brooker, Exponential Backoff and Jitter, AWS
 * Architecture Blog 2015).
 *
 * The delay doubles with each failure, up to a maximum. Half of the delay is fixed, so that no
 * attempt comes too soon. The other half is random, so that clients that lost the same server do
 * not all reconnect at once.
 */

const INITIAL_MS = 1_000
const MAX_MS = 30_000

/**
 * Returns the delay in ms before the next attempt after `failures` failed ones, or 0 if there were
 * none. `chance` is a uniform random number in [0, 1).
 */
export function backoffMs(failures: number, chance: number): number {
  if (failures <= 0) return 0
  return Math.min(MAX_MS, INITIAL_MS * 2 ** (failures - 1)) * (0.5 + 0.5 * chance)
}

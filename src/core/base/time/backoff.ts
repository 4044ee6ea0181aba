/**
 * Exponential back-off with jitter ("equal jitter": M. Brooker, Exponential Backoff and Jitter, AWS
 * Architecture Blog 2015).
 *
 * The delay doubles with each failure, up to a maximum. Half of the delay is fixed, so that no
 * attempt comes too soon. The other half is random, so that callers that failed together do not all
 * try again together.
 */

export interface BackoffRange {
  readonly initialMs: number
  readonly maxMs: number
}

/** More doublings would exceed every maximum, and finally overflow. */
const DOUBLINGS_MAX = 40

/**
 * Returns the delay before the next attempt, or 0 if there was no failure.
 * @param chance A uniform random number in [0, 1).
 */
export function backoffMs(
  { initialMs, maxMs }: BackoffRange,
  failures: number,
  chance: number,
): number {
  if (failures <= 0) return 0
  const fullMs = Math.min(maxMs, initialMs * 2 ** Math.min(failures - 1, DOUBLINGS_MAX))
  return fullMs * (0.5 + chance / 2)
}

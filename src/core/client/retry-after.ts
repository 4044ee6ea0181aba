/** Decides how work waits when a provider has asked for a pause with the header `Retry-After`. */

/** Work that was told to wait until the same time comes back over a quarter of its wait. */
const SPREAD = { share: 0.25, maxMs: 30_000 }

/** Beyond either bound, an attempt that is told to wait uses a retry like any other failure. */
export const POSTPONED_MAX = { count: 100, ms: 3_600_000 }

/**
 * Returns the wait that a provider has asked for, with some time added.
 * @param chance A random number from 0 to 1.
 */
export function spreadOut(askedMs: number, chance: number): number {
  return askedMs + chance * Math.min(SPREAD.maxMs, SPREAD.share * askedMs)
}

/**
 * Which of two announcements of one entry counts, and how long.
 *
 * This check ends gossip's echoes: an announcement that comes again changes nothing, so it is not
 * passed on.
 */

/** Times are in Unix seconds, lifetimes in seconds. */
export interface Lifetime {
  readonly advertised_at: number
  readonly ttl_seconds: number
}

/** An entry exactly at its limit is still alive. */
export function isExpired({ advertised_at, ttl_seconds }: Lifetime, now: number): boolean {
  return now > advertised_at + ttl_seconds
}

/**
 * Negative: `newcomer` is older and refused. 0: it changes nothing. Positive: it replaces `known`.
 */
export function compareFreshness(newcomer: Lifetime, known: Lifetime): number {
  if (newcomer.advertised_at !== known.advertised_at)
    return newcomer.advertised_at - known.advertised_at
  return Math.max(0, newcomer.ttl_seconds - known.ttl_seconds)
}

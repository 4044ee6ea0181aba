/**
 * Decides which of two announcements of an entry wins, and when an entry expires.
 *
 * This check also stops gossip from looping: a repeated announcement changes nothing, so it is not
 * forwarded.
 */

/** Times are in Unix seconds, lifetimes in seconds. */
export interface Lifetime {
  readonly advertised_at: number
  readonly ttl_seconds: number
}

/**
 * Returns true if an entry has expired. An entry exactly at the end of its lifetime is still alive.
 */
export function isExpired({ advertised_at, ttl_seconds }: Lifetime, now: number): boolean {
  return now > advertised_at + ttl_seconds
}

/**
 * Compares two announcements of an entry. Returns a negative number if `newcomer` is older and must
 * be refused, 0 if it changes nothing, and a positive number if it replaces `known`.
 */
export function compareFreshness(newcomer: Lifetime, known: Lifetime): number {
  if (newcomer.advertised_at !== known.advertised_at)
    return newcomer.advertised_at - known.advertised_at
  return Math.max(0, newcomer.ttl_seconds - known.ttl_seconds)
}

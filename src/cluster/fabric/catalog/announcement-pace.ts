/**
 * Pure formulas for how often a node repeats its announcements. In a larger fabric, entries are
 * refreshed at a younger age and the checks are further apart. While gossip has a backlog,
 * announcements are repeated less often.
 */

/**
 * Returns the age, in seconds, at which an announcement is repeated.
 * @param hint The estimated number of nodes in the fabric.
 */
export function refreshAgeSeconds(ttlSeconds: number, hint: number): number {
  const ttl = Math.max(1, ttlSeconds)
  if (hint >= 30) return Math.max(4, 0.25 * ttl)
  if (hint >= 10) return Math.max(3, 0.33 * ttl)
  return Math.max(2, 0.5 * ttl)
}

export interface Pace {
  readonly ttlSeconds: number
  readonly gossipIntervalSeconds: number
  /** Estimated number of nodes in the fabric. */
  readonly hint: number
  /** The number of catalog messages waiting to be gossiped. */
  readonly queued: number
}

/** Returns the interval, in seconds, between two checks of this node's functions and services. */
export function catalogIntervalSeconds(pace: Pace): number {
  return intervalSeconds(pace, 0.5, pace.hint / 2)
}

/** Returns the interval, in seconds, between two announcements of this node's descriptor. */
export function nodeIntervalSeconds(pace: Pace): number {
  return intervalSeconds(pace, 0.25, 0)
}

/**
 * Returns an interval that grows with the fabric and the gossip backlog, capped at a fraction of
 * the TTL.
 * @param gossipIntervals The minimum length before the cap is applied, as a number of gossip
 *   intervals.
 */
function intervalSeconds(
  { gossipIntervalSeconds, hint, queued, ttlSeconds }: Pace,
  ttlPart: number,
  gossipIntervals: number,
): number {
  const calm = Math.max(2, gossipIntervalSeconds * Math.max(Math.sqrt(hint), 2, gossipIntervals))
  const longest = Math.max(1, ttlPart * Math.max(1, ttlSeconds))
  return Math.min(longest, calm * backPressure(queued / hint, hint))
}

/**
 * Returns the factor by which intervals are lengthened while gossip has a backlog.
 * @param queuedPerNode The number of waiting catalog messages divided by the number of nodes in the
 *   fabric.
 */
function backPressure(queuedPerNode: number, hint: number): number {
  if (hint < 30) return queuedPerNode >= 20 ? 1.5 : 1
  if (queuedPerNode >= 30) return 4
  if (queuedPerNode >= 20) return 3
  if (queuedPerNode >= 10) return 2
  return queuedPerNode >= 5 ? 1.5 : 1
}

/**
 * Returns the fraction, from 0 to 0.099, by which a node lengthens its intervals. The value is
 * constant for each node, so nodes that started together drift apart.
 */
export function jitterFraction(nodeId: string): number {
  let sum = 0
  for (const character of nodeId) sum += character.codePointAt(0) as number
  return (sum % 100) / 1000
}

/**
 * How often a node repeats its announcements. Pure formulas: in a larger fabric, nodes repeat them
 * earlier and more spread out; while gossip has a backlog, less often.
 */

/**
 * Seconds until an announcement is repeated.
 * @param hint estimated number of nodes in the fabric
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
  /** Catalog messages that wait to be gossiped. */
  readonly queued: number
}

/** Seconds between two checks of functions and services. */
export function catalogIntervalSeconds(pace: Pace): number {
  return intervalSeconds(pace, 0.5, pace.hint / 2)
}

/** Seconds between two announcements of the own node. */
export function nodeIntervalSeconds(pace: Pace): number {
  return intervalSeconds(pace, 0.25, 0)
}

/** @param gossipIntervals at least so many of them */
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
 * Factor on intervals while messages wait.
 * @param queuedPerNode waiting catalog messages for each node of the fabric
 */
function backPressure(queuedPerNode: number, hint: number): number {
  if (hint < 30) return queuedPerNode >= 20 ? 1.5 : 1
  if (queuedPerNode >= 30) return 4
  if (queuedPerNode >= 20) return 3
  if (queuedPerNode >= 10) return 2
  return queuedPerNode >= 5 ? 1.5 : 1
}

/**
 * Share of an interval that is added to it, 0 to 0.099. It is always the same for a node, so nodes
 * that started together drift apart.
 */
export function jitterFraction(nodeId: string): number {
  let sum = 0
  for (const character of nodeId) sum += character.codePointAt(0) as number
  return (sum % 100) / 1000
}

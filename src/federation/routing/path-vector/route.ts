/** A route as it is stored in the table. */
import type { RouteMetrics } from '../../../core/wire/index.ts'

export interface Route {
  /** The destination cluster. */
  readonly destination: string
  /** The clusters on the route, from the local cluster to the destination inclusive. */
  readonly path: readonly string[]
  /** The first neighbouring cluster on the route, which is the second element of `path`. */
  readonly nextHop: string
  /** The metrics from this node to the destination. */
  readonly metrics: RouteMetrics
  /** The neighbouring cluster that announced the route. */
  readonly advertiser: string
  /**
   * The cluster from which this node received the route. It is the advertiser, or the local cluster
   * if another node of this cluster shared the route.
   */
  readonly learnedFrom: string
  /**
   * The other node of this cluster through which the route leaves, or undefined if this node has
   * its own link to the next hop.
   */
  readonly via: string | undefined
  /**
   * The node that sent the announcement. It becomes an empty string if the link to that node ends
   * while other links to its cluster remain.
   */
  readonly source: string
  /**
   * When the route was advertised, in Unix seconds by the advertiser's clock. It orders the
   * advertiser's messages but does not affect the route's lifetime.
   */
  readonly advertisedAt: number
  /**
   * The route's lifetime from the moment it was received, after this node's cap has been applied.
   */
  readonly ttlSeconds: number
  readonly epoch: number
  readonly tags: readonly string[]
  /** When the route was received, in monotonic milliseconds. */
  readonly receivedMs: number
  readonly expiresMs: number
  /** The route's score under the table's policy. Lower is better. */
  readonly score: number
}

export function isExpired(route: Pick<Route, 'expiresMs'>, nowMs: number): boolean {
  return nowMs > route.expiresMs
}

/**
 * Returns the peer from which this node learned a route: a neighbouring cluster (as in eBGP) or
 * another node of this cluster (as in iBGP).
 */
export function peerOf(route: Pick<Route, 'learnedFrom' | 'via'>): string {
  return route.via ?? route.learnedFrom
}

export function samePath(a: readonly string[], b: readonly string[]): boolean {
  if (a.length !== b.length) return false
  for (let i = a.length - 1; i >= 0; i--) if (a[i] !== b[i]) return false
  return true
}

/**
 * Returns true if two routes send traffic along the same path, regardless of their age and metrics.
 */
export function hasSameNextHop(a: Route, b: Route): boolean {
  return (
    a.advertiser === b.advertiser &&
    a.nextHop === b.nextHop &&
    a.via === b.via &&
    samePath(a.path, b.path)
  )
}

export function crosses(path: readonly string[], clusters: readonly string[]): boolean {
  for (let i = 0; i < clusters.length; i++) if (path.includes(clusters[i] as string)) return true
  return false
}

/**
 * Returns the TTL with which a route is passed on, which is its remaining lifetime at this node.
 * Only whole elapsed seconds are subtracted, so a route that is passed on immediately keeps its
 * TTL. A route that is not renewed thus expires everywhere at about the same time, however often it
 * was passed on.
 */
export function remainingTtlSeconds(
  { receivedMs, ttlSeconds }: Pick<Route, 'receivedMs' | 'ttlSeconds'>,
  nowMs: number,
): number {
  return ttlSeconds - Math.floor((nowMs - receivedMs) / 1000)
}

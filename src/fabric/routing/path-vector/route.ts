/** A route as the table keeps it. */
import type { RouteMetrics } from '../../../wire/index.ts'

export interface Route {
  /** The destination cluster. */
  readonly destination: string
  /** Clusters from the local one to the destination, both included. */
  readonly path: readonly string[]
  /** The neighbouring cluster it uses first: the second of the path. */
  readonly nextHop: string
  /** From here to the destination. */
  readonly metrics: RouteMetrics
  /** The neighbouring cluster that announced it. */
  readonly advertiser: string
  /**
   * The cluster that announced it: the advertiser, or the local cluster when a sibling node did.
   */
  readonly learnedFrom: string
  /**
   * The sibling node through which it leaves; undefined when this node has a link to the next hop
   * itself.
   */
  readonly via: string | undefined
  /**
   * The node that sent the message; empty once its link is gone while others to its cluster remain.
   */
  readonly source: string
  /** Unix seconds by the advertiser's clock: orders its messages, decides no lifetime. */
  readonly advertisedAt: number
  /** Its lifetime from its receipt, capped. */
  readonly ttlSeconds: number
  readonly epoch: number
  readonly tags: readonly string[]
  /** Monotonic milliseconds. */
  readonly receivedMs: number
  readonly expiresMs: number
  /** By the table's policy; lower is better. */
  readonly score: number
}

export function isExpired(route: Pick<Route, 'expiresMs'>, nowMs: number): boolean {
  return nowMs > route.expiresMs
}

/**
 * Whom this node learned the route from: the neighbouring cluster (as in eBGP), or the node of the
 * own cluster (as in iBGP).
 */
export function peerOf(route: Pick<Route, 'learnedFrom' | 'via'>): string {
  return route.via ?? route.learnedFrom
}

export function samePath(a: readonly string[], b: readonly string[]): boolean {
  if (a.length !== b.length) return false
  for (let i = a.length - 1; i >= 0; i--) if (a[i] !== b[i]) return false
  return true
}

/** Whether traffic takes the same way, whatever the age and the metrics of the two. */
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
 * Seconds the route may live at its receivers: its remaining lifetime here, in whole seconds, so
 * that a route that is passed on at once keeps its number. So a route that is not renewed ends
 * everywhere at about the same time, however often it is passed on.
 */
export function remainingTtlSeconds(
  { receivedMs, ttlSeconds }: Pick<Route, 'receivedMs' | 'ttlSeconds'>,
  nowMs: number,
): number {
  return ttlSeconds - Math.floor((nowMs - receivedMs) / 1000)
}

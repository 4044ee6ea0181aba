/**
 * Explains the choice of a route. It lists every known route to a destination with its score, and
 * why the others were not chosen.
 */
import type { Clock } from '../../../core/base/index.ts'
import type { RouteMetrics } from '../../../core/wire/index.ts'
import { crosses, isExpired, type Route } from './route.ts'
import type { RoutePolicy } from './route-policy.ts'
import { type TiebreakerValue, tiebreakersOf } from './route-score.ts'

export interface RouteCandidate {
  readonly destination: { readonly cluster_id: string }
  readonly next_hop: string
  readonly advertiser: string
  readonly path: { readonly hops: readonly string[] }
  readonly metrics: RouteMetrics
  /** The route's score. Lower is better. */
  readonly score: number
  readonly tiebreakers: readonly TiebreakerValue[]
  readonly expired: boolean
  readonly filtered_reason: 'expired' | 'avoid_clusters' | null
  /**
   * The node of this cluster through which the route leaves. Absent if the route uses one of this
   * node's own links.
   */
  readonly via_node?: string
}

export interface RouteExplanation {
  readonly destination: { readonly cluster_id: string }
  /** The time of the evaluation, in Unix seconds. */
  readonly evaluated_at: number
  readonly avoid_clusters: readonly string[]
  /** The candidate routes, in order of preference. */
  readonly candidates: readonly RouteCandidate[]
  readonly selected: RouteCandidate | null
}

/**
 * Builds the explanation for one destination.
 * @param routes The routes in order of preference, including expired ones.
 */
export function explainSelection(
  destination: string,
  avoid: readonly string[],
  routes: readonly Route[],
  policy: RoutePolicy,
  clock: Clock,
): RouteExplanation {
  const nowMs = clock.monotonic()
  const candidates = routes.map((route): RouteCandidate => {
    const expired = isExpired(route, nowMs)
    const avoided = crosses(route.path, avoid) ? 'avoid_clusters' : null
    return {
      destination: { cluster_id: route.destination },
      next_hop: route.nextHop,
      advertiser: route.advertiser,
      path: { hops: route.path },
      metrics: route.metrics,
      score: route.score,
      tiebreakers: tiebreakersOf(route, policy),
      expired,
      filtered_reason: expired ? 'expired' : avoided,
      ...(route.via !== undefined && { via_node: route.via }),
    }
  })
  return {
    destination: { cluster_id: destination },
    evaluated_at: clock.wall(),
    avoid_clusters: avoid,
    candidates,
    selected: candidates.find(({ filtered_reason }) => filtered_reason === null) ?? null,
  }
}

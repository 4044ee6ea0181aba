/**
 * Defines the order of preference between routes.
 *
 * The order is total and depends only on the routes and the policy. All nodes of a cluster share
 * their routes, so they prefer the same exit and never send traffic back and forth between each
 * other.
 */
import { compareCodePoints, type RouteMetrics } from '../../../core/wire/index.ts'
import type { Route } from './route.ts'
import type { RoutePolicy } from './route-policy.ts'

/** Returns the score of a route. Lower is better. */
export function routeScore(metrics: RouteMetrics, policy: RoutePolicy): number {
  return (
    metrics.latency_ms * policy.weightLatency +
    metrics.hop_count * policy.weightHops +
    metrics.cost_score * policy.weightCost +
    (1 - metrics.reliability_score) * policy.weightReliability -
    metrics.bandwidth_mbps * policy.weightBandwidth
  )
}

type Ranked = Pick<Route, 'metrics' | 'advertiser'>

/** For each tie-breaker, the function that returns the value to compare. Smaller is better. */
const TIEBREAKERS: ReadonlyMap<string, (route: Ranked) => number | string> = new Map<
  string,
  (route: Ranked) => number | string
>([
  ['hop_count', ({ metrics }) => metrics.hop_count],
  ['latency_ms', ({ metrics }) => metrics.latency_ms],
  ['reliability_score', ({ metrics }) => -metrics.reliability_score],
  ['advertiser', ({ advertiser }) => advertiser],
])

export interface TiebreakerValue {
  readonly name: string
  readonly value: number | string
}

/** Returns a route's values for the policy's tie-breakers, in their order. */
export function tiebreakersOf(route: Ranked, policy: RoutePolicy): TiebreakerValue[] {
  return policy.deterministicTiebreakers.flatMap((name) => {
    const value = TIEBREAKERS.get(name)?.(route)
    return value === undefined ? [] : [{ name, value }]
  })
}

export type RouteOrder = (a: Route, b: Route) => number

/**
 * Returns a comparator that is negative if the first route is preferred. It compares the score,
 * then the policy's tie-breakers, then the path, and finally prefers this node's own link to that
 * of another node in the cluster.
 */
export function createRouteOrder(policy: RoutePolicy): RouteOrder {
  const rules = policy.deterministicTiebreakers.flatMap((name) => TIEBREAKERS.get(name) ?? [])
  return (a, b) => {
    if (a.score !== b.score) return a.score - b.score
    for (const rule of rules) {
      const order = compareValues(rule(a), rule(b))
      if (order !== 0) return order
    }
    return comparePaths(a.path, b.path) || compareCodePoints(a.via ?? '', b.via ?? '')
  }
}

function compareValues(a: number | string, b: number | string): number {
  return typeof a === 'string' ? compareCodePoints(a, b as string) : a - (b as number)
}

function comparePaths(a: readonly string[], b: readonly string[]): number {
  const length = Math.min(a.length, b.length)
  for (let i = 0; i < length; i++) {
    const order = compareCodePoints(a[i] as string, b[i] as string)
    if (order !== 0) return order
  }
  return a.length - b.length
}

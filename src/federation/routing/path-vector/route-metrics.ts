/** The metrics of a route, and how they accumulate from link to link. */
import type { RouteMetrics } from '../../../core/wire/index.ts'
import { type LinkMetrics, UNKNOWN_LINK } from '../neighbor.ts'
import { BANDWIDTH_MAX_MBPS, COST_MAX, HOP_COUNT_MAX, LATENCY_MAX_MS } from './constants.ts'

/** Metrics of a cluster's route to itself. */
export const ZERO_METRICS: RouteMetrics = {
  hop_count: 0,
  latency_ms: 0,
  bandwidth_mbps: 0,
  reliability_score: 1,
  cost_score: 0,
}

/**
 * Returns the metrics of a route extended by one link. Hops, latency and cost are added, with
 * latency and cost capped at their limits. Bandwidth and reliability take the smaller value, and a
 * bandwidth of 0 means unknown.
 */
export function extendMetrics(metrics: RouteMetrics, link: LinkMetrics): RouteMetrics {
  return {
    hop_count: metrics.hop_count + 1,
    latency_ms: Math.min(LATENCY_MAX_MS, metrics.latency_ms + link.latency_ms),
    bandwidth_mbps: Math.min(
      BANDWIDTH_MAX_MBPS,
      narrower(metrics.bandwidth_mbps, link.bandwidth_mbps),
    ),
    reliability_score: Math.max(0, Math.min(metrics.reliability_score, link.reliability_score, 1)),
    cost_score: Math.min(COST_MAX, metrics.cost_score + link.cost_score),
  }
}

/**
 * Applies the same limits as `extendMetrics` without adding a link. It is used for routes from
 * other nodes of this cluster, whose metrics are already measured from this cluster.
 */
export function boundMetrics(metrics: RouteMetrics): RouteMetrics {
  return { ...extendMetrics(metrics, UNKNOWN_LINK), hop_count: metrics.hop_count }
}

/**
 * Returns true if the claimed metrics are possible. Values that are too large are clamped later,
 * but a negative value must be refused, because it would beat every honest route.
 */
export function areValidMetrics(metrics: RouteMetrics): boolean {
  const { hop_count, latency_ms, bandwidth_mbps, reliability_score, cost_score } = metrics
  return (
    hop_count >= 0 &&
    hop_count <= HOP_COUNT_MAX &&
    latency_ms >= 0 &&
    cost_score >= 0 &&
    !Number.isNaN(bandwidth_mbps) &&
    !Number.isNaN(reliability_score)
  )
}

function narrower(soFar: number, link: number | null): number {
  if (link === null || link <= 0) return Math.max(0, soFar)
  return soFar <= 0 ? link : Math.min(soFar, link)
}

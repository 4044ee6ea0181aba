/** The cost of a route, and how it grows from link to link. */
import type { RouteMetrics } from '../../../wire/index.ts'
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
 * The metrics of a route seen through one more link: hops, latency and cost add up, of bandwidth
 * and reliability the smaller counts. Sums stop at the limits, bandwidth 0 is unknown.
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
 * The same limits without a link: a sibling node announces its routes as seen from this cluster.
 */
export function boundMetrics(metrics: RouteMetrics): RouteMetrics {
  return { ...extendMetrics(metrics, UNKNOWN_LINK), hop_count: metrics.hop_count }
}

/**
 * Whether a claim can be true. A value that is too large is reduced, but one below zero would win
 * over every honest route.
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

/** The neighbours named in an update, and which of them are believed. */
import type { LinkStateUpdate } from '../../../wire/index.ts'
import { edgeWeight, type MeasuredMetric, UNMEASURED } from '../graph/elements.ts'
import type { EdgeMetrics } from '../graph/federation-graph.ts'
import type { LinkMetrics } from '../neighbor.ts'
import {
  BANDWIDTH_MBPS_MAX,
  BANDWIDTH_UNKNOWN_MBPS,
  COST_FACTOR_PER_SCORE,
  COST_SCORE_MAX,
  LATENCY_MS_MAX,
  NAME_LENGTH_MAX,
  NEIGHBORS_MAX,
} from './constants.ts'

/** One direction of a link, from the view of one node. */
export interface Adjacency {
  readonly metrics: EdgeMetrics
  readonly weight: number
}

export type Adjacencies = ReadonlyMap<string, Adjacency>

/**
 * The neighbours of an update by cluster. Invalid links are left out: the origin itself, a second
 * mention, an invalid name or number. Numbers out of range count as the nearest one in range.
 */
export function adjacenciesOf({
  origin,
  neighbors,
}: Pick<LinkStateUpdate, 'origin' | 'neighbors'>): Adjacencies {
  const adjacencies = new Map<string, Adjacency>()
  for (const { cluster_id: clusterId, ...given } of neighbors) {
    if (!isName(clusterId) || clusterId === origin || adjacencies.has(clusterId)) continue
    const metrics = sensibleMetrics(given)
    if (metrics !== undefined) adjacencies.set(clusterId, adjacency(metrics))
  }
  return adjacencies
}

export type UpdateFault = 'malformed' | 'too_many_neighbors'

/** Why a whole update is invalid. */
export function faultOf({
  origin,
  area,
  neighbors,
  sequence,
  ttl_seconds,
  advertised_at,
}: LinkStateUpdate): UpdateFault | undefined {
  if (!isName(origin) || (area !== undefined && area !== '' && !isName(area))) return 'malformed'
  if (!Number.isSafeInteger(sequence) || !(ttl_seconds > 0) || !Number.isFinite(advertised_at))
    return 'malformed'
  return neighbors.length > NEIGHBORS_MAX ? 'too_many_neighbors' : undefined
}

/** Metrics within valid bounds; undefined when one of them is no number. */
export function sensibleMetrics({
  latency_ms,
  bandwidth_mbps,
  reliability_score,
  cost_score,
}: LinkMetrics): LinkMetrics | undefined {
  if (
    Number.isNaN(latency_ms) ||
    Number.isNaN(reliability_score) ||
    Number.isNaN(cost_score) ||
    Number.isNaN(bandwidth_mbps)
  )
    return undefined
  return {
    latency_ms: clamp(latency_ms, LATENCY_MS_MAX),
    bandwidth_mbps:
      bandwidth_mbps === null || bandwidth_mbps <= 0
        ? null
        : Math.ceil(Math.min(bandwidth_mbps, BANDWIDTH_MBPS_MAX)),
    reliability_score: clamp(reliability_score, 1),
    cost_score: clamp(cost_score, COST_SCORE_MAX),
  }
}

function adjacency({
  latency_ms,
  bandwidth_mbps,
  reliability_score,
  cost_score,
}: LinkMetrics): Adjacency {
  const metrics = {
    latencyMs: latency_ms,
    bandwidthMbps: bandwidth_mbps ?? BANDWIDTH_UNKNOWN_MBPS,
    reliabilityScore: reliability_score,
    currentUtilization: 0,
    packetLossRate: 0,
    jitterMs: 0,
    priorityClass: 1,
    costFactor: 1 + cost_score * COST_FACTOR_PER_SCORE,
    // A link that was not measured is announced with no latency.
    measured: latency_ms > 0 ? LATENCY_MEASURED : UNMEASURED,
  }
  return { metrics, weight: edgeWeight(metrics) }
}

const LATENCY_MEASURED: ReadonlySet<MeasuredMetric> = new Set(['latencyMs'])

/** NUL separates names in the keys of views. */
function isName(text: string): boolean {
  return text !== '' && text.length <= NAME_LENGTH_MAX && !text.includes('\0')
}

function clamp(value: number, max: number): number {
  return Math.min(Math.max(0, value), max)
}

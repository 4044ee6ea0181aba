/** Validates link-state updates and the neighbours that they list. */
import type { LinkStateUpdate } from '../../../core/wire/index.ts'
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

/** One direction of a link, as one node reports it. */
export interface Adjacency {
  readonly metrics: EdgeMetrics
  readonly weight: number
}

export type Adjacencies = ReadonlyMap<string, Adjacency>

/**
 * Returns the neighbours of an update, keyed by cluster. Links to the origin itself, duplicates,
 * and links with an invalid name or number are omitted. Numbers that are out of range are clamped.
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

/** Returns the reason why a whole update is invalid, or undefined if it is valid. */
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

/** Clamps metrics to their valid ranges. Returns undefined if any of them is NaN. */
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
    // A link that was not measured is announced with a latency of 0.
    measured: latency_ms > 0 ? LATENCY_MEASURED : UNMEASURED,
  }
  return { metrics, weight: edgeWeight(metrics) }
}

const LATENCY_MEASURED: ReadonlySet<MeasuredMetric> = new Set(['latencyMs'])

/**
 * Returns true if a text is a valid name. NUL is forbidden because it separates names in the keys
 * of views.
 */
function isName(text: string): boolean {
  return text !== '' && text.length <= NAME_LENGTH_MAX && !text.includes('\0')
}

function clamp(value: number, max: number): number {
  return Math.min(Math.max(0, value), max)
}

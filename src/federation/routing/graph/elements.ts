/**
 * The nodes and edges of the federation graph: their properties, the cost of using them, and the
 * conditions under which they are unusable.
 *
 * Costs are roughly in milliseconds, and lower is better. Latency counts directly, and other
 * metrics are converted at fixed rates: total packet loss costs 100 ms, and unreliability costs up
 * to 50 ms.
 */
import { METRIC_BLEND } from './constants.ts'

export interface GraphNode {
  readonly nodeId: string
  readonly maxCapacity: number
  readonly currentLoad: number
  /** The node's health, from 0 to 1. */
  readonly healthScore: number
  readonly processingLatencyMs: number
}

/** One direction of a link. */
export interface GraphEdge {
  readonly sourceId: string
  readonly targetId: string
  readonly latencyMs: number
  readonly bandwidthMbps: number
  /** The link's reliability, from 0 to 1. */
  readonly reliabilityScore: number
  /** The fraction of the link's capacity in use, from 0 to 1. */
  readonly currentUtilization: number
  /** The fraction of packets lost, from 0 to 1. */
  readonly packetLossRate: number
  readonly jitterMs: number
  /** Adjusts the edge's cost. A value of 1 is neutral. */
  readonly costFactor: number
  /** The number of measurements applied so far. */
  readonly sampleCount: number
  /** The metrics that were actually measured. The others hold assumed values. */
  readonly measured: ReadonlySet<MeasuredMetric>
}

export const UNMEASURED: ReadonlySet<MeasuredMetric> = new Set()

/** One measurement of an edge. Metrics that are omitted keep their current values. */
export interface EdgeSample {
  readonly latencyMs?: number
  readonly bandwidthMbps?: number
  readonly currentUtilization?: number
  readonly packetLossRate?: number
  readonly jitterMs?: number
}

export type MeasuredMetric = keyof EdgeSample

/** Returns the fraction of a node's capacity that is in use, at most 1. */
export function nodeUtilization({
  currentLoad,
  maxCapacity,
}: Pick<GraphNode, 'currentLoad' | 'maxCapacity'>): number {
  return Math.min(1, currentLoad / Math.max(1, maxCapacity))
}

/** The cost of entering the node. */
export function nodeWeight(node: GraphNode): number {
  return nodeUtilization(node) * 10 + (1 - node.healthScore) * 20 + node.processingLatencyMs / 10
}

/** The cost of using the edge. */
export function edgeWeight(
  edge: Omit<GraphEdge, 'sourceId' | 'targetId' | 'bandwidthMbps' | 'sampleCount' | 'measured'>,
): number {
  return (
    edge.latencyMs * (1 + 2 * edge.currentUtilization) +
    (1 - edge.reliabilityScore) * 50 +
    edge.packetLossRate * 100 +
    edge.jitterMs * 0.5 +
    (edge.costFactor - 1) * 20
  )
}

/** Whether paths may lead through the node. */
export function isNodeUsable(node: GraphNode): boolean {
  return node.healthScore > 0.5 && nodeUtilization(node) < 0.9
}

/** Whether paths may lead over the edge. */
export function isEdgeUsable(edge: GraphEdge): boolean {
  return edge.reliabilityScore > 0.3 && edge.currentUtilization < 0.95 && edge.packetLossRate < 0.1
}

/**
 * Returns the edge with one more measurement applied. The first value of a metric is taken as is,
 * and later values update its running mean. Negative and non-finite values are ignored.
 */
export function withSample(edge: GraphEdge, sample: EdgeSample): GraphEdge {
  let { measured } = edge
  const blended = (metric: MeasuredMetric): number => {
    const value = sample[metric]
    const old = edge[metric]
    if (value === undefined || !Number.isFinite(value) || value < 0) return old
    if (edge.measured.has(metric)) return METRIC_BLEND * value + (1 - METRIC_BLEND) * old
    measured = new Set([...measured, metric])
    return value
  }
  const metrics = {
    latencyMs: blended('latencyMs'),
    bandwidthMbps: blended('bandwidthMbps'),
    currentUtilization: blended('currentUtilization'),
    packetLossRate: blended('packetLossRate'),
    jitterMs: blended('jitterMs'),
  }
  return { ...edge, ...metrics, measured, sampleCount: edge.sampleCount + 1 }
}

/**
 * Types for the linked nodes of this and other clusters, and for the cost of links between
 * clusters.
 */
import type { LinkStateNeighbor } from '../../core/wire/index.ts'

export interface Neighbor {
  readonly nodeId: string
  readonly clusterId: string
}

/** The metrics of a link to a neighbouring cluster, with the field names used on the wire. */
export type LinkMetrics = Omit<LinkStateNeighbor, 'cluster_id'>

/** Assumed values for a link that was not measured. */
export const UNKNOWN_LINK: LinkMetrics = {
  latency_ms: 0,
  bandwidth_mbps: null,
  reliability_score: 1,
  cost_score: 0,
}

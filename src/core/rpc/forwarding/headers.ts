/**
 * Builds the headers of a fabric message in transit, which hold the nodes and clusters that it has
 * passed and its hop budget.
 *
 * A node that finds itself in the path has already had the message and does not forward it. The
 * budget limits the length of the path and is never decremented. The smaller of the message's
 * budget and this node's limit applies.
 */
import { type FabricHeaders, RawJson } from '../../wire/index.ts'

export interface HeaderPlace {
  readonly nodeId: string
  readonly clusterId: string
  /** The maximum number of hops that this node allows a message. */
  readonly hopsMax: number
}

export type HeaderRefusal = 'loop' | 'hop_budget'

const NO_METADATA = new RawJson('{}')

/** Returns the headers for a message that originates at this node. */
export function originHeaders(
  { nodeId, clusterId, hopsMax }: HeaderPlace,
  correlationId: string,
  given: Partial<Pick<FabricHeaders, 'target_cluster' | 'federation_path' | 'metadata'>> = {},
): FabricHeaders {
  return {
    correlation_id: correlationId,
    source_cluster: clusterId,
    target_cluster: given.target_cluster ?? null,
    routing_path: [nodeId],
    federation_path: given.federation_path ?? [clusterId],
    hop_budget: hopsMax,
    priority: 'normal',
    metadata: given.metadata ?? NO_METADATA,
  }
}

/** Returns the headers for forwarding a message, or the reason why it must not be forwarded. */
export function nextHeaders(
  { nodeId, clusterId, hopsMax }: HeaderPlace,
  inbound: FabricHeaders,
): FabricHeaders | HeaderRefusal {
  if (inbound.routing_path.includes(nodeId)) return 'loop'
  const hop_budget = Math.min(inbound.hop_budget ?? hopsMax, hopsMax)
  const routing_path = [...inbound.routing_path, nodeId]
  if (routing_path.length - 1 > hop_budget) return 'hop_budget'
  const federation_path =
    inbound.federation_path.at(-1) === clusterId
      ? inbound.federation_path
      : [...inbound.federation_path, clusterId]
  return {
    ...inbound,
    hop_budget,
    routing_path,
    federation_path,
    source_cluster: inbound.source_cluster ?? clusterId,
  }
}

/**
 * Whether the budget allows one more step from cluster to cluster. The planner counts such steps,
 * so a shortcut to a linked node has to count them too, or it reaches clusters that routes report
 * as too far away.
 */
export function mayLeaveCluster(
  { clusterId, hopsMax }: HeaderPlace,
  { federation_path: path, hop_budget: budget }: FabricHeaders,
): boolean {
  const steps = path.at(-1) === clusterId ? path.length : path.length + 1
  return steps <= Math.min(budget ?? hopsMax, hopsMax)
}

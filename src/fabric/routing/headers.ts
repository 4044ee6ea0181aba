/**
 * Headers of a fabric message on its way: the nodes and clusters it has passed, and the hops it may
 * take.
 *
 * If a node is in the path, it has had the message and does not pass it on. The budget limits the
 * length of the path and is never decremented; the smaller of the message's and this node's limit
 * counts.
 */
import { type FabricHeaders, RawJson } from '../../wire/index.ts'

export interface HeaderPlace {
  readonly nodeId: string
  readonly clusterId: string
  /** Most hops that this node allows a message. */
  readonly hopsMax: number
}

export type HeaderRefusal = 'loop' | 'hop_budget'

const NO_METADATA = new RawJson('{}')

/** Headers of a message that starts here. */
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

/** Headers of a message that is passed on. */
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

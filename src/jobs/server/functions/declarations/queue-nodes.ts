/** Finds and calls the nodes to which a declaration can be passed. */
import type { FabricHost } from '../../../../cluster/contract/index.ts'
import type { Call } from '../../../../core/rpc/index.ts'
import {
  type FunctionEntry,
  MpregError,
  RawJson,
  RPC_CODES,
  RpcError,
} from '../../../../core/wire/index.ts'
import type { QueueDeclared, QueueKwargs } from '../../../wire/index.ts'

/** The tag of `queue_declare` on a node whose queues survive a restart. */
export const STORAGE_TAG = 'queue-storage'

export interface DeclaringPeer {
  readonly id: string
  readonly hasStorage: boolean
  /** The node's entry for `queue_declare`. */
  readonly entry: FunctionEntry
}

/** Returns the other reachable nodes of a cluster that support declarations, sorted by id. */
export function declaringNodes(fabric: FabricHost, cluster: string): DeclaringPeer[] {
  return fabric.catalog
    .functionsNamed('queue_declare')
    .filter(({ cluster_id, node_id }) => cluster_id === cluster && node_id !== fabric.nodeId)
    .filter(({ node_id }) => fabric.nodeProblem(node_id) === undefined)
    .map((entry) => ({ id: entry.node_id, hasStorage: entry.tags.includes(STORAGE_TAG), entry }))
    .sort((a, b) => (a.id < b.id ? -1 : 1))
}

/**
 * Like `declaringNodes`, but returns only nodes whose queues are turned on. Nodes with storage come
 * first.
 */
export function queueNodes(fabric: FabricHost, cluster: string): DeclaringPeer[] {
  // A node offers queue_declare even while its queues are off, but not queue_update.
  const on = new Set(fabric.catalog.functionsNamed('queue_update').map(({ node_id }) => node_id))
  return declaringNodes(fabric, cluster)
    .filter(({ id }) => on.has(id))
    .sort((a, b) => Number(b.hasStorage) - Number(a.hasStorage))
}

/** Calls `queue_declare` on another node, and rejects if the call fails there or on the way. */
export async function askToDeclare(
  fabric: FabricHost,
  { entry }: DeclaringPeer,
  given: QueueKwargs<'queue_declare'>,
  call: Call,
  timeoutMs?: number,
): Promise<QueueDeclared> {
  const kwargs = { ...given, target_cluster: entry.cluster_id }
  const raw = await fabric.callNode(entry, { kwargs }, call, timeoutMs)
  const answer = (raw instanceof RawJson ? raw.parse() : raw) as QueueDeclared | { error: unknown }
  if ('status' in answer) return answer
  const message = `${entry.node_id} could not declare the queue: ${answer.error}`
  throw new RpcError({ code: RPC_CODES.executionFailed, message })
}

/** No node of a cluster can create a queue. */
export class NoQueueNodeError extends MpregError {
  override readonly name = 'NoQueueNodeError'
  readonly code = 'no_queue_node'

  constructor(cluster: string) {
    super(
      `this node knows no node of cluster ${cluster} that has queues enabled; start one with --enable-queue, or set target_cluster to a cluster that has one`,
    )
  }
}

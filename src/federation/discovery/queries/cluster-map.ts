/**
 * Implements `cluster_map_v2`, which returns a paginated list of nodes, filtered by scope,
 * location, resources and capabilities.
 */
import type { ClusterMap, MappedNode } from '../../../cluster/fabric/index.ts'
import {
  byClusterAndNode,
  float,
  type NodeEntry,
  pageOf,
  queryList,
} from '../../../core/wire/index.ts'
import { isNodeNamed } from './catalog-query.ts'
import {
  areaOf,
  type Command,
  hasAll,
  isInArea,
  openQuestion,
  type QueryContext,
  reaches,
} from './query-context.ts'

/**
 * Creates the `cluster_map_v2` command. When called, the command throws QueryError for an unknown
 * scope, and RpcError 429 if the caller is rate limited.
 * @param mapped Returns a node with its known load, or undefined if the node is permanently gone.
 */
export function createClusterMapQuery(
  context: QueryContext,
  mapped: (entry: NodeEntry) => MappedNode | undefined,
): Command {
  /** Use this node's current state, because its last announcement may be slightly out of date. */
  function nodes(): readonly NodeEntry[] {
    const listed = context.source.list('nodes')
    return context.source.isCopy === true
      ? listed
      : [...listed.filter(({ node_id }) => node_id !== context.nodeId()), context.ownNode()]
  }
  return (request, caller): ClusterMap => {
    const counted = { command: 'cluster_map_v2', namespaceField: 'namespace_filter' }
    const { isOpen, namespace, viewer } = openQuestion(context, counted, request, caller)
    const area = areaOf({ scope: request.scope, cluster_id: request.cluster_id })
    const resources = queryList(request.resources)
    const capabilities = queryList(request.capabilities)
    const isWanted = (entry: NodeEntry): boolean =>
      isInArea(area, entry, context) &&
      reaches(entry.scope, area) &&
      hasAll(resources, entry.resources) &&
      hasAll(capabilities, entry.capabilities) &&
      isNodeNamed(namespace, entry) &&
      mapped(entry) !== undefined
    const key = JSON.stringify([area, namespace, resources, capabilities, viewer])
    const found = context.recall('cluster_map', key, () =>
      isOpen ? nodes().filter(isWanted).sort(byClusterAndNode) : [],
    )
    const { items, ...next } = pageOf(found.items, request)
    return {
      cluster_id: context.clusterId,
      generated_at: float(found.generatedAt),
      nodes: items.flatMap((entry) => mapped(context.source.announced(entry)) ?? []),
      ...next,
    }
  }
}

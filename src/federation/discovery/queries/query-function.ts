/**
 * The discovery functions. Each takes one optional object, and keyword arguments override that
 * object's fields.
 */

import type { SystemFunction } from '../../../cluster/contract/index.ts'
import { requestFunction } from '../../../core/rpc/index.ts'
import type { Command } from './query-context.ts'

const SUMMARIES = {
  list_peers: 'Other nodes this node knows.',
  catalog_query: 'What is announced in the fabric, of one kind, page by page.',
  cluster_map_v2: 'Nodes by scope, cluster, capability or resource, page by page.',
  rpc_list: 'Functions that can be called, with a summary of each.',
  rpc_describe: 'Functions with their parameters, types and documentation.',
  rpc_describe_local: 'The same for functions of this node only.',
  rpc_report: 'How many functions there are, by namespace, cluster and tag.',
  namespace_status: 'Whether the caller may see a namespace, and by which rule.',
  namespace_policy_validate: 'Checks whether namespace rules could be applied.',
  namespace_policy_apply: 'Applies namespace rules on this node.',
  namespace_policy_export: 'The namespace rules in force.',
  namespace_policy_audit: 'Who checked or changed the namespace rules.',
  discovery_access_audit: 'Who was not shown what, and why.',
  summary_query: 'Services in summary: of this cluster, or of others that export theirs.',
  summary_watch: 'The topic on which summaries are published.',
  catalog_watch: 'The topic on which changes of the catalog are published.',
  resolver_cache_stats: 'What the resolver of this node holds, and how it is used.',
  resolver_resync: 'Makes the resolver of this node reload the catalog.',
}

export type QueryName = keyof typeof SUMMARIES

/** Calls to these functions run on the node that receives them. */
export const DISCOVERY_FUNCTIONS = Object.fromEntries(
  Object.keys(SUMMARIES).map((name) => [name, 'where_it_arrives' as const]),
)

export function queryFunctions(
  commands: () => Readonly<Record<QueryName, Command>>,
): SystemFunction[] {
  return Object.entries(SUMMARIES).map(([name, summary]) =>
    requestFunction(
      name,
      summary,
      (request, call) => commands()[name as QueryName](request, call.caller, call),
      name === 'list_peers' ? 'list[dict]' : 'dict',
    ),
  )
}

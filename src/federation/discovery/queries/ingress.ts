/** Finds a cluster's ingress, meaning the nodes through which a request can enter that cluster. */
import {
  compareCodePoints,
  encodeJson,
  type NodeEntry,
  type QueryFields,
  queryList,
  queryScope,
  queryText,
  type Scope,
  scopeRank,
} from '../../../core/wire/index.ts'
import { hasAll } from './query-context.ts'

export interface IngressQuery {
  /**
   * Nodes that are visible in this scope are preferred. Other nodes are a fallback, unless
   * `isStrict` is set.
   */
  readonly scope: Scope | undefined
  /**
   * Whether to return no nodes instead of falling back to nodes that are not visible in `scope`.
   */
  readonly isStrict: boolean
  /** A node must have all of these capabilities. */
  readonly capabilities: readonly string[]
  readonly tags: readonly string[]
  /** The maximum number of URLs, or infinity for no limit. */
  readonly limit: number
}

export interface Ingress {
  readonly urls: readonly string[]
  /** The number of nodes that matched. */
  readonly nodeCount: number
  readonly result: 'ok' | 'limited' | 'empty'
  /** The reason why there are no URLs. */
  readonly reason?: 'strict_scope_no_match' | 'no_nodes_after_filters'
}

/**
 * Reads the ingress options from a request.
 * @param scope The scope of the enclosing query. It is used as a preference if the request has no
 *   `ingress_scope`.
 * @throws {QueryError} If `ingress_scope` is not a known scope.
 */
export function ingressQuery(request: QueryFields, scope: Scope | undefined): IngressQuery {
  const explicit = queryScope(request.ingress_scope)
  const limit = queryText(request.ingress_limit) === '' ? Number.NaN : Number(request.ingress_limit)
  return {
    scope: explicit ?? (scope === 'region' || scope === 'global' ? scope : undefined),
    isStrict: explicit !== undefined,
    capabilities: queryList(request.ingress_capabilities),
    tags: queryList(request.ingress_tags),
    limit: Number.isFinite(limit) ? Math.max(1, Math.trunc(limit)) : Number.POSITIVE_INFINITY,
  }
}

/**
 * Selects the ingress URLs of one cluster.
 * @param nodes The cluster's nodes.
 * @param urlsOf Returns the URLs at which a node can be reached, or none if the node is gone.
 */
export function ingressOf(
  nodes: readonly NodeEntry[],
  urlsOf: (nodeId: string) => readonly string[],
  query: IngressQuery,
): Ingress {
  const { capabilities, isStrict, limit, scope, tags } = query
  const preferred =
    scope === undefined ? nodes : nodes.filter((node) => scopeRank(node.scope) >= scopeRank(scope))
  if (preferred.length === 0 && isStrict)
    return { urls: [], nodeCount: 0, result: 'empty', reason: 'strict_scope_no_match' }
  const fitting = (preferred.length > 0 ? preferred : nodes)
    .filter((node) => hasAll(capabilities, node.capabilities) && hasAll(tags, node.tags))
    .sort((a, b) => compareCodePoints(a.node_id, b.node_id))
  const urls = [...new Set(fitting.flatMap(({ node_id }) => urlsOf(node_id)))]
  if (urls.length === 0)
    return { urls, nodeCount: 0, result: 'empty', reason: 'no_nodes_after_filters' }
  return {
    urls: urls.slice(0, limit),
    nodeCount: fitting.length,
    result: urls.length > limit ? 'limited' : 'ok',
  }
}

/**
 * This function and the next format the MPREG_DEBUG_SUMMARY_INGRESS lines that are logged before
 * and after a lookup.
 */
export function lookupStart(
  cluster: string,
  { capabilities, isStrict, limit, scope, tags }: IngressQuery,
): string {
  const asked = `scope=${scope ?? 'None'} scope_strict=${isStrict} capabilities=${encodeJson(capabilities)} tags=${encodeJson(tags)}`
  return `ingress_lookup_start cluster=${cluster} ${asked} limit=${Number.isFinite(limit) ? limit : 'None'}`
}

export function lookupEnd(cluster: string, { nodeCount, reason, result, urls }: Ingress): string {
  const outcome = `ingress_lookup_end cluster=${cluster} result=${result}`
  if (result === 'empty') return `${outcome} reason=${reason}`
  return `${outcome} urls=${encodeJson(urls)}${result === 'ok' ? ` node_count=${nodeCount}` : ''}`
}

/**
 * Shared by all queries: the catalog to read, the viewer's identity, the area to search, and the
 * check that the viewer may see the requested namespace.
 */

import type { Viewer, Visibility } from '../../../cluster/authorization/index.ts'
import { type Clock, parseConstraint, type VersionConstraint } from '../../../core/base/index.ts'
import type { Call, Caller } from '../../../core/rpc/index.ts'
import {
  type NodeEntry,
  type QueryFields,
  queryList,
  queryName,
  queryScope,
  queryText,
  type Scope,
  scopeRank,
} from '../../../core/wire/index.ts'
import type { CatalogSource } from '../catalog-source.ts'
import type { QueryCache } from '../resolver/query-cache.ts'

/**
 * A discovery command. It receives the request fields, the caller's identity and the running call.
 */
export type Command = (request: QueryFields, caller: Caller, call: Call) => object | Promise<object>

export interface QueryContext {
  readonly clock: Pick<Clock, 'wall'>
  readonly clusterId: string
  /** This node's id, which is available once the node's port is known. */
  nodeId(): string
  readonly visibility: Pick<Visibility, 'access' | 'policy' | 'viewers'>
  readonly source: CatalogSource
  /** Evaluates a query through the cache, so the result may have been computed earlier. */
  readonly recall: QueryCache['recall']
  /** Returns this node's own catalog entry. */
  ownNode(): NodeEntry
}

export interface Question {
  readonly viewer: Viewer
  /** The requested namespace, or an empty string for all namespaces. */
  readonly namespace: string
  /** Whether the viewer may see what it requested. If not, the result is empty. */
  readonly isOpen: boolean
}

/**
 * Identifies the viewer, applies the rate limit, and checks access to the requested namespace and
 * name.
 * @param command The command's name in the audit log.
 * @param budget The rate limit bucket that the call counts against. Defaults to the command's own.
 * @param name The name of the single item requested, if there is one. If that item is hidden, the
 *   denial is audited in the same way as for a namespace.
 * @param namespaceField The request field that holds the namespace.
 * @throws {RpcError} With code 429 if the caller is rate limited.
 * @throws {QueryError} If a namespace, name or tenant is too long.
 */
export function openQuestion(
  { visibility: { access, viewers } }: Pick<QueryContext, 'visibility'>,
  {
    command,
    budget = command,
    name = '',
    namespaceField = 'namespace',
  }: {
    readonly command: string
    readonly budget?: string
    readonly name?: string
    readonly namespaceField?: string
  },
  request: QueryFields,
  caller: Caller,
): Question {
  const viewer = viewers.of(caller, request)
  const namespace = queryName(request, namespaceField)
  access.admit(budget, viewer, namespace, caller)
  // Trim the namespace so that surrounding whitespace cannot bypass its rule. A namespace's topics
  // use the trimmed name.
  const judged = [namespace.trim(), queryName({ name }, 'name')].filter((asked) => asked !== '')
  return {
    viewer,
    namespace,
    isOpen: judged.every((asked) => access.decide(command, viewer, asked, caller).allowed),
  }
}

/**
 * Returns the function that a request names if it names exactly one, and otherwise an empty string.
 */
export function functionAsked(request: QueryFields): string {
  const names = new Set([...queryList(request.function_names), ...queryList(request.function_name)])
  const [only = ''] = names
  return names.size === 1 ? only : ''
}

/** Returns the request's version constraint, or undefined if any version is acceptable. */
export function constraintAsked(request: QueryFields): VersionConstraint | undefined {
  const text = queryText(request.version_constraint)
  return text === '' ? undefined : parseConstraint(text)
}

/** The part of the fabric that a query searches. */
export interface QueryArea {
  readonly scope: Scope | undefined
  readonly cluster: string
  readonly node: string
}

/**
 * Reads the search area from a request.
 * @throws {QueryError} If the scope is unknown.
 */
export function areaOf(request: QueryFields): QueryArea {
  return {
    scope: queryScope(request.scope),
    cluster: queryText(request.cluster_id),
    node: queryText(request.node_id),
  }
}

/**
 * Whether an entry lies in the area. Scope `local` means this node and `zone` means its cluster.
 * Wider scopes impose no restriction.
 */
export function isInArea(
  { cluster, node, scope }: QueryArea,
  entry: { readonly cluster_id: string; readonly node_id: string },
  { clusterId, nodeId }: Pick<QueryContext, 'clusterId' | 'nodeId'>,
): boolean {
  if (cluster !== '' && entry.cluster_id !== cluster) return false
  if (node !== '' && entry.node_id !== node) return false
  if (scope === 'local' && entry.node_id !== nodeId()) return false
  return (scope !== 'local' && scope !== 'zone') || entry.cluster_id === clusterId
}

/** Whether an entry's scope is at least as wide as the requested scope. */
export function reaches(entryScope: string, { scope }: QueryArea): boolean {
  return scope === undefined || scopeRank(entryScope) >= scopeRank(scope)
}

export function hasAll(wanted: readonly string[], offered: readonly string[]): boolean {
  return wanted.every((one) => offered.includes(one))
}

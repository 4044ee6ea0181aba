/**
 * Builds function listings, with one item per version per node. This file implements `rpc_list` and
 * `rpc_report`, and describe.ts implements `rpc_describe`.
 *
 * Empty fields (null or `''`) are omitted, except for fields that are always written. Readers use
 * defaults for missing fields.
 */

import {
  namesOfFunction,
  summaryOfEntry,
  type Viewer,
  viewerDenial,
} from '../../../cluster/authorization/index.ts'
import { compareVersions, parseVersion, satisfies, type Version } from '../../../core/base/index.ts'
import {
  type RegisteredFunction,
  type Registry,
  type RpcSpec,
  summaryOf,
} from '../../../core/rpc/index.ts'
import {
  byClusterAndNode,
  compareCodePoints,
  type FunctionEntry,
  float,
  NODE_QUESTIONS,
  namespaceMatches,
  pageOf,
  type QueryFields,
  queryList,
  queryText,
} from '../../../core/wire/index.ts'
import { keepInOrder } from './kept-order.ts'
import {
  areaOf,
  type Command,
  constraintAsked,
  functionAsked,
  hasAll,
  isInArea,
  openQuestion,
  type QueryContext,
  reaches,
} from './query-context.ts'

/** A function on this node or on another node. */
export interface ListedFunction {
  readonly identity: RpcSpec['identity']
  readonly version: Version
  readonly namespace: string
  readonly node_id: string
  readonly cluster_id: string
  readonly resources: readonly string[]
  readonly tags: readonly string[]
  readonly scope: string
  readonly capabilities: readonly string[]
  /** A one-line description for display. */
  readonly doc: string
  readonly specDigest: string
  /** The function's summary, or undefined if its node does not announce one. */
  readonly summary: unknown
  readonly spec: unknown
}

export class Functions {
  readonly #context: QueryContext
  readonly #registry: Pick<Registry, 'list'>
  readonly #isDead: (nodeId: string) => boolean
  /**
   * Caches each listing by the registration or catalog entry that it was built from. Those objects
   * never change.
   */
  readonly #listed = new WeakMap<RegisteredFunction | FunctionEntry, ListedFunction>()
  readonly #ownInOrder = keepInOrder(compareListed)
  readonly #allInOrder = keepInOrder(compareListed)

  /**
   * @param isDead Whether a node has been declared dead. Its catalog entries are kept for a while
   *   in case it returns.
   */
  constructor(
    context: QueryContext,
    registry: Pick<Registry, 'list'>,
    isDead: (nodeId: string) => boolean,
  ) {
    this.#context = context
    this.#registry = registry
    this.#isDead = isDead
  }

  readonly list: Command = (request, caller) => {
    const asked = { command: 'rpc_list', budget: 'catalog_query', name: functionAsked(request) }
    const { isOpen, viewer } = openQuestion(this.#context, asked, request, caller)
    const { items, ...next } = pageOf(isOpen ? this.matching(request, viewer, 'all') : [], request)
    return {
      generated_at: float(this.#context.clock.wall()),
      items: items.map((fn) => itemOf(fn, false)),
      ...next,
    }
  }

  readonly report: Command = (request, caller) => {
    const asked = { command: 'rpc_report', budget: 'catalog_query' }
    const { isOpen, viewer } = openQuestion(this.#context, asked, request, caller)
    const { namespace, scope } = request
    const found = isOpen ? this.matching({ namespace, scope }, viewer, 'all') : []
    return {
      generated_at: float(this.#context.clock.wall()),
      total_functions: found.length,
      namespace_counts: counts(found.map((fn) => fn.namespace)),
      cluster_counts: counts(found.map((fn) => fn.cluster_id)),
      tag_counts: counts(found.flatMap((fn) => fn.tags)),
    }
  }

  /**
   * Returns the functions that match a request and that the viewer may see, in sorted order.
   * @param whose Pass `own` to list only this node's functions.
   */
  matching(request: QueryFields, viewer: Viewer, whose: 'all' | 'own'): readonly ListedFunction[] {
    const { policy } = this.#context.visibility
    const area = areaOf(request)
    const isAsked = askedFor(request)
    const capabilities = queryList(request.capabilities)
    const constraint = constraintAsked(request)
    const functions =
      whose === 'own' ? this.#ownInOrder(this.#own()) : this.#allInOrder(this.#all())
    return functions.filter(
      (fn) =>
        isInArea(area, fn, this.#context) &&
        reaches(fn.scope, area) &&
        isAsked(fn) &&
        (capabilities.length === 0 || hasAll(capabilities, this.#capabilitiesOf(fn))) &&
        (constraint === undefined || satisfies(fn.version, constraint)) &&
        !this.#isDead(fn.node_id) &&
        viewerDenial(policy, namesOfFunction(fn.identity.name, fn.namespace), viewer) === undefined,
    )
  }

  #own(): ListedFunction[] {
    const place = { node_id: this.#context.nodeId(), cluster_id: this.#context.clusterId }
    return this.#registry
      .list()
      .filter(({ spec }) => !NODE_QUESTIONS.has(spec.identity.name))
      .map((fn) => this.#remembered(fn, () => ({ ...place, ...registeredFunction(fn) })))
  }

  #all(): ListedFunction[] {
    const { nodeId, source } = this.#context
    const own = source.isCopy === true ? [] : this.#own()
    const others = source
      .list('functions')
      .filter(
        ({ identity, node_id }) =>
          !NODE_QUESTIONS.has(identity.name) && (source.isCopy === true || node_id !== nodeId()),
      )
    return [
      ...own,
      ...others.map((entry) => this.#remembered(entry, () => announcedFunction(entry))),
    ]
  }

  /**
   * Combines the capabilities of a function and of its node, because some nodes announce them on
   * the function and others on the node.
   */
  #capabilitiesOf(fn: ListedFunction): readonly string[] {
    const { nodeId, ownNode, source } = this.#context
    const node = fn.node_id === nodeId() ? ownNode() : source.node(fn.node_id)
    return [...fn.capabilities, ...(node?.capabilities ?? [])]
  }

  #remembered(key: RegisteredFunction | FunctionEntry, list: () => ListedFunction): ListedFunction {
    let listed = this.#listed.get(key)
    if (listed === undefined) {
      listed = list()
      this.#listed.set(key, listed)
    }
    return listed
  }
}

function registeredFunction(
  fn: RegisteredFunction,
): Omit<ListedFunction, 'node_id' | 'cluster_id'> {
  return {
    identity: fn.spec.identity,
    version: fn.version,
    namespace: fn.namespace,
    resources: [...fn.resources].sort(),
    tags: fn.tags,
    scope: fn.scope,
    capabilities: fn.spec.capabilities,
    doc: fn.spec.doc.summary,
    specDigest: fn.spec.spec_digest,
    summary: summaryOf(fn.spec),
    spec: fn.spec,
  }
}

/**
 * Builds a listing from a catalog entry. Nodes announce a summary of each function, and the other
 * fields are derived from it where possible.
 */
function announcedFunction(entry: FunctionEntry): ListedFunction {
  const { cluster_id, identity, node_id, resources, scope, tags } = entry
  const { capabilities, namespace, summary } = summaryOfEntry(entry)
  return {
    identity,
    version: parseVersion(identity.version),
    namespace,
    node_id,
    cluster_id,
    resources,
    tags,
    scope,
    capabilities,
    doc: summary,
    specDigest: entry.spec_digest ?? '',
    summary: entry.rpc_summary,
    spec: entry.rpc_spec,
  }
}

/**
 * Builds one item of a listing.
 * @param spec The full specification, or undefined if it is not known.
 */
export function itemOf(
  fn: ListedFunction,
  withSpec: boolean,
  spec: unknown = fn.spec,
): Record<string, unknown> {
  return {
    identity: fn.identity,
    ...(fn.namespace !== '' && { namespace: fn.namespace }),
    node_id: fn.node_id,
    cluster_id: fn.cluster_id,
    resources: fn.resources,
    tags: fn.tags,
    scope: fn.scope,
    ...(fn.summary !== undefined && { summary: fn.summary }),
    ...(withSpec && spec !== undefined && { spec }),
    ...(fn.specDigest !== '' && { spec_digest: fn.specDigest }),
  }
}

function compareListed(a: ListedFunction, b: ListedFunction): number {
  return (
    compareCodePoints(a.identity.name, b.identity.name) ||
    compareCodePoints(a.identity.function_id, b.identity.function_id) ||
    compareVersions(a.version, b.version) ||
    byClusterAndNode(a, b)
  )
}

function isMentioned(words: string, { doc, identity, namespace }: ListedFunction): boolean {
  return [identity.name, namespace, doc, identity.function_id].some((field) =>
    field.toLowerCase().includes(words),
  )
}

function union(many: unknown, one: unknown): ReadonlySet<string> {
  return new Set([...queryList(many), ...queryList(one)])
}

/** Counts how often each key occurs, most frequent first. */
function counts(keys: readonly string[]): Record<string, unknown>[] {
  const byKey = new Map<string, number>()
  for (const key of keys) byKey.set(key, (byKey.get(key) ?? 0) + 1)
  return [...byKey]
    .sort(([a, x], [b, y]) => y - x || compareCodePoints(a, b))
    .map(([key, count]) => (key === '' ? { count } : { key, count }))
}

/** Builds a predicate that matches functions against a request's names, tags and search text. */
function askedFor(request: QueryFields): (fn: ListedFunction) => boolean {
  const namespace = queryText(request.namespace)
  const names = union(request.function_names, request.function_name)
  const ids = union(request.function_ids, request.function_id)
  const digests = new Set(queryList(request.spec_digests))
  const resources = queryList(request.resources)
  const tags = queryList(request.tags)
  const words = queryText(request.query).toLowerCase()
  return (fn) =>
    (names.size === 0 || names.has(fn.identity.name)) &&
    (ids.size === 0 || ids.has(fn.identity.function_id)) &&
    (digests.size === 0 || digests.has(fn.specDigest)) &&
    (namespace === '' || namespaceMatches(namespace, fn.namespace)) &&
    hasAll(resources, fn.resources) &&
    hasAll(tags, fn.tags) &&
    (words === '' || isMentioned(words, fn))
}

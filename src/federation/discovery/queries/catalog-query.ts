/**
 * Implements `catalog_query`, which returns catalog entries of one kind, filtered, sorted and
 * paginated. Entries that the viewer may not see are omitted.
 */

import {
  governedNames,
  summaryOfEntry,
  type Viewer,
  viewerDenial,
} from '../../../cluster/authorization/index.ts'
import {
  CATALOG_KINDS,
  type CatalogEntry,
  type CatalogKind,
  type EntryOfKind,
} from '../../../cluster/fabric/index.ts'
import {
  compareVersions,
  matchesTopicGlob,
  parseVersion,
  satisfies,
} from '../../../core/base/index.ts'
import {
  byClusterAndNode,
  catalogRecords,
  compareCodePoints,
  type FunctionEntry,
  float,
  NODE_QUESTIONS,
  type NodeEntry,
  namespaceMatches,
  pageOf,
  QueryError,
  type QueryFields,
  queryList,
  queryText,
  RawJson,
} from '../../../core/wire/index.ts'
import { type KeptOrder, keepInOrder } from './kept-order.ts'
import {
  areaOf,
  type Command,
  constraintAsked,
  hasAll,
  isInArea,
  openQuestion,
  type QueryContext,
  reaches,
} from './query-context.ts'

/** The request fields that affect the result, other than those for pagination and the viewer. */
const FIELDS = [
  'namespace',
  'scope',
  'capabilities',
  'resources',
  'tags',
  'cluster_id',
  'node_id',
  'function_name',
  'function_id',
  'version_constraint',
  'queue_name',
  'service_name',
  'service_protocol',
  'service_port',
  'topic',
] as const

type Filter<Entry> = (entry: Entry) => boolean
type Order<Entry> = (a: Entry, b: Entry) => number

/**
 * Creates the `catalog_query` command. When called, the command throws QueryError for an unknown
 * kind or scope, and RpcError 429 if the caller is rate limited.
 */
export function createCatalogQuery(context: QueryContext): Command {
  const { policy } = context.visibility
  const inOrder = Object.fromEntries(
    CATALOG_KINDS.map((kind) => [kind, keepInOrder(ORDER[kind] as Order<CatalogEntry>)]),
  ) as Readonly<Record<CatalogKind, KeptOrder<CatalogEntry>>>

  function listed(kind: CatalogKind): readonly CatalogEntry[] {
    const { source } = context
    const entries: readonly CatalogEntry[] = source.list(kind)
    const isComplete =
      kind !== 'nodes' ||
      source.isCopy === true ||
      entries.some(({ node_id }) => node_id === context.nodeId())
    return isComplete ? entries : [...entries, context.ownNode()]
  }

  function matching(
    kind: CatalogKind,
    request: QueryFields,
    namespace: string,
    viewer: Viewer,
  ): readonly CatalogEntry[] {
    const area = areaOf(request)
    const tags = queryList(request.tags)
    const isWanted = FILTERS[kind](request, namespace, context) as Filter<CatalogEntry>
    return inOrder[kind](listed(kind)).filter(
      (entry) =>
        isInArea(area, entry, context) &&
        // Nodes are listed regardless of their scope, so that nodes of different versions return
        // the same list.
        (kind === 'nodes' || reaches(entry.scope, area)) &&
        hasAll(tags, entry.tags) &&
        isWanted(entry) &&
        viewerDenial(policy, governedNames(kind, entry), viewer) === undefined,
    )
  }

  return (request, caller) => {
    const kind = kindOf(request.entry_type)
    const counted = { command: 'catalog_query', name: nameAsked(kind, request) }
    const { isOpen, namespace, viewer } = openQuestion(context, counted, request, caller)
    const key = JSON.stringify([kind, viewer, ...FIELDS.map((field) => request[field])])
    const found = context.recall('catalog', key, () =>
      isOpen ? matching(kind, request, namespace, viewer) : [],
    )
    const { items, ...next } = pageOf(found.items, request)
    const { write } = catalogRecords[kind] as { write(entry: CatalogEntry): string }
    return {
      entry_type: kind,
      generated_at: float(found.generatedAt),
      items: items.map((entry) => new RawJson(write(context.source.announced(entry)))),
      ...next,
    }
  }
}

/** Returns the name of the single function or queue that a request asks for, or an empty string. */
function nameAsked(kind: CatalogKind, request: QueryFields): string {
  if (kind === 'functions') return queryText(request.function_name)
  return kind === 'queues' ? queryText(request.queue_name) : ''
}

/**
 * Parses the requested entry kind. Kinds have plural names, but the singular is accepted too.
 * @throws {QueryError} If the kind is unknown.
 */
function kindOf(asked: unknown): CatalogKind {
  const word = queryText(asked).trim().toLowerCase().replaceAll('-', '_')
  const kind = CATALOG_KINDS.find((known) => known === word || known === `${word}s`)
  if (kind === undefined)
    throw new QueryError(`Unsupported catalog entry_type: ${queryText(asked)}`)
  return kind
}

/**
 * The filters for each kind of entry, applied in addition to location, scope and tags. Each factory
 * reads its request fields once.
 */
const FILTERS: {
  readonly [Kind in CatalogKind]: (
    request: QueryFields,
    namespace: string,
    context: QueryContext,
  ) => Filter<EntryOfKind[Kind]>
} = {
  functions(request, namespace, { source }) {
    const name = queryText(request.function_name)
    const id = queryText(request.function_id)
    const constraint = constraintAsked(request)
    const resources = queryList(request.resources)
    const capabilities = queryList(request.capabilities)
    return (entry) =>
      !NODE_QUESTIONS.has(entry.identity.name) &&
      (name === '' || entry.identity.name === name) &&
      (id === '' || entry.identity.function_id === id) &&
      (constraint === undefined || satisfies(parseVersion(entry.identity.version), constraint)) &&
      hasAll(resources, entry.resources) &&
      (namespace === '' || namespaceMatches(namespace, summaryOfEntry(entry).namespace)) &&
      (capabilities.length === 0 ||
        hasAll(capabilities, [
          ...summaryOfEntry(entry).capabilities,
          ...(source.node(entry.node_id)?.capabilities ?? []),
        ]))
  },
  nodes(request, namespace) {
    const resources = queryList(request.resources)
    const capabilities = queryList(request.capabilities)
    return (node) =>
      hasAll(resources, node.resources) &&
      hasAll(capabilities, node.capabilities) &&
      isNodeNamed(namespace, node)
  },
  queues(request, namespace) {
    const name = queryText(request.queue_name)
    return ({ queue_name: queue }) =>
      (name === '' || queue === name) && namespaceMatches(namespace, queue)
  },
  services(request, namespace) {
    const name = queryText(request.service_name)
    const protocol = queryText(request.service_protocol)
    const port = queryText(request.service_port)
    const capabilities = queryList(request.capabilities)
    return (service) =>
      (namespace === '' || service.namespace === namespace) &&
      (name === '' || service.name === name) &&
      (protocol === '' || service.protocol === protocol) &&
      (port === '' || service.port === Number(port)) &&
      hasAll(capabilities, service.capabilities)
  },
  topics(request, namespace) {
    const topic = queryText(request.topic)
    return ({ patterns }) =>
      (namespace === '' || patterns.some((pattern) => namespaceMatches(namespace, pattern))) &&
      (topic === '' || patterns.some((pattern) => isSubscribed(pattern, topic)))
  },
  caches: () => () => true,
  cache_profiles: () => () => true,
}

/**
 * Matches a topic against a subscription pattern. Subscription wildcards stand for whole segments,
 * even in a name without dots. Adding a leading dot to both strings enforces that.
 */
function isSubscribed(pattern: string, topic: string): boolean {
  return matchesTopicGlob(`.${pattern}`, `.${topic}`)
}

/**
 * Applies a namespace filter to a node. Nodes have no namespace, so as in `cluster_map_v2`, the
 * filter matches a prefix of the node's id, cluster, resources or capabilities.
 */
export function isNodeNamed(
  prefix: string,
  { capabilities, cluster_id, node_id, resources }: NodeEntry,
): boolean {
  return (
    prefix === '' ||
    [node_id, cluster_id, ...resources, ...capabilities].some((word) => word.startsWith(prefix))
  )
}

const ORDER: { readonly [Kind in CatalogKind]: Order<EntryOfKind[Kind]> } = {
  nodes: byClusterAndNode,
  cache_profiles: byClusterAndNode,
  functions: (a, b) => byFunction(a, b) || byClusterAndNode(a, b),
  queues: (a, b) => compareCodePoints(a.queue_name, b.queue_name) || byClusterAndNode(a, b),
  services: (a, b) =>
    compareCodePoints(a.namespace, b.namespace) ||
    compareCodePoints(a.name, b.name) ||
    compareCodePoints(a.protocol, b.protocol) ||
    a.port - b.port ||
    byClusterAndNode(a, b),
  topics: (a, b) =>
    byClusterAndNode(a, b) || compareCodePoints(a.subscription_id, b.subscription_id),
  caches: (a, b) => compareCodePoints(a.role, b.role) || byClusterAndNode(a, b),
}

function byFunction({ identity: a }: FunctionEntry, { identity: b }: FunctionEntry): number {
  return (
    compareCodePoints(a.name, b.name) ||
    compareCodePoints(a.function_id, b.function_id) ||
    (a.version === b.version
      ? 0
      : compareVersions(parseVersion(a.version), parseVersion(b.version)))
  )
}

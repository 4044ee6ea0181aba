/**
 * Implements `rpc_describe`, which returns functions with their full specifications. Most nodes
 * announce only a summary, so specifications are fetched from those nodes on demand.
 */

import type { Viewer } from '../../../cluster/authorization/index.ts'
import { mapConcurrently } from '../../../core/base/index.ts'
import type { Call, Caller, CallNode } from '../../../core/rpc/index.ts'
import {
  byClusterAndNode,
  describedFunctions,
  errorLine,
  type FunctionEntry,
  float,
  pageOf,
  QueryError,
  type QueryFields,
  queryText,
  RawJson,
  type RecordOf,
  RPC_CODES,
  RpcError,
} from '../../../core/wire/index.ts'
import { type Functions, itemOf, type ListedFunction } from './functions.ts'
import { type Command, functionAsked, openQuestion, type QueryContext } from './query-context.ts'

/**
 * Where specifications come from. `local` describes only this node's functions, and `catalog` uses
 * only what the catalog has. `auto` fetches specifications that the catalog lacks, and `scatter`
 * fetches all of them.
 */
type Mode = 'auto' | 'local' | 'catalog' | 'scatter'

/** The number of nodes that are queried concurrently. */
const NODES_AT_ONCE = 16
const TIMEOUT_SECONDS = 5
/**
 * The limit sent to each node. It exceeds the page size, so that a node's response fits in one
 * page.
 */
const ITEMS_MAX = 2000
const DESCRIBE_LOCAL = 'rpc_describe_local'

interface NodeFailure {
  readonly node_id: string
  readonly cluster_id: string
  readonly error: string
}

export function createDescribe(
  context: QueryContext,
  functions: Functions,
  callNode: CallNode,
): Readonly<Record<'describe' | 'describeLocal', Command>> {
  const open = (budget: string, request: QueryFields, caller: Caller) => {
    const asked = { command: 'rpc_describe', budget, name: functionAsked(request) }
    return openQuestion(context, asked, request, caller)
  }

  function answer(
    found: readonly ListedFunction[],
    request: QueryFields,
    { errors, specs }: Fetched = { errors: [], specs: new Map() },
  ): object {
    const { items, ...next } = pageOf(found, request)
    return {
      generated_at: float(context.clock.wall()),
      items: items.map((fn) => itemOf(fn, wantsSpec(request), specs.get(keyOf(fn)) ?? fn.spec)),
      errors,
      ...next,
    }
  }

  const describeLocal: Command = (request, caller) => {
    const { isOpen, viewer } = open('rpc_describe', request, caller)
    return answer(isOpen ? functions.matching(request, viewer, 'own') : [], request)
  }

  return {
    describeLocal,
    async describe(request, caller, call) {
      const mode = modeOf(request.mode)
      if (mode === 'local') return describeLocal(request, caller, call)
      const { isOpen, viewer } = open('catalog_query', request, caller)
      const found = isOpen ? functions.matching(request, viewer, 'all') : []
      const isAsked = (fn: ListedFunction): boolean =>
        fn.node_id !== context.nodeId() &&
        (mode === 'scatter' || (mode === 'auto' && wantsSpec(request) && fn.spec === undefined))
      const wanted = pageOf(found, request).items.filter(isAsked)
      return answer(found, request, await askNodes(callNode, wanted, request, viewer, call))
    },
  }
}

/**
 * Parses the requested mode.
 * @throws {QueryError} If the mode is unknown.
 */
function modeOf(asked: unknown): Mode {
  const word = queryText(asked).trim().toLowerCase() || 'auto'
  if (word === 'node') return 'local'
  if (word === 'auto' || word === 'local' || word === 'catalog' || word === 'scatter') return word
  throw new QueryError(`Unsupported rpc_describe mode: ${queryText(asked)}`)
}

function wantsSpec({ detail_level }: QueryFields): boolean {
  return queryText(detail_level).trim().toLowerCase() !== 'summary'
}

interface Fetched {
  /** The specifications, keyed by {@link keyOf}. */
  readonly specs: ReadonlyMap<string, unknown>
  /** The nodes that failed, sorted by cluster and node. */
  readonly errors: readonly NodeFailure[]
}

/**
 * Fetches the functions' specifications from their nodes, a few nodes at a time. If a node fails,
 * no specifications are fetched for its functions.
 */
async function askNodes(
  callNode: CallNode,
  wanted: readonly ListedFunction[],
  request: QueryFields,
  viewer: Viewer,
  call: Call,
): Promise<Fetched> {
  const specs = new Map<string, unknown>()
  const nodesMax = Math.max(0, numberAsked(request, 'max_nodes', Number.POSITIVE_INFINITY))
  const seconds = numberAsked(request, 'timeout_seconds', TIMEOUT_SECONDS)
  const timeoutMs = seconds <= 0 ? Number.POSITIVE_INFINITY : seconds * 1000
  const errors = await mapConcurrently(
    nodesOf(wanted).slice(0, nodesMax),
    NODES_AT_ONCE,
    async (node) => {
      const [{ cluster_id, node_id }] = node
      const question = { args: [questionFor(node, request, viewer)] }
      try {
        const answered = await callNode(endpoint(node[0]), question, call, timeoutMs)
        for (const [key, spec] of specsIn(answered, node)) specs.set(key, spec)
        return []
      } catch (error) {
        return [{ node_id, cluster_id, error: failureText(error) }]
      }
    },
  )
  return { specs, errors: errors.flat() }
}

/** A non-empty list of functions that are on the same node. */
type NodeFunctions = readonly [ListedFunction, ...ListedFunction[]]

/** Groups functions by node, sorted by cluster and node id. */
function nodesOf(functions: readonly ListedFunction[]): NodeFunctions[] {
  const nodes = [
    ...Map.groupBy(functions, ({ node_id }) => node_id).values(),
  ] as unknown as NodeFunctions[]
  return nodes.sort(([a], [b]) => byClusterAndNode(a, b))
}

/**
 * Reads a numeric request field, or returns `otherwise` if it is absent.
 * @throws {QueryError} If the value is not a number.
 */
function numberAsked(
  request: QueryFields,
  field: 'max_nodes' | 'timeout_seconds',
  otherwise: number,
): number {
  const text = queryText(request[field])
  const asked = text === '' ? otherwise : Number(request[field])
  if (Number.isNaN(asked)) throw new QueryError(`${field} must be a number, not ${text}`)
  return asked
}

/**
 * Builds the request for one node. It selects functions by digest if they all have one, and
 * otherwise by name and id.
 */
function questionFor(node: NodeFunctions, request: QueryFields, { tenantId }: Viewer): object {
  const digests = node.map(({ specDigest }) => specDigest)
  return {
    mode: 'local',
    detail_level: wantsSpec(request) ? 'full' : 'summary',
    limit: ITEMS_MAX,
    ...(tenantId !== null && { viewer_tenant_id: tenantId }),
    ...(digests.includes('')
      ? {
          function_names: unique(node.map(({ identity }) => identity.name)),
          function_ids: unique(node.map(({ identity }) => identity.function_id)),
        }
      : { spec_digests: unique(digests) }),
  }
}

function unique(words: readonly string[]): string[] {
  return [...new Set(words)]
}

/**
 * Builds a catalog entry for a node's `rpc_describe_local`. Every node has that function under this
 * name and id, even if the local catalog does not admit its entry.
 */
function endpoint({ cluster_id, node_id }: ListedFunction): FunctionEntry {
  const identity = { name: DESCRIBE_LOCAL, function_id: DESCRIBE_LOCAL, version: '1.0.0' }
  return {
    identity,
    node_id,
    cluster_id,
    resources: [],
    scope: 'zone',
    tags: [],
    advertised_at: 0,
    ttl_seconds: 0,
  }
}

/**
 * Extracts the requested specifications from a node's response, and ignores any others.
 * @throws {RpcError} If the node reported an error.
 */
function specsIn(answered: unknown, node: NodeFunctions): (readonly [string, unknown])[] {
  const [{ cluster_id, node_id }] = node
  const asked = new Set(node.map(keyOf))
  return itemsIn(answered).flatMap(({ identity, spec }) => {
    const key = keyOf({ identity, node_id, cluster_id })
    return spec !== undefined && asked.has(key) ? [[key, spec] as const] : []
  })
}

/**
 * Parses a node's response. Specifications are kept as raw text, because their digest is computed
 * over that text.
 * @throws {RpcError} If the node reported an error or the response has no items.
 */
function itemsIn(answered: unknown): RecordOf<typeof describedFunctions>['items'] {
  const text = answered instanceof RawJson ? answered.text : ''
  const value =
    answered instanceof RawJson
      ? (answered.parse() as { readonly items?: unknown; readonly error?: unknown } | null)
      : null
  if (typeof value?.error === 'string')
    throw new RpcError({ code: RPC_CODES.executionFailed, message: value.error })
  if (!Array.isArray(value?.items))
    throw new RpcError({ code: RPC_CODES.executionFailed, message: 'unexpected_response_type' })
  return describedFunctions.read(value, { text, now: 0, dropped: [] }, 0).items
}

function keyOf({
  cluster_id,
  identity,
  node_id,
}: Pick<ListedFunction, 'identity' | 'node_id' | 'cluster_id'>): string {
  return JSON.stringify([
    identity.name,
    identity.function_id,
    identity.version,
    cluster_id,
    node_id,
  ])
}

function failureText(error: unknown): string {
  if (error instanceof RpcError)
    return error.rpcCode === RPC_CODES.timedOut ? 'timeout' : error.message
  return errorLine(error)
}

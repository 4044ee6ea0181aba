/**
 * Visits the nodes of a fabric through their monitoring services. It requests each node's facts and
 * continues with the peers listed there. Nodes are queried in parallel, once each, and those that
 * do not answer are recorded.
 *
 * By default, the token is sent only to the nodes that the operator named. The other addresses come
 * from node responses, which could list any address, so they receive the token only if the operator
 * asks for that.
 */
import { comparableNodeUrl } from '../../../core/base/index.ts'
import {
  type NodeFacts,
  type PeerFacts,
  shapedFacts,
  type UnreachableNode,
} from '../../../core/telemetry/index.ts'
import { systemDoctors } from '../../../node/host/systems/definitions.ts'
import { nodesToAsk } from '../../../observe/diagnosis/index.ts'
import {
  MonitorClient,
  MonitorTimeoutError,
  MonitorUnreachableError,
} from '../monitoring/client.ts'
import { isHttpUrl } from '../options/http-url.ts'
import { numberAt, textAt } from '../output/json-value.ts'
import { CommandFailure } from '../output/outcome.ts'

export interface WalkOptions {
  readonly token: string | undefined
  /** Whether to also send the token to nodes that were discovered through other nodes. */
  readonly sharesToken: boolean
  /** The timeout for each node's response. */
  readonly timeoutMs: number
  readonly signal?: AbortSignal | undefined
}

export interface VisitedNode {
  readonly client: MonitorClient
  readonly facts: NodeFacts
}

/** A node that did not return its facts. */
export interface UnansweredNode extends UnreachableNode {
  /** Set if the node is running but requires a valid token. */
  readonly needs_token?: true
  /** Set for a dashboard on an application's web server, which has problems but no facts. */
  readonly is_dashboard?: true
}

type NoFacts = Omit<UnansweredNode, 'monitoring_url' | 'node_id'>

export interface FabricWalk {
  /** The nodes that answered, sorted by id. */
  readonly nodes: readonly VisitedNode[]
  readonly unreachable: readonly UnansweredNode[]
  /** The ids of nodes that their peers see as present, but whose monitoring address is unknown. */
  readonly unmonitored: readonly string[]
}

/**
 * The maximum number of parallel requests. It is high enough for a quick walk and stays below any
 * limit on open files.
 */
export const QUESTIONS_MAX = 32
/** The maximum number of nodes to visit, in case a faulty node keeps listing new peers. */
const NODES_MAX = 10_000

export function walkFabric(seeds: readonly string[], options: WalkOptions): Promise<FabricWalk> {
  return new Walk(options).from(seeds)
}

interface Visit {
  readonly url: string
  readonly nodeId: string | null
  readonly token: string | undefined
}

class Walk {
  readonly #options: WalkOptions
  readonly #visited = new Map<string, VisitedNode>()
  readonly #unanswered: UnansweredNode[] = []
  /**
   * The nodes that their peers see as present, each mapped to its monitoring address if that is
   * known.
   */
  readonly #present = new Map<string, string | null>()
  /** Node ids by normalized monitoring address. */
  readonly #owners = new Map<string, string>()
  /** The normalized URLs that have been queried or are queued. */
  readonly #known = new Set<string>()
  readonly #queue: Visit[] = []

  constructor(options: WalkOptions) {
    this.#options = options
  }

  async from(seeds: readonly string[]): Promise<FabricWalk> {
    for (const url of seeds) this.#enqueue(url, null, this.#options.token)
    const busy = new Set<Promise<void>>()
    while (this.#queue.length > 0 || busy.size > 0) {
      for (const next of this.#queue.splice(0, QUESTIONS_MAX - busy.size)) {
        const visiting: Promise<void> = this.#visit(next).finally(() => busy.delete(visiting))
        busy.add(visiting)
      }
      await Promise.race(busy)
    }
    return this.#result()
  }

  #enqueue(url: string, nodeId: string | null, token: string | undefined): void {
    const form = comparableUrl(url)
    if (this.#known.has(form) || this.#known.size >= NODES_MAX) return
    this.#known.add(form)
    this.#queue.push({ url: new URL(url).href.replace(/(?<!\/)\/+$/, ''), nodeId, token })
  }

  async #visit({ nodeId, token, url }: Visit): Promise<void> {
    const { sharesToken, signal, timeoutMs, token: own } = this.#options
    const client = new MonitorClient({ url, token, timeoutMs })
    const answer = await factsOf(client, signal)
    if ('error' in answer) {
      const mayBeAttached = answer.reason === 'bad_answer' && new URL(url).pathname !== '/'
      const dashboard = mayBeAttached ? await dashboardAt(client, signal) : undefined
      this.#unanswered.push({ node_id: nodeId, monitoring_url: url, ...(dashboard ?? answer) })
      return
    }
    const { facts } = answer
    // One node may be known by several URLs.
    if (this.#visited.has(facts.node_id)) return
    this.#visited.set(facts.node_id, { client, facts })
    for (const { monitoring_url: address, node_id: id } of nodesToAsk([facts], this.#known))
      if (isHttpUrl(address)) this.#enqueue(address, id, sharesToken ? own : undefined)
    for (const peer of facts.peers) {
      const { departed, monitoring_url: address, node_id: id } = peer
      if (!departed && address !== null) this.#owners.set(comparableUrl(address), id)
      if (isPresent(peer)) this.#present.set(id, address ?? this.#present.get(id) ?? null)
    }
  }

  #result(): FabricWalk {
    const byId = ([a]: readonly [string, unknown], [b]: readonly [string, unknown]) =>
      a < b ? -1 : 1
    // For a monitoring URL from the command line, take the node id from what peers reported.
    const unreachable = this.#unanswered.map((one) => ({
      ...one,
      node_id: one.node_id ?? this.#owners.get(comparableUrl(one.monitoring_url)) ?? null,
    }))
    const named = new Set(unreachable.map(({ node_id }) => node_id))
    const unmonitored: string[] = []
    for (const [id, address] of [...this.#present].sort(byId)) {
      if (this.#visited.has(id) || named.has(id)) continue
      // Nodes on different machines can advertise the same address, such as 127.0.0.1.
      if (address !== null && this.#known.has(comparableUrl(address))) {
        unreachable.push({
          node_id: id,
          monitoring_url: address,
          reason: 'bad_answer',
          error: 'another node has this address, too',
        })
      } else unmonitored.push(id)
    }
    const nodes = [...this.#visited].sort(byId).map(([, node]) => node)
    return { nodes, unreachable, unmonitored }
  }
}

function comparableUrl(url: string): string {
  return comparableNodeUrl(url.replace(/(?<!\/)\/+$/, ''))
}

function isPresent({ departed, linked, listed, liveness }: PeerFacts): boolean {
  return !departed && (linked || listed || liveness === 'alive' || liveness === 'suspect')
}

async function factsOf(
  client: MonitorClient,
  signal: AbortSignal | undefined,
): Promise<{ facts: NodeFacts } | NoFacts> {
  try {
    const { body, status } = await client.getJson('/diagnosis', { signal })
    const other = status === 404 ? await pythonNode(client, signal) : undefined
    if (other !== undefined) return { reason: 'bad_answer', error: other }
    if (status !== 200) {
      const needsToken = status === 401 || status === 403
      const hint = needsToken
        ? ' (it needs a token: --token-file; for nodes found through others, also --share-token)'
        : ''
      return {
        reason: 'bad_answer',
        error: `answered ${status}: ${textAt(body, 'message') ?? 'no reason given'}${hint}`,
        ...(needsToken && { needs_token: true }),
      }
    }
    const shaped = shapedFacts(
      body.diagnosis,
      systemDoctors.map(({ facts }) => facts),
    )
    if ('facts' in shaped) return shaped
    const wrong = shaped.missing === '' ? '' : `: ${shaped.missing} is missing or invalid`
    return {
      reason: 'bad_answer',
      error: `this version cannot read its answer to /diagnosis${wrong}`,
    }
  } catch (error) {
    if (!(error instanceof CommandFailure)) throw error
    return { reason: reasonOf(error), error: error.message.replace(/^Error: /, '') }
  }
}

/** Recognizes an attached dashboard, beside which the application answers `/diagnosis` itself. */
async function dashboardAt(
  client: MonitorClient,
  signal: AbortSignal | undefined,
): Promise<NoFacts | undefined> {
  const answer = await client.getJson('/mgmt/v1/problems?limit=1', { signal }).catch(() => {})
  if (answer === undefined) return undefined
  const reason = 'bad_answer'
  if (answer.status === 401 || answer.status === 403)
    return { reason, error: `answered ${answer.status}: it needs a token`, needs_token: true }
  if (textAt(answer.body, 'health', 'status') === undefined) return undefined
  return { reason, error: 'a dashboard, and not the monitoring port of a node', is_dashboard: true }
}

/**
 * Describes a node of the Python implementation, which reports its health but has no `/diagnosis`
 * endpoint. Returns undefined for any other kind of server.
 */
async function pythonNode(
  client: MonitorClient,
  signal: AbortSignal | undefined,
): Promise<string | undefined> {
  const { body } = await client.getJson('/health', { signal })
  const state = textAt(body, 'federation_health', 'overall_status')
  if (state === undefined) return undefined
  const score = numberAt(body, 'federation_health', 'health_score')
  const clusters = numberAt(body, 'federation_health', 'total_clusters')
  const known = `it reports itself ${state} (score ${score ?? 'unknown'}), and knows ${clusters ?? 'an unknown number of'} clusters`
  return `a Python node, which gives no diagnosis: ${known}; mpreg monitor health --url ${client.url} shows more`
}

function reasonOf(error: CommandFailure): UnreachableNode['reason'] {
  if (error instanceof MonitorTimeoutError) return error.wasConnected ? 'silent' : 'timeout'
  return error instanceof MonitorUnreachableError ? 'refused' : 'bad_answer'
}

/**
 * Visits the nodes of a fabric through their monitoring services. It asks each node for its facts,
 * and goes on to the peers that these list. It asks nodes in parallel, each once, and records those
 * that do not answer.
 *
 * It sends the token only to the nodes that the operator named. Others are found through answers of
 * nodes, which could list any address, so they get the token only on request.
 */
import { comparableNodeUrl } from '../../base/index.ts'
import { systemDoctors } from '../../node/definitions.ts'
import {
  type NodeFacts,
  nodesToAsk,
  type PeerFacts,
  shapedFacts,
  type UnreachableNode,
} from '../../telemetry/index.ts'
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
  /** Send the token also to nodes that were found through others. */
  readonly sharesToken: boolean
  /** Of one node's answer. */
  readonly timeoutMs: number
  readonly signal?: AbortSignal | undefined
}

export interface VisitedNode {
  readonly client: MonitorClient
  readonly facts: NodeFacts
}

/** A node that gave no facts. */
export interface UnansweredNode extends UnreachableNode {
  /** It is there, and answers only with a token that it accepts. */
  readonly needs_token?: true
}

export interface FabricWalk {
  /** In the order of their ids. */
  readonly nodes: readonly VisitedNode[]
  readonly unreachable: readonly UnansweredNode[]
  /** Nodes that are there for others, and whose monitoring service nobody knows. */
  readonly unmonitored: readonly string[]
}

/** Parallel requests: enough for a quick walk, and below any limit on open files. */
export const QUESTIONS_MAX = 32
/** Limit for faulty nodes that list ever more peers. */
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
  /** Nodes that are there for others, with the address of their monitoring service. */
  readonly #present = new Map<string, string | null>()
  /** Nodes by the address of their monitoring service, in the form it is compared in. */
  readonly #owners = new Map<string, string>()
  /** URLs that were or will be asked, in the same form. */
  readonly #known = new Set<string>()
  readonly #waiting: Visit[] = []

  constructor(options: WalkOptions) {
    this.#options = options
  }

  async from(seeds: readonly string[]): Promise<FabricWalk> {
    for (const url of seeds) this.#plan(url, null, this.#options.token)
    const busy = new Set<Promise<void>>()
    while (this.#waiting.length > 0 || busy.size > 0) {
      for (const next of this.#waiting.splice(0, QUESTIONS_MAX - busy.size)) {
        const visiting: Promise<void> = this.#visit(next).finally(() => busy.delete(visiting))
        busy.add(visiting)
      }
      await Promise.race(busy)
    }
    return this.#result()
  }

  #plan(url: string, nodeId: string | null, token: string | undefined): void {
    const form = comparableUrl(url)
    if (this.#known.has(form) || this.#known.size >= NODES_MAX) return
    this.#known.add(form)
    this.#waiting.push({ url: new URL(url).href.replace(/\/+$/, ''), nodeId, token })
  }

  async #visit({ nodeId, token, url }: Visit): Promise<void> {
    const { sharesToken, signal, timeoutMs, token: own } = this.#options
    const client = new MonitorClient({ url, token, timeoutMs })
    const answer = await factsOf(client, signal)
    if ('error' in answer) {
      this.#unanswered.push({ node_id: nodeId, monitoring_url: url, ...answer })
      return
    }
    const { facts } = answer
    // One node may be known by several URLs.
    if (this.#visited.has(facts.node_id)) return
    this.#visited.set(facts.node_id, { client, facts })
    for (const { monitoring_url: address, node_id: id } of nodesToAsk([facts], this.#known))
      if (isHttpUrl(address)) this.#plan(address, id, sharesToken ? own : undefined)
    for (const peer of facts.peers) {
      const { departed, monitoring_url: address, node_id: id } = peer
      if (!departed && address !== null) this.#owners.set(comparableUrl(address), id)
      if (isThere(peer)) this.#present.set(id, address ?? this.#present.get(id) ?? null)
    }
  }

  #result(): FabricWalk {
    const byId = ([a]: readonly [string, unknown], [b]: readonly [string, unknown]) =>
      a < b ? -1 : 1
    // Of a service that was named by its address, others know whose it is.
    const unreachable = this.#unanswered.map((one) => ({
      ...one,
      node_id: one.node_id ?? this.#owners.get(comparableUrl(one.monitoring_url)) ?? null,
    }))
    const named = new Set(unreachable.map(({ node_id }) => node_id))
    const unmonitored: string[] = []
    for (const [id, address] of [...this.#present].sort(byId)) {
      if (this.#visited.has(id) || named.has(id)) continue
      // On each machine, 127.0.0.1 is another one.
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
  return comparableNodeUrl(url.replace(/\/+$/, ''))
}

function isThere({ departed, linked, listed, liveness }: PeerFacts): boolean {
  return !departed && (linked || listed || liveness === 'alive' || liveness === 'suspect')
}

async function factsOf(
  client: MonitorClient,
  signal: AbortSignal | undefined,
): Promise<{ facts: NodeFacts } | Pick<UnansweredNode, 'reason' | 'error' | 'needs_token'>> {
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

/**
 * What a node of the Python implementation reports, which measures its health and has no diagnosis;
 * undefined for anything else.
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

/**
 * Gathers the logs of all nodes of this cluster, and says why each other node is missing. The
 * caller holds the cursors, so a caller that stops reading costs the nodes nothing.
 */
import type { NodeTokens } from '../../../cluster/tokens/index.ts'
import { tokensSystem } from '../../../cluster/tokens/system.ts'
import { isSameNodeUrl } from '../../../core/base/index.ts'
import type { FabricLog, MissingLog, NodeRow } from '../../../core/wire/index.ts'
import {
  type FabricLogViews,
  type LogsCaller,
  type LogsQuestion,
  RequestRefusal,
  type TokenProof,
} from '../../../observe/http-api/index.ts'
import {
  ASKED_AT_ONCE_MAX,
  createAsking,
  type OwnAsking,
  type RunningFabric,
} from '../../host/index.ts'
import type { StoredEvidence } from '../evidence/stored-evidence.ts'
import { LogRights, type RelayedCaller } from '../nodes/log-rights.ts'
import type { NodeTable } from '../nodes/node-table.ts'
import { type LogPage, OwnLog, type OwnLogDeps, type PageQuestion } from './own-log.ts'
import { type StoredPage, type StoredPages, storedPages } from './stored-lines.ts'

/** `stored` has the lines of the node's earlier processes, which no other node can read. */
type Outcome = (LogPage & { readonly stored?: StoredPages }) | MissingLog['reason']

interface NodeQuestion extends PageQuestion {
  /** Only a first request gets stored lines, so a follower sees them once. */
  readonly withStored: boolean
}

interface RelayedQuestion extends NodeQuestion {
  readonly caller: RelayedCaller
}

interface Asked {
  readonly row: NodeRow
  readonly outcome: Outcome
}

/** The nodes share this number of lines, which bounds the memory of one request. */
const GATHERED_LINES_MAX = 50_000

export class FabricLogs implements FabricLogViews {
  readonly #nodeId: string
  readonly #clusterId: string
  readonly #table: Pick<NodeTable, 'freshRows'>
  readonly #own: OwnLog
  readonly #stored: StoredEvidence
  readonly rights: LogRights
  readonly #asking: OwnAsking<FabricLogs['answers']>

  readonly answers = {
    logPage: async (
      { caller, withStored, ...question }: RelayedQuestion,
      askingCluster?: string,
    ): Promise<Outcome> => {
      if (askingCluster !== this.#clusterId) return 'other_cluster'
      const right = this.rights.ofRelayed(caller)
      if (right === 'none') return 'forbidden'
      const page = this.#own.page(question, caller, right)
      if (!withStored) return page
      const reading = await this.#stored.readOwnDisk('lines')
      return { ...page, stored: storedPages(reading, this.#own.matcher(question), question.limit) }
    },
  }

  constructor(
    running: RunningFabric,
    table: Pick<NodeTable, 'freshRows'>,
    own: OwnLogDeps,
    stored: StoredEvidence,
  ) {
    const { fabric, host, nodeId, remote } = running
    const { env, settings, systems } = host
    const { clusterId } = settings
    this.#nodeId = nodeId
    this.#clusterId = clusterId
    this.#table = table
    this.#stored = stored
    this.#own = new OwnLog(own)
    this.rights = new LogRights(settings, systems.of(tokensSystem).api as NodeTokens)
    const queries = { ...env, clusterId, catalog: fabric.catalog, callNode: remote.callNode }
    // A cached answer would lack the newest lines, and would not renew the lease.
    this.#asking = createAsking({ ...queries, onAsked: () => this.#asking.forget() })
  }

  async read({ after, nodes, ...filter }: LogsQuestion, caller: LogsCaller): Promise<FabricLog> {
    const rows = this.#table
      .freshRows()
      .filter(({ node_id }) => !caller.hasLocalToken || node_id === this.#nodeId)
      .filter((row) => isAmong(row, nodes))
    const siblings = rows.filter(({ cluster_id }) => cluster_id === this.#clusterId)
    const limit = Math.min(filter.limit, Math.ceil(GATHERED_LINES_MAX / siblings.length))
    const proof = await this.rights.proofOf(caller)
    const withStored = after === undefined
    const reading = withStored ? this.#stored.read('lines', caller) : { contents: [], missing: [] }
    const ask = async (row: NodeRow): Promise<Asked> => ({
      row,
      outcome: await this.#ask(
        row,
        { ...filter, limit, withStored, after: after?.[row.node_id] },
        caller,
        proof,
      ),
    })
    const asked: Asked[] = []
    for (let at = 0; at < rows.length; at += ASKED_AT_ONCE_MAX)
      asked.push(...(await Promise.all(rows.slice(at, at + ASKED_AT_ONCE_MAX).map(ask))))
    if (after === undefined) refuseUnknownScopes(asked)
    const own = storedPages(await reading, this.#own.matcher(filter), limit)
    const stored = this.#storedOf(own, asked, nodes)
    const known = [...rows, ...stored.pages]
    const unknown = nodes.filter((name) => !known.some((one) => isCalled(one, name)))
    const isRead = (row: NodeRow) =>
      stored.pages.some((page) => page.node_id === row.node_id && this.#stored.isRunning(page))
    const rest = asked.filter(({ outcome, row }) => typeof outcome !== 'string' || !isRead(row))
    return {
      through: this.#nodeId,
      ...merged(rest, stored.pages, filter.limit),
      ...storedSummary(stored),
      unknown,
    }
  }

  proofOfToken(token: string): Promise<TokenProof> {
    return this.rights.proofOfToken(token)
  }

  stop(): void {
    this.#own.stop()
  }

  /** Joins the stored pages of all nodes, without those of processes that have answered. */
  #storedOf(own: StoredPages, asked: readonly Asked[], nodes: readonly string[]): StoredPages {
    const heard = asked.filter(({ outcome }) => outcome !== 'down' && outcome !== 'no_answer')
    const hasAnswered = (page: StoredPage): boolean =>
      this.#stored.isRunning(page) && heard.some(({ row }) => row.node_id === page.node_id)
    const all = [
      { ...own, pages: own.pages.filter((page) => isAmong(page, nodes) && !hasAnswered(page)) },
      ...asked.flatMap(({ outcome }) => (typeof outcome !== 'string' && outcome.stored) || []),
    ]
    return { pages: all.flatMap(({ pages }) => pages), missing: all.flatMap((one) => one.missing) }
  }

  async #ask(
    row: NodeRow,
    question: NodeQuestion,
    caller: LogsCaller,
    proof: TokenProof,
  ): Promise<Outcome> {
    const { cluster_id, node_id: id, status, version } = row
    if (id === this.#nodeId) return this.#own.page(question, caller, this.rights.ofAdmitted(caller))
    if (cluster_id !== this.#clusterId) return 'other_cluster'
    if (status === 'unavailable') return 'down'
    const relayed = LogRights.relayed(caller, proof, this.#nodeId, id)
    const outcome = await this.#asking.ask(id, 'logPage', { ...question, caller: relayed })
    return outcome ?? (version === null ? 'no_reports' : 'no_answer')
  }
}

/** An empty list of names selects all nodes. */
export function isAmong(
  node: Pick<NodeRow, 'name' | 'node_id'>,
  names: readonly string[],
): boolean {
  return names.length === 0 || names.some((name) => isCalled(node, name))
}

function isCalled({ name, node_id }: Pick<NodeRow, 'name' | 'node_id'>, asked: string): boolean {
  return name === asked || isSameNodeUrl(node_id, asked)
}

/** Nodes can run different systems, so a scope is wrong only if none of them knows it. */
function refuseUnknownScopes(asked: readonly Asked[]): void {
  const all = asked.flatMap(({ outcome }) =>
    typeof outcome === 'string' ? [] : [outcome.warnings],
  )
  const warning = all[0]?.find((_, at) => all.every((warnings) => warnings[at] !== null))
  if (warning) throw new RequestRefusal(400, warning)
}

function storedSummary({ missing, pages }: StoredPages): Pick<FabricLog, 'stored'> {
  if (pages.length + missing.length === 0) return {}
  const read = pages.filter((page) => page.missing.every(({ reason }) => reason !== 'forbidden'))
  const nodes = [...new Set(read.map(({ name }) => name))]
  return { stored: { nodes, missing: [...missing, ...pages.flatMap((page) => page.missing)] } }
}

function merged(
  asked: readonly Asked[],
  stored: readonly StoredPage[],
  limit: number,
): Omit<FabricLog, 'through' | 'unknown'> {
  const pages = asked.flatMap(({ outcome, row: { name, node_id } }) =>
    typeof outcome === 'string' ? [] : [{ ...outcome, node_id, name }],
  )
  const read = [...stored, ...pages]
  const all = read
    .flatMap(({ lines, name, node_id }) => lines.map((line) => ({ ...line, node: name, node_id })))
    .sort((a, b) => a.timestamp - b.timestamp)
  return {
    lines: all.slice(-limit),
    omitted: read.reduce((sum, page) => sum + page.omitted, Math.max(0, all.length - limit)),
    nodes: pages.map(
      ({ lines: _lines, omitted: _omitted, stored: _stored, warnings: _warnings, ...node }) => node,
    ),
    missing: asked.flatMap(({ outcome: reason, row: { name, node_id } }) =>
      typeof reason === 'string' ? [{ node_id, name, reason }] : [],
    ),
  }
}

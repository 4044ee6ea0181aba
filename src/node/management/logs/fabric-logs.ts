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
import type { NodeTable } from '../nodes/node-table.ts'
import { LogRights, type RelayedCaller } from './log-rights.ts'
import { type LogPage, OwnLog, type OwnLogDeps, type PageQuestion } from './own-log.ts'

type Outcome = LogPage | MissingLog['reason']

interface Asked {
  readonly row: NodeRow
  readonly outcome: Outcome
}

/** The nodes share this number of lines, which bounds the memory of one request. */
const GATHERED_LINES_MAX = 50_000
/** These releases cannot read their log from a cursor, and know no trace ids. */
export const OLDER_RELEASE = /^0\.[0-7]\./

export class FabricLogs implements FabricLogViews {
  readonly #nodeId: string
  readonly #clusterId: string
  readonly #table: Pick<NodeTable, 'rows'>
  readonly #own: OwnLog
  readonly rights: LogRights
  readonly #asking: OwnAsking<FabricLogs['answers']>

  readonly answers = {
    logPage: (
      { caller, ...question }: PageQuestion & { readonly caller: RelayedCaller },
      askingCluster?: string,
    ): Outcome => {
      if (askingCluster !== this.#clusterId) return 'other_cluster'
      const right = this.rights.ofRelayed(caller)
      return right === 'none' ? 'forbidden' : this.#own.page(question, caller, right)
    },
  }

  constructor(running: RunningFabric, table: Pick<NodeTable, 'rows'>, own: OwnLogDeps) {
    const { fabric, host, nodeId, remote } = running
    const { env, settings, systems } = host
    const { clusterId } = settings
    this.#nodeId = nodeId
    this.#clusterId = clusterId
    this.#table = table
    this.#own = new OwnLog(own)
    this.rights = new LogRights(settings, systems.of(tokensSystem).api as NodeTokens)
    const queries = { ...env, clusterId, catalog: fabric.catalog, callNode: remote.callNode }
    // A cached answer would lack the newest lines, and would not renew the lease.
    this.#asking = createAsking({ ...queries, onAsked: () => this.#asking.forget() })
  }

  async read({ after, nodes, ...filter }: LogsQuestion, caller: LogsCaller): Promise<FabricLog> {
    const rows = this.#table
      .rows()
      .filter(({ node_id }) => !caller.hasLocalToken || node_id === this.#nodeId)
      .filter((row) => nodes.length === 0 || nodes.some((name) => isCalled(row, name)))
    const siblings = rows.filter(({ cluster_id }) => cluster_id === this.#clusterId)
    const limit = Math.min(filter.limit, Math.ceil(GATHERED_LINES_MAX / siblings.length))
    const proof = await this.rights.proofOf(caller)
    const ask = async (row: NodeRow): Promise<Asked> => ({
      row,
      outcome: await this.#ask(
        row,
        { ...filter, limit, after: after?.[row.node_id] },
        caller,
        proof,
      ),
    })
    const asked: Asked[] = []
    for (let at = 0; at < rows.length; at += ASKED_AT_ONCE_MAX)
      asked.push(...(await Promise.all(rows.slice(at, at + ASKED_AT_ONCE_MAX).map(ask))))
    if (after === undefined) refuseUnknownScopes(asked)
    const unknown = nodes.filter((name) => !rows.some((row) => isCalled(row, name)))
    return { through: this.#nodeId, ...merged(asked, filter.limit), unknown }
  }

  proofOfToken(token: string): Promise<TokenProof> {
    return this.rights.proofOfToken(token)
  }

  stop(): void {
    this.#own.stop()
  }

  async #ask(
    row: NodeRow,
    question: PageQuestion,
    caller: LogsCaller,
    proof: TokenProof,
  ): Promise<Outcome> {
    const { cluster_id, node_id: id, status, version } = row
    if (id === this.#nodeId) return this.#own.page(question, caller, this.rights.ofAdmitted(caller))
    if (cluster_id !== this.#clusterId) return 'other_cluster'
    if (status === 'unavailable') return 'down'
    if (OLDER_RELEASE.test(version ?? '')) return 'older_release'
    const relayed = LogRights.relayed(caller, proof, this.#nodeId, id)
    const outcome = await this.#asking.ask(id, 'logPage', { ...question, caller: relayed })
    return outcome ?? (version === null ? 'no_reports' : 'no_answer')
  }
}

export function isCalled(
  { name, node_id }: Pick<NodeRow, 'name' | 'node_id'>,
  asked: string,
): boolean {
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

function merged(asked: readonly Asked[], limit: number): Omit<FabricLog, 'through' | 'unknown'> {
  const pages = asked.flatMap(({ outcome, row: { name, node_id } }) =>
    typeof outcome === 'string' ? [] : [{ ...outcome, node_id, name }],
  )
  const all = pages
    .flatMap(({ lines, name, node_id }) => lines.map((line) => ({ ...line, node: name, node_id })))
    .sort((a, b) => a.timestamp - b.timestamp)
  return {
    lines: all.slice(-limit),
    omitted: pages.reduce((sum, page) => sum + page.omitted, Math.max(0, all.length - limit)),
    nodes: pages.map(({ lines: _lines, omitted: _omitted, warnings: _warnings, ...node }) => node),
    missing: asked.flatMap(({ outcome: reason, row: { name, node_id } }) =>
      typeof reason === 'string' ? [{ node_id, name, reason }] : [],
    ),
  }
}

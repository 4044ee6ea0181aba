/**
 * Lists the clients of all reachable nodes in this cluster. Other clusters learn neither the
 * clients' addresses nor the names of their tokens.
 */

import type { ClientRow, NodeRow } from '../../../core/wire/index.ts'
import { type InFlightMessage, queueSystem } from '../../../jobs/server/index.ts'
import {
  type ClientsFilter,
  type ManagementViews,
  RequestRefusal,
} from '../../../observe/http-api/index.ts'
import type { OwnAsking, RunningFabric } from '../../host/index.ts'
import { ClientControl, type FoundClient, type HeldQuestion } from '../clients/client-control.ts'
import {
  type AwayMessages,
  type ClientsQuestion,
  type OwnClientList,
  OwnClients,
} from '../clients/own-clients.ts'
import { resolveNode } from '../nodes/find-node.ts'
import type { NodeTable } from '../nodes/node-table.ts'

/**
 * The queries between nodes about clients. This is a type and not an interface, because its members
 * are looked up by query name.
 */
export type ClientAnswers = {
  /** Returns this node's clients, or undefined if the asking node belongs to another cluster. */
  clients(question: ClientsQuestion, askingCluster?: string): OwnClientList | undefined
  /** Returns the messages that a consumer holds from a queue on this node. */
  heldBy(
    question: HeldQuestion,
    askingCluster?: string,
  ): Promise<readonly InFlightMessage[] | undefined>
}

export interface FabricClientsDeps {
  readonly running: RunningFabric
  /** The name of this node. */
  readonly name: string
  readonly table: NodeTable
  readonly asking: OwnAsking<ClientAnswers>
  others(): readonly NodeRow[]
}

export class FabricClients {
  readonly answers: ClientAnswers
  /** The interface that client actions use. */
  readonly control: ClientControl
  readonly #deps: FabricClientsDeps
  readonly #own: OwnClients

  constructor(deps: FabricClientsDeps) {
    const { asking, name, running } = deps
    const { host, nodeId } = running
    this.#deps = deps
    this.#own = new OwnClients(running, name)
    const heldBy: ClientAnswers['heldBy'] = async ({ consumer, queue }, cluster) =>
      cluster === host.settings.clusterId
        ? host.systems.of(queueSystem).api?.get(queue)?.operations.heldBy(consumer)
        : undefined
    this.answers = {
      clients: (question, cluster) =>
        cluster === host.settings.clusterId ? this.#own.list(question) : undefined,
      heldBy,
    }
    this.control = new ClientControl({
      running,
      own: this.#own,
      find: (id) => this.#find(id),
      heldBy: (id, question) =>
        id === nodeId
          ? heldBy(question, host.settings.clusterId)
          : asking.ask(id, 'heldBy', question),
    })
  }

  /** Lists the clients. Rejects with `RequestRefusal` if the filter names an unknown node. */
  async view({ node, text }: ClientsFilter): ReturnType<ManagementViews['clients']> {
    const at = node === undefined ? null : resolveNode(this.#deps.table, node)
    if (at === undefined) throw new RequestRefusal(404, `no node ${node} is known here`)
    return (await this.#collect({ node: at, text })).view
  }

  async #find(clientId: string): Promise<FoundClient | undefined> {
    const { asking, running } = this.#deps
    // An action must not rely on a cached answer, or on the cached lack of one.
    asking.forget()
    const { unanswered, view } = await this.#collect({ node: running.nodeId, text: clientId })
    const row = view.rows.find(({ client_id }) => client_id === clientId)
    return row && { row, unanswered }
  }

  /** Queries the nodes of this cluster, and names those that have queues and did not answer. */
  async #collect(question: ClientsQuestion) {
    const { asking, others, running } = this.#deps
    const having = new Set(running.fabric.catalog.list('queues').map(({ node_id }) => node_id))
    // Only a limited number of nodes can be queried at once. Prefer the requested node, then nodes
    // with queues that the clients may use.
    const rank = (id: string): number => 2 * Number(id !== question.node) + Number(!having.has(id))
    const { clusterId } = running.host.settings
    const siblings = others().filter((row) => row.cluster_id === clusterId)
    const asked = siblings.map((row) => row.node_id).sort((a, b) => rank(a) - rank(b))
    const answers = await asking.askAll(asked, 'clients', question)
    const lists = [this.#own.list(question), ...answers.map(({ answer }) => answer)]
    const away = lists.flatMap((list) => list.away)
    const answered = new Set(answers.map(({ nodeId }) => nodeId))
    const unanswered = siblings
      .filter(({ node_id }) => having.has(node_id) && !answered.has(node_id))
      .map(({ name }) => name)
    const view = {
      rows: lists
        .flatMap((list) => list.rows)
        .map((row) => withAway(row, away))
        .sort((a, b) => b.connected_at - a.connected_at || (a.client_id < b.client_id ? -1 : 1)),
      connected: lists.reduce((sum, { connected }) => sum + connected, 0),
      asked: asked.length + 1,
      answered: lists.length,
    }
    return { unanswered, view }
  }
}

/** Adds the messages that the client's process holds from queues on other nodes. */
function withAway(row: ClientRow, away: readonly AwayMessages[]): ClientRow {
  const more = away.filter(
    ({ program, through }) => program === row.program && through === row.node_id,
  )
  return more.length === 0
    ? row
    : { ...row, in_hand: [...row.in_hand, ...more.map(({ messages }) => messages)] }
}

/**
 * Lists the clients connected to this node, and the messages that consumers hold from this node's
 * queues. Everything is computed on request.
 */

import { dialingProgram } from '../../../core/transport/index.ts'
import {
  type ClientMessages,
  type ClientRow,
  consumerProgram,
  programText,
} from '../../../core/wire/index.ts'
import { type Queue, type QueueApi, queueSystem } from '../../../jobs/server/index.ts'
import type { OpenSession, RunningFabric } from '../../host/index.ts'

export interface ClientsQuestion {
  /** Lists only the clients of the node with this id. Null matches every node. */
  readonly node: string | null
  /** Lists only clients whose address, application name, credential or id contains this text. */
  readonly text: string
}

export interface OwnClientList {
  /** Clients that hold messages come first. */
  readonly rows: readonly ClientRow[]
  /** The number of matching clients, including those left out of `rows`. */
  readonly connected: number
  /** Messages held by consumers that are connected to other nodes. */
  readonly away: readonly AwayMessages[]
}

export interface AwayMessages {
  readonly program: string
  /** The node that forwarded the consumer's requests. */
  readonly through: string
  readonly messages: ClientMessages
}

interface Client {
  readonly session: OpenSession
  program: string | null
  readonly inHand: ClientMessages[]
}

interface Held {
  readonly messages: ClientMessages
  readonly connectionId: string
  /**
   * The node that the consumer is connected to. Undefined if the consumer has not polled for an
   * hour.
   */
  readonly through: string | undefined
}

/**
 * The rows are limited because they must fit into one response together with those of other nodes.
 */
const ROWS_MAX = 500

export class OwnClients {
  readonly #running: Pick<RunningFabric, 'host' | 'nodeId'>
  /** The name of this node. */
  readonly #name: string

  constructor(running: Pick<RunningFabric, 'host' | 'nodeId'>, name: string) {
    this.#running = running
    this.#name = name
  }

  list({ node, text }: ClientsQuestion): OwnClientList {
    const { away, clients } = this.#collectClients()
    const wanted = text.toLowerCase()
    const isWanted = (client: Client): boolean =>
      this.#textsOf(client).some((one) => one.toLowerCase().includes(wanted))
    const found = node === null || node === this.#running.nodeId ? clients.filter(isWanted) : []
    const rows = found
      .sort(
        (a, b) =>
          Number(b.inHand.length > 0) - Number(a.inHand.length > 0) ||
          b.session.connectedAt - a.session.connectedAt,
      )
      .slice(0, ROWS_MAX)
      .map((client) => this.#rowOf(client))
    return { rows, connected: found.length, away }
  }

  /** Returns the client's session, or undefined if the client has disconnected. */
  session(clientId: string): OpenSession | undefined {
    return this.#sessions().find((session) => this.#idOf(session) === clientId)
  }

  #sessions(): OpenSession[] {
    return [...this.#running.host.sessions].filter(
      ({ connection, isPeer }) =>
        !isPeer && connection.isOpen && connection.identity.role !== 'node',
    )
  }

  /**
   * Connection numbers start over when a node restarts, so the id also includes the connection
   * time.
   */
  #idOf({ connectedAt, connection }: OpenSession): string {
    return `${connection.id}-${Math.floor(connectedAt).toString(36)}@${this.#running.nodeId}`
  }

  #textsOf({ program, session }: Client): readonly string[] {
    const { identity, remote } = session.connection
    return [remote, program ?? '', identity.name ?? '', this.#idOf(session)]
  }

  #rowOf({ inHand, program, session }: Client): ClientRow {
    const { host, nodeId } = this.#running
    const { identity, remote } = session.connection
    return {
      client_id: this.#idOf(session),
      node_id: nodeId,
      node_name: this.#name,
      cluster_id: host.settings.clusterId,
      address: remote,
      program,
      credential: identity.name ?? null,
      connected_at: session.connectedAt,
      subscriptions: host.exchange.patternsOf(session).length,
      calls: session.inFlight.size,
      in_hand: inHand,
    }
  }

  /** All clients, each with the messages that it holds. */
  #collectClients(): { readonly clients: Client[]; readonly away: readonly AwayMessages[] } {
    const clients = new Map(
      this.#sessions().map((session): [string, Client] => {
        const known = dialingProgram(session.connection.headers)
        const program = known === undefined ? null : programText(known)
        return [session.connection.id, { session, program, inHand: [] }]
      }),
    )
    const held = this.#held(clients)
    const byProgram = new Map([...clients.values()].map((client) => [client.program, client]))
    const away: AwayMessages[] = []
    for (const { connectionId, messages, through } of held) {
      const program = consumerProgram(messages.consumer)
      const isHere = through === undefined || through === this.#running.nodeId
      // A consumer that hangs has not polled over its new connection after a reconnect, so it is
      // matched by its application name.
      const again = isHere && program !== null ? byProgram.get(program) : undefined
      const client = clients.get(connectionId) ?? again
      if (client !== undefined) client.inHand.push(messages)
      else if (!isHere && program !== null && away.length < ROWS_MAX)
        away.push({ program, through, messages })
    }
    return { clients: [...clients.values()], away }
  }

  /**
   * Lists the messages that consumers hold from this node's queues. A client that did not send its
   * application name gets the name from its consumers' ids.
   */
  #held(clients: ReadonlyMap<string, Client>): Held[] {
    const { host, nodeId } = this.#running
    const { clock } = host.env
    const [now, nowMs] = [clock.wall(), clock.monotonic()]
    const queues = host.systems.of(queueSystem).api
    const all: Held[] = []
    for (const queue of queues?.list() ?? []) {
      const asked = new Map((queues?.asked(queue.name) ?? []).map((one) => [one.id, one]))
      for (const { connectionId, id } of asked.values()) {
        const client = clients.get(connectionId)
        if (client !== undefined) client.program ??= consumerProgram(id)
      }
      for (const { consumer, count, sinceMs } of heldIn(queue, asked)) {
        const known = asked.get(consumer)
        const since = sinceMs === undefined ? null : now - (nowMs - sinceMs) / 1000
        all.push({
          messages: { queue: queue.name, node_id: nodeId, consumer, messages: count, since },
          connectionId: known?.connectionId ?? '',
          through: known?.node,
        })
      }
    }
    return all
  }
}

type Asked = ReadonlyMap<string, ReturnType<QueueApi['asked']>[number]>

interface HeldOfConsumer {
  readonly consumer: string
  readonly count: number
  readonly sinceMs: number | undefined
}

/**
 * @param asked The consumers that have polled this node. For a queue that several nodes share, each
 *   node lists only those consumers.
 */
function heldIn(queue: Queue, asked: Asked): HeldOfConsumer[] {
  if (queue.shared === undefined)
    return [...queue.heldMessages()].map(([consumer, held]) => ({ consumer, ...held }))
  return queue.shared
    .services()
    .filter(({ consumer, inFlight }) => inFlight > 0 && asked.has(consumer))
    .map(({ consumer, inFlight }) => ({ consumer, count: inFlight, sinceMs: undefined }))
}

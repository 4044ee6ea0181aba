/**
 * Clients that are connected to this node, and the messages that consumers have of its queues. All
 * of it is read when somebody asks.
 */
import { type NodeQueues, type Queue, queueSystem } from '../../systems/queue/index.ts'
import { dialingProgram } from '../../transport/index.ts'
import {
  type ClientMessages,
  type ClientRow,
  consumerProgram,
  programText,
} from '../../wire/index.ts'
import type { OpenSession } from '../sessions/session-records.ts'
import type { RunningFabric } from '../wiring/running-fabric.ts'

export interface ClientsQuestion {
  /** Only clients of this node; null: of any. */
  readonly node: string | null
  /** Only those with this in their address, program, credential or id. */
  readonly text: string
}

export interface OwnClientList {
  /** Those that have messages come first. */
  readonly rows: readonly ClientRow[]
  /** Those that are left out included. */
  readonly connected: number
  /** Messages of consumers that are connected to other nodes. */
  readonly away: readonly AwayMessages[]
}

export interface AwayMessages {
  readonly program: string
  /** That passed on what the consumer asked for. */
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
  /** To which it is connected; undefined: it has not asked for an hour. */
  readonly through: string | undefined
}

/** Together with those of other nodes they have to fit into an answer. */
const ROWS_MAX = 500

export class OwnClients {
  readonly #running: Pick<RunningFabric, 'host' | 'nodeId'>
  /** Of this node. */
  readonly #name: string

  constructor(running: Pick<RunningFabric, 'host' | 'nodeId'>, name: string) {
    this.#running = running
    this.#name = name
  }

  list({ node, text }: ClientsQuestion): OwnClientList {
    const { away, clients } = this.#look()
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

  /** Undefined: it has disconnected. */
  session(clientId: string): OpenSession | undefined {
    return this.#sessions().find((session) => this.#idOf(session) === clientId)
  }

  #sessions(): OpenSession[] {
    return [...this.#running.host.sessions].filter(
      ({ connection, isPeer }) =>
        !isPeer && connection.isOpen && connection.identity.role !== 'node',
    )
  }

  /** Connections are numbered anew when a node starts: the time tells them apart. */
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
  #look(): { readonly clients: Client[]; readonly away: readonly AwayMessages[] } {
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
      // After a lost connection, a consumer that hangs has not asked over the new one.
      const again = isHere && program !== null ? byProgram.get(program) : undefined
      const client = clients.get(connectionId) ?? again
      if (client !== undefined) client.inHand.push(messages)
      else if (!isHere && program !== null && away.length < ROWS_MAX)
        away.push({ program, through, messages })
    }
    return { clients: [...clients.values()], away }
  }

  /**
   * Messages that consumers have of the queues of this node. Clients that did not name their
   * program get it from their consumers.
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

type Asked = ReadonlyMap<string, ReturnType<NodeQueues['asked']>[number]>

interface HeldOfConsumer {
  readonly consumer: string
  readonly count: number
  readonly sinceMs: number | undefined
}

/** @param asked of a queue that nodes share, consumers of the others are theirs to list */
function heldIn(queue: Queue, asked: Asked): HeldOfConsumer[] {
  if (queue.shared === undefined)
    return [...queue.heldMessages()].map(([consumer, held]) => ({ consumer, ...held }))
  return queue.shared
    .services()
    .filter(({ consumer, inFlight }) => inFlight > 0 && asked.has(consumer))
    .map(({ consumer, inFlight }) => ({ consumer, count: inFlight, sinceMs: undefined }))
}

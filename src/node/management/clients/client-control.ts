/**
 * Disconnects clients of this node. The queue messages that they hold go to other consumers,
 * whichever node has the queue.
 */
import { counted, mapConcurrently } from '../../../core/base/index.ts'
import { ownCall, ownCaller } from '../../../core/rpc/index.ts'
import {
  type ClientMessages,
  type ClientRow,
  CONSUMER_DISCONNECTED,
  RawJson,
} from '../../../core/wire/index.ts'
import { type InFlightMessage, queueSystem } from '../../../jobs/server/index.ts'
import type { RunningFabric } from '../../host/index.ts'
import type { OwnClients } from './own-clients.ts'

export interface HeldQuestion {
  readonly queue: string
  readonly consumer: string
  /**
   * Nodes briefly cache their answer to an identical query. A different value here forces a fresh
   * answer.
   */
  readonly at: number
}

export interface FoundClient {
  /** The row includes the messages that the client holds from the nodes that answered. */
  readonly row: ClientRow
  /** The names of the nodes that have queues and did not answer. */
  readonly unanswered: readonly string[]
}

export interface ClientControlDeps {
  readonly running: Pick<RunningFabric, 'fabric' | 'host' | 'nodeId' | 'remote'>
  readonly own: Pick<OwnClients, 'session'>
  /** Asks all nodes what a client holds. Returns undefined if the client has disconnected. */
  find(clientId: string): Promise<FoundClient | undefined>
  /** Asks a node which messages a consumer holds. Returns undefined if the node does not answer. */
  heldBy(nodeId: string, question: HeldQuestion): Promise<readonly InFlightMessage[] | undefined>
}

/** What a disconnect does to the messages of one queue. */
interface Effect {
  readonly queue: string
  back: number
  dead: number
  /** Messages that return to the queue only when their acknowledgement timeout expires. */
  later: number
}

const REPLY_TIMEOUT_MS = 5_000
/**
 * How many messages of one queue are returned concurrently. A node refuses calls beyond
 * `rpc_requests_per_connection_max`.
 */
const CONCURRENCY = 100
const NAMED_NODES_MAX = 3
const REJECT = 'queue_nack'

export class ClientControl {
  readonly #deps: ClientControlDeps

  constructor(deps: ClientControlDeps) {
    this.#deps = deps
  }

  /** @throws {Error} If the client has already disconnected. */
  async preview(clientId: string): Promise<string> {
    const { row, unanswered } = await this.#connected(clientId)
    const effects = await this.#effects(row.in_hand, async () => true)
    const calls =
      row.calls === 0
        ? []
        : [`${counted(row.calls, 'call')} of it ${row.calls === 1 ? 'ends' : 'end'}`]
    const messages = [...effects.map(expected), ...unknownText(unanswered)]
    if (messages.length === 0) messages.push('it has no messages')
    return [`${titleOf(row)} is disconnected`, ...messages, ...calls].join('; ')
  }

  /** @throws {Error} If the client has already disconnected. */
  async disconnect(clientId: string, reason: string | null) {
    const { row, unanswered } = await this.#connected(clientId)
    const why = reason === null ? '' : `: ${reason}`
    this.#deps.own.session(clientId)?.disconnect(`disconnected by an operator${why}`)
    const effects = await this.#effects(row.in_hand, (...given) => this.#giveBack(...given))
    const messages = effects.reduce((sum, { back }) => sum + back, 0)
    return {
      summary: [
        `${titleOf(row)} was disconnected`,
        ...effects.map(done),
        ...unknownText(unanswered),
      ].join('; '),
      details: { messages },
    }
  }

  async #connected(clientId: string): Promise<FoundClient> {
    const found = await this.#deps.find(clientId)
    if (found === undefined) throw new Error('the client is no longer connected')
    return found
  }

  /**
   * Counts, per queue, what happens to the messages that the client holds.
   * @param giveBack Returns a message to its queue. Resolves with false if the consumer no longer
   *   holds the message.
   */
  async #effects(
    all: readonly ClientMessages[],
    giveBack: (from: ClientMessages, message: InFlightMessage) => Promise<boolean>,
  ): Promise<readonly Effect[]> {
    const at = this.#deps.running.host.env.clock.monotonic()
    const effects = new Map<string, Effect>()
    const each = async (from: ClientMessages): Promise<void> => {
      const { consumer, messages, node_id: node, queue } = from
      const effect = effects.get(queue) ?? { queue, back: 0, dead: 0, later: 0 }
      effects.set(queue, effect)
      const held = await this.#deps.heldBy(node, { queue, consumer, at })
      if (held === undefined) effect.later += messages
      await mapConcurrently(held ?? [], CONCURRENCY, async (message) => {
        try {
          if (await giveBack(from, message)) effect[message.isLast ? 'dead' : 'back']++
        } catch {
          effect.later++
        }
      })
    }
    await Promise.all(all.map(each))
    return [...effects.values()].filter(({ back, dead, later }) => back + dead + later > 0)
  }

  /** Rejects a message on the consumer's behalf, as the consumer itself would. */
  async #giveBack(
    { consumer, node_id: node, queue }: ClientMessages,
    { attempt, id }: InFlightMessage,
  ): Promise<boolean> {
    const { fabric, host, nodeId, remote } = this.#deps.running
    const { env, settings, systems } = host
    if (node === nodeId) {
      const rejection = { attempt, delaySeconds: 0, detail: CONSUMER_DISCONNECTED }
      const found = systems.of(queueSystem).api?.get(queue)
      return (await found?.durably.reject(id, consumer, rejection)) ?? false
    }
    const entry = fabric.catalog.functionsNamed(REJECT).find(({ node_id }) => node_id === node)
    if (entry === undefined) throw new Error(`${node} does not offer ${REJECT}`)
    const kwargs = {
      queue_name: queue,
      message_id: id,
      subscriber_id: consumer,
      attempt,
      delay_seconds: 0,
      detail: CONSUMER_DISCONNECTED,
      local_only: true,
    }
    const parent = ownCall(env, ownCaller(settings.clusterId), REJECT, REPLY_TIMEOUT_MS)
    const given = await remote.callNode(entry, { kwargs }, parent)
    const answer = given instanceof RawJson ? given.parse() : given
    return (answer as { readonly rejected?: boolean } | null)?.rejected === true
  }
}

/** Describes a client, for example `mailer 4711 on host-3 (10.0.0.7:54321)`. */
function titleOf({ address, program }: ClientRow): string {
  return program === null ? `the client ${address}` : `${program} (${address})`
}

function expected({ back, dead, later, queue }: Effect): string {
  return [
    back > 0 &&
      `${counted(back, 'message')} of ${queue} ${back === 1 ? 'goes' : 'go'} back to the queue`,
    dead > 0 &&
      `${counted(dead, 'message')} of ${queue} had the last delivery, and ${dead === 1 ? 'becomes a dead letter' : 'become dead letters'}`,
    later > 0 && laterText(later, queue),
  ]
    .filter((one) => one !== false)
    .join('; ')
}

function done({ back, dead, later, queue }: Effect): string {
  return [
    back > 0 && `${counted(back, 'message')} of ${queue} went back to the queue`,
    dead > 0 &&
      `${counted(dead, 'message')} of ${queue} became ${dead === 1 ? 'a dead letter' : 'dead letters'} after the last delivery`,
    later > 0 && laterText(later, queue),
  ]
    .filter((one) => one !== false)
    .join('; ')
}

function unknownText(unanswered: readonly string[]): string[] {
  if (unanswered.length === 0) return []
  const nodes =
    unanswered.length <= NAMED_NODES_MAX
      ? unanswered.join(', ')
      : counted(unanswered.length, 'node')
  return [
    `${nodes} did not answer or could not be asked, so any messages that the client holds from queues there return only when the acknowledgement timeout ends`,
  ]
}

function laterText(count: number, queue: string): string {
  return `${counted(count, 'message')} of ${queue} cannot be returned by any node now, and ${count === 1 ? 'returns' : 'return'} when the acknowledgement timeout ends`
}

/**
 * Creates this node's own messages, giving each an id, the next sequence number and the vector
 * clock.
 */
import type { Env, LogScope } from '../../../core/base/index.ts'
import {
  catalogDelta,
  encodeGossip,
  type GossipMessage,
  type GossipType,
  textBytes,
} from '../../../core/wire/index.ts'
import { draftDelta } from '../catalog/delta.ts'
import type { FabricClock } from './fabric-clock.ts'
import { newMessage } from './message.ts'

export type PayloadOf<T extends GossipType> = Extract<GossipMessage, { message_type: T }>['payload']

interface MessageOptions {
  readonly ttl: number
  readonly maxHops: number
  /** The message id. By default, a new one is generated. */
  readonly id?: string
}

export class MessageFactory {
  readonly #env: Env
  readonly #nodeId: string
  readonly #log: LogScope
  readonly #clock: FabricClock
  /**
   * The next sequence number. It starts at the wall-clock time in milliseconds, so that a restarted
   * process does not begin with the same number, however soon it starts.
   */
  #sequence: number
  created = 0

  constructor(env: Env, nodeId: string, clock: FabricClock) {
    this.#env = env
    this.#nodeId = nodeId
    this.#log = env.log.scope('fabric.gossip')
    this.#clock = clock
    this.#sequence = Math.floor(env.clock.wall() * 1000)
  }

  create<T extends GossipType>(
    type: T,
    payload: PayloadOf<T>,
    { id = `${this.#nodeId}:${this.#env.random.ulid()}`, maxHops, ttl }: MessageOptions,
  ): GossipMessage {
    this.created++
    if (this.#log.debugOn)
      this.#log.debug(`created ${type} id=${id} ttl=${ttl} max_hops=${maxHops}`)
    const message = this.#message(type, payload, id, ttl, maxHops)
    this.#sequence++
    return message
  }

  /** Returns the size of a message without its payload, plus an allowance for its path. */
  envelopeBytes(): number {
    const nothing = draftDelta().finish({ update_id: '', cluster_id: '', sent_at: 0 })
    const id = `${this.#nodeId}:node-snapshot:${'0'.repeat(26)}`
    const bare = this.#message('catalog_update', nothing, id, 0, 0)
    return textBytes(encodeGossip(bare)) - textBytes(catalogDelta.write(nothing)) + 256
  }

  #message<T extends GossipType>(
    type: T,
    payload: PayloadOf<T>,
    id: string,
    ttl: number,
    maxHops: number,
  ): GossipMessage {
    return newMessage({
      message_id: id,
      message_type: type,
      sender_id: this.#nodeId,
      payload,
      vector_clock: this.#clock.current,
      sequence_number: this.#sequence,
      ttl,
      max_hops: maxHops,
      created_at: this.#env.clock.wall(),
    })
  }
}

/**
 * The parts that a queue has on every storage, and that its front and its engine both use: the
 * configuration, the consumers, the gate and the tally. Each part changes only through its methods.
 */

import { copiedText, type Env, type LogScope } from '../../../base/index.ts'
import {
  type ConcreteQueueOptions,
  type QueueConfig,
  type QueueMessage,
  type QueueMessageGuarantee,
  type QueueRefusal,
  type QueueSendResult,
  queueRefusal,
  RawJson,
} from '../../../wire/index.ts'
import type { BlockedJob } from '../jobs/job-store.ts'
import { isFair } from '../keys/key-options.ts'
import { Arrivals } from './arrivals.ts'
import { defaultOptions, deliveriesMax, sendOptions } from './config.ts'
import { Deduplication } from './deduplication.ts'
import { DeliveryGate } from './delivery-gate.ts'
import { IdempotentSends } from './idempotent-sends.ts'
import { exceeds, type Sized } from './message-size.ts'
import { type QueueObserver, QueueTally } from './queue-tally.ts'
import { Receivers } from './receivers.ts'
import { asRepeat, sendResult } from './send-result.ts'
import { QueueSubscriptions } from './subscriptions.ts'

export type { QueueObserver }

export interface QueueInit {
  readonly env: Env
  readonly name: string
  readonly config: QueueConfig
  /** Cluster named in answers to senders; default: none. */
  readonly clusterId?: string | undefined
  /**
   * A message with more bytes is refused, for it could not leave the node again; default: there is
   * no such limit.
   */
  readonly messageBytesMax?: number | undefined
  readonly observer?: QueueObserver | undefined
}

export class QueueState {
  readonly name: string
  #config: QueueConfig
  readonly env: Env
  readonly log: LogScope
  readonly observer: QueueObserver | undefined
  readonly messageBytesMax: number
  #defaults: ConcreteQueueOptions
  #storedDefaults: ConcreteQueueOptions
  /** Where messages are, as answers to their senders name it. */
  readonly clusterIds: readonly string[]

  /** Consumers to which messages are pushed. */
  readonly subscriptions: QueueSubscriptions
  /** Consumers that asked for messages and wait. */
  readonly receivers: Receivers

  readonly gate = new DeliveryGate()
  readonly tally: QueueTally
  readonly arrivals: Arrivals
  /** The ids and the contents of recent messages, unless a database remembers them. */
  readonly sends: IdempotentSends
  readonly deduplication: Deduplication

  constructor(init: QueueInit) {
    const { clusterId, config, env, name } = init
    this.name = name
    this.#config = config
    this.env = env
    this.log = env.log.scope('queue')
    this.observer = init.observer
    this.messageBytesMax = init.messageBytesMax ?? Number.POSITIVE_INFINITY
    this.#defaults = defaultOptions(config)
    this.#storedDefaults = this.#defaults
    this.clusterIds = clusterId === undefined ? [] : [clusterId]
    this.tally = new QueueTally(env, name, init.observer)
    this.arrivals = new Arrivals(env.timers)
    this.sends = new IdempotentSends(env.timers)
    this.deduplication = new Deduplication(env.clock)
    this.subscriptions = new QueueSubscriptions(`queue ${name}`, env.timers)
    this.receivers = new Receivers(env, name)
  }

  get isClosed(): boolean {
    return this.gate.is('closed')
  }

  get config(): QueueConfig {
    return this.#config
  }

  /** The options of a new message whose sender asks for none. */
  get defaults(): ConcreteQueueOptions {
    return this.#defaults
  }

  /**
   * The options of a stored message that lists none. They are the defaults with which the queue was
   * created, so that a later configuration does not change the messages that are already stored.
   */
  get storedDefaults(): ConcreteQueueOptions {
    return this.#storedDefaults
  }

  setConfig(config: QueueConfig): void {
    this.#config = config
    const defaults = defaultOptions(config)
    // Stored messages omit their options if these are the very object `storedDefaults`.
    const isAsStored = JSON.stringify(defaults) === JSON.stringify(this.#storedDefaults)
    this.#defaults = isAsStored ? this.#storedDefaults : defaults
  }

  /** Sets the configuration with which the queue was created, if it has changed since. */
  setFirstConfig(config: QueueConfig): void {
    this.#storedDefaults = defaultOptions(config)
    this.setConfig(this.#config)
  }

  /** Higher goes first. */
  rankOf({ options }: QueueMessage): number {
    return this.config.queue_type === 'priority' ? options.priority : 0
  }

  /** After so many deliveries a message becomes a dead letter. */
  deliveriesMax({ options }: QueueMessage): number {
    return deliveriesMax(this.config, options)
  }

  /** Returns why the queue cannot take a message, however much room it has. */
  contentRefusal(message: Sized): QueueRefusal | undefined {
    if (message.options.fair_key !== undefined && !isFair(this.config))
      return queueRefusal('queue_not_fair', this.name)
    return exceeds(message, this.messageBytesMax)
      ? queueRefusal('message_too_large', this.messageBytesMax)
      : undefined
  }

  /**
   * Why a job that waits for others is not accepted; undefined: it is.
   * @param blocked such jobs in the queue
   */
  blockProblem(blocked: number, { options, payload, topic }: BlockedJob): string | undefined {
    if (this.isClosed) return queueRefusal('queue_closed').text
    const all = sendOptions(this.name, options, this.defaults)
    const problem =
      blocked >= this.config.max_size
        ? queueRefusal('queue_full')
        : this.contentRefusal({ topic, payload: new RawJson(payload), options: all })
    if (problem !== undefined) this.tally.refused(problem)
    return problem?.text
  }

  createMessage(
    id: string,
    topic: string,
    payload: RawJson,
    guarantee: QueueMessageGuarantee,
    options: ConcreteQueueOptions,
  ): QueueMessage {
    return {
      message_id: id,
      topic,
      // As it came it may be a view into a frame that holds much else.
      payload: new RawJson(copiedText(payload.text)),
      delivery_guarantee: guarantee,
      options,
      created_at: this.env.clock.wall(),
    }
  }

  /** Counts a message that the engine now has, and returns the answer to its sender. */
  accepted(message: QueueMessage): QueueSendResult {
    this.tally.accepted(message)
    return sendResult(this.env.clock, message.message_id, null, this.clusterIds)
  }

  /** Counts a repeated send, and returns the answer that the first one got. */
  repeated(messageId: string): QueueSendResult {
    this.tally.repeated()
    return asRepeat(sendResult(this.env.clock, messageId, null, this.clusterIds))
  }

  /** Counts a refusal, and returns it as the answer to the sender. */
  refused(messageId: string, refusal: QueueRefusal): QueueSendResult {
    this.tally.refused(refusal)
    return sendResult(this.env.clock, messageId, refusal, this.clusterIds)
  }
}

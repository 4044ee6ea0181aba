/**
 * What every queue has, wherever its messages are: its configuration, its consumers, and what is
 * counted.
 */

import { copiedText, type Env, type LogScope } from '../../../base/index.ts'
import { logOncePer } from '../../../telemetry/index.ts'
import {
  type ConcreteQueueOptions,
  type DeadLetterReason,
  type Message,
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
import { DeliveryOutcomes } from '../observability/delivery-outcomes.ts'
import type { MessageMeters } from '../observability/message-meters.ts'
import { newCounts } from '../observability/statistics.ts'
import { defaultOptions, deliveriesMax, sendOptions } from './config.ts'
import { exceeds, type Sized } from './message-size.ts'
import { Receivers } from './receivers.ts'
import { sendResult } from './send-result.ts'
import { QueueSubscriptions } from './subscriptions.ts'

/** Called at once for each message that is enqueued or ends. Must not throw. */
export interface QueueObserver {
  /** Records messages in the table of measurements. */
  readonly meters?: MessageMeters | undefined
  /** A message was accepted. */
  sent(queue: string, message: QueueMessage): void
  /** @param processingMs from its delivery */
  acknowledged(queue: string, message: Pick<QueueMessage, 'message_id'>, processingMs: number): void
  /** A message became a dead letter. */
  failed(queue: string, message: Pick<QueueMessage, 'message_id'>, reason: DeadLetterReason): void
  /** A publication on a topic that is routed to the queue was sent to it, or was refused. */
  routed(queue: string, publication: Message, result: QueueSendResult): void
}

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

const DROP_LOG_INTERVAL_MS = 10_000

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

  readonly counts = newCounts()
  readonly outcomes = new DeliveryOutcomes()

  /** Monotonic ms: when a consumer got a message last; at first, when the queue was made. */
  lastDeliveryMs: number

  isPaused = false
  /** The node is being taken out of service. */
  isHeld = false
  isClosed = false

  /** Created for the first dead letter that is dropped. */
  #dropWarnings: ReturnType<typeof logOncePer> | undefined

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
    this.lastDeliveryMs = env.clock.monotonic()
    this.subscriptions = new QueueSubscriptions(`queue ${name}`, env.timers)
    this.receivers = new Receivers(env, name)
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

  /**
   * Whether the queue is full, and takes this message only in the place of another.
   * @param waiting messages in the queue
   */
  mustReplace(
    waiting: number,
    options: ConcreteQueueOptions,
    guarantee: QueueMessageGuarantee,
  ): boolean {
    return (
      options.replace_key !== undefined &&
      waiting >= this.config.max_size &&
      guarantee !== 'fire_and_forget'
    )
  }

  /**
   * Why a message is not accepted; undefined: it is.
   * @param waiting messages in the queue
   * @param mustReplace the message needs no room: the caller rejects it unless it replaces another
   */
  sendProblem(waiting: number, message: Sized, mustReplace = false): QueueRefusal | undefined {
    if (waiting >= this.config.max_size && !mustReplace) return queueRefusal('queue_full')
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
    const problem = this.sendProblem(blocked, {
      topic,
      payload: new RawJson(payload),
      options: all,
    })
    if (problem !== undefined) this.counts.messages_refused++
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

  /** A message was removed for a newer one with its `replace_key`. */
  replaced(messageId: string): void {
    this.counts.messages_replaced++
    if (this.log.debugOn) this.log.debug(`replaced queue=${this.name} id=${messageId}`)
  }

  /** @param total dead letters that this node has dropped from the queue so far */
  reportDroppedLetters(total: number): void {
    const { config, env, log, name } = this
    this.#dropWarnings ??= logOncePer({ clock: env.clock, intervalMs: DROP_LOG_INTERVAL_MS })
    this.#dropWarnings.log(name, (more) =>
      log.warn(
        `queue ${name} drops its oldest dead letters (${total} so far), because it keeps only dead_letters_max=${config.dead_letters_max}; redrive or delete them to make room${more}`,
      ),
    )
  }

  refused(messageId: string, why: QueueRefusal): QueueSendResult {
    this.counts.messages_refused++
    return sendResult(this.env.clock, messageId, why, this.clusterIds)
  }
}

/**
 * The state that a queue has on every storage, and that both its front and its engine use: the
 * configuration, the consumers, the gate and the tally. Each part changes only through its methods.
 */

import { copiedText, type Env, type LogScope } from '../../../core/base/index.ts'
import { type QueueRefusal, queueRefusal, RawJson } from '../../../core/wire/index.ts'
import type { Keyring } from '../../encryption/index.ts'
import {
  type ConcreteQueueOptions,
  EVENT_FLOW_HEADER,
  EVENTS_QUEUE,
  type QueueConfig,
  type QueueMessage,
  type QueueMessageGuarantee,
  type QueueSendOptions,
  type QueueSendResult,
} from '../../wire/index.ts'
import { Arrivals } from './arrivals.ts'
import { defaultOptions, deliveriesMax, sendOptions } from './config.ts'
import { type QueueObserver, QueueTally } from './counts/queue-tally.ts'
import { Deduplication } from './deduplication.ts'
import { QueueCipher } from './encryption/queue-cipher.ts'
import { IdempotentSends } from './idempotent-sends.ts'
import { type BlockedJob, PLAIN_JOB } from './jobs/job-store.ts'
import { isFair } from './key-options.ts'
import { exceeds, type Sized } from './message-size.ts'
import { Receivers } from './receivers.ts'
import { asRepeat, sendResult } from './send-result.ts'
import { QueueSubscriptions } from './subscriptions.ts'
import { Tombstones } from './tombstones.ts'

export type { QueueObserver }

export interface QueueInit {
  readonly env: Env
  readonly name: string
  readonly config: QueueConfig
  /** The cluster that send results name. By default they name none. */
  readonly clusterId?: string | undefined
  /**
   * The maximum size of a message. A larger one is refused, because the node could not send it on.
   * There is no limit by default.
   */
  readonly messageBytesMax?: number | undefined
  readonly observer?: QueueObserver | undefined
  readonly keyring?: Keyring | undefined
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
  #ofPlainJobs: ConcreteQueueOptions | undefined
  /** The clusters that send results report as the location of a message. */
  readonly clusterIds: readonly string[]

  /** Consumers to which messages are pushed. */
  readonly subscriptions: QueueSubscriptions
  /** Consumers that have asked for messages and are waiting. */
  readonly receivers: Receivers

  readonly gate = new DeliveryGate()
  readonly cipher: QueueCipher
  readonly tally: QueueTally
  readonly arrivals: Arrivals
  /** The ids and the contents of recent messages, unless a database remembers them. */
  readonly sends: IdempotentSends
  readonly deduplication: Deduplication
  readonly tombstones: Tombstones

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
    this.cipher = new QueueCipher(env, name, init.keyring, this)
    this.tally = new QueueTally(env, name, init.observer)
    this.arrivals = new Arrivals(env.timers)
    this.sends = new IdempotentSends(env.timers)
    this.deduplication = new Deduplication(env.clock)
    this.tombstones = new Tombstones(env.clock)
    this.subscriptions = new QueueSubscriptions(`queue ${name}`, env.timers)
    this.receivers = new Receivers(env, name)
  }

  get isClosed(): boolean {
    return this.gate.is('closed')
  }

  get config(): QueueConfig {
    return this.#config
  }

  /** The options of a new message whose sender sets none. */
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
    // A stored message omits its options only if they are the same object as `storedDefaults`.
    const isAsStored = JSON.stringify(defaults) === JSON.stringify(this.#storedDefaults)
    this.#defaults = isAsStored ? this.#storedDefaults : defaults
    this.#ofPlainJobs = undefined
  }

  /**
   * Returns the options of a new message, with the defaults filled in.
   * @throws {QueueOptionError} If an option is invalid.
   */
  optionsOf(given: QueueSendOptions | undefined): ConcreteQueueOptions {
    if (given === undefined) return this.#defaults
    if (given !== PLAIN_JOB) return sendOptions(this.name, given, this.#defaults)
    this.#ofPlainJobs ??= sendOptions(this.name, given, this.#defaults)
    return this.#ofPlainJobs
  }

  /** Sets the configuration with which the queue was created, if it has changed since. */
  setFirstConfig(config: QueueConfig): void {
    this.#storedDefaults = defaultOptions(config)
    this.setConfig(this.#config)
  }

  /** Returns undefined unless the message is in the queue of events, and has a flow. */
  flowOf({ options }: QueueMessage): string | undefined {
    return this.name === EVENTS_QUEUE ? options.headers[EVENT_FLOW_HEADER] : undefined
  }

  /** Returns the number of deliveries after which a message becomes a dead letter. */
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

  /** Why the queue has no room for new work, however few messages wait. */
  get newWorkRefusal(): QueueRefusal | undefined {
    return undefined
  }

  /**
   * Returns why a job with dependencies is refused, or undefined if it is accepted.
   * @param blocked The number of blocked jobs in the queue.
   */
  blockProblem(blocked: number, { options, payload, topic }: BlockedJob): string | undefined {
    if (this.isClosed) return queueRefusal('queue_closed').text
    const all = sendOptions(this.name, options, this.defaults)
    const problem =
      blocked >= this.config.max_size
        ? queueRefusal('queue_full')
        : (this.contentRefusal({ topic, payload: new RawJson(payload), options: all }) ??
          this.newWorkRefusal)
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
      // Copy the text, because the original may be a slice that keeps a much larger frame in
      // memory.
      payload: new RawJson(copiedText(payload.text)),
      delivery_guarantee: guarantee,
      options,
      created_at: this.env.clock.wall(),
    }
  }

  /** Counts a message that the engine has accepted, and returns the result for its sender. */
  accepted(message: QueueMessage): QueueSendResult {
    this.tally.accepted(message)
    return sendResult(this.env.clock, message.message_id, null, this.clusterIds)
  }

  /** Counts a repeated send, and returns the same result as the original send. */
  repeated(messageId: string): QueueSendResult {
    this.tally.repeated()
    return asRepeat(sendResult(this.env.clock, messageId, null, this.clusterIds))
  }

  /** Counts a refusal, and returns it as the result for the sender. */
  refused(messageId: string, refusal: QueueRefusal): QueueSendResult {
    this.tally.refused(refusal)
    return sendResult(this.env.clock, messageId, refusal, this.clusterIds)
  }
}

type StopReason =
  /** An operator has paused the queue. */
  | 'paused'
  /** The node is being taken out of service. */
  | 'held'
  /** The messages are moving to the queue of another node. */
  | 'transferring'
  /** Another queue of the name may know outcomes of the jobs that wait here. */
  | 'merging'
  /** The delivery of a possible poison message is being written to the store. */
  | 'recording'
  | 'closed'

/** Records the reasons why a queue has temporarily stopped delivering, even if it has messages. */
class DeliveryGate {
  readonly #reasons = new Set<StopReason>()

  get isOpen(): boolean {
    return this.#reasons.size === 0
  }

  is(reason: StopReason): boolean {
    return this.#reasons.size > 0 && this.#reasons.has(reason)
  }

  stop(reason: StopReason): void {
    this.#reasons.add(reason)
  }

  /** Withdraws one reason. The queue delivers again when no other is left. */
  lift(reason: StopReason): void {
    this.#reasons.delete(reason)
  }
}

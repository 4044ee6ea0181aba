/** The queues that are open on this node, with their topic routes, observers and totals. */

import type { Env, LogScope } from '../../../core/base/index.ts'
import type { Exchange } from '../../../core/pubsub/index.ts'
import { type QueueRefusal, queueRefusal } from '../../../core/wire/index.ts'
import type { Keyring } from '../../encryption/index.ts'
import type { QueueConfig, QueueSendResult, QueueTotals } from '../../wire/index.ts'
import { checkGuarantee, type QueuesConfig, queueConfig } from '../front/config.ts'
import type { MaybePromise, OutgoingMessage } from '../front/intake.ts'
import type { Queue } from '../front/queue.ts'
import type { QueueObserver } from '../front/queue-state.ts'
import { sendResult } from '../front/send-result.ts'
import { changesBetween, changesText, isUnchanged } from './option-changes.ts'
import { checkName } from './queue-name.ts'
import { type PublicationSharing, TopicRoutes } from './topic-routes.ts'

export interface QueuesDeps {
  readonly env: Env
  readonly exchange: Pick<Exchange, 'subscribe' | 'unsubscribe'>
  /** The cluster that send results name. By default they name none. */
  readonly clusterId?: string
  /** The maximum size of a message. There is no limit by default. */
  readonly messageBytesMax?: number
  readonly keyring?: Keyring | undefined
  readonly observer?: QueueObserver | undefined
}

export interface QueuesObserver {
  created(queue: Queue): void
  /** Called when a queue's options or topic routes have changed. */
  readonly updated?: ((queue: Queue) => void) | undefined
  /** Called when a queue has been deleted, or has begun to move its last messages elsewhere. */
  removed(queue: Queue): void
}

export class OpenQueues {
  readonly config: QueuesConfig
  readonly routes: TopicRoutes
  readonly #env: Env
  readonly #log: LogScope
  readonly #encrypts: boolean
  readonly #queues = new Map<string, Queue>()
  readonly #observers = new Set<QueuesObserver>()
  /** The counts of deleted queues, kept so that the totals never decrease. */
  readonly #past = { sent: 0, received: 0, acknowledged: 0, failed: 0 }
  #isClosed = false

  /** @param sharing Set only if several nodes serve the queues. */
  constructor(deps: QueuesDeps, config: QueuesConfig, sharing?: PublicationSharing) {
    const { env, exchange, observer } = deps
    this.config = config
    this.#env = env
    this.#encrypts = deps.keyring?.current !== undefined
    this.#log = env.log.scope('queue.manager')
    this.routes = new TopicRoutes({
      env,
      exchange,
      observer,
      sharing,
      send: (name, message) => this.send(name, message),
      loadOf: (name) => this.#loadOf(name),
      isRepeated: (name, key) => this.#queues.get(name)?.isRepeated(key) === true,
      changed: (name) => this.#noteUpdate(this.#queues.get(name)),
    })
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  /** Returns the queue with this name, even after `close`. */
  get(name: string): Queue | undefined {
    return this.#queues.get(name)
  }

  /** Returns the queues in the order of their creation. */
  list(): readonly Queue[] {
    return [...this.#queues.values()]
  }

  /** Sends a message to an open queue. If there is none, the result is a refusal. */
  send(name: string, message: OutgoingMessage): MaybePromise<QueueSendResult> {
    const { guarantee = 'at_least_once', topic } = message
    checkGuarantee(name, guarantee)
    if (this.#isClosed) return this.refused(queueRefusal('node_stopping'))
    const queue = this.#queues.get(name)
    if (this.#log.debugOn)
      this.#log.debug(
        `send queue=${name} topic=${topic} guarantee=${guarantee} exists=${queue !== undefined}`,
      )
    if (queue === undefined) return this.refused(queueRefusal('queue_not_found', name))
    return queue.enqueue(message)
  }

  /** @param why The refusal, or only the text of a failure. */
  refused(why: QueueRefusal | string): QueueSendResult {
    return sendResult(this.#env.clock, this.#env.random.ulid(), why)
  }

  // --- changes, which only the catalog makes ---

  /**
   * Returns the complete options of a new queue.
   * @throws {QueueNameError} If the name is invalid.
   * @throws {QueueOptionError} If an option is invalid.
   */
  configOf(name: string, given: Partial<QueueConfig>): QueueConfig {
    checkName(name)
    return queueConfig(name, this.withEncryptionDefault(given), this.config.queue)
  }

  /** Returns `given` itself, unless the default of encryption-default.ts applies. */
  withEncryptionDefault(given: Partial<QueueConfig>, current?: QueueConfig): Partial<QueueConfig> {
    const isChosen = (given.require_encryption ?? current?.require_encryption) !== undefined
    return this.#encrypts && !isChosen ? { ...given, require_encryption: true } : given
  }

  /** Returns whether the node may have another queue, and logs a warning if it may not. */
  hasRoomFor(name: string): boolean {
    const { size } = this.#queues
    if (size < this.config.queuesMax) return true
    this.#log.warn(
      `queue ${name} was not created: this node has reached its limit of ${size} queues`,
    )
    return false
  }

  logCreated(name: string, config: QueueConfig): void {
    this.#log.info(`queue made name=${name} type=${config.queue_type} max_size=${config.max_size}`)
  }

  add(queue: Queue): void {
    this.#queues.set(queue.name, queue)
    for (const observer of this.#observers) observer.created(queue)
  }

  reconfigure(queue: Queue, config: QueueConfig): void {
    const changes = changesBetween(queue.config, config)
    if (isUnchanged(changes)) return
    queue.reconfigure(config)
    this.#log.info(`queue updated name=${queue.name}: ${changesText(changes)}`)
    this.#noteUpdate(queue)
  }

  #noteUpdate(queue: Queue | undefined): void {
    if (queue !== undefined) for (const observer of this.#observers) observer.updated?.(queue)
  }

  /**
   * Hides a queue from lookups, stops its topic routes, and notifies the observers.
   * @param dispose Runs before the observers are notified.
   */
  remove(queue: Queue, dispose: () => void): void {
    this.#queues.delete(queue.name)
    this.routes.removeAll(queue.name)
    dispose()
    for (const observer of this.#observers) observer.removed(queue)
  }

  /** Closes a queue that has been removed, and adds its counts to the totals. */
  end(queue: Queue): void {
    const of = queue.statistics()
    this.#past.sent += of.messages_sent
    this.#past.received += of.messages_received
    this.#past.acknowledged += of.messages_acknowledged
    this.#past.failed += of.messages_failed
    const left = queue.close()
    const loss = `queue ended name=${queue.name} messages_lost=${left}`
    if (left > 0) this.#log.warn(loss)
    else this.#log.info(loss)
  }

  /** @param hidden Queues that have been removed but not ended. They are closed too. */
  close(hidden: Iterable<Queue> = []): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.routes.close()
    for (const queue of [...this.#queues.values(), ...hidden]) {
      const { unsaved } = queue.unfinished
      queue.close()
      if (unsaved === 0) continue
      this.#log.warn(
        `queue ended name=${queue.name} messages_lost=${unsaved}: it was in memory only; persistence_config keeps messages over a restart`,
      )
    }
  }

  // --- observe ---

  observe(observer: QueuesObserver): () => void {
    this.#observers.add(observer)
    return () => this.#observers.delete(observer)
  }

  totals(): QueueTotals {
    let { acknowledged, failed, received, sent } = this.#past
    let subscriptions = 0
    for (const queue of this.#queues.values()) {
      const of = queue.statistics()
      sent += of.messages_sent
      received += of.messages_received
      acknowledged += of.messages_acknowledged
      failed += of.messages_failed
      subscriptions += queue.subscriptionCount
    }
    const ended = acknowledged + failed
    return {
      total_queues: this.#queues.size,
      total_messages_sent: sent,
      total_messages_received: received,
      total_messages_acknowledged: acknowledged,
      total_messages_failed: failed,
      active_subscriptions: subscriptions,
      success_rate: ended === 0 ? 0 : acknowledged / ended,
    }
  }

  #loadOf(name: string): { waiting: number; isFull: boolean } {
    const queue = this.#queues.get(name)
    const waiting = queue?.statistics().current_queue_size ?? 0
    return { waiting, isFull: queue === undefined || waiting >= queue.config.max_size }
  }
}

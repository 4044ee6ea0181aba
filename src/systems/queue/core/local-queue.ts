/**
 * One queue of a node: accepts messages, delivers them to consumers, and redelivers them until they
 * are acknowledged.
 *
 * The way of a message: {@link Enqueuer} accepts it, {@link PendingMessages} keeps it until
 * {@link DeliveryRounds} finds a consumer, and {@link MessageLifecycle} delivers it and ends it. A
 * durable queue works the same way, and has a {@link MessageStore} besides.
 */

import type {
  DeadLetter,
  HeldByKey,
  QueueConfig,
  QueueMessageGuarantee,
  QueueProgress,
  QueueSendOptions,
  QueueSendResult,
  QueueStatistics,
  RawJson,
  ReceivedQueueMessage,
  WaitingQueueMessage,
} from '../../../wire/index.ts'
import type { JobStore } from '../jobs/job-store.ts'
import { LocalJobs } from '../jobs/local-jobs.ts'
import { hasKeyLimits } from '../keys/key-options.ts'
import { Replacements } from '../keys/replacements.ts'
import type { DeliveryOutcomes } from '../observability/delivery-outcomes.ts'
import type { CountedError } from '../observability/error-counts.ts'
import { queueStatistics } from '../observability/statistics.ts'
import { LocalOperations } from '../operations/local-operations.ts'
import type { MessageOperations } from '../operations/message-operations.ts'
import { MessageStore } from '../storage/message-store.ts'
import { Acknowledgements, type Extension } from './acknowledgements.ts'
import { Contents } from './contents.ts'
import { DeliveryRounds } from './delivery-rounds.ts'
import { Enqueuer } from './enqueuer.ts'
import { type LocalQueueInit, LocalQueueState } from './local-queue-state.ts'
import { MessageLifecycle } from './message-lifecycle.ts'
import { MessageTransfer } from './message-transfer.ts'
import { PendingMessages } from './pending-messages.ts'
import type { DurableCalls, Queue, UnfinishedMessages } from './queue.ts'
import type { ReceiveRequest } from './receivers.ts'
import { checkCount } from './request-checks.ts'
import { type HeldMessages, heldBySubscriber, type Rejection } from './stored-message.ts'
import type { QueueSubscriptionInit } from './subscriptions.ts'

const NO_OPTIONS: QueueSendOptions = {}

export class LocalQueue implements Queue {
  readonly #state: LocalQueueState
  readonly #pending: PendingMessages
  readonly #lifecycle: MessageLifecycle
  /** Undefined: the queue is in memory only. */
  readonly #store: MessageStore | undefined
  readonly #acknowledgements: Acknowledgements
  readonly #rounds: DeliveryRounds
  readonly #enqueuer: Enqueuer
  readonly #contents: Contents
  readonly moves: MessageTransfer
  readonly operations: MessageOperations
  readonly jobs: JobStore
  readonly hasPast: boolean
  readonly #startedAt: number

  readonly durably: DurableCalls = {
    send: (topic, payload, guarantee, given = NO_OPTIONS, id = undefined, repeatKey = id) =>
      this.#enqueuer.send(false, topic, payload, guarantee, given, id, repeatKey),
    sendAll: (payloads) => this.#enqueuer.sendAll(payloads),
    acknowledge: (messageId, subscriberId, attempt) =>
      this.#acknowledgements.acknowledge(messageId, subscriberId, attempt),
    acknowledgeMany: (messages, subscriberId) =>
      this.#acknowledgements.acknowledgeMany(messages, subscriberId),
    reject: (messageId, subscriberId, rejection) =>
      this.#acknowledgements.reject(messageId, subscriberId, rejection),
    redrive: (messageId) => this.#enqueuer.redrive(messageId),
    deadLetters: (limit, bytesMax) => this.deadLetters(limit, bytesMax),
    deadByError: () => this.#state.deadLetters.byError(),
  }

  constructor(init: LocalQueueInit) {
    const { env, place } = init
    const state = new LocalQueueState(init)
    const pending = new PendingMessages(state)
    this.#state = state
    this.#pending = pending
    this.#lifecycle = new MessageLifecycle(state, pending)
    this.#store = place && new MessageStore(state, place, pending, this.#lifecycle)
    this.#acknowledgements = new Acknowledgements(state, this.#lifecycle)
    this.#rounds = new DeliveryRounds(
      state,
      pending,
      this.#lifecycle,
      this.#acknowledgements,
      this.#store,
    )
    this.#contents = new Contents(state, pending, this.#store)
    this.#enqueuer = new Enqueuer(
      state,
      pending,
      this.#lifecycle,
      this.#rounds,
      new Replacements(state, this.#contents),
      this.#store,
    )
    this.moves = new MessageTransfer(state, this.#contents, this.#enqueuer, this.#store)
    this.operations = new LocalOperations(
      state,
      pending,
      this.#contents,
      this.#enqueuer,
      this.moves,
    )
    this.jobs = new LocalJobs(
      state,
      this.#lifecycle,
      this.#acknowledgements,
      this.#contents,
      this.#store?.backlog,
    )
    this.hasPast = (place?.messages ?? 0) > 0
    this.#startedAt = env.clock.wall()
    state.isPaused = this.#store?.isPaused === true
    state.rounds.connect(this.#rounds)
  }

  get name(): string {
    return this.#state.name
  }

  get config(): QueueConfig {
    return this.#state.config
  }

  // --- send and consume ---

  send(
    topic: string,
    payload: RawJson,
    guarantee: QueueMessageGuarantee,
    given = NO_OPTIONS,
    id?: string,
    repeatKey = id,
  ): QueueSendResult {
    return this.#enqueuer.send(
      true,
      topic,
      payload,
      guarantee,
      given,
      id,
      repeatKey,
    ) as QueueSendResult
  }

  isRepeated(repeatKey: string): boolean {
    return this.#enqueuer.sends.has(repeatKey)
  }

  subscribe(subscription: QueueSubscriptionInit): string {
    const id = this.#state.env.random.ulid()
    this.#state.subscriptions.add(id, subscription)
    this.#pending.offerUnwanted()
    this.#state.rounds.schedule()
    return id
  }

  unsubscribe(subscriptionId: string, isGone = false): boolean {
    const wasThere = this.#state.subscriptions.remove(subscriptionId)
    if (wasThere && isGone) this.#lifecycle.subscriberGone(subscriptionId)
    return wasThere
  }

  async receive(request: ReceiveRequest): Promise<ReceivedQueueMessage[]> {
    const { name, receivers } = this.#state
    const { waitSeconds = 0 } = request
    checkCount(name, 'max', request.max)
    this.#acknowledgements.noteReceive(request.subscriberId)
    // While messages are being fetched, an answer without any would be wrong.
    while (this.#store !== undefined && this.#rounds.isStoreAhead() && !this.#state.isClosed) {
      await this.#store.backlog.fetching
      this.#store.backlog.checkReadable()
    }
    const messages = this.#rounds.receive(request)
    return messages.length > 0 || !(waitSeconds > 0) || this.#state.isClosed
      ? messages
      : receivers.wait(request)
  }

  cancelReceive(subscriberId: string): number {
    return this.#state.receivers.cancel(subscriberId)
  }

  acknowledge(messageId: string, subscriberId: string, attempt?: number): boolean {
    return this.#acknowledgements.acknowledgeNow(messageId, subscriberId, attempt)
  }

  reject(messageId: string, subscriberId: string, rejection: Rejection): boolean {
    return this.#acknowledgements.rejectNow(messageId, subscriberId, rejection)
  }

  extend(messageId: string, subscriberId: string, more: Extension = {}): boolean {
    return this.#acknowledgements.extend(messageId, subscriberId, more)
  }

  noteProgress(messageId: string, subscriberId: string, text: string, attempt?: number): boolean {
    return this.#acknowledgements.noteProgress(messageId, subscriberId, text, attempt)
  }

  // --- operate ---

  deadLetters(limit?: number, bytesMax?: number): DeadLetter[] {
    return this.#state.deadLetters.list(limit, bytesMax)
  }

  redrive(messageId?: string): number {
    return this.#enqueuer.redriveNow(messageId)
  }

  peek(limit: number, bytesMax?: number): Promise<WaitingQueueMessage[]> {
    return this.#contents.peek(limit, bytesMax)
  }

  async oldestWaitingAt(): Promise<number | null> {
    return this.#contents.oldestWaitingAt()
  }

  purge(sentUntil?: number): Promise<number> {
    return this.#contents.purge(sentUntil)
  }

  get isPaused(): boolean {
    return this.#state.isPaused || this.#state.isHeld
  }

  /** @throws StorageError: the queue is not paused then */
  pause(): void {
    this.#setPaused(true)
  }

  resume(): void {
    this.#setPaused(false)
  }

  reconfigure(config: QueueConfig): void {
    const { config: before, limits, rounds } = this.#state
    this.#store?.keepFirstConfig()
    this.#state.setConfig(config)
    this.#pending.reconfigure(before)
    this.#pending.offerUnwanted()
    if (config.max_deliveries_per_second !== before.max_deliveries_per_second) limits.resetRate()
    this.#store?.backlog.scheduleSweeps()
    rounds.schedule()
  }

  hold(isHeld: boolean): void {
    const { receivers, rounds } = this.#state
    this.#state.isHeld = isHeld && this.#store !== undefined
    if (this.#state.isHeld) receivers.answerAllEmpty()
    rounds.schedule()
  }

  // --- observe ---

  get subscriptionCount(): number {
    return this.#state.subscriptions.size
  }

  get delayedCount(): number {
    return this.#pending.delayed
  }

  heldByKey(): HeldByKey | undefined {
    return hasKeyLimits(this.config) ? this.#pending.fairShare?.held() : undefined
  }

  get idleSeconds(): number {
    return (this.#state.env.clock.monotonic() - this.#state.lastDeliveryMs) / 1000
  }

  get outcomes(): DeliveryOutcomes {
    return this.#state.outcomes
  }

  get unfinished(): UnfinishedMessages {
    const unsaved =
      this.#store === undefined ? this.#enqueuer.waiting + this.#state.jobs.blocked.size : 0
    return { delivered: this.#state.limits.inFlight, unsaved }
  }

  held(): ReadonlyMap<string, number> {
    return new Map([...this.heldMessages()].map(([id, { count }]) => [id, count]))
  }

  heldMessages(): ReadonlyMap<string, HeldMessages> {
    return heldBySubscriber(this.#state.messages, this.#state.limits.inFlight)
  }

  progress(): QueueProgress[] {
    return this.#state.progress.list()
  }

  deadByError(): readonly CountedError[] {
    const { config, deadLetters, droppedErrors } = this.#state
    return config.enable_dead_letter_queue ? deadLetters.byError() : droppedErrors.list()
  }

  statistics(): QueueStatistics {
    const { counts, deadLetters, limits, outcomes, receivers } = this.#state
    return queueStatistics(
      { ...counts, in_flight_pauses: limits.pauses, dead_letters_dropped: deadLetters.dropped },
      {
        current_queue_size: this.#enqueuer.waiting,
        current_in_flight_count: limits.inFlight,
        dead_letters: deadLetters.size,
        waiting_receivers: receivers.size,
      },
      { messages: outcomes.acknowledged, ms: outcomes.processedMs },
      this.#startedAt,
    )
  }

  close(): number {
    const { journal, limits, messages, receivers, rounds } = this.#state
    const left = this.#enqueuer.waiting + limits.inFlight + this.#state.jobs.blocked.size
    this.#state.isClosed = true
    for (const { early } of messages.values()) early?.refuse()
    this.#acknowledgements.close()
    rounds.close()
    this.#pending.close()
    this.#lifecycle.close()
    limits.close()
    receivers.close()
    this.#enqueuer.sends.close()
    this.#state.jobs.close()
    journal?.close()
    this.#store?.backlog.close()
    return left
  }

  #setPaused(isPaused: boolean): void {
    const { log, name, rounds } = this.#state
    if (this.#state.isPaused === isPaused) return
    this.#store?.setPaused(isPaused)
    this.#state.isPaused = isPaused
    log.info(`queue ${isPaused ? 'paused' : 'resumed'} name=${name}`)
    rounds.schedule()
  }
}

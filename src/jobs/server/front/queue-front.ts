/**
 * The rules of a queue that hold on every storage: the checks of requests, the admission of
 * messages, waiting receivers, pausing and statistics. A {@link QueueEngine} keeps the messages.
 */

import { isThenable } from '../../../core/base/index.ts'
import type { QueueRefusal } from '../../../core/wire/index.ts'
import type {
  HeldByKey,
  QueueConfig,
  QueueProgress,
  QueueSendResult,
  QueueStatistics,
  ReceivedQueueMessage,
  WaitingQueueMessage,
} from '../../wire/index.ts'
import { Admission } from './admission.ts'
import { andThen } from './and-then.ts'
import { checkExtension, checkProgress } from './config.ts'
import type { DeliveryOutcomes } from './counts/delivery-outcomes.ts'
import type { CountedError } from './counts/error-counts.ts'
import type { OpenGroup } from './counts/open-groups.ts'
import { isEncrypted } from './encryption/encrypted-content.ts'
import { QueueEncryption } from './encryption/queue-encryption.ts'
import type { ErasureStore } from './erasure-store.ts'
import type { FollowerStore } from './follower-store.ts'
import type { MaybePromise, OutgoingMessage } from './intake.ts'
import type { MessageOperations } from './message-operations.ts'
import type { DurableCalls, Queue, UnfinishedMessages } from './queue.ts'
import type { QueueEngine } from './queue-engine.ts'
import type { QueueState } from './queue-state.ts'
import type { ReceiveRequest } from './receivers.ts'
import { checkCount } from './request-checks.ts'
import type { Extension, HeldMessages } from './stored-message.ts'
import type { QueueSubscriptionInit } from './subscriptions.ts'

export class QueueFront<Engine extends QueueEngine> implements Queue {
  readonly #state: QueueState
  readonly #engine: Engine
  readonly #admission: Admission
  readonly durably: DurableCalls
  readonly erasure: ErasureStore
  readonly shared: Engine['shared']
  readonly moves: Engine['moves']
  readonly hasPast: boolean
  readonly encryption: QueueEncryption

  constructor(state: QueueState, given: Engine) {
    this.encryption = new QueueEncryption(state, given)
    const engine = this.encryption.engine as Engine
    const { settlements } = engine
    const admission = new Admission(state, engine.intake)
    this.#state = state
    this.#engine = engine
    this.#admission = admission
    this.erasure = engine.erasure
    this.shared = engine.shared
    this.moves = engine.moves
    this.hasPast = engine.hasPast
    this.durably = {
      sendAll: (payloads) => admission.sendAll(payloads),
      acknowledge: (id, subscriberId, attempt, token) =>
        settlements.acknowledge(id, subscriberId, attempt, token),
      acknowledgeMany: (messages, subscriberId) =>
        settlements.acknowledgeMany(messages, subscriberId),
      reject: (id, subscriberId, rejection) => settlements.reject(id, subscriberId, rejection),
      redrive: (messageId) => engine.redrive(messageId),
      deadLetters: (limit, bytesMax) => engine.deadLetters(limit, bytesMax),
      deadByError: () => engine.countDeadByError(),
    }
  }

  get name(): string {
    return this.#state.name
  }

  get config(): QueueConfig {
    return this.#state.config
  }

  get jobs(): Engine['jobs'] {
    return this.encryption.engine.jobs
  }

  get operations(): MessageOperations {
    return this.encryption.engine.operations
  }

  get followers(): FollowerStore {
    return this.encryption.engine.followers
  }

  enqueue(message: OutgoingMessage): MaybePromise<QueueSendResult> {
    return this.#admission.send(this.#admission.prepare(message))
  }

  enqueueTogether(messages: readonly OutgoingMessage[]): Promise<QueueSendResult[]> {
    const sends = messages.map((message) => this.#admission.prepare(message))
    return this.#admission.sendTogether(sends, (start) => this.together(start))
  }

  together<T>(start: () => T): T {
    return this.#engine.together ? this.#engine.together(start) : start()
  }

  refusalOf(message: OutgoingMessage): Promise<QueueRefusal | undefined> {
    return this.#admission.refusalOf(this.#admission.prepare(message))
  }

  // --- consume ---

  subscribe(subscription: QueueSubscriptionInit): string {
    const id = this.#state.env.random.ulid()
    const { deliver: handle, subscriberId } = subscription
    const deliver =
      typeof handle === 'function' ? this.encryption.pushing(subscriberId, handle) : handle
    this.#state.subscriptions.add(id, { ...subscription, deliver })
    this.#engine.subscribed()
    return id
  }

  unsubscribe(subscriptionId: string, isGone = false): boolean {
    const wasThere = this.#state.subscriptions.remove(subscriptionId)
    if (wasThere && isGone) this.#engine.subscriberGone(subscriptionId)
    return wasThere
  }

  async receive(request: ReceiveRequest): Promise<ReceivedQueueMessage[]> {
    const { gate, name, receivers } = this.#state
    checkCount(name, 'max', request.max)
    if (gate.is('closed')) return []
    const { dispatches } = this.#engine
    const wasHeld = gate.is('held')
    const taken = this.#engine.take(request)
    const messages = isThenable(taken) ? await taken : (taken as ReceivedQueueMessage[])
    // If the node was taken out of service meanwhile, the consumer may ask another one.
    const mayWait =
      (request.waitSeconds ?? 0) > 0 && !gate.is('closed') && gate.is('held') === wasHeld
    if (messages.length > 0 || !mayWait) return this.#readable(messages, request)
    const answer = receivers.wait(request)
    // A message may have become ready while `take` was running.
    if (this.#engine.dispatches !== dispatches) this.#engine.dispatch()
    return this.#readable(await answer, request)
  }

  #readable(
    messages: ReceivedQueueMessage[],
    { subscriberId, waitSeconds = 0 }: ReceiveRequest,
  ): MaybePromise<ReceivedQueueMessage[]> {
    if (!this.#state.cipher.isInUse && !messages.some(isEncrypted)) return messages
    return this.encryption.deliver(messages, subscriberId, { asksAgain: waitSeconds > 0 })
  }

  cancelReceive(subscriberId: string): number {
    return this.#state.receivers.cancel(subscriberId)
  }

  extend(messageId: string, subscriberId: string, more: Extension = {}): MaybePromise<boolean> {
    if (more.seconds !== undefined) checkExtension(this.name, more.seconds)
    return this.#engine.settlements.extend(messageId, subscriberId, more)
  }

  noteProgress(...args: Parameters<Queue['noteProgress']>): MaybePromise<boolean> {
    checkProgress(this.name, args[2])
    return this.#engine.settlements.noteProgress(...args)
  }

  // --- operate ---

  /** A queue that is not shared also counts as paused while its node is out of service. */
  get isPaused(): boolean {
    const { gate } = this.#state
    return gate.is('paused') || (gate.is('held') && this.shared === undefined)
  }

  pause(): MaybePromise<void> {
    return this.#setPaused(true)
  }

  resume(): MaybePromise<void> {
    return this.#setPaused(false)
  }

  #setPaused(isPaused: boolean): MaybePromise<void> {
    const { gate, log, name } = this.#state
    return andThen(this.#engine.storePaused(isPaused), () => {
      if (gate.is('paused') !== isPaused)
        log.info(`queue ${isPaused ? 'paused' : 'resumed'} name=${name}`)
      if (isPaused) gate.stop('paused')
      else gate.lift('paused')
      this.#engine.dispatch()
    })
  }

  hold(isHeld: boolean): void {
    const { gate, receivers } = this.#state
    if (isHeld && this.#engine.isDurable) {
      gate.stop('held')
      receivers.answerAllEmpty()
    } else gate.lift('held')
    this.#engine.dispatch()
  }

  reconfigure(config: QueueConfig): void {
    this.#engine.reconfigure(config)
    this.#engine.dispatch()
  }

  async purge(sentUntil?: number): Promise<number> {
    const removed = await this.#engine.purge(sentUntil)
    this.#state.log.info(`queue purged name=${this.name} messages=${removed}`)
    return removed
  }

  close(): number {
    const { gate, receivers, sends } = this.#state
    gate.stop('closed')
    const left = this.#engine.close()
    receivers.close()
    sends.close()
    return left
  }

  // --- observe ---

  skipTime(ms: number): void {
    this.#state.sends.skipTime(ms)
    this.#state.tombstones.skipTime(ms)
  }

  isRepeated(repeatKey: string): boolean {
    return this.#state.sends.has(repeatKey)
  }

  peek(limit: number, bytesMax?: number): Promise<WaitingQueueMessage[]> {
    return this.#engine.peek(limit, bytesMax)
  }

  oldestWaitingAt(): Promise<number | null> {
    return this.#engine.oldestWaitingAt()
  }

  oldestDeadLetterAt(): number | null {
    return this.#engine.oldestDeadLetterAt?.() ?? null
  }

  openGroups(): Promise<OpenGroup[]> {
    return this.#engine.openGroups()
  }

  get subscriptionCount(): number {
    return this.#state.subscriptions.size
  }

  get delayedCount(): number {
    return this.#engine.counts().delayed
  }

  get idleSeconds(): number {
    return this.#state.tally.idleSeconds
  }

  get outcomes(): DeliveryOutcomes {
    return this.#state.tally.outcomes
  }

  get unfinished(): UnfinishedMessages {
    return this.#engine.unfinished
  }

  heldByKey(): HeldByKey | undefined {
    return this.#engine.heldByKey()
  }

  held(): ReadonlyMap<string, number> {
    return new Map([...this.heldMessages()].map(([id, { count }]) => [id, count]))
  }

  heldMessages(): ReadonlyMap<string, HeldMessages> {
    return this.#engine.heldMessages()
  }

  progress(): QueueProgress[] {
    return this.#engine.progress()
  }

  deadByError(): readonly CountedError[] {
    return this.#engine.deadByError()
  }

  statistics(): QueueStatistics {
    const { dead, inFlight, waiting } = this.#engine.counts()
    return this.#state.tally.statistics({
      current_queue_size: waiting,
      current_in_flight_count: inFlight,
      dead_letters: dead,
      waiting_receivers: this.#state.receivers.size,
    })
  }
}

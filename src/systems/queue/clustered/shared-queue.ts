/**
 * One queue that nodes of a cluster serve together. The database decides what becomes of its
 * messages; a node takes messages only for consumers that want them now.
 */

import type { Cancel } from '../../../base/index.ts'
import type {
  Claim,
  SharedOutcome,
  SharedQueueState,
  SharedQueueStore,
  SharedService,
} from '../../../storage/index.ts'
import { logOncePer } from '../../../telemetry/index.ts'
import {
  type DeadLetterReason,
  errorLine,
  type HeldByKey,
  type QueueConfig,
  type QueueMessage,
  type QueueMessageGuarantee,
  type QueueProgress,
  type QueueSendOptions,
  type QueueSendResult,
  type QueueStatistics,
  queueRefusal,
  type RawJson,
  type ReceivedQueueMessage,
  type WaitingQueueMessage,
} from '../../../wire/index.ts'
import type { Extension } from '../core/acknowledgements.ts'
import { checkExtension, checkProgress, sendOptions } from '../core/config.ts'
import {
  DeadLetters,
  errorOf,
  GIVEN_BACK,
  isConsumerFailure,
  isUnseen,
  TIMED_OUT,
} from '../core/dead-letters.ts'
import { fingerprintOf } from '../core/deduplication.ts'
import { QueueMessageTooLargeError, SharedQueueError } from '../core/errors.ts'
import { deliverAtOnce } from '../core/fire-and-forget.ts'
import { REPEAT_WINDOW_MS } from '../core/idempotent-sends.ts'
import { logStep } from '../core/message-log.ts'
import { fitting } from '../core/message-size.ts'
import type {
  DurableCalls,
  PreparedSend,
  Queue,
  SharedView,
  UnfinishedMessages,
} from '../core/queue.ts'
import { type QueueInit, QueueState } from '../core/queue-state.ts'
import type { ReceiveRequest, Receiver } from '../core/receivers.ts'
import { checkCount } from '../core/request-checks.ts'
import { sendResult } from '../core/send-result.ts'
import type { HeldMessages, Rejection, StoredMessage } from '../core/stored-message.ts'
import type { QueueSubscriptionInit } from '../core/subscriptions.ts'
import { SharedJobs } from '../jobs/shared-jobs.ts'
import { isFair, NO_KEY } from '../keys/key-options.ts'
import { SharedFairShare } from '../keys/shared-fair-share.ts'
import type { DeliveryOutcomes } from '../observability/delivery-outcomes.ts'
import { type CountedError, ErrorCounts } from '../observability/error-counts.ts'
import { queueStatistics } from '../observability/statistics.ts'
import type { MessageOperations, SentMessage } from '../operations/message-operations.ts'
import { letterIn, SharedOperations } from '../operations/shared-operations.ts'
import { messageIn, storedText } from '../storage/message-format.ts'
import { PushedMessages } from './pushed-messages.ts'
import { TakenMessages } from './taken-messages.ts'

export interface SharedQueueInit extends QueueInit {
  readonly number: number
  /** As every node knows it. */
  readonly id: string
  readonly store: SharedQueueStore
  /**
   * Called with what this node delivered.
   * @param consumer empty: its subscribers
   */
  onDelivered(consumer: string, messages: number): void
}

/** Messages that subscribers of a node have at a time: the others are for those of other nodes. */
const PUSHED_MAX = 100
/** The node itself ends the deliveries to its subscribers; others do when it cannot. */
const GRACE_SECONDS = 5
const REPEAT_SECONDS = REPEAT_WINDOW_MS / 1000
const RETRY_MS = 1_000
const LOG_INTERVAL_MS = 10_000
const DETAIL_CHARACTERS_MAX = 1_000
const NOTES_LISTED = 100
/** Of the oldest dead letters the errors are counted. */
const LETTERS_COUNTED_MAX = 1_000
const NO_OPTIONS: QueueSendOptions = {}

export class SharedQueue implements Queue {
  readonly #state: QueueState
  readonly number: number
  readonly #store: SharedQueueStore
  readonly #onDelivered: SharedQueueInit['onDelivered']
  readonly #pushed: PushedMessages
  /** Undefined if the node takes no measurements. */
  readonly #taken: TakenMessages | undefined
  /** Undefined: the queue does not serve keys in turn. */
  #fairShare: SharedFairShare | undefined
  /** Topic patterns, by subscription. */
  readonly #topics = new Map<string, string>()
  readonly #warnings: ReturnType<typeof logOncePer>
  readonly #startedAt: number
  /** Errors of messages that died here. */
  readonly #deadErrors = new ErrorCounts()
  readonly hasPast = true
  readonly shared: SharedView
  readonly operations: MessageOperations
  readonly jobs: SharedJobs

  /** Messages on all nodes, as last observed, and changed here since. */
  #waiting = 0
  #delayed = 0
  #inFlight = 0
  #dead = 0
  #progress: readonly QueueProgress[] = []
  #services: readonly SharedService[] = []
  /** Why these could not be observed again. */
  #lookFailure: string | undefined

  /** Messages that are being asked for. */
  #asked = 0
  /** Resolves when all of them have come, or will not. */
  #taking: Promise<unknown> = Promise.resolve()
  /** Nothing is taken until one of those in flight has ended. */
  #isAtLimit = false
  /** Set until the rate allows more deliveries. */
  #cancelPause: Cancel | undefined
  #isServing = false
  /** How often there may have been something for consumers. */
  #serveCalls = 0

  readonly durably: DurableCalls = {
    send: (...args) => this.#send(...args),
    sendAll: (payloads) =>
      Promise.all(payloads.map((payload) => this.#send(this.name, payload, 'at_least_once'))),
    acknowledge: (id, consumer, attempt) => this.#acknowledge(id, consumer, attempt),
    acknowledgeMany: async (messages, consumer) => {
      const outcomes = await Promise.all(
        messages.map(([id, attempt]) => this.#acknowledge(id, consumer, attempt)),
      )
      return messages.filter((_, index) => !outcomes[index]).map(([id]) => id)
    },
    reject: (id, consumer, rejection) => this.#reject(id, consumer, rejection),
    redrive: (messageId) => this.#redrive(messageId),
    deadLetters: async (limit, bytesMax) => (await this.#deadLetters(limit)).list(limit, bytesMax),
    deadByError: async () => (await this.#deadLetters(LETTERS_COUNTED_MAX)).byError(),
  }

  constructor(init: SharedQueueInit) {
    const { clock } = init.env
    this.#state = new QueueState(init)
    const meters = init.observer?.meters
    this.#taken = meters && new TakenMessages(clock, meters, init.name)
    this.number = init.number
    this.#store = init.store
    this.#onDelivered = init.onDelivered
    this.#warnings = logOncePer({ clock, intervalMs: LOG_INTERVAL_MS })
    this.#startedAt = clock.wall()
    this.#fairShare = isFair(init.config)
      ? new SharedFairShare(init.store, init.number, init.config)
      : undefined
    this.#pushed = new PushedMessages(clock, {
      complete: ({ attempt, message }) =>
        this.#complete({ id: message.message_id, consumer: undefined, attempt }),
      fail: (stored) => this.#pushFailed(stored),
    })
    this.operations = new SharedOperations({
      number: init.number,
      store: init.store,
      defaults: () => this.#state.storedDefaults,
      room: () => this.#room,
      changed: (waiting, dead) => this.#operated(waiting, dead),
      letterRow: (sent) => this.#letterRow(sent),
    })
    this.jobs = new SharedJobs(this.#state, init.store.jobs, {
      number: init.number,
      acknowledge: this.durably.acknowledge,
      changed: () => this.changed(),
    })
    this.shared = {
      id: init.id,
      services: () => this.#services,
      lookFailure: () => this.#lookFailure,
      refresh: () => this.#refresh(),
      prepare: (...args) => this.#prepare(...args),
    }
  }

  get name(): string {
    return this.#state.name
  }

  get config(): QueueConfig {
    return this.#state.config
  }

  // --- consume ---

  subscribe(subscription: QueueSubscriptionInit): string {
    const id = this.#state.env.random.ulid()
    this.#state.subscriptions.add(id, subscription)
    this.#topics.set(id, subscription.topicPattern)
    this.serve()
    return id
  }

  unsubscribe(subscriptionId: string, isGone = false): boolean {
    this.#topics.delete(subscriptionId)
    const wasThere = this.#state.subscriptions.remove(subscriptionId)
    if (wasThere && isGone) this.#pushed.subscriberGone(subscriptionId)
    return wasThere
  }

  async receive(request: ReceiveRequest): Promise<ReceivedQueueMessage[]> {
    const { name, receivers } = this.#state
    checkCount(name, 'max', request.max)
    if (this.#state.isClosed) return []
    const callsBefore = this.#serveCalls
    const wasHeld = this.#state.isHeld
    const messages = wasHeld ? [] : await this.#receive(request)
    this.#countReceived(messages)
    const mayWait = (request.waitSeconds ?? 0) > 0 && !this.#state.isClosed
    // If the node was taken out of service meanwhile, the consumer may ask another one.
    if (messages.length > 0 || this.#state.isHeld !== wasHeld || !mayWait) return messages
    const answer = receivers.wait(request)
    // A message may have come meanwhile.
    if (this.#serveCalls !== callsBefore) this.serve()
    return answer
  }

  cancelReceive(subscriberId: string): number {
    return this.#state.receivers.cancel(subscriberId)
  }

  async extend(id: string, consumer: string, { attempt, seconds }: Extension = {}) {
    if (seconds !== undefined) checkExtension(this.name, seconds)
    const pushed = this.#pushed.find(id, consumer, attempt)
    if (pushed === undefined)
      return this.#store.extend(this.number, { id, consumer, attempt }, seconds)
    const wanted = seconds ?? pushed.message.options.acknowledgment_timeout_seconds
    const claim = this.#claimOf(id, consumer, attempt)
    this.#pushed.extend(pushed, wanted)
    return this.#store.extend(this.number, claim, wanted + GRACE_SECONDS)
  }

  async noteProgress(id: string, consumer: string, text: string, attempt?: number) {
    checkProgress(this.name, text)
    const claim = this.#claimOf(id, consumer, attempt)
    const isNoted = await this.#store.note(this.number, claim, consumer, text)
    if (isNoted) await this.jobs.progressed(id, text)
    return isNoted
  }

  // --- calls that would block ---

  isRepeated(): boolean {
    return false
  }

  send(): never {
    throw new SharedQueueError(
      `queue ${this.name} is kept in PostgreSQL, and send() would hold up the node for its answer: use node.queues.durable.send()`,
    )
  }

  acknowledge(): never {
    return this.#onlyDurably('acknowledge')
  }

  reject(): never {
    return this.#onlyDurably('reject')
  }

  redrive(): never {
    return this.#onlyDurably('redrive')
  }

  deadLetters(): never {
    return this.#onlyDurably('deadLetters')
  }

  #onlyDurably(call: string): never {
    throw new SharedQueueError(
      `queue ${this.name} is kept in PostgreSQL, and ${call}() would hold up the node for its answer: use node.queues.durable.get('${this.name}').${call}()`,
    )
  }

  // --- operate and observe ---

  get isPaused(): boolean {
    return this.#state.isPaused
  }

  pause(): Promise<void> {
    return this.#setPaused(true)
  }

  resume(): Promise<void> {
    return this.#setPaused(false)
  }

  reconfigure(config: QueueConfig): void {
    this.#state.setConfig(config)
    this.#fairShare = isFair(config)
      ? new SharedFairShare(this.#store, this.number, config)
      : undefined
    this.serve()
  }

  hold(isHeld: boolean): void {
    this.#state.isHeld = isHeld
    if (isHeld) this.#state.receivers.answerAllEmpty()
    else this.serve()
  }

  async peek(limit: number, bytesMax?: number): Promise<WaitingQueueMessage[]> {
    const found = await this.#store.peek(this.number, limit)
    const messages = found.map(({ attempts, body, readyAt }) => ({
      ...messageIn(body, this.#state.storedDefaults),
      attempts,
      ready_at: readyAt,
    }))
    return fitting(this.name, messages, bytesMax)
  }

  /** The database has no index by age, so this is the age of the message that comes next. */
  async oldestWaitingAt(): Promise<number | null> {
    const [next] = await this.peek(1)
    return next?.created_at ?? null
  }

  async purge(sentUntil?: number): Promise<number> {
    const blocked = await this.jobs.removeBlocked()
    const removed = blocked + (await this.#store.purge(this.number, sentUntil))
    this.#waiting = 0
    this.#state.log.info(`queue purged name=${this.name} messages=${removed}`)
    // Others of a key may have waited for what was removed.
    this.changed()
    return removed
  }

  get subscriptionCount(): number {
    return this.#state.subscriptions.size
  }

  get delayedCount(): number {
    return this.#delayed
  }

  heldByKey(): HeldByKey | undefined {
    return this.#fairShare?.held
  }

  get idleSeconds(): number {
    return (this.#state.env.clock.monotonic() - this.#state.lastDeliveryMs) / 1000
  }

  get outcomes(): DeliveryOutcomes {
    return this.#state.outcomes
  }

  get unfinished(): UnfinishedMessages {
    // What consumers received, they can acknowledge at any node.
    return { delivered: this.#pushed.size, unsaved: 0 }
  }

  /** Empty: the database has them, for all nodes. See {@link shared}. */
  held(): ReadonlyMap<string, number> {
    return new Map()
  }

  heldMessages(): ReadonlyMap<string, HeldMessages> {
    return new Map()
  }

  progress(): QueueProgress[] {
    return [...this.#progress]
  }

  deadByError(): readonly CountedError[] {
    return this.#deadErrors.list()
  }

  statistics(): QueueStatistics {
    const { counts, outcomes, receivers } = this.#state
    const present = {
      current_queue_size: this.#waiting,
      current_in_flight_count: this.#inFlight,
      dead_letters: this.#dead,
      waiting_receivers: receivers.size,
    }
    const processed = { messages: counts.messages_acknowledged, ms: outcomes.processedMs }
    return queueStatistics(counts, present, processed, this.#startedAt)
  }

  close(): number {
    this.#state.isClosed = true
    this.#cancelPause?.()
    this.#state.receivers.close()
    this.jobs.close()
    return this.#waiting + this.#inFlight
  }

  // --- what SharedQueues finds in the database ---

  /** There may be something for consumers of this node. */
  serve(): void {
    const { isClosed, isHeld, isPaused, log, receivers } = this.#state
    this.#serveCalls++
    this.jobs.look()
    if (this.#isServing || isClosed || isPaused || isHeld) return
    if (receivers.size === 0 && !this.#canPush) return
    this.#isServing = true
    const callsBefore = this.#serveCalls
    this.#serveAll().then(
      () => {
        this.#isServing = false
        if (this.#serveCalls !== callsBefore) this.serve()
      },
      (error: unknown) => {
        this.#isServing = false
        this.#warnings.log(this.name, (more) =>
          log.warn(
            `queue ${this.name}: its messages cannot be read, which is tried again: ${errorLine(error)}${more}`,
          ),
        )
      },
    )
  }

  /** There is something for consumers of any node. */
  changed(): void {
    this.#store.wake(this.number)
    this.serve()
  }

  observed(state: SharedQueueState): void {
    this.#lookFailure = undefined
    this.#waiting = state.waiting
    this.#delayed = state.delayed
    this.#inFlight = state.inFlight
    this.#dead = state.dead
    if (this.#dead === 0) this.#deadErrors.clear()
    this.#state.isPaused = state.isPaused
    this.#isAtLimit = false
    this.#pushed.expire()
    this.jobs.look()
    // For messages of which this node got no notice.
    if (this.#waiting > state.delayed) this.serve()
    void this.#removeOld().catch(() => {})
    if (this.#fairShare?.isLooking === false)
      void this.#fairShare.look(state.waiting - state.delayed)
  }

  lookFailed(why: string): void {
    this.#lookFailure = why
  }

  /** @param services who got its messages lately */
  noteServices(services: readonly SharedService[]): void {
    this.#services = services
  }

  /** A consumer of any node had not acknowledged a message in time. */
  timedOut(outcome: SharedOutcome): void {
    if (!outcome.isCancelled) this.#taken?.failed(outcome.id, undefined, TIMED_OUT.detail)
    this.#failed(outcome, TIMED_OUT.reason)
  }

  /** A message was removed for a newer one with its `replace_key`. */
  replaced(messageId: string): void {
    this.#waiting = Math.max(0, this.#waiting - 1)
    this.#state.replaced(messageId)
  }

  // --- send ---

  #send(
    topic: string,
    payload: RawJson,
    guarantee: QueueMessageGuarantee,
    given = NO_OPTIONS,
    asked?: string,
    repeatKey = asked,
  ): QueueSendResult | Promise<QueueSendResult> {
    const { clusterIds, defaults, env } = this.#state
    checkSharedGuarantee(this.name, guarantee)
    const options = sendOptions(this.name, given, defaults)
    const id = asked ?? env.random.ulid()
    if (this.#state.isClosed)
      return sendResult(env.clock, id, queueRefusal('queue_closed'), clusterIds)
    const mustReplace = this.#state.mustReplace(this.#waiting, options, guarantee)
    const problem = this.#state.sendProblem(this.#waiting, { topic, payload, options }, mustReplace)
    if (problem !== undefined) return this.#state.refused(id, problem)
    const message = this.#state.createMessage(id, topic, payload, guarantee, options)
    return guarantee === 'fire_and_forget'
      ? deliverAtOnce(this.#state, message)
      : this.#storeMessage(message, repeatKey, mustReplace)
  }

  async #storeMessage(
    message: QueueMessage,
    repeatKey: string | undefined,
    mustReplace = false,
  ): Promise<QueueSendResult> {
    const { clusterIds, counts, env, observer } = this.#state
    const { message_id: id, options } = message
    try {
      const added = await this.#store.add(this.number, this.#rowOf(message, repeatKey, mustReplace))
      if (added.isTaken && mustReplace) return this.#state.refused(id, queueRefusal('queue_full'))
      // A message that waits keeps its id; the new one gets another.
      if (added.isTaken)
        return this.#storeMessage({ ...message, message_id: env.random.ulid() }, repeatKey)
      if (!added.isNew) return this.#duplicate(id, added.id, added.isRepeated === true)
    } catch (error) {
      return this.#state.refused(id, queueRefusal('storage_failed', errorLine(error)))
    }
    counts.messages_sent++
    this.#waiting++
    observer?.sent(this.name, message)
    logStep(this.#state, 'accepted', id)
    if (options.delay_seconds === 0) this.changed()
    return sendResult(env.clock, id, null, clusterIds)
  }

  #prepare(...[topic, payload, given, asked]: Parameters<SharedView['prepare']>): PreparedSend {
    const { counts, defaults, env } = this.#state
    const options = sendOptions(this.name, given, defaults)
    const problem = this.#state.sendProblem(this.#waiting, { topic, payload, options })
    if (problem !== undefined) {
      counts.messages_refused++
      return { refusal: problem }
    }
    const id = asked ?? env.random.ulid()
    const message = this.#state.createMessage(id, topic, payload, 'at_least_once', options)
    return { row: JSON.stringify(this.#rowOf(message, asked)) }
  }

  #rowOf(
    message: QueueMessage,
    repeatKey: string | undefined,
    mustReplace = false,
  ): Parameters<SharedQueueStore['add']>[1] {
    const { config, storedDefaults: defaults } = this.#state
    const { message_id: id, options, payload, topic } = message
    return {
      id,
      topic,
      rank: this.#state.rankOf(message),
      key: options.order_key ?? null,
      fairKey: this.#fairShare && (options.fair_key ?? NO_KEY),
      replaceKey: options.replace_key,
      mustReplace,
      body: storedText(message, defaults),
      delaySeconds: options.delay_seconds,
      deliveriesMax: this.#state.deliveriesMax(message),
      pulledSeconds: options.visibility_timeout_seconds,
      pushedSeconds: options.acknowledgment_timeout_seconds + GRACE_SECONDS,
      fingerprint: config.enable_deduplication
        ? {
            text: fingerprintOf(topic, payload, options.headers),
            seconds: config.deduplication_window_seconds,
          }
        : undefined,
      repeatKey:
        repeatKey === undefined ? undefined : { text: `id ${repeatKey}`, seconds: REPEAT_SECONDS },
    }
  }

  /**
   * The answer for a message that the database has already.
   * @param knownId its id there
   */
  #duplicate(id: string, knownId: string, hasSameKey: boolean): QueueSendResult {
    const { clusterIds, counts, env } = this.#state
    counts.messages_duplicate++
    // Another node may have enqueued the same publication a moment ago.
    if (knownId === id) this.#waiting++
    return hasSameKey || knownId === id
      ? sendResult(env.clock, knownId, null, clusterIds)
      : sendResult(env.clock, id, queueRefusal('duplicate_message'), clusterIds)
  }

  // --- deliver ---

  get #canPush(): boolean {
    return this.#state.subscriptions.size > 0 && this.#pushed.size < PUSHED_MAX
  }

  async #serveAll(): Promise<void> {
    const { receivers } = this.#state
    // What they ask for at the same time is taken at once.
    for (let isMore = receivers.size > 0; isMore; ) {
      const served = await Promise.all(receivers.list().map((one) => this.#serveReceiver(one)))
      isMore = served.every(Boolean) && receivers.size > 0
    }
    while (this.#canPush && !this.#state.isClosed && !this.#state.isHeld) {
      const messages = await this.#take(PUSHED_MAX - this.#pushed.size, undefined)
      if (messages.length === 0) return
      const unwanted = messages.filter((message) => !this.#push(message))
      if (unwanted.length === 0) continue
      // Their subscriber has gone meanwhile.
      await this.#giveBack(unwanted)
      return
    }
  }

  /** @returns false: there is nothing for it now */
  async #serveReceiver(receiver: Receiver): Promise<boolean> {
    const { receivers } = this.#state
    try {
      const messages = await this.#receive(receiver.request)
      if (messages.length === 0) return false
      if (receivers.answer(receiver, messages)) this.#countReceived(messages)
      else await this.#giveBack(messages)
    } catch (error) {
      if (!(error instanceof QueueMessageTooLargeError)) throw error
      receivers.refuse(receiver, error)
    }
    return true
  }

  #countReceived(messages: readonly ReceivedQueueMessage[]): void {
    this.#state.counts.messages_received += messages.length
    for (const { message_id: id } of messages) logStep(this.#state, 'delivered', id)
  }

  #push(message: ReceivedQueueMessage): boolean {
    const targets = this.#state.subscriptions.targets(message.topic)
    if (targets.length === 0) return false
    this.#state.counts.messages_received += targets.length
    logStep(this.#state, 'delivered', message.message_id)
    this.#pushed.push(message, targets)
    return true
  }

  /** @throws QueueMessageTooLargeError when not even the first fits; nothing is taken then */
  async #receive(request: ReceiveRequest): Promise<ReceivedQueueMessage[]> {
    const messages = await this.#take(request.max ?? 1, request.subscriberId)
    let taken: ReceivedQueueMessage[] = []
    try {
      taken = fitting(this.name, messages, request.bytesMax)
      return taken
    } finally {
      await this.#giveBack(messages.slice(taken.length))
    }
  }

  /** @param consumer undefined: subscribers of this node */
  async #take(max: number, consumer: string | undefined): Promise<ReceivedQueueMessage[]> {
    const { config, storedDefaults: defaults, env } = this.#state
    const room = (): number => config.max_in_flight - this.#inFlight - this.#asked
    while (room() <= 0 && this.#asked > 0) await this.#taking
    if (room() <= 0) {
      if (!this.#isAtLimit) this.#state.counts.in_flight_pauses++
      this.#isAtLimit = true
      return []
    }
    const patterns = [...new Set(this.#topics.values())]
    const wanted = Math.min(max, room())
    this.#asked += wanted
    const answer = this.#store
      .take(this.number, {
        max: wanted,
        consumer,
        topics: consumer !== undefined || patterns.includes('#') ? null : patterns,
        lifetimeSeconds: config.message_ttl_seconds,
        perSecond: config.max_deliveries_per_second,
        keyLimits: this.#fairShare?.limits,
      })
      .finally(() => {
        this.#asked -= wanted
      })
    this.#taking = Promise.allSettled([this.#taking, answer])
    const { messages, waitSeconds } = await answer
    if (waitSeconds > 0 && !this.#state.isClosed) {
      this.#cancelPause?.()
      this.#cancelPause = env.timers.after(waitSeconds * 1000, () => this.serve())
    }
    if (messages.length === 0) return []
    this.#waiting = Math.max(0, this.#waiting - messages.length)
    this.#inFlight += messages.length
    this.#state.lastDeliveryMs = env.clock.monotonic()
    this.#onDelivered(consumer ?? '', messages.length)
    const taken = messages.map(({ attempt, body }) => ({ ...messageIn(body, defaults), attempt }))
    for (const message of taken) this.#taken?.delivered(message, consumer)
    return taken
  }

  /** Messages were taken and not delivered. */
  async #giveBack(messages: readonly ReceivedQueueMessage[]): Promise<void> {
    if (messages.length === 0) return
    const ids = messages.map(({ message_id }) => message_id)
    await this.#retried(() => this.#store.giveBack(this.number, ids))
    this.#inFlight = Math.max(0, this.#inFlight - ids.length)
    this.#waiting += ids.length
    this.changed()
  }

  // --- acknowledge, reject, redeliver ---

  #acknowledge(
    id: string,
    consumer: string,
    attempt: number | undefined,
  ): boolean | Promise<boolean> {
    return this.#pushed.settle(id, consumer, attempt) ?? this.#complete({ id, consumer, attempt })
  }

  #reject(id: string, consumer: string, rejection: Rejection): Promise<boolean> {
    const { attempt } = rejection
    const detail = rejection.detail ?? `${consumer} ${GIVEN_BACK}`
    const pushed = this.#pushed.settle(id, consumer, attempt, rejection)
    if (pushed !== undefined) return pushed
    const claim = { id, consumer, attempt }
    const fail = () => this.#fail(claim, 'Max retries exceeded', detail, rejection)
    return isUnseen(rejection) ? this.#release(claim).then((isDone) => isDone || fail()) : fail()
  }

  /** Makes a message wait as it did before its delivery, which no handler has seen. */
  #release(claim: Claim): Promise<boolean> {
    return this.#retried(async () => {
      if (!(await this.#store.release(this.number, claim))) return false
      this.#removeFromFlight()
      this.#waiting++
      this.changed()
      return true
    })
  }

  /** A message that a consumer of any node has, or a subscriber of this one. */
  #claimOf(id: string, consumer: string, attempt: number | undefined): Claim {
    const pushed = this.#pushed.find(id, consumer, attempt)
    return pushed === undefined
      ? { id, consumer, attempt }
      : { id, consumer: undefined, attempt: pushed.attempt }
  }

  #complete(claim: Claim): Promise<boolean> {
    const { counts, observer, outcomes } = this.#state
    return this.#retried(async () => {
      const removed = await this.#store.remove(this.number, claim)
      if (removed === undefined) return false
      const { hasKey, ms } = removed
      this.#removeFromFlight()
      if (hasKey || (this.config.max_in_flight_per_key ?? null) !== null) this.changed()
      counts.messages_acknowledged++
      outcomes.complete(ms)
      this.#taken?.handled(claim.id, claim.consumer, ms)
      observer?.acknowledged(this.name, { message_id: claim.id }, ms)
      logStep(this.#state, 'acknowledged', claim.id)
      return true
    })
  }

  #pushFailed({ attempt, deliveries, failure, message, rejection }: StoredMessage) {
    const { detail = null, reason = 'All deliveries failed' } = failure ?? {}
    const consumers = deliveries.map(({ subscriber }) => subscriber)
    const claim = { id: message.message_id, consumer: undefined, attempt }
    return this.#fail(claim, reason, detail, rejection, consumers)
  }

  #fail(
    claim: Claim,
    why: DeadLetterReason,
    said: string | null,
    { delaySeconds, requeue = true }: Rejection = {},
    consumers?: readonly string[],
  ): Promise<boolean> {
    const { env, outcomes } = this.#state
    const reason = requeue ? why : 'Rejected by consumer'
    const detail = said?.slice(0, DETAIL_CHARACTERS_MAX) ?? null
    const failure = { reason, detail, requeue, delaySeconds, consumers } as const
    return this.#retried(async () => {
      const outcome = await this.#store.fail(this.number, claim, failure)
      if (outcome === undefined) return false
      const error = errorOf({ reason, detail })
      const isFirst = (claim.attempt ?? 1) === 1
      if (!outcome.isCancelled) this.#taken?.failed(claim.id, claim.consumer, error)
      if (isConsumerFailure(detail) && !outcome.isCancelled)
        outcomes.fail(error, isFirst, env.clock.monotonic(), env.clock.wall())
      if (outcome.isDead) this.#deadErrors.add(error, env.clock.wall())
      this.#failed(outcome, reason)
      return true
    })
  }

  #failed({ id, isCancelled, isDead }: SharedOutcome, reason: DeadLetterReason): void {
    const { counts, observer } = this.#state
    this.#removeFromFlight()
    if (isDead) {
      this.#dead++
      counts.messages_failed++
      observer?.failed(this.name, { message_id: id }, reason)
    } else if (!isCancelled) {
      this.#waiting++
      counts.messages_requeued++
    }
    // Others of its key may have waited for its end.
    this.changed()
  }

  #removeFromFlight(): void {
    this.#inFlight = Math.max(0, this.#inFlight - 1)
    if (this.#isAtLimit) this.serve()
    this.#isAtLimit = false
  }

  /**
   * Stores a step that is final. A failed write is retried; until it succeeds, callers are warned
   * that the message may be redelivered.
   * @throws StorageError (by way of the promise)
   */
  async #retried<T>(write: () => Promise<T>): Promise<T> {
    const { env } = this.#state
    try {
      return await write()
    } catch (error) {
      const isAway = (error as { readonly code?: unknown }).code === 'storage_unavailable'
      if (isAway && !this.#state.isClosed)
        env.timers.after(RETRY_MS, () => void this.#retried(write).catch(() => {}))
      throw error
    }
  }

  // --- dead letters and upkeep ---

  get #room(): number {
    return Math.max(0, this.config.max_size - this.#waiting)
  }

  async #redrive(messageId: string | undefined): Promise<number> {
    const ids = messageId === undefined ? undefined : [messageId]
    const redriven = await this.#store.redrive(this.number, this.#room, ids)
    this.#operated(redriven, -redriven)
    return redriven
  }

  /** @param waiting and `dead`: how many more there are now */
  #operated(waiting: number, dead: number): void {
    // Dead letters that wait again.
    if (waiting > 0 && dead < 0) this.#state.counts.messages_redriven += waiting
    this.#waiting = Math.max(0, this.#waiting + waiting)
    this.#dead = Math.max(0, this.#dead + dead)
    if (this.#dead === 0) this.#deadErrors.clear()
    this.changed()
  }

  async #deadLetters(limit = Number.POSITIVE_INFINITY): Promise<DeadLetters> {
    const rows = await this.#store.letters(
      this.number,
      limit === Number.POSITIVE_INFINITY ? null : limit,
    )
    const letters = new DeadLetters(this.name)
    for (const [index, row] of rows.entries())
      letters.add(letterIn(row, this.#state.storedDefaults), index)
    return letters
  }

  /** @throws QueueOptionError, SharedQueueError */
  #letterRow({ guarantee, id, options, payload, topic }: SentMessage) {
    const { config, defaults, name } = this.#state
    if (!config.enable_dead_letter_queue)
      throw new SharedQueueError(`queue ${name} keeps no dead letters`)
    const all = sendOptions(name, options, defaults)
    return this.#rowOf(this.#state.createMessage(id, topic, payload, guarantee, all), undefined)
  }

  /**
   * Removes expired messages, and dead letters that make room for newer ones. What fails now is
   * done the next time.
   */
  async #removeOld(): Promise<void> {
    const { config, counts } = this.#state
    const lettersMax = config.enable_dead_letter_queue ? config.dead_letters_max : 0
    if (this.#dead > lettersMax) {
      const dropped = await this.#store.trimLetters(this.number, lettersMax)
      if (!config.enable_dead_letter_queue)
        this.#state.observer?.meters?.lost(this.name, 'dropped', dropped)
      else if (dropped > 0) {
        counts.dead_letters_dropped += dropped
        this.#state.reportDroppedLetters(counts.dead_letters_dropped)
      }
    }
    if (config.message_ttl_seconds === null || this.#waiting === 0) return
    const expired = await this.#store.expire(this.number, config.message_ttl_seconds)
    counts.messages_expired += expired
    this.#state.observer?.meters?.lost(this.name, 'expired', expired)
  }

  async #refresh(): Promise<void> {
    const [states, notes] = await Promise.all([
      this.#store.list(this.number),
      this.#store.notes(this.number, NOTES_LISTED),
      this.jobs.refresh(),
    ])
    for (const state of states) this.observed(state)
    await this.#fairShare?.look(this.#waiting - this.#delayed)
    this.#progress = notes.map(({ attempt, consumer, id, progress, reportedAt }) => ({
      message_id: id,
      subscriber_id: consumer,
      attempt,
      progress,
      reported_at: reportedAt,
    }))
  }

  async #setPaused(isPaused: boolean): Promise<void> {
    await this.#store.pause(this.number, isPaused)
    if (this.#state.isPaused !== isPaused)
      this.#state.log.info(`queue ${isPaused ? 'paused' : 'resumed'} name=${this.name}`)
    this.#state.isPaused = isPaused
    this.changed()
  }
}

/** @throws SharedQueueError */
export function checkSharedGuarantee(queue: string, guarantee: QueueMessageGuarantee): void {
  if (guarantee !== 'broadcast' && guarantee !== 'quorum') return
  throw new SharedQueueError(
    `queue ${queue} is kept in PostgreSQL, and gives no ${guarantee}: no node knows the subscribers of the others. Send with at_least_once, or have the queue on a node with persistence mode sqlite`,
  )
}

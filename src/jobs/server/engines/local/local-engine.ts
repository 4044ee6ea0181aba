/**
 * The engine of a queue that belongs to one node. The node makes all decisions in memory.
 *
 * {@link Enqueuer} adds a message, {@link PendingMessages} keeps it until {@link DeliveryRounds}
 * finds a consumer, and {@link MessageLifecycle} delivers and settles it. A durable queue works the
 * same way, and also has a {@link MessageStore}.
 */
import type {
  DeadLetter,
  HeldByKey,
  QueueConfig,
  QueueProgress,
  ReceivedQueueMessage,
  WaitingQueueMessage,
} from '../../../wire/index.ts'
import type { CountedError } from '../../front/counts/error-counts.ts'
import type { OpenGroup } from '../../front/counts/open-groups.ts'
import type { FollowerStore } from '../../front/follower-store.ts'
import type { MaybePromise } from '../../front/intake.ts'
import { hasKeyLimits } from '../../front/key-options.ts'
import type { MessageOperations } from '../../front/message-operations.ts'
import type { UnfinishedMessages } from '../../front/queue.ts'
import type { MessageCounts, QueueEngine } from '../../front/queue-engine.ts'
import type { ReceiveRequest } from '../../front/receivers.ts'
import { type HeldMessages, inFlightBySubscriber } from '../../front/stored-message.ts'
import { LocalAcknowledgements } from './acknowledgements.ts'
import { LocalContents } from './contents.ts'
import { DeliveryRounds } from './delivery-rounds.ts'
import { Enqueuer } from './enqueuer.ts'
import { LocalJobs } from './jobs/local-jobs.ts'
import { Replacements } from './keys/replacements.ts'
import { LocalErasure } from './local-erasure.ts'
import { LocalOperations } from './local-operations.ts'
import type { LocalQueueState } from './local-queue-state.ts'
import { LocalTransfer } from './local-transfer.ts'
import { MessageLifecycle } from './message-lifecycle.ts'
import { groupOpenMessages } from './open-messages.ts'
import { PendingMessages } from './pending-messages.ts'
import type { QueuePlace } from './storage/journal.ts'
import { MessageStore } from './storage/message-store.ts'

/** How long one `receive` call may read past blocked messages. The next call goes on from there. */
const PARKING_MS_MAX = 1_000

export class LocalEngine implements QueueEngine {
  readonly #state: LocalQueueState
  readonly #pending: PendingMessages
  readonly #lifecycle: MessageLifecycle
  /** Set only if the queue is durable. */
  readonly #store: MessageStore | undefined
  readonly #rounds: DeliveryRounds
  readonly #contents: LocalContents
  readonly intake: Enqueuer
  readonly settlements: LocalAcknowledgements
  readonly moves: LocalTransfer
  readonly operations: MessageOperations
  readonly jobs: LocalJobs
  readonly erasure: LocalErasure
  readonly followers: FollowerStore
  readonly shared = undefined
  readonly together: QueueEngine['together']
  readonly isDurable: boolean
  readonly hasPast: boolean

  constructor(state: LocalQueueState, place: QueuePlace | undefined) {
    const pending = new PendingMessages(state)
    const lifecycle = new MessageLifecycle(state, pending)
    const store = place && new MessageStore(state, place, pending, lifecycle)
    const contents = new LocalContents(state, pending, store)
    const replacements = new Replacements(state, contents, lifecycle)
    this.#state = state
    this.#pending = pending
    this.#lifecycle = lifecycle
    this.#store = store
    this.#contents = contents
    this.settlements = new LocalAcknowledgements(state, lifecycle)
    this.#rounds = new DeliveryRounds(state, pending, lifecycle, this.settlements, store)
    this.intake = new Enqueuer(
      state,
      pending,
      lifecycle,
      this.#rounds,
      replacements,
      contents,
      store,
    )
    this.moves = new LocalTransfer(state, contents, this.intake, lifecycle, store)
    this.operations = new LocalOperations(state, pending, contents, this.intake, this.moves)
    this.jobs = new LocalJobs(state, pending, lifecycle, this.settlements, contents, store?.backlog)
    const { jobs, operations } = this
    this.followers = jobs.followers
    this.erasure = new LocalErasure(state, {
      jobs,
      operations,
      contents,
      lifecycle,
      place,
      backlog: store?.backlog,
    })
    this.together = place?.storage.queues.together
    this.isDurable = place !== undefined
    this.hasPast = (place?.messages ?? 0) > 0
    store?.onFetched((message) => replacements.returned(message))
    store?.restore()
    state.rounds.connect(this.#rounds)
    // The consumers of the jobs that were running may report before any consumer asks for more.
    if (state.jobs.queued.size > 0) store?.backlog.keepUp(0)
  }

  take(request: ReceiveRequest): MaybePromise<ReceivedQueueMessage[]> {
    this.settlements.noteReceive(request.subscriberId)
    if (this.#store === undefined || !this.#rounds.isStoreAhead())
      return this.#rounds.receive(request)
    return this.#fetchAndTake(this.#store, request)
  }

  /**
   * Waits for the running fetch first, because an empty result would be wrong while the store has
   * ready messages.
   */
  async #fetchAndTake(
    { backlog }: MessageStore,
    request: ReceiveRequest,
  ): Promise<ReceivedQueueMessage[]> {
    const { clock } = this.#state.env
    const untilMs = clock.monotonic() + PARKING_MS_MAX
    while (this.#rounds.isStoreAhead() && !this.#state.isClosed) {
      if (backlog.isParking && clock.monotonic() >= untilMs) break
      await backlog.fetching
      backlog.checkReadable()
    }
    return this.#rounds.receive(request)
  }

  dispatch(): void {
    this.#state.rounds.schedule()
  }

  get dispatches(): number {
    return this.#state.rounds.count
  }

  subscribed(): void {
    this.#pending.offerUnwanted()
    this.dispatch()
  }

  subscriberGone(subscriptionId: string): void {
    this.#lifecycle.subscriberGone(subscriptionId)
  }

  redrive(messageId: string | undefined): MaybePromise<number> {
    return this.intake.redrive(messageId === undefined ? undefined : [messageId])
  }

  deadLetters(limit?: number, bytesMax?: number): DeadLetter[] {
    return this.#state.deadLetters.list(limit, bytesMax)
  }

  oldestDeadLetterAt(): number | null {
    return this.#state.deadLetters.oldestDiedAt()
  }

  countDeadByError(): readonly CountedError[] {
    return this.#state.deadLetters.byError()
  }

  peek(limit: number, bytesMax?: number): Promise<WaitingQueueMessage[]> {
    return this.#contents.peek(limit, bytesMax)
  }

  async oldestWaitingAt(): Promise<number | null> {
    return this.#contents.oldestWaitingAt()
  }

  purge(sentUntil: number | undefined): Promise<number> {
    return this.#contents.purge(sentUntil)
  }

  storePaused(isPaused: boolean): void {
    if (this.#state.gate.is('paused') !== isPaused) this.#store?.setPaused(isPaused)
  }

  reconfigure(config: QueueConfig): void {
    const { config: before, limits } = this.#state
    this.#store?.keepFirstConfig()
    this.#state.setConfig(config)
    this.#pending.reconfigure(before)
    this.jobs.slots.reconfigure(before)
    this.#pending.offerUnwanted()
    if (config.max_deliveries_per_second !== before.max_deliveries_per_second) limits.resetRate()
    this.#store?.backlog.scheduleSweeps()
  }

  counts(): MessageCounts {
    const { deadLetters, limits } = this.#state
    return {
      waiting: this.intake.backlogSize,
      delayed: this.#pending.delayed,
      inFlight: limits.inFlight,
      dead: deadLetters.size,
    }
  }

  openGroups(): Promise<OpenGroup[]> {
    return groupOpenMessages(this.#state, this.#pending, this.#store?.backlog)
  }

  get unfinished(): UnfinishedMessages {
    const { jobs, limits } = this.#state
    const unsaved = this.isDurable
      ? 0
      : this.intake.backlogSize + jobs.blocked.size + jobs.suspended
    return { delivered: limits.inFlight, unsaved }
  }

  heldByKey(): HeldByKey | undefined {
    return hasKeyLimits(this.#state.config) ? this.#pending.fairShare?.held() : undefined
  }

  heldMessages(): ReadonlyMap<string, HeldMessages> {
    return inFlightBySubscriber(this.#state.messages, this.#state.limits.inFlight)
  }

  progress(): QueueProgress[] {
    return this.#state.progress.list()
  }

  deadByError(): readonly CountedError[] {
    const { config, deadLetters } = this.#state
    return config.enable_dead_letter_queue
      ? deadLetters.byError()
      : this.#lifecycle.droppedByError()
  }

  close(): number {
    const { jobs, journal, limits, messages, rounds } = this.#state
    const left = this.intake.backlogSize + limits.inFlight + jobs.blocked.size + jobs.suspended
    for (const { early } of messages.values()) early?.refuse()
    this.settlements.close()
    rounds.close()
    this.#pending.close()
    this.#lifecycle.close()
    limits.close()
    jobs.close()
    journal?.close()
    this.#store?.backlog.close()
    return left
  }
}

/**
 * The engine of a queue that the nodes of a cluster serve together. PostgreSQL decides what becomes
 * of each message, and a node knows the totals only from its latest poll.
 *
 * {@link PostgresIntake} adds a message, {@link PostgresDeliveries} takes it for a consumer,
 * {@link PostgresSettlements} stores the outcome, and {@link PostgresLetters} keeps it if it fails.
 */
import { queueEnded } from '../../../../core/storage/index.ts'
import type {
  PostgresDeliveryCount,
  PostgresQueueDefinition,
  PostgresQueueState,
  PostgresQueueStore,
  PostgresReplaced,
  PostgresService,
} from '../../../storage/index.ts'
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
import { isFair } from '../../front/key-options.ts'
import { messageIn } from '../../front/message-format.ts'
import { fitting } from '../../front/message-size.ts'
import type { SharedView, UnfinishedMessages } from '../../front/queue.ts'
import type { MessageCounts, QueueEngine } from '../../front/queue-engine.ts'
import type { QueueState } from '../../front/queue-state.ts'
import type { ReceiveRequest } from '../../front/receivers.ts'
import type { HeldMessages } from '../../front/stored-message.ts'
import { ConsumerStays } from './consumer-stays.ts'
import { KnownAbsences } from './known-absences.ts'
import { type DeliveryListener, PostgresDeliveries } from './postgres-deliveries.ts'
import { PostgresErasure } from './postgres-erasure.ts'
import { PostgresFairShare } from './postgres-fair-share.ts'
import { PostgresFollowers } from './postgres-followers.ts'
import { PostgresIntake } from './postgres-intake.ts'
import type { PostgresJobs } from './postgres-jobs.ts'
import { PostgresLetters } from './postgres-letters.ts'
import { PostgresOpenRows } from './postgres-open-rows.ts'
import { PostgresOperations } from './postgres-operations.ts'
import { type PostgresRows, RecentJobs, RowCounts, WakeUps } from './postgres-rows.ts'
import { PostgresSettlements } from './postgres-settlements.ts'
import { PostgresSlots } from './postgres-slots.ts'

export interface PostgresEngineInit {
  /** The queue's number in the database. */
  readonly number: number
  /** The id by which every node knows the queue. */
  readonly id: string
  readonly store: PostgresQueueStore
  readonly onDelivered: DeliveryListener
}

/** What was known when a poll began. */
export interface PollStart {
  /** Counts the polls of the queue. */
  readonly sequence: number
  /** The number of deliveries that this node had made. */
  readonly delivered: number
  readonly wakes: number
}

const NOTES_LISTED = 100
/** The limit on dead letters whose errors are counted. The oldest ones are used. */
const LETTERS_COUNTED_MAX = 1_000

export class PostgresEngine implements QueueEngine {
  readonly isDurable = true
  readonly hasPast = true
  readonly moves = undefined
  readonly intake: PostgresIntake
  readonly settlements: PostgresSettlements
  readonly erasure: PostgresErasure
  readonly followers: PostgresFollowers
  readonly operations: PostgresOperations
  readonly jobs: PostgresJobs
  readonly shared: SharedView
  readonly wakeUps: WakeUps
  readonly #rows: PostgresRows
  readonly #letters: PostgresLetters
  readonly #openRows: PostgresOpenRows
  readonly #deliveries: PostgresDeliveries
  readonly #stays = new ConsumerStays()
  /** Set only while the queue serves its keys in turn. */
  #fairShare: PostgresFairShare | undefined
  /** The text of the queue's first configuration, once the database reports a later one. */
  #firstConfig: string | null = null
  #progress: readonly QueueProgress[] = []
  #services: readonly PostgresService[] = []
  #pollFailure: string | undefined
  #pollsBegun = 0
  #lastAppliedPoll = 0

  constructor(state: QueueState, { id, number, onDelivered, store }: PostgresEngineInit) {
    this.wakeUps = new WakeUps(store, number)
    const rows = {
      state,
      store,
      number,
      counts: new RowCounts(),
      wakeUps: this.wakeUps,
      absences: new KnownAbsences(state.env.clock, this.wakeUps),
      recentJobs: new RecentJobs(),
      slots: new PostgresSlots(state, store, {
        number,
        changed: () => this.wakeUps.wakeAllNodes(),
        begun: (count) => this.#rows.counts.move('held', 'waiting', count),
      }),
    }
    this.#rows = rows
    this.#letters = new PostgresLetters(rows)
    this.#openRows = new PostgresOpenRows(rows)
    this.settlements = new PostgresSettlements(rows, this.#letters)
    this.jobs = this.settlements.jobs
    this.wakeUps.listen((cause) => cause === 'added' || this.jobs.look())
    this.wakeUps.listen(() => rows.slots.look())
    this.#deliveries = new PostgresDeliveries(rows, this.settlements, onDelivered)
    this.intake = new PostgresIntake(rows, this.#deliveries)
    this.operations = new PostgresOperations({
      number,
      store,
      defaults: () => state.storedDefaults,
      room: () => this.#room,
      changed: (waiting, dead) => this.#operated(waiting, dead),
      letterRow: (sent) => this.intake.letterRow(sent),
    })
    this.erasure = new PostgresErasure(rows, this.jobs, this.operations)
    this.followers = new PostgresFollowers(rows)
    this.shared = {
      id,
      isPassive: store.isPassive,
      services: () => this.#services,
      acknowledgedMs: (consumer) => this.settlements.taken?.acknowledgedMs(consumer),
      lookFailure: () => this.#pollFailure,
      refresh: () => this.#refresh(),
      prepare: (...args) => this.intake.prepare(...args),
      sendPrepared: async (prepared) => {
        const areNew = await store.sendPrepared(id, prepared)
        if (areNew === null) throw new Error(`queue ${state.name} has been deleted`)
        this.wakeUps.wakeAllNodes()
        return areNew
      },
      slotLine: (options, id) => this.intake.slotLine(options, id),
      waitingOfKey: (options) => this.intake.waitingOfKey(options),
    }
    this.reconfigure(state.config)
  }

  take(request: ReceiveRequest): Promise<ReceivedQueueMessage[]> {
    return this.#deliveries.take(request)
  }

  /** No job has changed, so their watchers need not look. */
  dispatch(): void {
    this.wakeUps.wakeThisNode('added')
  }

  get dispatches(): number {
    return this.wakeUps.count
  }

  /** Whether a consumer of this node would take a message now. */
  get isAwaited(): boolean {
    const { gate, receivers, subscriptions } = this.#rows.state
    return gate.isOpen && receivers.size + subscriptions.size > 0
  }

  subscribed(): void {
    this.dispatch()
  }

  subscriberGone(subscriptionId: string): void {
    this.settlements.pushed.subscriberGone(subscriptionId)
  }

  // --- operate ---

  async redrive(messageId: string | undefined): Promise<number> {
    const { number, store } = this.#rows
    const ids = messageId === undefined ? undefined : [messageId]
    const redriven = await store.redrive(number, this.#room, ids)
    this.#operated(redriven, -redriven)
    return redriven
  }

  deadLetters(limit?: number, bytesMax?: number): Promise<DeadLetter[]> {
    return this.#letters.read(limit, bytesMax)
  }

  countDeadByError(): Promise<readonly CountedError[]> {
    return this.#letters.countStored(LETTERS_COUNTED_MAX)
  }

  async peek(limit: number, bytesMax?: number): Promise<WaitingQueueMessage[]> {
    const { number, state, store } = this.#rows
    const messages = (await store.peek(number, limit)).map(({ attempts, body, readyAt }) => ({
      ...messageIn(body, state.storedDefaults),
      attempts,
      ready_at: readyAt,
    }))
    return fitting(state.name, messages, bytesMax)
  }

  /**
   * The database has no index by age, so this returns the creation time of the next message to be
   * delivered.
   */
  async oldestWaitingAt(): Promise<number | null> {
    const [next] = await this.peek(1)
    return next?.created_at ?? null
  }

  async purge(sentUntil: number | undefined): Promise<number> {
    const { number, store } = this.#rows
    const blocked = await this.jobs.removeBlocked()
    const removed = await store.purge(number, sentUntil)
    this.#operated(-removed, 0)
    return blocked + removed
  }

  async storePaused(isPaused: boolean): Promise<void> {
    const { number, state, store } = this.#rows
    if (!(await store.pause(number, isPaused))) throw queueEnded(state.name)
    store.wakes.wake(number)
  }

  /** A trigger adapts the stored messages when the queue's definition changes. */
  reconfigure(config: QueueConfig): void {
    const { number, state, store } = this.#rows
    state.setConfig(config)
    this.#fairShare = isFair(config) ? new PostgresFairShare(store, number, config) : undefined
  }

  get #room(): number {
    const { counts, state } = this.#rows
    return Math.max(0, state.config.max_size - counts.waiting - counts.held - state.arrivals.size)
  }

  /**
   * Applies an operator's change to the counts of waiting messages and dead letters. The arguments
   * are deltas.
   */
  #operated(waiting: number, dead: number): void {
    const { counts, state } = this.#rows
    if (waiting > 0 && dead < 0) state.tally.redriven(waiting)
    counts.add('waiting', waiting)
    counts.add('dead', dead)
    void (dead > 0 ? this.#letters.kept() : this.#letters.prune())
    this.wakeUps.wakeAllNodes()
  }

  // --- observe ---

  counts(): MessageCounts {
    const { counts, state } = this.#rows
    const { dead, delayed, inFlight } = counts
    const waiting = counts.waiting + state.arrivals.size + this.intake.repeats
    return { waiting, delayed, inFlight, dead }
  }

  openGroups(): Promise<OpenGroup[]> {
    return this.#openRows.groups(this.jobs.summary())
  }

  /** Consumers can acknowledge received messages at any node, so only pushed ones count. */
  get unfinished(): UnfinishedMessages {
    return { delivered: this.settlements.pushed.size, unsaved: 0 }
  }

  heldByKey(): HeldByKey | undefined {
    return this.#fairShare?.held
  }

  /**
   * Always empty, because only the database knows which consumer has which message. See
   * {@link SharedView.services}.
   */
  heldMessages(): ReadonlyMap<string, HeldMessages> {
    return new Map()
  }

  progress(): QueueProgress[] {
    return [...this.#progress]
  }

  deadByError(): readonly CountedError[] {
    return this.#letters.byError()
  }

  close(): number {
    const { counts } = this.#rows
    this.#deliveries.close()
    this.jobs.close()
    return counts.waiting + counts.inFlight
  }

  // --- poll results ---

  /** Call it before the database is read, and pass its result to {@link polled}. */
  beginPoll(): PollStart {
    return {
      sequence: ++this.#pollsBegun,
      delivered: this.#rows.counts.delivered,
      wakes: this.wakeUps.count,
    }
  }

  /** Called with the stored text of the options once the queue has those options. */
  noteOptions(text: string): void {
    this.#rows.storedOptions = text
  }

  noteDefinition({ firstConfig, isPaused }: PostgresQueueDefinition): void {
    const { state } = this.#rows
    if (firstConfig !== this.#firstConfig && firstConfig !== null)
      state.setFirstConfig(JSON.parse(firstConfig) as QueueConfig)
    this.#firstConfig = firstConfig
    if (isPaused) state.gate.stop('paused')
    else state.gate.lift('paused')
  }

  noteCounts(found: PostgresQueueState, deliveredBefore = this.#rows.counts.delivered): void {
    const { counts, slots, state } = this.#rows
    counts.polled(found, state.arrivals.size, deliveredBefore)
    this.intake.polled()
    slots.polled(found)
  }

  /** Applies the polled state of the queue. Resolves after the upkeep, and never rejects. */
  async polled(found: PostgresQueueState, start = this.beginPoll()): Promise<void> {
    // An operator's request polls beside the catalog, so a later poll may have answered first.
    if (start.sequence < this.#lastAppliedPoll) return
    this.#lastAppliedPoll = start.sequence
    const ready = found.waiting - found.delayed
    this.#pollFailure = undefined
    this.noteCounts(found, start.delivered)
    this.noteDefinition(found)
    this.#rows.absences.polled(start.wakes, found)
    this.#deliveries.leftFlight()
    this.settlements.pushed.expire()
    // This node may have missed the notification of a message.
    if (ready > 0) this.wakeUps.wakeThisNode()
    else this.jobs.look()
    if (this.#fairShare?.isLooking === false) void this.#fairShare.look(ready)
    if (this.#rows.store.isPassive) return
    await Promise.allSettled([this.#letters.polled(), this.#expire()])
  }

  pollFailed(reason: string): void {
    this.#pollFailure = reason
    this.#rows.absences.forget()
  }

  /** Lets the latest poll stand for the first fetch, so that a start needs none for each queue. */
  assumeFetched(): void {
    this.#rows.absences.assumeFetched()
  }

  /** Records which consumers, on any node, have recently received messages. */
  noteServices(services: readonly PostgresService[]): void {
    this.#services = services
  }

  /** @param delivered The messages that each consumer has got since the last call. */
  deliveryCounts(delivered: ReadonlyMap<string, number> = new Map()): PostgresDeliveryCount[] {
    const { number: queue, state } = this.#rows
    const present = [
      ...state.receivers.list().map(({ request }) => request.subscriberId),
      ...(state.subscriptions.size > 0 ? [''] : []),
      ...this.#services.flatMap(({ consumer, inFlight }) => (inFlight > 0 ? consumer : [])),
    ]
    return this.#stays
      .report(delivered, present, state.env.clock.monotonic())
      .map((count) => ({ queue, ...count }))
  }

  /** Called when this node has removed a message because a newer one has the same `replace_key`. */
  replaced({ id, wasDead }: PostgresReplaced): void {
    this.#rows.counts.add(wasDead === true ? 'dead' : 'waiting', -1)
    this.#rows.state.tally.replaced(id)
  }

  async #expire(): Promise<void> {
    const { counts, number, state, store } = this.#rows
    const { message_ttl_seconds: ttl } = state.config
    if (ttl === null || counts.waiting === 0) return
    const expired = await store.expire(number, ttl, this.#rows.storedOptions)
    if (expired === 0) return
    counts.add('waiting', -expired)
    state.tally.expired(expired)
    state.observer?.meters?.runs.expired(state.name, expired)
    // Other messages with the same keys may have been waiting for the expired ones.
    this.wakeUps.wakeAllNodes()
  }

  async #refresh(): Promise<void> {
    const { counts, number, store } = this.#rows
    const start = this.beginPoll()
    const [states, notes] = await Promise.all([
      store.list(number),
      store.listProgress(number, NOTES_LISTED),
      this.jobs.refresh(),
    ])
    for (const found of states) await this.polled(found, start)
    await this.#fairShare?.look(counts.waiting - counts.delayed)
    this.#progress = notes.map(({ attempt, consumer, id, progress, reportedAt }) => ({
      message_id: id,
      subscriber_id: consumer,
      attempt,
      progress,
      reported_at: reportedAt,
    }))
  }
}

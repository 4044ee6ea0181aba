/** The transfer of the messages of a queue that belongs to one node. */

import { workflowOfQueue } from '../../../../core/wire/index.ts'
import { hasEnded } from '../../../storage/index.ts'
import { type DeadLetter, JOB_RELAY_PREFIX, type QueueMessage } from '../../../wire/index.ts'
import { ARRIVING, type DescribedCopy } from '../../front/jobs/job-copies.ts'
import type { JobEntry } from '../../front/jobs/job-entries.ts'
import { isJob } from '../../front/jobs/job-store.ts'
import { orderKeyIn } from '../../front/key-options.ts'
import { messageBytes } from '../../front/message-size.ts'
import type { LeavingMessage, MessageTransfer } from '../../front/message-transfer.ts'
import type { StoredMessage } from '../../front/stored-message.ts'
import type { FollowQueue } from '../../front/subscriptions.ts'
import { tombstoneIn } from '../../front/tombstones.ts'
import { inOrder, type LocalContents } from './contents.ts'
import type { Enqueuer } from './enqueuer.ts'
import { DisplacedRuns } from './jobs/displaced-runs.ts'
import { LeavingJobs } from './jobs/job-transfer.ts'
import type { LocalQueueState } from './local-queue-state.ts'
import type { MessageLifecycle } from './message-lifecycle.ts'
import type { MessageStore } from './storage/message-store.ts'

const ENDED = ['cancelled', 'completed', 'failed', 'expired', 'removed']
/** A search reads this many messages of busy order keys into memory, and then waits for them. */
const PASSED_MAX = 10_000

export class LocalTransfer implements MessageTransfer {
  readonly #state: LocalQueueState
  readonly #contents: LocalContents
  readonly #enqueuer: Enqueuer
  readonly #lifecycle: MessageLifecycle
  /** Set only if the queue is durable. */
  readonly #store: MessageStore | undefined
  /** The next messages to transfer, in delivery order. */
  #found: StoredMessage[] = []
  /**
   * The number of dead letters taken over from other queues. An in-memory queue uses it to number
   * them.
   */
  #deadLettersTaken = 0
  /** When {@link endedJobs} was last called for all jobs. */
  #endedJobsMs = 0

  constructor(
    state: LocalQueueState,
    contents: LocalContents,
    enqueuer: Enqueuer,
    lifecycle: MessageLifecycle,
    store: MessageStore | undefined,
  ) {
    this.#state = state
    this.#contents = contents
    this.#enqueuer = enqueuer
    this.#lifecycle = lifecycle
    this.#store = store
  }

  // --- outgoing messages ---

  get isLeaving(): boolean {
    return this.#state.gate.is('transferring')
  }

  get isPaused(): boolean {
    return this.#state.gate.is('paused')
  }

  get isEmpty(): boolean {
    return this.isEmptyBut(0) && this.#state.deadLetters.size === 0
  }

  isEmptyBut(messages: number): boolean {
    const { limits, reserved } = this.#state
    return limits.inFlight === 0 && reserved.size === 0 && this.#enqueuer.backlogSize <= messages
  }

  begin(): void {
    this.#state.gate.stop('transferring')
    // End the pending receives, so that those consumers ask the other node.
    this.#state.receivers.answerAllEmpty()
  }

  cancel(): void {
    this.#state.gate.lift('transferring')
    this.#state.subscriptions.follow(() => undefined)
    this.#found = []
    this.#state.rounds.schedule()
  }

  async next(
    max: number,
    bytesMax: number,
    { lettersFirst } = { lettersFirst: false },
  ): Promise<readonly LeavingMessage[]> {
    if (lettersFirst && this.#state.deadLetters.size > 0) return this.#nextLetters(max, bytesMax)
    this.#found = this.#found.filter((stored) => this.#contents.isWaiting(stored))
    if (this.#found.length === 0) await this.#find()
    const out: LeavingMessage[] = []
    let bytes = 0
    for (const [stored, message] of await this.#contents.whole(this.#found.slice(0, max))) {
      bytes += messageBytes(message)
      if (bytes > bytesMax && out.length > 0) break
      out.push(this.#leavingMessage(stored, message))
    }
    return out.length > 0 ? out : this.#nextLetters(max, bytesMax)
  }

  #nextLetters(max: number, bytesMax: number): LeavingMessage[] {
    const out: LeavingMessage[] = []
    let bytes = 0
    for (const { letter, number } of this.#state.deadLetters.free().take(max)) {
      bytes += messageBytes(letter.message)
      if (bytes > bytesMax && out.length > 0) break
      out.push({ number, message: letter.message, letter, stored: undefined })
    }
    return out
  }

  async moved(batch: readonly LeavingMessage[]): Promise<void> {
    const { deadLetters, journal } = this.#state
    deadLetters.prefetch(batch.map(({ message }) => message.message_id))
    for (const { message, number, stored } of batch) {
      if (stored === undefined) {
        deadLetters.remove(message.message_id)
        journal?.record(['forget', number])
      } else if (this.#contents.isWaiting(stored)) this.#contents.remove(stored)
    }
    await journal?.written()
  }

  followWith(subscribe: FollowQueue): void {
    this.#state.subscriptions.follow(subscribe)
  }

  senderKeys(): readonly string[] {
    return [...this.#state.sends.keys(), ...this.#state.tombstones.asKeys()]
  }

  runningJobs(): string[] {
    return this.#state.jobs.attempts.ids()
  }

  endedJobs(bytesMax: number, ids?: readonly string[]): AsyncIterable<JobEntry> {
    if (ids !== undefined) return this.#leavingJobs(bytesMax).withIds(ids, hasEnded)
    this.#endedJobsMs = this.#state.jobs.nowMs()
    return this.#leavingJobs(bytesMax).inStates(ENDED)
  }

  queuedJobs(bytesMax: number, batch: readonly LeavingMessage[]): AsyncIterable<JobEntry> {
    const ids = batch.flatMap(({ message }) => (isJob(message) ? message.message_id : []))
    return this.#leavingJobs(bytesMax).withIds(ids, ({ state }) => state === 'queued')
  }

  async *remainingJobs(bytesMax: number): AsyncIterable<JobEntry> {
    const jobs = this.#leavingJobs(bytesMax)
    yield* jobs.inStates(ENDED, this.#endedJobsMs)
    // A relay signals its run as soon as it arrives, so the runs go first.
    for (const isRelay of [false, true])
      for await (const entry of jobs.inStates(['blocked', 'suspended']))
        if (entry[0].startsWith(JOB_RELAY_PREFIX) === isRelay) yield entry
  }

  async copiesOf(ids: readonly string[]): Promise<(DescribedCopy | undefined)[]> {
    const { jobs, journal } = this.#state
    await journal?.flushed()
    return ids
      .map((id) => jobs.getNow(id))
      .map((job) => (job === undefined || job.state === ARRIVING ? undefined : jobs.copyNow(job)))
  }

  #leavingJobs(bytesMax: number): LeavingJobs {
    const { jobs, journal, name } = this.#state
    return new LeavingJobs(name, jobs, journal, bytesMax)
  }

  // --- incoming messages ---

  hasOpenJob(ids?: readonly string[]): boolean {
    const { jobs } = this.#state
    if (ids === undefined) return jobs.queued.size + jobs.blocked.size + jobs.suspended > 0
    return ids.map((id) => jobs.getNow(id)).some((job) => job !== undefined && !hasEnded(job))
  }

  hold(isHeld: boolean): void {
    const { gate, isClosed, rounds } = this.#state
    if (isHeld) gate.stop('merging')
    else gate.lift('merging')
    if (!isHeld && !isClosed) rounds.schedule()
  }

  takeOverJobs(entries: readonly JobEntry[], source: string): Promise<void> {
    return this.#state.jobs.takeOver(entries, source)
  }

  keepDisplaced(messages: Iterable<QueueMessage>, source: string): void {
    if (!this.#state.config.keep_failed_runs) return
    const displaced = new DisplacedRuns(this.#state)
    for (const message of messages) displaced.gatherMessage(source, message)
    this.#state.journal?.writeNow()
  }

  takeOver(messages: readonly QueueMessage[], tried?: ReadonlySet<string>): Promise<void> {
    const admitted = messages.filter((one) => this.#state.jobs.admitsMerged(one))
    // Messages begin their attempts anew. But a worker must know that its run was interrupted,
    // because a step without a record may then have had its effect.
    const isRun = workflowOfQueue(this.#state.name) !== undefined
    return this.#enqueuer.takeOver(admitted, isRun ? tried : undefined)
  }

  async takeOverKeys(all: readonly string[]): Promise<void> {
    const keys = all.filter((key) => tombstoneIn(key) === undefined)
    for (const found of all.map(tombstoneIn)) if (found) this.#state.addTombstone(...found)
    if (keys.length < all.length) await this.#state.journal?.written()
    const { sends } = this.#state
    await this.#store?.addSenderKeys(keys.filter((key) => !sends.isAcceptedHere(key)))
    for (const key of keys) sends.acceptedElsewhere(key)
  }

  async takeOverLetter(letter: DeadLetter): Promise<void> {
    if (!this.#state.jobs.admitsLetter(letter.message)) return
    const number = (await this.#store?.addDeadLetter(letter)) ?? -++this.#deadLettersTaken
    this.#lifecycle.keepLetter(letter, number)
  }

  /**
   * Finds the next messages to transfer. It selects only messages in memory that come before all
   * those that are only in the store. A message stays while another of its order key is being
   * handled, because the other queue would deliver it at once.
   */
  async #find(): Promise<void> {
    const backlog = this.#store?.backlog
    for (;;) {
      const busyKeys = this.#busyKeys()
      const isFree = ({ message }: StoredMessage): boolean =>
        !busyKeys.has(orderKeyIn(message.options))
      const waiting = this.#contents.waiting()
      const ready = inOrder(waiting)
      const end = ready.findIndex((stored) => backlog?.goesBefore(stored) === true)
      const next = waiting
        .filter(holdsKeyUntilRetry)
        .concat(end === -1 ? ready : ready.slice(0, end))
      this.#found = next.filter(isFree)
      if (this.#found.length > 0 || next.length > PASSED_MAX) return
      if (backlog === undefined || (backlog.size === 0 && backlog.fetching === undefined)) {
        this.#found = waiting.filter(isFree).sort((a, b) => a.readyMs - b.readyMs)
        return
      }
      await backlog.fetchAny()
    }
  }

  #busyKeys(): ReadonlySet<string | undefined> {
    const running = this.#state.messages.values().filter((one) => !this.#contents.isWaiting(one))
    return new Set(running.flatMap(({ message }) => orderKeyIn(message.options) ?? []))
  }

  #leavingMessage(stored: StoredMessage, message: QueueMessage): LeavingMessage {
    const { order: number, place, readyMs } = stored
    const isDelayed = place === 'delayed' && !holdsKeyUntilRetry(stored)
    const delay_seconds = isDelayed
      ? Math.max(0, (readyMs - this.#state.env.clock.monotonic()) / 1000)
      : 0
    const options = { ...message.options, delay_seconds }
    return { number, message: { ...message, options }, letter: undefined, stored }
  }
}

/**
 * Such a message leaves first, and without its delay. It is new to the other queue, where a delay
 * would let the later messages of its order key pass it.
 */
function holdsKeyUntilRetry({ hasReturned, message, place }: StoredMessage): boolean {
  return place === 'delayed' && hasReturned && orderKeyIn(message.options) !== undefined
}

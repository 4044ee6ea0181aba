/**
 * The collaborators that the parts of a {@link LocalEngine} have in common, besides those of every
 * queue. The references never change.
 */

import { type Clock, copiedText } from '../../../../core/base/index.ts'
import { lettersRefusal, type QueueRefusal } from '../../../../core/wire/index.ts'
import type { QueueMessage, QueueProgress } from '../../../wire/index.ts'
import { EVENTS_QUEUE, TOMBSTONE_PREFIX } from '../../../wire/index.ts'
import { jobsInMemoryMax, lettersInMemoryMax } from '../../front/count-limits.ts'
import { type OutcomeSettings, outcomeLimitsOf } from '../../front/jobs/job-store.ts'
import { type QueueInit, QueueState } from '../../front/queue-state.ts'
import type { StoredMessage } from '../../front/stored-message.ts'
import { DeliveryLimits } from './delivery-limits.ts'
import { EventOrder } from './event-order.ts'
import { FlowRanks } from './flow-ranks.ts'
import { IndexedMessages } from './indexed-messages.ts'
import { JobRecords } from './jobs/job-records.ts'
import { DeadLetters } from './letters/dead-letters.ts'
import { RoundScheduler } from './round-scheduler.ts'
import { Journal, type QueuePlace } from './storage/journal.ts'

export interface LocalQueueInit extends QueueInit {
  /** Where the messages are stored. By default they are kept only in memory. */
  readonly place?: QueuePlace | undefined
  readonly outcomeLimits?: OutcomeSettings | undefined
}

export class LocalQueueState extends QueueState {
  /** All messages that wait in memory or are in flight, by id. */
  readonly messages = new IndexedMessages()
  readonly deadLetters: DeadLetters
  /** Set only if the queue is durable. */
  readonly journal: Journal | undefined
  readonly rounds: RoundScheduler
  readonly limits: DeliveryLimits
  readonly progress: ProgressNotes
  readonly jobs: JobRecords
  /** Set only for the queue of events. */
  readonly flows: FlowRanks | undefined
  /** Set only for the queue of events. */
  readonly eventOrder: EventOrder | undefined

  /**
   * The messages that an operator is moving to another queue, by id. They return to this queue if
   * the target does not accept them.
   */
  readonly reserved = new Map<string, StoredMessage>()

  constructor(init: LocalQueueInit) {
    super(init)
    const { env, name, outcomeLimits, place } = init
    const unwrittenMax = place ? undefined : jobsInMemoryMax(name)
    const limits = () => outcomeLimitsOf(this.config, outcomeLimits, unwrittenMax)
    this.journal = place && new Journal(env, name, place)
    this.deadLetters = new DeadLetters(this, place, this.journal)
    this.rounds = new RoundScheduler(env.timers, place !== undefined)
    this.limits = new DeliveryLimits(this, this.rounds)
    this.progress = new ProgressNotes(env.clock)
    const reportsCancelled = () => this.config.report_cancelled_jobs === true
    this.jobs = new JobRecords({
      env,
      name,
      limits,
      sparesFailures: () => this.config.keep_failed_runs === true,
      reportsCancelled,
      runs: init.observer?.meters?.runs,
      place,
      journal: this.journal,
    })
    this.flows = name === EVENTS_QUEUE ? new FlowRanks(this, this.jobs.queued.values()) : undefined
    this.jobs.flows = this.flows
    this.eventOrder = name === EVENTS_QUEUE ? new EventOrder() : undefined
    if (place !== undefined) this.eventOrder?.restore(this, place, this.jobs.queued.values())
  }

  override createMessage(...parts: Parameters<QueueState['createMessage']>): QueueMessage {
    const message = super.createMessage(...parts)
    return this.eventOrder?.assign(message) ?? message
  }

  override get newWorkRefusal(): QueueRefusal | undefined {
    const { config, deadLetters, journal, name } = this
    if (deadLetters.size === 0 || journal !== undefined || config.dead_letters_max !== null)
      return undefined
    const max = lettersInMemoryMax(name, config)
    return deadLetters.size < max ? undefined : lettersRefusal(name, max)
  }

  addTombstone(id: string, forMs: number): void {
    this.tombstones.add(id, forMs)
    this.journal?.record([
      'addFingerprint',
      { text: TOMBSTONE_PREFIX + id, endsMs: this.jobs.nowMs() + forMs },
    ])
  }

  /**
   * Counts a message that the store has deleted for its successor. Returns whether it was a job.
   */
  noteReplacedInStore(messageId: string, row: number): boolean {
    const job = this.jobs.queued.get(messageId)
    const isJob = job?.row === row
    if (isJob) this.jobs.apply('remove', job)
    this.tally.replaced(messageId)
    return isJob
  }
}

const LISTED_MAX = 100

/** The latest progress that consumers have reported for their messages in flight. */
class ProgressNotes {
  readonly #clock: Pick<Clock, 'wall'>
  /** The latest note for each message, newest last. */
  readonly #notes = new Map<StoredMessage, QueueProgress>()

  constructor(clock: Pick<Clock, 'wall'>) {
    this.#clock = clock
  }

  set(stored: StoredMessage, subscriberId: string, progress: string): void {
    // Delete the entry first, so that it moves to the end of the map.
    this.#notes.delete(stored)
    this.#notes.set(stored, {
      message_id: stored.message.message_id,
      subscriber_id: subscriberId,
      attempt: stored.attempt,
      progress: copiedText(progress),
      reported_at: this.#clock.wall(),
    })
  }

  /** Removes the note of a message that is no longer in flight. */
  delete(stored: StoredMessage): void {
    if (this.#notes.size > 0) this.#notes.delete(stored)
  }

  list(): QueueProgress[] {
    return [...this.#notes.values()].slice(-LISTED_MAX)
  }
}

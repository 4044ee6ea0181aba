/**
 * The collaborators that the parts of a {@link LocalEngine} have in common, besides those of every
 * queue. The references never change.
 */

import { TransientMap } from '../../../../core/base/index.ts'
import { DeadLetters } from '../../front/dead-letters.ts'
import { type OutcomeLimits, outcomeLimitsOf } from '../../front/jobs/job-store.ts'
import { type QueueInit, QueueState } from '../../front/queue-state.ts'
import type { StoredMessage } from '../../front/stored-message.ts'
import { DeliveryLimits } from './delivery-limits.ts'
import { JobRecords } from './jobs/job-records.ts'
import { ProgressNotes } from './progress-notes.ts'
import { RoundScheduler } from './round-scheduler.ts'
import { Journal, type QueuePlace } from './storage/journal.ts'

export interface LocalQueueInit extends QueueInit {
  /** Where the messages are stored. By default they are kept only in memory. */
  readonly place?: QueuePlace | undefined
  readonly outcomeLimits?: OutcomeLimits | undefined
}

export class LocalQueueState extends QueueState {
  /** All messages that wait in memory or are in flight, by id. */
  readonly messages = new TransientMap<StoredMessage>()
  readonly deadLetters: DeadLetters
  /** Set only if the queue is durable. */
  readonly journal: Journal | undefined
  readonly rounds: RoundScheduler
  readonly limits: DeliveryLimits
  readonly progress: ProgressNotes
  readonly jobs: JobRecords

  /**
   * The messages that an operator is moving to another queue, by id. They return to this queue if
   * the target does not accept them.
   */
  readonly reserved = new Map<string, StoredMessage>()

  constructor(init: LocalQueueInit) {
    super(init)
    const { env, name, outcomeLimits, place } = init
    const limits = () => outcomeLimitsOf(this.config, outcomeLimits)
    this.deadLetters = new DeadLetters(name)
    this.journal = place && new Journal(env, name, place)
    this.rounds = new RoundScheduler(env.timers, place !== undefined)
    this.limits = new DeliveryLimits(this, this.rounds)
    this.progress = new ProgressNotes(env.clock)
    const reportsCancelled = () => this.config.report_cancelled_jobs === true
    this.jobs = new JobRecords({
      env,
      name,
      limits,
      reportsCancelled,
      runs: init.observer?.meters?.runs,
      place,
      journal: this.journal,
    })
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

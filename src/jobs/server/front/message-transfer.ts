/**
 * Transfers the messages of a queue to or from the queue of another node. A message stays in its
 * queue, undelivered, until the other node has it. Messages that are already in flight are still
 * acknowledged here. merging/queue-transfer.ts drives the transfer.
 */
import type { DeadLetter, QueueMessage } from '../../wire/index.ts'
import type { DescribedCopy } from './jobs/job-copies.ts'
import type { JobEntry } from './jobs/job-entries.ts'
import type { StoredMessage } from './stored-message.ts'
import type { FollowQueue } from './subscriptions.ts'

export interface MessageTransfer {
  /** Whether the queue has stopped delivering because its messages are moving to another queue. */
  readonly isLeaving: boolean
  /** Whether an operator has paused the queue. Taking the node out of service does not count. */
  readonly isPaused: boolean
  /** Whether the queue has no messages at all, including messages in flight and dead letters. */
  readonly isEmpty: boolean
  /** Whether no message is in flight or reserved for a move, and at most `messages` are waiting. */
  isEmptyBut(messages: number): boolean
  begin(): void
  /** Cancels the transfer, and resumes deliveries. */
  cancel(): void
  /**
   * Returns the next batch to transfer. Waiting messages come first, in delivery order, and dead
   * letters follow, unless `lettersFirst` is set.
   */
  next(
    max: number,
    bytesMax: number,
    options?: { readonly lettersFirst: boolean },
  ): Promise<readonly LeavingMessage[]>
  /**
   * Removes messages that the other node has accepted. Resolves once the removal is stored, and
   * rejects with `StorageError` if that fails.
   */
  moved(batch: readonly LeavingMessage[]): Promise<void>
  /**
   * Moves the subscriptions to the other node too. Subscribers that follow queues on their own have
   * already unsubscribed.
   */
  followWith(subscribe: FollowQueue): void
  /** Returns the keys by which repeats of accepted messages are recognised. */
  senderKeys(): readonly string[]
  runningJobs(): string[]
  /**
   * Yields the ended jobs. They leave first, so that the other queue does not run a job of the same
   * id in the meantime.
   * @param ids If given, only these jobs count.
   */
  endedJobs(bytesMax: number, ids?: readonly string[]): AsyncIterable<JobEntry>
  /** Yields the parts of the jobs in a batch. They must arrive before the messages do. */
  queuedJobs(bytesMax: number, batch: readonly LeavingMessage[]): AsyncIterable<JobEntry>
  /**
   * Yields the remaining jobs that have no message. They are transferred last, because jobs can
   * still end here until then.
   */
  remainingJobs(bytesMax: number): AsyncIterable<JobEntry>
  /** Describes this queue's copy of each job that it has. It blocks the process for a moment. */
  copiesOf(ids: readonly string[]): Promise<(DescribedCopy | undefined)[]>
  /** Returns whether one of these jobs, or else any job, is open in this queue. */
  hasOpenJob(ids?: readonly string[]): boolean
  /** Stops or resumes deliveries. See merging/merge-stops.ts. */
  hold(isHeld: boolean): void
  /**
   * Rejects with StorageError or JobMovingError. The other node then sends the entries again.
   * @param source The claim of the queue that sends them.
   */
  takeOverJobs(entries: readonly JobEntry[], source: string): Promise<void>
  /**
   * Gives these messages to their runs, if those have lost their ids and are being kept under
   * others. It blocks the process, and throws `StorageError` or `JobMovingError`.
   */
  keepDisplaced(messages: Iterable<QueueMessage>, source: string): void
  /**
   * Accepts the messages of another queue, except those that their senders have already repeated
   * here.
   * @param tried The ids of those that have been delivered there.
   */
  takeOver(messages: readonly QueueMessage[], tried?: ReadonlySet<string>): Promise<void>
  /**
   * Accepts the repeat keys of another queue. Rejects with `StorageError` if they cannot be stored.
   */
  takeOverKeys(keys: readonly string[]): Promise<void>
  /**
   * Accepts a dead letter of another queue. Rejects with `StorageError` if it cannot be stored.
   */
  takeOverLetter(letter: DeadLetter): Promise<void>
}

export interface LeavingMessage {
  /** A number that is unique within the queue, and stays the same after a restart. */
  readonly number: number
  /** The message, with its delay set to the time that remains. */
  readonly message: QueueMessage
  /** Set only for a dead letter. */
  readonly letter: DeadLetter | undefined
  /** Set only for a message that is not a dead letter. */
  readonly stored: StoredMessage | undefined
}

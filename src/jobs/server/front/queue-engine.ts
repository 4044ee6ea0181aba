/**
 * What {@link QueueFront} needs from the component that stores messages. There are two engines. In
 * `LocalEngine`, one node makes the decisions and keeps the state in memory or SQLite. In
 * `PostgresEngine`, the database makes them for any number of nodes.
 *
 * The front validates every argument before it calls the engine. An engine reports the outcome of
 * each message to the queue's `QueueTally`. A method may return a promise, which rejects with
 * `StorageError` if the storage fails.
 */
import type {
  DeadLetter,
  HeldByKey,
  QueueConfig,
  QueueProgress,
  ReceivedQueueMessage,
  WaitingQueueMessage,
} from '../../wire/index.ts'
import type { CountedError } from './counts/error-counts.ts'
import type { OpenGroup } from './counts/open-groups.ts'
import type { ErasureStore } from './erasure-store.ts'
import type { FollowerStore } from './follower-store.ts'
import type { Intake, MaybePromise } from './intake.ts'
import type { JobStore } from './jobs/job-store.ts'
import type { MessageOperations } from './message-operations.ts'
import type { MessageTransfer } from './message-transfer.ts'
import type { DurableCalls, SharedView, UnfinishedMessages } from './queue-parts.ts'
import type { ReceiveRequest } from './receivers.ts'
import type { Extension, HeldMessages } from './stored-message.ts'

export interface QueueEngine {
  readonly intake: Intake
  readonly settlements: Settlements
  readonly operations: MessageOperations
  readonly erasure: ErasureStore
  readonly followers: FollowerStore
  readonly jobs: JobStore
  /** Set only by the engine whose messages other nodes see too. */
  readonly shared?: SharedView | undefined
  /** Set only by the engine whose messages can move to another node. */
  readonly moves?: MessageTransfer | undefined
  /** Set only by an engine that stores on the node's disk. See `Queue.together`. */
  readonly together?: (<T>(start: () => T) => T) | undefined
  /** Whether the messages outlive the process. */
  readonly isDurable: boolean
  /** Whether the queue had messages before this process opened it. */
  readonly hasPast: boolean

  /** Hands out the messages that are ready now. It does not wait for more. */
  take(request: ReceiveRequest): MaybePromise<ReceivedQueueMessage[]>
  /** Schedules the delivery of ready messages to the subscribers and the waiting receivers. */
  dispatch(): void
  /**
   * The number of dispatches so far. The front uses it to detect that a receiver has missed one.
   */
  readonly dispatches: number
  subscribed(): void
  /** Requeues the messages of a subscriber that can no longer acknowledge them. */
  subscriberGone(subscriptionId: string): void

  redrive(messageId: string | undefined): MaybePromise<number>
  deadLetters(limit?: number, bytesMax?: number): MaybePromise<DeadLetter[]>
  /** Counts the dead letters of all nodes by their error. */
  countDeadByError(): MaybePromise<readonly CountedError[]>
  peek(limit: number, bytesMax?: number): Promise<WaitingQueueMessage[]>
  oldestWaitingAt(): Promise<number | null>
  readonly oldestDeadLetterAt?: (() => number | null) | undefined
  /** Removes the waiting messages and the blocked jobs, and resolves with their number. */
  purge(sentUntil: number | undefined): Promise<number>
  storePaused(isPaused: boolean): MaybePromise<void>
  /** Puts a new configuration into the queue's state, and adapts the engine to it. */
  reconfigure(config: QueueConfig): void

  /** Returns the current counts. For a queue in PostgreSQL, they may be half a second old. */
  counts(): MessageCounts
  openGroups(): Promise<OpenGroup[]>
  readonly unfinished: UnfinishedMessages
  heldByKey(): HeldByKey | undefined
  heldMessages(): ReadonlyMap<string, HeldMessages>
  progress(): QueueProgress[]
  /** Counts the errors that this node has seen. */
  deadByError(): readonly CountedError[]
  /** Closes the engine, and returns the number of unfinished messages and jobs. */
  close(): number
}

export interface MessageCounts {
  /** The number of waiting messages, including delayed ones and those that are being stored. */
  readonly waiting: number
  readonly delayed: number
  readonly inFlight: number
  readonly dead: number
}

/** What consumers report about the messages that they have. */
export interface Settlements
  extends Pick<DurableCalls, 'acknowledge' | 'acknowledgeMany' | 'reject'> {
  extend(messageId: string, subscriberId: string, more: Extension): MaybePromise<boolean>
  noteProgress(
    messageId: string,
    subscriberId: string,
    progress: string,
    attempt?: number,
    token?: string,
  ): MaybePromise<boolean>
}

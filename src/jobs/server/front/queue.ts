/** The interface of a queue. `QueueFront` implements it for every storage. */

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
import type { DeliveryOutcomes } from './counts/delivery-outcomes.ts'
import type { CountedError } from './counts/error-counts.ts'
import type { OpenGroup } from './counts/open-groups.ts'
import type { QueueEncryption } from './encryption/queue-encryption.ts'
import type { ErasureStore } from './erasure-store.ts'
import type { FollowerStore } from './follower-store.ts'
import type { OutgoingMessage } from './intake.ts'
import type { JobStore } from './jobs/job-store.ts'
import type { MessageOperations } from './message-operations.ts'
import type { MessageTransfer } from './message-transfer.ts'
import type { DurableCalls, SharedView, UnfinishedMessages } from './queue-parts.ts'
import type { ReceiveRequest } from './receivers.ts'
import type { Extension, HeldMessages } from './stored-message.ts'
import type { QueueSubscriptionInit } from './subscriptions.ts'

export type * from './queue-parts.ts'

/** A message queue. */
export interface Queue {
  readonly name: string
  /** Set only for queues stored in PostgreSQL. */
  readonly shared?: SharedView | undefined
  readonly config: QueueConfig
  readonly subscriptionCount: number
  /** The number of waiting messages whose delay is not over. */
  readonly delayedCount: number
  /**
   * Returns the waiting messages, other than delayed ones, that a per-key limit holds back. Returns
   * undefined if the queue has no such limits.
   */
  heldByKey(): HeldByKey | undefined
  /**
   * Groups the unfinished messages and jobs by their state. It examines a bounded number of them.
   * Rejects with `StorageError` if the storage fails.
   */
  openGroups(): Promise<OpenGroup[]>
  /** Resolves with the time at which the oldest waiting message was sent, or null if none waits. */
  oldestWaitingAt(): Promise<number | null>
  /**
   * Returns when the oldest dead letter failed. It returns null if there is none, or if the queue
   * is stored in PostgreSQL.
   * @internal
   */
  oldestDeadLetterAt(): number | null
  /** The time since a consumer last got a message, or since the queue was created. */
  readonly idleSeconds: number
  /**
   * Whether the queue had messages before this process opened it. If so, the outcome of earlier
   * messages is not known here.
   */
  readonly hasPast: boolean
  /**
   * Sends a message. A durable queue returns a promise. If the message cannot be stored, the result
   * is a refusal.
   * @throws {QueueOptionError} If an option is invalid.
   * @throws {EncodingError} If the payload cannot be encoded.
   * @internal
   */
  enqueue(message: OutgoingMessage): QueueSendResult | Promise<QueueSendResult>
  /**
   * On SQLite, makes one transaction of the sends and the other writes to the node's storage that
   * `start` begins before it returns.
   * @internal
   */
  together<T>(start: () => T): T
  /** Stores messages in one transaction, unless the queue is shared. If one is refused, all are. */
  enqueueTogether(messages: readonly OutgoingMessage[]): Promise<QueueSendResult[]>
  /**
   * Returns why such a message would be refused now for its content or for lack of room.
   * @internal
   */
  refusalOf(message: OutgoingMessage): Promise<QueueRefusal | undefined>
  /**
   * Whether a message sent with this key would be a repeat. This is always false for a shared
   * queue, where the database decides.
   */
  isRepeated(repeatKey: string): boolean
  /**
   * Ages the ids that the queue remembers, for a test that moves only the wall clock.
   * @internal
   */
  skipTime(ms: number): void
  /**
   * Adds a subscription.
   * @returns The subscription's id.
   * @throws {TooManySubscriptionsError} If the queue has reached its limit.
   */
  subscribe(subscription: QueueSubscriptionInit): string
  /**
   * @param isGone Set this if the subscriber can no longer acknowledge. Its messages are then
   *   requeued immediately.
   */
  unsubscribe(subscriptionId: string, isGone?: boolean): boolean
  /**
   * Takes messages. They are redelivered after their visibility timeout unless they are
   * acknowledged. Rejects with `TooManyReceiversError` or `QueueMessageTooLargeError`.
   */
  receive(request: ReceiveRequest): Promise<ReceivedQueueMessage[]>
  /** Ends the subscriber's pending receives at this node without a message. Returns how many. */
  cancelReceive(subscriberId: string): number
  /**
   * Extends the subscriber's deadline for a message. It never shortens the deadline.
   * @param more.seconds The new timeout, counted from now. The default is the timeout of the
   *   message.
   * @returns False in the same cases as {@link DurableCalls.acknowledge}. A shared queue returns a
   *   promise.
   * @throws {QueueOptionError} If `seconds` is invalid.
   */
  extend(messageId: string, subscriberId: string, more?: Extension): boolean | Promise<boolean>
  /**
   * Records the subscriber's progress with a message. The note is kept until the message is
   * acknowledged or requeued.
   * @returns False in the same cases as {@link DurableCalls.acknowledge}.
   * @throws {QueueOptionError} If the note is invalid.
   */
  noteProgress(
    messageId: string,
    subscriberId: string,
    progress: string,
    attempt?: number,
    token?: string,
  ): boolean | Promise<boolean>
  /** Returns the latest progress notes, newest last. */
  progress(): QueueProgress[]
  /**
   * Applies a complete, validated configuration to the running queue on this node. The caller then
   * stores the definition and notifies the other nodes. No message is lost: messages above a
   * lowered limit stay. A message keeps the priority, timeouts and `max_retries` that it was sent
   * with. All other options also apply to the messages that are already in the queue.
   * @throws {StorageError} If the change cannot be recorded. The queue is then unchanged.
   */
  reconfigure(config: QueueConfig): void
  /** Whether the queue is paused. A paused queue accepts messages but delivers none. */
  readonly isPaused: boolean
  /**
   * Pauses the queue. A shared queue returns a promise, and is paused on all nodes.
   * @throws {StorageError} If the change cannot be stored.
   */
  pause(): void | Promise<void>
  /** Resumes the queue. See {@link pause}. */
  resume(): void | Promise<void>
  /**
   * Called when the node is taken out of service, and when it returns. In between, a durable queue
   * delivers nothing. An in-memory queue keeps delivering, because its messages would not survive a
   * restart.
   */
  hold(isHeld: boolean): void
  readonly unfinished: UnfinishedMessages
  /** Returns how many messages each consumer of this node holds. They are counted on each call. */
  held(): ReadonlyMap<string, number>
  /** Like {@link held}, but also reports since when the consumers have held their messages. */
  heldMessages(): ReadonlyMap<string, HeldMessages>
  /**
   * The outcomes of the queue's deliveries. For a shared queue, they cover only this node's
   * deliveries.
   */
  readonly outcomes: DeliveryOutcomes
  /**
   * Counts the dead letters by error, most frequent first. For a shared queue, it covers only those
   * that this node knows about.
   */
  deadByError(): readonly CountedError[]
  /**
   * Transfers messages to another node. It is undefined for a shared queue, whose messages never
   * need to move.
   */
  readonly moves?: MessageTransfer | undefined
  readonly peek: Contents['peek']
  readonly purge: Contents['purge']
  statistics(): QueueStatistics
  readonly durably: DurableCalls
  /** The operations that operators run on individual messages. */
  readonly operations: MessageOperations
  /** @internal */
  readonly erasure: ErasureStore
  /** @internal */
  readonly followers: FollowerStore
  /** The records of the messages that are jobs. */
  readonly jobs: JobStore
  /** @internal */
  readonly encryption: QueueEncryption
  /**
   * Stops the queue, and discards whatever it holds only in memory.
   * @returns The number of unfinished messages.
   */
  close(): number
}

/** The waiting messages of a queue. */
export interface Contents {
  /**
   * Lists as many waiting messages as fit in `bytesMax` bytes, in delivery order with delayed ones
   * last. A fair queue is listed as if all messages had the same key.
   * @throws {QueueMessageTooLargeError} If not even the first message fits.
   */
  peek(limit: number, bytesMax?: number): Promise<WaitingQueueMessage[]>
  /**
   * Removes the waiting messages. Rejects with `StorageError` if the store fails.
   * @param sentUntil A time in Unix seconds. Messages in memory that were sent later are kept. By
   *   default, messages sent during the purge may be removed too.
   * @returns The number of messages removed.
   */
  purge(sentUntil?: number): Promise<number>
}

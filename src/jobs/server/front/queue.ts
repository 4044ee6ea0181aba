/** The interface of a queue. `QueueFront` implements it for every storage. */

import type { QueueRefusal, QueueRefusalCode, RawJson } from '../../../core/wire/index.ts'
import type { PostgresService } from '../../storage/index.ts'
import type {
  DeadLetter,
  HeldByKey,
  QueueConfig,
  QueueProgress,
  QueueSendOptions,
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
import type { OutgoingMessage } from './intake.ts'
import type { JobStore } from './jobs/job-store.ts'
import type { MessageOperations } from './message-operations.ts'
import type { MessageTransfer } from './message-transfer.ts'
import type { ReceiveRequest } from './receivers.ts'
import type { SlotLine } from './slot-claim.ts'
import type { Extension, HeldMessages, MessageAttempt, Rejection } from './stored-message.ts'
import type { QueueSubscriptionInit } from './subscriptions.ts'

/** The additional interface of a queue that several nodes serve. */
export interface SharedView {
  /** The queue's id, which is the same on every node. */
  readonly id: string
  /**
   * Returns the consumers that received messages within the last hour or hold some now. The data is
   * at most a few seconds old.
   */
  services(): readonly QueueService[]
  /** Returns when a consumer last acknowledged a message through this node, in monotonic ms. */
  acknowledgedMs(consumer: string): number | undefined
  /**
   * Returns why the counts are stale, or undefined if the latest poll of the database succeeded.
   */
  lookFailure(): string | undefined
  /**
   * Refreshes the counts and progress notes, which can otherwise be half a second old. Rejects with
   * `StorageError` if the database fails.
   */
  refresh(): Promise<void>
  /**
   * Validates a message as a send does, but does not store it. The application inserts it in its
   * own transaction.
   * @param waitingOfKey The result of {@link waitingOfKey}. Without it, only `max_size` applies.
   * @throws {QueueOptionError} If an option is invalid.
   */
  prepare(
    topic: string,
    payload: RawJson,
    options: QueueSendOptions,
    id: string | undefined,
    waitingOfKey?: number,
    line?: SlotLine,
  ): PreparedSend
  /** Looks up the line in which a run will wait for a slot, if a limit depends on it. */
  slotLine(options: QueueSendOptions, id: string | undefined): Promise<SlotLine | undefined>
  /** Counts the waiting messages with the same `fair_key`, if a limit depends on their number. */
  waitingOfKey(options: QueueSendOptions): Promise<number | undefined>
}

/**
 * The argument of `mpreg.send_prepared` in the database, or why the queue does not accept the
 * message.
 */
export type PreparedSend =
  | { readonly row: string }
  | { readonly problem: string; readonly code: QueueRefusalCode }

/**
 * The deliveries of one node to one consumer. An empty consumer name stands for the node's
 * subscribers.
 */
export type QueueService = Omit<PostgresService, 'queue'>

/**
 * The non-blocking calls of a queue. A durable queue returns promises, which resolve when the
 * change is stored.
 */
export interface DurableCalls {
  /**
   * Sends several messages that have only a payload, with the queue's name as their topic. They are
   * stored together, but each is accepted or refused individually.
   */
  sendAll(
    payloads: readonly RawJson[],
  ): readonly QueueSendResult[] | Promise<readonly QueueSendResult[]>
  /**
   * Acknowledges a message. Returns false unless the message is in flight to this subscriber and,
   * if they are given, in that attempt and with that token. Rejects with `StorageError` if the
   * acknowledgement cannot be stored, in which case the message may be redelivered after a restart.
   */
  acknowledge(
    messageId: string,
    subscriberId: string,
    attempt?: number,
    token?: string,
  ): boolean | Promise<boolean>
  /**
   * Acknowledges several messages. It is meant for a consumer that keeps working meanwhile, so the
   * result may be slightly delayed.
   * @returns The ids of the messages that were not in flight to this consumer.
   */
  acknowledgeMany(
    messages: readonly MessageAttempt[],
    subscriberId: string,
  ): readonly string[] | Promise<readonly string[]>
  /**
   * Returns a message to the queue. Returns false in the same cases as {@link acknowledge}. Rejects
   * with `StorageError` if the change cannot be stored.
   */
  reject(messageId: string, subscriberId: string, rejection: Rejection): boolean | Promise<boolean>
  /**
   * Redrives one or all dead letters as if they were newly sent, as far as the queue has room.
   * Rejects with `StorageError` if the change cannot be stored.
   * @returns The number of redriven messages.
   */
  redrive(messageId?: string): number | Promise<number>
  /**
   * Lists as many dead letters as fit in `bytesMax` bytes of JSON, oldest first.
   * @throws {QueueMessageTooLargeError} If not even the first one fits.
   */
  deadLetters(limit?: number, bytesMax?: number): DeadLetter[] | Promise<DeadLetter[]>
  /**
   * Like {@link Queue.deadByError}, but for all nodes. Rejects with `StorageError` if the storage
   * fails.
   */
  deadByError(): readonly CountedError[] | Promise<readonly CountedError[]>
}

/**
 * The same calls as {@link Queue.enqueue} and {@link DurableCalls}, but they block the process
 * until their change is stored, and throw `StorageError` if that fails.
 */
export interface BlockingCalls {
  enqueue(message: OutgoingMessage): QueueSendResult
  acknowledge(messageId: string, subscriberId: string, attempt?: number): boolean
  reject(messageId: string, subscriberId: string, rejection: Rejection): boolean
  redrive(messageId?: string): number
  deadLetters(limit?: number, bytesMax?: number): DeadLetter[]
}

/** Counts the messages that would be lost or delivered twice if the node stopped now. */
export interface UnfinishedMessages {
  /** The number of messages in flight that can be acknowledged only through this node. */
  readonly delivered: number
  /** The number of waiting messages that exist only in the memory of this process. */
  readonly unsaved: number
}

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
  /**
   * Undefined for queues stored in PostgreSQL.
   * @internal
   */
  readonly blocking: BlockingCalls | undefined
  /** The operations that operators run on individual messages. */
  readonly operations: MessageOperations
  /** @internal */
  readonly erasure: ErasureStore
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

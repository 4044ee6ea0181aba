/**
 * What a queue does for its callers. `QueueFront` implements it for every storage.
 */

import type { SharedService } from '../../../storage/index.ts'
import type {
  DeadLetter,
  HeldByKey,
  QueueConfig,
  QueueMessageGuarantee,
  QueueProgress,
  QueueRefusalCode,
  QueueSendOptions,
  QueueSendResult,
  QueueStatistics,
  RawJson,
  ReceivedQueueMessage,
} from '../../../wire/index.ts'
import type { JobStore } from '../jobs/job-store.ts'
import type { DeliveryOutcomes } from '../observability/delivery-outcomes.ts'
import type { CountedError } from '../observability/error-counts.ts'
import type { MessageOperations } from '../operations/message-operations.ts'
import type { Extension, MessageAttempt } from './acknowledgements.ts'
import type { Contents } from './contents.ts'
import type { MessageTransfer } from './message-transfer.ts'
import type { ReceiveRequest } from './receivers.ts'
import type { HeldMessages, Rejection } from './stored-message.ts'
import type { QueueSubscriptionInit } from './subscriptions.ts'

/** What is known of a queue that other nodes serve too. */
export interface SharedView {
  /** The same at every node. */
  readonly id: string
  /**
   * Consumers that got messages within the last hour or have some now. At most a few seconds old.
   */
  services(): readonly QueueService[]
  /** Why the counts are old; undefined: the latest look at the database has succeeded. */
  lookFailure(): string | undefined
  /**
   * Brings counts and notes up to date, which are half a second old otherwise.
   * @throws StorageError (by way of the promise)
   */
  refresh(): Promise<void>
  /**
   * Checks a message as a send does, and stores nothing: a program inserts it within a transaction
   * of its own.
   * @param waitingOfKey The answer of {@link waitingOfKey}. Without it, only `max_size` applies.
   * @throws QueueOptionError
   */
  prepare(
    topic: string,
    payload: RawJson,
    options: QueueSendOptions,
    id: string | undefined,
    waitingOfKey?: number,
  ): PreparedSend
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

/** What a node delivered to a consumer; without a name: to subscribers of the node. */
export type QueueService = Omit<SharedService, 'queue'>

/**
 * The calls of a queue without blocking: of a durable queue the answer is a promise, which resolves
 * when the change is stored.
 */
export interface DurableCalls {
  /** A message that cannot be stored is refused. Throws as {@link Queue.send} does, at once. */
  send(...args: Parameters<Queue['send']>): QueueSendResult | Promise<QueueSendResult>
  /**
   * Several messages of the queue's own topic, with nothing but a payload: they are stored
   * together, and each is accepted or refused by itself.
   */
  sendAll(
    payloads: readonly RawJson[],
  ): readonly QueueSendResult[] | Promise<readonly QueueSendResult[]>
  /** @throws StorageError (by way of the promise): the message may come back after a restart */
  acknowledge(...args: Parameters<Queue['acknowledge']>): boolean | Promise<boolean>
  /**
   * The same of several, for a consumer that goes on meanwhile: it may take a moment longer.
   * @returns the ids of those that were not in flight to it
   */
  acknowledgeMany(
    messages: readonly MessageAttempt[],
    subscriberId: string,
  ): readonly string[] | Promise<readonly string[]>
  /** @throws StorageError (by way of the promise) */
  reject(...args: Parameters<Queue['reject']>): boolean | Promise<boolean>
  /** @throws StorageError (by way of the promise) */
  redrive(...args: Parameters<Queue['redrive']>): number | Promise<number>
  /** Throws as {@link Queue.deadLetters} does. */
  deadLetters(...args: Parameters<Queue['deadLetters']>): DeadLetter[] | Promise<DeadLetter[]>
  /**
   * As {@link Queue.deadByError}, of all nodes.
   * @throws StorageError (by way of the promise)
   */
  deadByError(): readonly CountedError[] | Promise<readonly CountedError[]>
}

/** What would be lost, or delivered twice, if the node ended now. */
export interface UnfinishedMessages {
  /** That consumers have, and that only this node can hear acknowledged. */
  readonly delivered: number
  /** That wait, and are in the memory of this process only. */
  readonly unsaved: number
}

/**
 * Of a durable queue, `send`, `acknowledge`, `reject` and `redrive` hold up the node until it is
 * stored, and throw StorageError. Of one that several nodes serve, they and `deadLetters` throw
 * SharedQueueError.
 */
export interface Queue {
  readonly name: string
  /** Undefined: this node alone has it. */
  readonly shared?: SharedView | undefined
  readonly config: QueueConfig
  readonly subscriptionCount: number
  /** Of the messages that wait: those whose time has not come. */
  readonly delayedCount: number
  /**
   * Of the others: those that a limit of their key holds. Undefined: the queue has no such limits.
   */
  heldByKey(): HeldByKey | undefined
  /** Resolves with the time at which the oldest waiting message was sent, or null if none waits. */
  oldestWaitingAt(): Promise<number | null>
  /** Since a consumer got a message, or since the queue was made. */
  readonly idleSeconds: number
  /** It had messages before this process had it: what became of others is not known here. */
  readonly hasPast: boolean
  /**
   * @param id of the message; default: a new one, as also where a message of another sender has
   *   that id
   * @param repeatKey what is sent again under it is taken once in five minutes; default: the id,
   *   where one is given
   * @throws QueueOptionError
   */
  send(
    topic: string,
    payload: RawJson,
    guarantee: QueueMessageGuarantee,
    options?: QueueSendOptions,
    id?: string,
    repeatKey?: string,
  ): QueueSendResult
  /**
   * Whether a message sent under this key would be a repetition. False if the queue is shared: its
   * store knows.
   */
  isRepeated(repeatKey: string): boolean
  /**
   * @returns its id.
   * @throws TooManySubscriptionsError
   */
  subscribe(subscription: QueueSubscriptionInit): string
  /** @param isGone it will acknowledge nothing any more: what it has comes back at once */
  unsubscribe(subscriptionId: string, isGone?: boolean): boolean
  /**
   * Takes messages, which come back after their visibility timeout unless acknowledged.
   * @throws TooManyReceiversError, QueueMessageTooLargeError (by way of the promise)
   */
  receive(request: ReceiveRequest): Promise<ReceivedQueueMessage[]>
  /** Ends the subscriber's pending receives at this node without a message. Returns how many. */
  cancelReceive(subscriberId: string): number
  /**
   * False unless the message is in flight, to this subscriber, and in this attempt if one is named.
   */
  acknowledge(messageId: string, subscriberId: string, attempt?: number): boolean
  /** The subscriber gives it back. False as of {@link acknowledge}. */
  reject(messageId: string, subscriberId: string, rejection: Rejection): boolean
  /**
   * The subscriber works on: the message is its own for so many seconds from now, and never for
   * less than before.
   * @param more.seconds default: the timeout of the message.
   * @returns false as {@link acknowledge} does, a promise if the queue is shared.
   * @throws QueueOptionError
   */
  extend(messageId: string, subscriberId: string, more?: Extension): boolean | Promise<boolean>
  /**
   * Notes how far the subscriber is with a message, until the message is acknowledged or returns.
   * @returns false as {@link acknowledge} does.
   * @throws QueueOptionError
   */
  noteProgress(
    messageId: string,
    subscriberId: string,
    progress: string,
    attempt?: number,
  ): boolean | Promise<boolean>
  /** The latest notes, the newest last. */
  progress(): QueueProgress[]
  /**
   * Oldest first, as many as `bytesMax` bytes hold as JSON.
   * @throws QueueMessageTooLargeError for less than the first
   */
  deadLetters(limit?: number, bytesMax?: number): DeadLetter[]
  /**
   * Puts dead letters back as if newly sent, all of them or one, while there is room.
   * @returns how many
   */
  redrive(messageId?: string): number
  /**
   * Applies a complete, checked configuration to the running queue on this node. The caller stores
   * the definition afterwards, and tells the other nodes. No message is lost: messages above a
   * lowered limit stay. A message keeps the priority, timeouts and `max_retries` that it was sent
   * with, and all other options also apply to the messages that the queue already has.
   * @throws StorageError if the change cannot be recorded. The queue is then unchanged.
   */
  reconfigure(config: QueueConfig): void
  /** A paused queue takes messages and delivers none. */
  readonly isPaused: boolean
  /**
   * Of a shared queue the answer is a promise, and holds for all nodes.
   * @throws StorageError
   */
  pause(): void | Promise<void>
  /** As {@link pause}. */
  resume(): void | Promise<void>
  /**
   * Its node is taken out of service, or is back. Until then consumers get nothing of what would be
   * there after a restart too; what only this process has is delivered as ever.
   */
  hold(isHeld: boolean): void
  readonly unfinished: UnfinishedMessages
  /** Messages that this node's consumers have, by consumer. Counted when asked. */
  held(): ReadonlyMap<string, number>
  /** The same, with the times since when they have them. */
  heldMessages(): ReadonlyMap<string, HeldMessages>
  /** What became of its deliveries; of a queue that nodes share, of those of this node. */
  readonly outcomes: DeliveryOutcomes
  /**
   * Its dead letters by error, the most frequent first; of a queue that nodes share, of those that
   * this node knows.
   */
  deadByError(): readonly CountedError[]
  /** Undefined: it is shared already, so its messages need not go anywhere. */
  readonly moves?: MessageTransfer | undefined
  readonly peek: Contents['peek']
  readonly purge: Contents['purge']
  statistics(): QueueStatistics
  readonly durably: DurableCalls
  /** What operators do to single messages. */
  readonly operations: MessageOperations
  /** The records of the messages that are jobs. */
  readonly jobs: JobStore
  /**
   * Ends its work, and what it has in memory only.
   * @returns how many messages had not come to an end
   */
  close(): number
}

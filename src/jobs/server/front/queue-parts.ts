/** The parts of a queue's interface that its engine provides. */

import type { QueueRefusalCode, RawJson } from '../../../core/wire/index.ts'
import type { PostgresService } from '../../storage/index.ts'
import type { DeadLetter, QueueSendOptions, QueueSendResult } from '../../wire/index.ts'
import type { CountedError } from './counts/error-counts.ts'
import type { SlotLine } from './slot-claim.ts'
import type { MessageAttempt, Rejection } from './stored-message.ts'

/** The additional interface of a queue that several nodes serve. */
export interface SharedView {
  /**
   * Whether the node is passive, and so leaves all background work to others.
   * @internal
   */
  readonly isPassive?: boolean | undefined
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
  /** Stores a JSON list of groups of prepared rows at once, and says whether each group is new. */
  sendPrepared(rows: string): Promise<boolean[]>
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
  { readonly row: string } | { readonly problem: string; readonly code: QueueRefusalCode }

/**
 * The deliveries of one node to one consumer. An empty consumer name stands for the node's
 * subscribers.
 */
export type QueueService = Omit<PostgresService, 'queue'>

/**
 * The calls that send and settle messages. A durable queue returns promises, which resolve when the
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
   * Like `Queue.deadByError`, but for all nodes. Rejects with `StorageError` if the storage
   * fails.
   */
  deadByError(): readonly CountedError[] | Promise<readonly CountedError[]>
}

/** Counts the messages that would be lost or delivered twice if the node stopped now. */
export interface UnfinishedMessages {
  /** The number of messages in flight that can be acknowledged only through this node. */
  readonly delivered: number
  /** The number of waiting messages that exist only in the memory of this process. */
  readonly unsaved: number
}

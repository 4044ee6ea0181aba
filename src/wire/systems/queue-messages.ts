/**
 * A message of a queue with its options: as it waits, as its consumer gets it, and as a dead
 * letter.
 */
import type { RawJson } from '../codec/json.ts'
import type {
  DeadLetterReason,
  QueueMessageGuarantee,
  QueueMessageOptions,
} from './queue-payloads.ts'

/** Options that a sender may set; null or absent is the queue's default. */
export type QueueSendOptions = {
  readonly [K in keyof QueueMessageOptions]?: QueueMessageOptions[K] | null
}

/** The same with every default filled in. */
export type ConcreteQueueOptions = {
  readonly [K in keyof QueueMessageOptions]: NonNullable<QueueMessageOptions[K]>
}

/** A message in a queue. */
export interface QueueMessage {
  readonly message_id: string
  readonly topic: string
  readonly payload: RawJson
  readonly delivery_guarantee: QueueMessageGuarantee
  readonly options: ConcreteQueueOptions
  /** Unix seconds. */
  readonly created_at: number
}

/** A message as a consumer gets it. */
export interface ReceivedQueueMessage extends QueueMessage {
  /**
   * 1 for the first delivery. An acknowledgement may name it, so that a late one does not count for
   * a later delivery.
   */
  readonly attempt: number
}

/** A message that waits for its delivery. */
export interface WaitingQueueMessage extends QueueMessage {
  /** Deliveries so far. */
  readonly attempts: number
  /** When its delay ends, Unix seconds; null: it has none, or it is over. */
  readonly ready_at: number | null
}

export interface DeadLetter {
  readonly message: QueueMessage
  readonly reason: DeadLetterReason
  /** The last error that a consumer reported, if any. */
  readonly detail: string | null
  /** Number of its deliveries. */
  readonly attempts: number
  readonly last_delivered_to: readonly string[]
  /** Unix seconds. */
  readonly died_at: number
}

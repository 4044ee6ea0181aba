/**
 * A queue message with its options, in each of its forms: waiting, delivered to a consumer, and as
 * a dead letter.
 */
import type { RawJson } from '../../core/wire/codec/json.ts'
import type { QueueMessageGuarantee } from './queue-guarantees.ts'
import type { DeadLetterReason, QueueMessageOptions } from './queue-payloads.ts'

/**
 * The options that a sender may set. An option that is null or absent takes the queue's default.
 */
export type QueueSendOptions = {
  readonly [K in keyof QueueMessageOptions]?: QueueMessageOptions[K] | null
}

/** The options of a message with every default filled in. */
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
  /** When the message was created, in Unix seconds. */
  readonly created_at: number
}

/** A message as a consumer gets it. */
export interface ReceivedQueueMessage extends QueueMessage {
  /**
   * The number of this delivery, starting at 1. An acknowledgement may include it, so that a late
   * acknowledgement is not applied to a later delivery.
   */
  readonly attempt: number
  /**
   * Identifies this delivery of the message. Unlike the attempt, it does not repeat after a retry,
   * a redrive or a suspension. Subscribers get none.
   */
  readonly token?: string | undefined
  /** It is set only if the queue's `dead_letter_max_receives` takes the place of `max_retries`. */
  readonly deliveries_max?: number
}

/** A message that waits for its delivery. */
export interface WaitingQueueMessage extends QueueMessage {
  /** The number of deliveries so far. */
  readonly attempts: number
  /**
   * When the message's delay ends, in Unix seconds. It is null if there is no delay or it has
   * already passed.
   */
  readonly ready_at: number | null
}

export interface DeadLetter {
  readonly message: QueueMessage
  readonly reason: DeadLetterReason
  /** The last error that a consumer reported, if any. */
  readonly detail: string | null
  /** The number of times that the message was delivered. */
  readonly attempts: number
  readonly last_delivered_to: readonly string[]
  /** When the message became a dead letter, in Unix seconds. */
  readonly died_at: number
}

/**
 * The individual messages of a queue, both waiting messages and dead letters. Reading them requires
 * a token, because their contents are shown.
 */
import {
  anything,
  count,
  flag,
  list,
  mapOf,
  nullable,
  type ReadOnly,
  record,
  text,
  time,
} from './monitoring-fields.ts'

/** The maximum length of a displayed payload. */
export const PAYLOAD_SHOWN_MAX = 4_000

export const messageRow = record({
  message_id: text,
  topic: text,
  sent_at: time,
  /** The number of times that the message has been delivered. */
  attempts: count,
  /** The payload as JSON text, which may be truncated. */
  payload: text,
  /** Whether `payload` has been truncated. */
  is_cut: flag,
  headers: mapOf(anything),
})
export type MessageRow = ReadOnly<typeof messageRow>

export const deadLetterRow = record({
  ...messageRow.properties,
  /**
   * The error that the last consumer reported, or `reason` if it reported none. Dead letters with
   * the same error can be redriven or deleted together.
   */
  error: text,
  /** The rule by which the queue dead-lettered the message, such as `Max retries exceeded`. */
  reason: text,
  died_at: time,
  /** The consumers that received the message. */
  consumers: list(text),
})
export type DeadLetterRow = ReadOnly<typeof deadLetterRow>

/**
 * A group of dead letters with the same error. Errors that differ only in an id, an address or a
 * time count as the same, and `error` is the text of the latest one. Groups are listed with the
 * most frequent first.
 */
export const deadLetterGroup = record({ error: text, count, last_at: nullable(time) })
export type DeadLetterGroup = ReadOnly<typeof deadLetterGroup>

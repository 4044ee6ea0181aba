/**
 * Messages of a queue, one by one: those that wait, and those that were given up. Whoever reads
 * them needs a token, as their contents are shown.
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

/** Of a payload that is shown. */
export const PAYLOAD_SHOWN_MAX = 4_000

export const messageRow = record({
  message_id: text,
  topic: text,
  sent_at: time,
  /** How often it was delivered. */
  attempts: count,
  /** The payload as JSON text, or its beginning. */
  payload: text,
  /** Whether `payload` is only the beginning. */
  is_cut: flag,
  headers: mapOf(anything),
})
export type MessageRow = ReadOnly<typeof messageRow>

export const deadLetterRow = record({
  ...messageRow.properties,
  /**
   * What its last consumer reported; `reason` where it reported nothing. Letters with the same
   * error can be sent back or deleted together.
   */
  error: text,
  /** The rule by which the queue gave it up: `Max retries exceeded`. */
  reason: text,
  died_at: time,
  /** Who had it. */
  consumers: list(text),
})
export type DeadLetterRow = ReadOnly<typeof deadLetterRow>

/**
 * Dead letters with one error, as the latest has it: errors that differ only in an id, an address
 * or a time are one. The most frequent comes first.
 */
export const deadLetterGroup = record({ error: text, count, last_at: nullable(time) })
export type DeadLetterGroup = ReadOnly<typeof deadLetterGroup>

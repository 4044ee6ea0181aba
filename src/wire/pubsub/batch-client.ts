/**
 * Batches: the messages of one turn in one frame, between clients and nodes of this implementation.
 * This file has what both sides need.
 *
 *     {"role":"pubsub-publish-batch","rows":[["id1",17,1790000002.5,"a.b","me"],["id2",18]],"u":"1"}
 *     {"role":"pubsub-notification-batch","subscription_id":"s","rows":[…]}
 *
 * A row is `[message_id, payload, timestamp, topic, publisher, headers]`, and may end after the
 * payload. A missing timestamp, topic or publisher is that of the row before; missing headers are
 * empty.
 *
 * A client offers batches with `"batches":true` in a publish or subscribe frame, which other nodes
 * skip. A subscriber may get batches from then on. A publisher may send them once an
 * acknowledgement on its connection has `"batches":true` too.
 */
import { floatText, quoted } from '../codec/json.ts'
import { type MessageParts, NO_HEADERS_TEXT } from './pubsub-client.ts'

/** A node handles a batch in one go, so this bounds how long other connections wait. */
export const BATCH_MESSAGES_MAX = 64
/** Of the rows of a batch. A larger message travels alone. */
export const BATCH_CHARACTERS_MAX = 32 * 1024
/**
 * Of the frame of a batch: a character can take six bytes, as an escape. A node with a lower limit
 * for messages agrees to no batches.
 */
export const BATCH_LIMIT_BYTES = 8 * BATCH_CHARACTERS_MAX

/** A parsed row. Those of a client are checked before they have this type. */
export type Row = readonly [
  messageId: string,
  payload: unknown,
  timestamp?: number,
  topic?: string,
  publisher?: string,
  headers?: Readonly<Record<string, unknown>>,
]

/** A message of a batch that the node did not publish: the index of its row, and why. */
export type RefusedRow = readonly [index: number, reason: string]

/** A publish or subscribe frame, or an acknowledgement, with the offer of batches. */
export function offeringBatches(frame: string): string {
  return `${frame.slice(0, -1)},"batches":true}`
}

const PUBLISH_BATCH_HEAD = '{"role":"pubsub-publish-batch","rows":'

/** Whether a text begins as {@link encodePublishBatch} prints it. */
export function isPublishBatch(text: string): boolean {
  return text.startsWith(PUBLISH_BATCH_HEAD)
}

export function encodePublishBatch(u: string, messages: readonly MessageParts[]): string {
  return `${PUBLISH_BATCH_HEAD}${encodeRows(messages)},"u":"${u}"}`
}

/** @param messages at least one */
export function encodeRows(messages: readonly MessageParts[]): string {
  let rows = ''
  let previous: MessageParts | undefined
  for (const message of messages) {
    const start = previous === undefined ? '[' : '],['
    rows += `${start}${message.idText},${message.payloadText}${rowEnd(message, previous)}`
    previous = message
  }
  return `[${rows}]]`
}

/** The members after the payload, up to the last one that the row before does not imply. */
function rowEnd(message: MessageParts, previous: MessageParts | undefined): string {
  const { headersText, publisher, timestamp, topic } = message
  const hasHeaders = headersText !== NO_HEADERS_TEXT
  if (hasHeaders || publisher !== previous?.publisher) {
    const end = `,${floatText(timestamp)},${quoted(topic)},${quoted(publisher)}`
    return hasHeaders ? `${end},${headersText}` : end
  }
  if (topic !== previous.topic) return `,${floatText(timestamp)},${quoted(topic)}`
  return Object.is(timestamp, previous.timestamp) ? '' : `,${floatText(timestamp)}`
}

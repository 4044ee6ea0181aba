/**
 * A batch carries the messages of one event loop turn in a single frame, between the clients and
 * nodes of this implementation. This file has the code that both sides need.
 *
 *     {"role":"pubsub-publish-batch",
 *       "rows":[["id1",17,1790000002.5,"a.b","me"],["id2",18]],"u":"1"}
 *     {"role":"pubsub-notification-batch","subscription_id":"s","rows":[…]}
 *
 * A row is `[message_id, payload, timestamp, topic, publisher, headers]`, and may end at any point
 * after the payload. An omitted timestamp, topic or publisher is the same as in the previous row.
 * Omitted headers are empty.
 *
 * A client offers batching with `"batches":true` in a publish or subscribe frame, and nodes without
 * batching ignore the offer. A subscriber may receive batches from then on. A publisher may send
 * batches once it has received an acknowledgement with `"batches":true` on that connection.
 */
import { floatText, quoted } from '../codec/json.ts'
import { type MessageParts, NO_HEADERS_TEXT } from './pubsub-client.ts'

/**
 * The maximum number of messages in a batch. A node handles a batch without yielding, so this
 * bounds how long other connections have to wait.
 */
export const BATCH_MESSAGES_MAX = 64
/** The maximum total length of the rows in a batch. A larger message is sent on its own. */
export const BATCH_CHARACTERS_MAX = 32 * 1024
/**
 * The maximum size of a batch frame. It allows for an escaped character taking six bytes. A node
 * whose message size limit is lower than this does not agree to batching.
 */
export const BATCH_LIMIT_BYTES = 8 * BATCH_CHARACTERS_MAX

/** A parsed row. Rows from a client are validated before they are given this type. */
export type BatchRow = readonly [
  messageId: string,
  payload: unknown,
  timestamp?: number,
  topic?: string,
  publisher?: string,
  headers?: Readonly<Record<string, unknown>>,
]

/** A message in a batch that the node did not publish, given as its row index and the reason. */
export type RefusedRow = readonly [index: number, reason: string]

/** Adds `"batches":true` to a publish, subscribe or acknowledgement frame. */
export function offeringBatches(frame: string): string {
  return `${frame.slice(0, -1)},"batches":true}`
}

const PUBLISH_BATCH_HEAD = '{"role":"pubsub-publish-batch","rows":'

/** Returns whether the text starts like a frame from {@link encodePublishBatch}. */
export function isPublishBatch(text: string): boolean {
  return text.startsWith(PUBLISH_BATCH_HEAD)
}

export function encodePublishBatch(u: string, messages: readonly MessageParts[]): string {
  return `${PUBLISH_BATCH_HEAD}${encodeRows(messages)},"u":"${u}"}`
}

/** @param messages The messages to encode. There must be at least one. */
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

/**
 * Returns the members of a row that follow the payload, up to the last one that cannot be inherited
 * from the previous row.
 */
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

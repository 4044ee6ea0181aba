/** The node's side of batching. See batch-client.ts for the format. */
import { copiedText } from '../../base/index.ts'
import { wholeCharacters } from '../codec/carried-text.ts'
import { encodeJson, quoted } from '../codec/json.ts'
import { memberStarts, scanObject } from '../codec/json-scan.ts'
import { FrameError } from '../errors.ts'
import type { Frame } from '../frame.ts'
import {
  BATCH_LIMIT_BYTES,
  BATCH_MESSAGES_MAX,
  encodeRows,
  type RefusedRow,
} from './batch-client.ts'
import { encodeAck, type Message } from './pubsub.ts'
import { type MessageParts, NO_HEADERS_TEXT } from './pubsub-client.ts'
import { RowMessage, RowReader } from './row-reader.ts'

export interface PublishBatch {
  readonly u: string
  /**
   * For each row, its message, or the error that explains why its payload or headers cannot be
   * forwarded.
   */
  readonly messages: readonly (RowMessage | FrameError)[]
}

/** The length of the request id is limited because the acknowledgement repeats it. */
const ID_CHARACTERS_MAX = 1024

/** @throws {FrameError} If the frame or one of its rows is malformed. */
export function decodePublishBatch({ rows, u }: Frame, given: string): PublishBatch {
  if (typeof u !== 'string' || u.length > ID_CHARACTERS_MAX)
    throw new FrameError('u', `must be a string of at most ${ID_CHARACTERS_MAX} characters`)
  if (!Array.isArray(rows) || rows.length > BATCH_MESSAGES_MAX)
    throw new FrameError('rows', `must be an array of at most ${BATCH_MESSAGES_MAX} rows`)
  // The size is limited because each message gets its own copy of the topic and the publisher, so a
  // batch can expand to 64 times its size.
  if (given.length > BATCH_LIMIT_BYTES)
    throw new FrameError('', `a batch must have at most ${BATCH_LIMIT_BYTES} characters in all`)
  const text = wholeCharacters(given)
  const reader = new RowReader(text, memberStarts(text, 0).get('rows') ?? 0)
  return { u, messages: rows.map((row, index) => reader.read(row, index)) }
}

/**
 * Encodes the acknowledgement that the node has published all messages of a batch except those in
 * `refused`.
 */
export function encodeBatchAck(u: string, refused: readonly RefusedRow[]): string {
  const ack = encodeAck(u, true, null)
  return refused.length === 0 ? ack : `${ack.slice(0, -1)},"refused":${encodeJson(refused)}}`
}

/** The part of a notification batch that is the same for all subscribers of these messages. */
export function notificationRows(messages: readonly Message[]): string {
  return copiedText(encodeRows(messages.map(partsOf)))
}

export function encodeNotificationBatch(rows: string, tail: { readonly id: string }): string {
  return `{"role":"pubsub-notification-batch","subscription_id":${tail.id},"rows":${rows}}`
}

function partsOf(message: Message): MessageParts {
  if (message instanceof RowMessage) return message
  const { messageId, publisher, text, timestamp, topic } = message
  let payloadText = 'null'
  let headersText = NO_HEADERS_TEXT
  scanObject(text, 0, (key, start, end) => {
    if (key === 'payload') payloadText = text.slice(start, end)
    else if (key === 'headers') headersText = text.slice(start, end)
  })
  return { topic, timestamp, publisher, idText: quoted(messageId), payloadText, headersText }
}

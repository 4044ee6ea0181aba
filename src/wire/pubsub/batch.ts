/** The node's half of batches, which batch-client.ts describes. */
import { copiedText, type TraceContext } from '../../base/index.ts'
import { refuseUnfit, wholeCharacters } from '../codec/carried-text.ts'
import { encodeJson, scanArray, scanObject, skipSpace, valueText } from '../codec/json.ts'
import { FrameError } from '../errors.ts'
import type { Frame } from '../frame.ts'
import { traceContextOf } from '../trace-context.ts'
import { BATCH_MESSAGES_MAX, encodeRows, type RefusedRow, type Row } from './batch-client.ts'
import { encodeAck, type Message } from './pubsub.ts'
import { type MessageParts, messageText, NO_HEADERS_TEXT, payloadStart } from './pubsub-client.ts'

/** A message that came as a row. It knows where its payload is, so it becomes a row again without a search. */
class RowMessage implements Message, MessageParts {
  readonly topic: string
  readonly timestamp: number
  readonly messageId: string
  readonly publisher: string
  readonly text: string
  readonly trace: TraceContext | undefined
  readonly payloadText: string
  readonly headersText: string

  /** Keeps no slice of the frame: in the backlog, one message would keep its whole batch alive. */
  constructor(parts: MessageParts, trace: TraceContext | undefined) {
    const { headersText } = parts
    const start = payloadStart(parts.topic)
    this.topic = parts.topic
    this.timestamp = parts.timestamp
    this.messageId = parts.messageId
    this.publisher = parts.publisher
    this.text = copiedText(messageText(parts))
    this.trace = trace
    this.payloadText = this.text.slice(start, start + parts.payloadText.length)
    this.headersText = headersText === NO_HEADERS_TEXT ? headersText : copiedText(headersText)
  }
}

export interface PublishBatch {
  readonly u: string
  /** For each row its message, or why its payload or headers can not be passed on. */
  readonly messages: readonly (Message | FrameError)[]
}

/** The answer repeats the id. */
const ID_CHARACTERS_MAX = 1024

/** @throws FrameError when the frame or one of its rows has the wrong form */
export function decodePublishBatch({ rows, u }: Frame, given: string): PublishBatch {
  if (typeof u !== 'string' || u.length > ID_CHARACTERS_MAX)
    throw new FrameError('u', `must be a string of at most ${ID_CHARACTERS_MAX} characters`)
  if (!Array.isArray(rows) || rows.length > BATCH_MESSAGES_MAX)
    throw new FrameError('rows', `must be an array of at most ${BATCH_MESSAGES_MAX} rows`)
  const text = wholeCharacters(given)
  const messages: (Message | FrameError)[] = []
  let previous: MessageParts | undefined
  scanArray(text, rowsStart(text), (start) => {
    const row = rows[messages.length]
    previous = readRow(row, previous, text, start)
    if (previous === undefined) throw new FrameError(`rows.${messages.length}`, ROW_FORM)
    messages.push(messageOf(previous, row))
  })
  return { u, messages }
}

const ROW_FORM = 'must be [message_id, payload, timestamp, topic, publisher, headers]'

/** Of a repeated key the last, which is the one that was parsed. */
function rowsStart(text: string): number {
  let at = 0
  scanObject(text, 0, (key, start) => {
    if (key === 'rows') at = start
  })
  return at
}

/** The row that starts at `at` in `text`; undefined: it has the wrong form. */
function readRow(
  row: unknown,
  previous: MessageParts | undefined,
  text: string,
  at: number,
): MessageParts | undefined {
  if (!Array.isArray(row) || row.length < 2) return undefined
  const messageId: unknown = row[0]
  const timestamp: unknown = row.length > 2 ? row[2] : previous?.timestamp
  const topic: unknown = row.length > 3 ? row[3] : previous?.topic
  const publisher: unknown = row.length > 4 ? row[4] : previous?.publisher
  if (typeof messageId !== 'string' || typeof topic !== 'string') return undefined
  if (typeof publisher !== 'string' || typeof timestamp !== 'number') return undefined
  if (!Number.isFinite(timestamp)) return undefined
  const payloadText = elementText(text, at, 1)
  const headersText = row.length > 5 ? elementText(text, at, 5) : NO_HEADERS_TEXT
  return { topic, timestamp, messageId, publisher, payloadText, headersText }
}

/** One element of the array at `at`, which must have it. */
function elementText(text: string, at: number, index: number): string {
  let start = skipSpace(text, at + 1)
  for (let i = 0; i < index; i++) {
    const comma = skipSpace(text, start + valueText(text, start).length)
    start = skipSpace(text, comma + 1)
  }
  return valueText(text, start)
}

function messageOf(parts: MessageParts, row: Row): Message | FrameError {
  try {
    if (typeof row[1] !== 'string') refuseUnfit(parts.payloadText, 'message.payload')
    if (parts.headersText === NO_HEADERS_TEXT) return new RowMessage(parts, undefined)
    if (!parts.headersText.startsWith('{'))
      return new FrameError('message.headers', 'must be an object')
    refuseUnfit(parts.headersText, 'message.headers')
    const { traceparent, tracestate } = row[5] ?? {}
    return new RowMessage(parts, traceContextOf({ traceparent, tracestate }))
  } catch (error) {
    if (error instanceof FrameError) return error
    throw error
  }
}

/** The node has published all messages of the batch, except those in `refused`. */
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
  return { topic, timestamp, messageId, publisher, payloadText, headersText }
}

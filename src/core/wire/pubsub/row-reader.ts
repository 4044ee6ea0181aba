/**
 * Converts the rows of a batch (see batch-client.ts) into complete messages. Payloads and headers
 * keep the text in which they arrived.
 */
import { copiedText, type TraceContext } from '../../base/index.ts'
import { refuseUnfit } from '../codec/carried-text.ts'
import { skipSpace, skipValue } from '../codec/json-scan.ts'
import { FrameError } from '../errors.ts'
import { traceContextOf } from '../trace-context.ts'
import type { Message } from './pubsub.ts'
import {
  afterId,
  beforeId,
  beforePayload,
  type MessageParts,
  NO_HEADERS_TEXT,
} from './pubsub-client.ts'

/**
 * A message that arrived as a row of a batch. It keeps its encoded parts, so it can be turned back
 * into a row without scanning its text. The parts are private because application hooks receive the
 * message and may copy or print it. Only RowReader sets them.
 */
export class RowMessage implements Message, MessageParts {
  topic = ''
  timestamp = Number.NaN
  messageId = ''
  publisher = ''
  text = ''
  trace: TraceContext | undefined
  #idText = ''
  #payloadText = ''
  #headersText = NO_HEADERS_TEXT

  get idText(): string {
    return this.#idText
  }

  get payloadText(): string {
    return this.#payloadText
  }

  get headersText(): string {
    return this.#headersText
  }

  setParts(idText: string, payloadText: string, headersText: string): void {
    this.#idText = idText
    this.#payloadText = payloadText
    this.#headersText = headersText
  }
}

const ROW_FORM = 'must be [message_id, payload, timestamp, topic, publisher, headers]'
const ROW_LENGTH_MAX = 6

export class RowReader {
  /** The text of the frame, which is valid JSON. */
  readonly #text: string
  /** The index of the bracket or comma before the next value. */
  #at: number
  /**
   * The most recent values of the members that a row may omit. They are undefined before the first
   * row.
   */
  #topic: string | undefined
  #timestamp: number | undefined
  #publisher: string | undefined
  /** The same members, already encoded as pieces of a message's text. */
  #beforePayload = ''
  #beforeId = ''
  #afterId = ''

  /** @param at The index in `text` at which the array of rows starts. */
  constructor(text: string, at: number) {
    this.#text = text
    this.#at = at
  }

  /**
   * Reads the next row. It must be called for each row, in order.
   * @param row The parsed row.
   * @returns The message, or the error that explains why its payload or headers cannot be
   *   forwarded.
   * @throws {FrameError} If the row is malformed.
   */
  read(row: unknown, index: number): RowMessage | FrameError {
    if (!this.#begin(row)) throw new FrameError(`rows.${index}`, ROW_FORM)
    this.#at = skipSpace(this.#text, this.#at + 1)
    const idText = this.#next()
    const payloadText = this.#next()
    let headersText = NO_HEADERS_TEXT
    for (let i = 2; i < row.length; i++) {
      const text = this.#next()
      if (i === 5) headersText = text
    }
    this.#at = skipSpace(this.#text, this.#at + 1)
    try {
      if (typeof row[1] !== 'string') refuseUnfit(payloadText, 'message.payload')
      if (headersText !== NO_HEADERS_TEXT) checkHeaders(headersText)
    } catch (error) {
      return error as FrameError
    }
    return this.#message(row, idText, payloadText, headersText)
  }

  /**
   * Stores the members of a row that later rows may omit. Returns false if the row is malformed.
   */
  #begin(row: unknown): row is readonly unknown[] {
    if (!Array.isArray(row) || row.length < 2 || row.length > ROW_LENGTH_MAX) return false
    if (row.length > 2 && !Object.is(row[2], this.#timestamp)) {
      if (!Number.isFinite(row[2])) return false
      this.#timestamp = row[2]
      this.#beforeId = copiedText(beforeId(row[2]))
    }
    if (row.length > 3 && row[3] !== this.#topic) {
      if (typeof row[3] !== 'string') return false
      this.#topic = row[3]
      this.#beforePayload = copiedText(beforePayload(row[3]))
    }
    if (row.length > 4 && row[4] !== this.#publisher) {
      if (typeof row[4] !== 'string') return false
      this.#publisher = row[4]
      this.#afterId = copiedText(afterId(row[4], NO_HEADERS_TEXT))
    }
    return typeof row[0] === 'string' && this.#publisher !== undefined
  }

  /** Returns the text of the next value and advances past it. */
  #next(): string {
    const start = skipSpace(this.#text, this.#at + 1)
    const end = skipValue(this.#text, start)
    this.#at = skipSpace(this.#text, end)
    return this.#text.slice(start, end)
  }

  /**
   * Builds a message that keeps no substring of the frame. Otherwise one message in the backlog
   * would keep its whole batch in memory.
   */
  #message(
    row: readonly unknown[],
    idText: string,
    payloadText: string,
    headersText: string,
  ): RowMessage {
    const message = new RowMessage()
    message.topic = this.#topic as string
    message.timestamp = this.#timestamp as number
    message.messageId = row[0] as string
    message.publisher = this.#publisher as string
    let end = this.#afterId
    if (headersText !== NO_HEADERS_TEXT) {
      const { baggage, traceparent, tracestate } = row[5] as Readonly<Record<string, unknown>>
      message.trace = traceContextOf({ traceparent, tracestate, baggage })
      end = afterId(message.publisher, headersText)
    }
    const text = copiedText(`${this.#beforePayload}${payloadText}${this.#beforeId}${idText}${end}`)
    const payloadAt = this.#beforePayload.length
    const idEnd = text.length - end.length
    message.text = text
    message.setParts(
      text.slice(idEnd - idText.length, idEnd),
      text.slice(payloadAt, payloadAt + payloadText.length),
      headersText === NO_HEADERS_TEXT ? NO_HEADERS_TEXT : copiedText(headersText),
    )
    return message
  }
}

/** @throws {FrameError} If the headers are not an object or cannot be forwarded. */
function checkHeaders(text: string): void {
  if (!text.startsWith('{')) throw new FrameError('message.headers', 'must be an object')
  refuseUnfit(text, 'message.headers')
}

/**
 * The `fabric-message` envelope, which every subsystem uses to send messages between nodes.
 *
 * `payload` and `headers.metadata` are kept as the text in which they arrived, so that a node that
 * only forwards a message neither parses nor serialises them. {@link scanFabricFrame} reads a
 * frame's text once, and {@link spliceFabricFrame} replaces the headers in it.
 */

import { floatText, listText, quoted, quotedOrNull, RawJson } from '../codec/json.ts'
import { memberStarts, skipSpace, valueText } from '../codec/json-scan.ts'
import { OutboundFrame } from '../codec/outbound.ts'
import { errorLine } from '../errors.ts'

export const MESSAGE_TYPES = ['rpc', 'pubsub', 'queue', 'cache', 'control', 'data'] as const
export type MessageType = (typeof MESSAGE_TYPES)[number]
export const DELIVERIES = [
  'fire_and_forget',
  'at_least_once',
  'exactly_once',
  'broadcast',
  'quorum',
] as const
export type Delivery = (typeof DELIVERIES)[number]
export const PRIORITIES = ['critical', 'high', 'normal', 'low', 'bulk'] as const
export type Priority = (typeof PRIORITIES)[number]

export interface FabricHeaders {
  readonly correlation_id: string
  readonly source_cluster: string | null
  readonly target_cluster: string | null
  /**
   * The ids of the nodes that the message has passed through. The last one is the node that sent
   * this copy.
   */
  readonly routing_path: readonly string[]
  /** The ids of the clusters that the message has passed through. */
  readonly federation_path: readonly string[]
  /** The maximum number of node hops. It is never decremented along the way. */
  readonly hop_budget: number | null
  readonly priority: Priority
  readonly metadata: RawJson
}

export interface FabricMessage {
  readonly message_id: string
  readonly topic: string
  readonly message_type: MessageType
  readonly delivery: Delivery
  readonly payload: RawJson
  readonly headers: FabricHeaders
  /** The message's timestamp, in Unix seconds. */
  readonly timestamp: number
}

function envelopeOf(
  fields: Record<string, unknown>,
  payload: RawJson,
  headers: FabricHeaders,
  now: number,
): FabricMessage {
  return {
    message_id: fields.message_id as string,
    topic: fields.topic as string,
    message_type: oneOf(MESSAGE_TYPES, fields.message_type, 'data'),
    delivery: oneOf(DELIVERIES, fields.delivery, 'fire_and_forget'),
    payload,
    headers,
    timestamp: typeof fields.timestamp === 'number' ? fields.timestamp : now,
  }
}

/** @param text The JSON text of these headers. */
function headersOf(
  headers: Record<string, unknown>,
  correlationId: string,
  text: string,
): FabricHeaders {
  const metadata = asObject(headers.metadata)
  return {
    correlation_id: correlationId,
    source_cluster: textOrNull(headers.source_cluster),
    target_cluster: textOrNull(headers.target_cluster),
    routing_path: textList(headers.routing_path),
    federation_path: textList(headers.federation_path),
    hop_budget: Number.isInteger(headers.hop_budget) ? (headers.hop_budget as number) : null,
    priority: oneOf(PRIORITIES, headers.priority, 'normal'),
    metadata:
      metadata === undefined || isEmpty(metadata)
        ? NO_METADATA
        : new RawJson(valueText(text, memberStarts(text, 0).get('metadata') ?? 0)),
  }
}

const NO_METADATA = new RawJson('{}')

function isEmpty(object: object): boolean {
  for (const _ in object) return false
  return true
}

export function encodeFabricMessage(message: FabricMessage): string {
  return `{"role":"fabric-message","payload":{"message_id":${quoted(message.message_id)},"topic":${quoted(message.topic)},"message_type":"${message.message_type}","delivery":"${message.delivery}","payload":${message.payload.text},"headers":${encodeFabricHeaders(message.headers)},"timestamp":${floatText(message.timestamp)}}}`
}

export function encodeFabricHeaders(h: FabricHeaders): string {
  return `{"correlation_id":${quoted(h.correlation_id)},"source_cluster":${quotedOrNull(h.source_cluster)},"target_cluster":${quotedOrNull(h.target_cluster)},"routing_path":${listText(h.routing_path)},"federation_path":${listText(h.federation_path)},"hop_budget":${h.hop_budget},"priority":"${h.priority}","metadata":${h.metadata.text}}`
}

/**
 * @param scan The scan of the text in which the message arrived. If it is given, only the headers
 *   are serialised again.
 */
export function fabricFrame(
  message: FabricMessage,
  scan?: Pick<FabricScan, 'text' | 'headers'>,
): OutboundFrame {
  const value = { role: 'fabric-message', payload: message } as const
  if (scan === undefined) return new OutboundFrame(value, printFrame)
  return new OutboundFrame(value, ({ payload: { headers } }) => spliceFabricHeaders(scan, headers))
}

function printFrame({ payload }: { readonly payload: FabricMessage }): string {
  return encodeFabricMessage(payload)
}

/** The position of a value in a text. `end` is the index just past the value. */
export interface Span {
  readonly start: number
  readonly end: number
}

/** The positions of the members of a payload object. Their values have not been parsed. */
export interface PayloadScan {
  readonly text: string
  readonly span: Span
  readonly members: ReadonlyMap<string, Span>
}

/** A frame in which everything except the payload has been parsed. */
export interface FabricScan extends PayloadScan {
  readonly message: FabricMessage
  readonly headers: Span
}

export type FabricScanResult = { readonly scan: FabricScan } | { readonly rejected: string }

/**
 * Reads the text of a frame without parsing its payload. Each character is read once, and strings
 * are skipped in one step. The payload's members are not even checked to be valid JSON, which shows
 * only when they are parsed.
 *
 * The reader is as lenient as the protocol requires. An unknown `message_type`, `delivery` or
 * `priority` is replaced by its default. The only required fields are `message_id`, `topic` and
 * `headers.correlation_id`.
 * @param now The current time in Unix seconds, used if the message has no timestamp.
 */
export function scanFabricFrame(text: string, now: number): FabricScanResult {
  let role = ''
  let fields: Record<string, unknown> | undefined
  let payload: Span | undefined
  let headers: Span | undefined
  let members = new Map<string, Span>()

  function messageMember(key: string, start: number): number {
    if (key === 'payload') {
      members = new Map()
      const end =
        text.charCodeAt(start) === OPEN_OBJECT
          ? walkMembers(text, start, members)
          : skipJson(text, start)
      payload = { start, end }
      return end
    }
    const end = skipJson(text, start)
    if (key === 'headers') headers = { start, end }
    else if (READ_MEMBERS.has(key))
      (fields as Record<string, unknown>)[key] = JSON.parse(text.slice(start, end))
    return end
  }

  try {
    const end = walkObject(text, 0, (key, start) => {
      if (key === 'payload' && text.charCodeAt(start) === OPEN_OBJECT) {
        fields = {}
        payload = undefined
        headers = undefined
        return walkObject(text, start, messageMember)
      }
      const memberEnd = skipJson(text, start)
      if (key === 'payload') fields = undefined
      if (key === 'role') role = text.slice(start, memberEnd)
      return memberEnd
    })
    if (skipSpace(text, end) !== text.length) return { rejected: 'more than one JSON value' }
    if (role !== '"fabric-message"') return { rejected: `role is ${role || 'missing'}` }
    if (fields === undefined) return { rejected: 'payload is not an object' }
    if (!isText(fields.message_id)) return { rejected: 'message_id is missing' }
    if (!isText(fields.topic)) return { rejected: 'topic is missing' }
    const headersText = headers === undefined ? 'null' : text.slice(headers.start, headers.end)
    const parsed = asObject(JSON.parse(headersText))
    const correlationId = parsed?.correlation_id
    if (headers === undefined || parsed === undefined || !isText(correlationId))
      return { rejected: 'headers.correlation_id is missing' }
    const span = payload ?? { start: headers.start, end: headers.start }
    const message = envelopeOf(
      fields,
      new RawJson(payload === undefined ? 'null' : text.slice(span.start, span.end)),
      headersOf(parsed, correlationId, headersText),
      now,
    )
    return { scan: { text, message, headers, span, members } }
  } catch (error) {
    return { rejected: `not JSON (${errorLine(error)})` }
  }
}

/**
 * Locates the members of a payload that is not inside its frame. Returns undefined if the payload
 * is not an object.
 */
export function scanFabricPayload(payload: RawJson): PayloadScan | undefined {
  const { text } = payload
  const start = skipSpace(text, 0)
  if (text.charCodeAt(start) !== OPEN_OBJECT) return undefined
  const members = new Map<string, Span>()
  try {
    return { text, span: { start, end: walkMembers(text, start, members) }, members }
  } catch {
    return undefined
  }
}

/** Returns the JSON text of a payload member, or undefined if the payload has no such member. */
export function scannedMember(scan: PayloadScan, name: string): string | undefined {
  const span = scan.members.get(name)
  return span && scan.text.slice(span.start, span.end)
}

/**
 * Returns the value of a string member of the payload, or null if the member is absent, empty or
 * not a string.
 */
export function scannedText(scan: PayloadScan, name: string): string | null {
  const lexeme = scannedMember(scan, name)
  if (lexeme === undefined || lexeme.length <= 2 || lexeme.charCodeAt(0) !== QUOTE) return null
  return lexeme.includes('\\') ? (JSON.parse(lexeme) as string) : lexeme.slice(1, -1)
}

/**
 * Returns the payload with some members replaced or added. The new values are given as JSON text,
 * and all other text is preserved.
 */
export function splicePayload(scan: PayloadScan, changes: ReadonlyMap<string, string>): RawJson {
  const { text, span, members } = scan
  const edits: { readonly start: number; readonly end: number; readonly put: string }[] = []
  let added = ''
  for (const [name, put] of changes) {
    const at = members.get(name)
    if (at === undefined) added += `${JSON.stringify(name)}:${put},`
    else edits.push({ ...at, put })
  }
  let out = '{'
  let copied = skipSpace(text, span.start + 1)
  if (added !== '') out += members.size === 0 ? added.slice(0, -1) : added
  for (const { start, end, put } of edits.sort((a, b) => a.start - b.start)) {
    out += text.slice(copied, start) + put
    copied = end
  }
  return new RawJson(out + text.slice(copied, span.end))
}

/** Returns the frame's text with its headers replaced. All other text is preserved. */
export function spliceFabricHeaders(
  scan: Pick<FabricScan, 'text' | 'headers'>,
  headers: FabricHeaders,
): string {
  const { text } = scan
  return (
    text.slice(0, scan.headers.start) + encodeFabricHeaders(headers) + text.slice(scan.headers.end)
  )
}

/**
 * Returns the frame's text with its headers, and optionally its payload, replaced. All other text
 * is preserved.
 */
export function spliceFabricFrame(
  scan: FabricScan,
  headers: FabricHeaders,
  payload?: RawJson,
): string {
  if (payload === undefined) return spliceFabricHeaders(scan, headers)
  const { text, span } = scan
  const put = encodeFabricHeaders(headers)
  const [first, second] =
    span.start < scan.headers.start ? [span, scan.headers] : [scan.headers, span]
  const [firstPut, secondPut] = first === span ? [payload.text, put] : [put, payload.text]
  return (
    text.slice(0, first.start) +
    firstPut +
    text.slice(first.end, second.start) +
    secondPut +
    text.slice(second.end)
  )
}

const QUOTE = 34
const COMMA = 44
const COLON = 58
const BACKSLASH = 92
const OPEN_ARRAY = 91
const OPEN_OBJECT = 123
const CLOSE_OBJECT = 125

const READ_MEMBERS: ReadonlySet<string> = new Set([
  'message_id',
  'topic',
  'message_type',
  'delivery',
  'timestamp',
])

function walkMembers(text: string, at: number, into: Map<string, Span>): number {
  return walkObject(text, at, (key, start) => {
    const end = skipJson(text, start)
    into.set(key, { start, end })
    return end
  })
}

/**
 * Calls `visit` with the key and the value's position for each member of the object at `at`.
 * `visit` must return the index just past the value. Unlike the scanners for already parsed text,
 * this function also copes with invalid JSON.
 * @returns The index just past the object.
 */
function walkObject(
  text: string,
  at: number,
  visit: (key: string, start: number) => number,
): number {
  if (text.charCodeAt(at) !== OPEN_OBJECT) throw new SyntaxError('an object is missing')
  let i = skipSpace(text, at + 1)
  if (text.charCodeAt(i) === CLOSE_OBJECT) return i + 1
  for (;;) {
    if (text.charCodeAt(i) !== QUOTE) throw new SyntaxError('a key is missing')
    const key = valueText(text, i)
    const colon = skipSpace(text, i + key.length)
    if (text.charCodeAt(colon) !== COLON) throw new SyntaxError('a colon is missing')
    i = skipSpace(
      text,
      visit(
        key.includes('\\') ? (JSON.parse(key) as string) : key.slice(1, -1),
        skipSpace(text, colon + 1),
      ),
    )
    const next = text.charCodeAt(i)
    if (next === CLOSE_OBJECT) return i + 1
    if (next !== COMMA) throw new SyntaxError('a comma is missing')
    i = skipSpace(text, i + 1)
  }
}

/**
 * Returns the index just past the value at `at`. This is used to skip payloads, which may be large,
 * so it reads each character once and looks only at brackets and quotes. It does not distinguish
 * square from curly brackets: `| 32` maps `[` to `{` and `]` to `}`.
 */
export function skipJson(text: string, at: number): number {
  const first = text.charCodeAt(at)
  if (first !== OPEN_OBJECT && first !== OPEN_ARRAY) {
    const { length } = valueText(text, at)
    if (length === 0) throw new SyntaxError('a value is missing')
    return at + length
  }
  const far = Math.min(text.length, at + NEAR_CHARACTERS)
  let depth = 0
  let i = at
  // The character codes are literals, because a named constant would be looked up for each
  // character. 34 is the quote, 92 the backslash, 91 is `[`, 123 is `{` and 125 is `}`.
  while (i < far) {
    let c = text.charCodeAt(i++)
    if (c === 34) i = stringEnd(text, i)
    else if (c >= 91) {
      c |= 32
      if (c === 123) depth++
      else if (c === 125 && --depth === 0) return i
    }
  }
  return skipFar(text, i, depth)
}

/** Returns the index just past the end of the string that contains `from`. */
function stringEnd(text: string, from: number): number {
  const long = from + 64
  let i = from
  while (i < long) {
    const c = text.charCodeAt(i++)
    if (c === 34) return i
    if (c === 92) i++
  }
  // For a longer string, `indexOf` finds the end faster.
  return longStringEnd(text, i) + 1
}

/** The number of characters of a value that are read directly from the string. */
const NEAR_CHARACTERS = 1024
/**
 * The rest of a longer value is copied into a buffer in pieces of this many characters, because
 * reading from a buffer is cheaper than reading from a string. The buffer fits in the L1 cache.
 */
const PIECE_CHARACTERS = 8 * 1024
/** A character takes up to three bytes of UTF-8. */
const piece = new Uint8Array(3 * PIECE_CHARACTERS)
const encoder = new TextEncoder()

/**
 * Copies the next characters into `piece`, one byte per character, with 0 for non-ASCII characters.
 * @returns The number of characters copied.
 */
function takePiece(text: string, start: number): number {
  const part = text.slice(start, start + PIECE_CHARACTERS)
  const { written } = encoder.encodeInto(part, piece)
  if (written === part.length) return written
  for (let i = 0; i < part.length; i++) {
    const code = part.charCodeAt(i)
    piece[i] = code < 128 ? code : 0
  }
  return part.length
}

/**
 * Continues skipping a value at `from`, which must be outside any string and inside `open` levels
 * of brackets.
 */
function skipFar(text: string, from: number, open: number): number {
  let depth = open
  for (let start = from; start < text.length;) {
    const end = takePiece(text, start)
    let at = 0
    while (at < end) {
      let c = piece[at++] as number
      if (c === 34) at = pieceStringEnd(text, start, at, end)
      else if (c >= 91) {
        c |= 32
        if (c === 123) depth++
        else if (c === 125 && --depth === 0) return start + at
      }
    }
    start += at
  }
  throw new SyntaxError('a bracket is missing')
}

/**
 * Like {@link stringEnd}, but with positions in `piece`, which begins at index `start` of the text.
 * The result lies beyond the piece if the string does.
 */
function pieceStringEnd(text: string, start: number, at: number, end: number): number {
  let i = at
  while (i < end) {
    const c = piece[i++] as number
    if (c === 34) return i
    if (c === 92) i++
  }
  return longStringEnd(text, start + i) + 1 - start
}

/**
 * Returns the index of the closing quote of the string that contains `from`. The character at
 * `from` must not be an escaped one.
 */
function longStringEnd(text: string, from: number): number {
  for (let quote = text.indexOf('"', from); quote >= 0; quote = text.indexOf('"', quote + 1)) {
    let slashes = 0
    while (quote - slashes > from && text.charCodeAt(quote - slashes - 1) === BACKSLASH) slashes++
    if (slashes % 2 === 0) return quote
  }
  return text.length
}

function asObject(value: unknown): Record<string, unknown> | undefined {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
    ? (value as Record<string, unknown>)
    : undefined
}

function isText(value: unknown): value is string {
  return typeof value === 'string' && value !== ''
}

function textOrNull(value: unknown): string | null {
  return typeof value === 'string' && value !== '' ? value : null
}

function textList(value: unknown): string[] {
  return Array.isArray(value) ? value.filter((item) => typeof item === 'string') : []
}

function oneOf<T extends string>(known: readonly T[], value: unknown, otherwise: T): T {
  return known.includes(value as T) ? (value as T) : otherwise
}

/**
 * JSON as the fabric uses it: compact, UTF-8, and lossless for values that are only passed on.
 *
 * JavaScript's own round trip changes documents: `1.0` becomes `1`, integers beyond 2^53 lose
 * digits, integer-like keys are re-ordered. So arguments, results and payloads that a node echoes
 * or relays are kept as {@link RawJson}, a slice of the text they arrived in. Only code that needs
 * the value parses it.
 */
import { MpregError } from '../errors.ts'
import { scanObject, skipSpace, skipString, skipValue } from './json-scan.ts'

const QUOTE = 34
const COMMA = 44
const MINUS = 45
const ZERO = 48
const NINE = 57
const COLON = 58
const OPEN_OBJECT = 123
const CLOSE_OBJECT = 125
const OPEN_ARRAY = 91
const CLOSE_ARRAY = 93

export type JsonValue =
  | null
  | boolean
  | number
  | bigint
  | string
  | JsonValue[]
  | { [key: string]: JsonValue }
  | RawJson

/** Deepest nesting this node emits: the limit of the strictest encoder of the fabric. */
export const JSON_DEPTH_MAX = 253

/**
 * A value without a JSON form. Its message becomes the last line of an RPC error's details, hence
 * the class name there.
 */
export class EncodingError extends MpregError {
  override readonly name = 'TypeError'
  readonly code = 'not_serializable'
}

/**
 * Most nested values in one encoding. An object that contains another one twice, forty levels deep,
 * takes a few lines of code and has 2^40 values.
 */
const DEEP_VALUES_MAX = 1_000_000
/** Values are counted from this depth on: ordinary ones never reach it. */
const DEEP = 16
/**
 * More elements than any message has, in a list that may have been made by one assignment to
 * `length`.
 */
const ELEMENTS_MAX = 50_000_000

/**
 * Searching a text for characters to escape is four times as fast as `JSON.stringify`, so longer
 * texts without any are only put in quotes. A value is printed member by member if its members have
 * more characters than this on average.
 */
const LONG_TEXT_CHARACTERS = 500

/** An encoding has met a {@link RawJson}. */
let rawSeen = false
/**
 * Characters of the texts that {@link isPlain} has met, less {@link LONG_TEXT_CHARACTERS} for each
 * member.
 */
let textSurplus = 0
let deepSeen = 0

/** One JSON value, kept as the text it arrived in (or is sent as). Immutable. */
export class RawJson {
  readonly text: string

  constructor(text: string) {
    this.text = text
  }

  /**
   * The value as ordinary JavaScript; integers beyond 2^53 become `bigint`, so that no digit is
   * lost.
   */
  parse(): unknown {
    return parseJson(this.text)
  }

  /**
   * Reached only when nested inside a value given to `JSON.stringify`; {@link encodeJson} then
   * starts again with the slow way.
   */
  toJSON(): null {
    rawSeen = true
    return null
  }
}

/**
 * A float that must keep its fraction on the wire: `float(1)` is sent as `1.0`, where a plain `1`
 * is sent as `1`.
 */
export function float(value: number): RawJson {
  return new RawJson(floatText(value))
}

/**
 * Text of a float as the reference implementation prints it: shortest round-trip digits, always
 * with a fraction or an exponent, plain notation for 1e-5 <= |x| < 1e16. `null` for NaN and
 * infinities.
 */
export function floatText(value: number): string {
  if (!Number.isFinite(value)) return 'null'
  if (value === 0) return Object.is(value, -0) ? '-0.0' : '0.0'
  const magnitude = Math.abs(value)
  if (magnitude >= 1e16 || magnitude < 1e-5) return value.toExponential()
  const text = String(value)
  return text.includes('.') ? text : `${text}.0`
}

/**
 * Whether `JSON.stringify` prints a number as {@link floatText} does. Nearly all times have a
 * fraction, so for them it does.
 */
export function isPrintedAsFloat(value: number): boolean {
  const magnitude = Math.abs(value)
  return magnitude < 1e16 && magnitude >= 1e-5 && !Number.isInteger(value)
}

/**
 * JSON text of a result or payload. Sets become arrays, maps objects, dates ISO strings, `bigint`
 * integers of up to 64 bits, NaN and infinities `null`, `undefined` at the top `null`, lone
 * surrogates U+FFFD.
 * @throws EncodingError for functions, symbols, cycles, wider integers, and nesting beyond
 *   {@link JSON_DEPTH_MAX}.
 */
export function encodeJson(value: unknown): string {
  switch (typeof value) {
    case 'string':
      return encodeString(value)
    case 'number':
      return Number.isFinite(value) ? String(value) : 'null'
    case 'boolean':
      return value ? 'true' : 'false'
    case 'undefined':
      return 'null'
    case 'object':
      if (value === null) return 'null'
      if (!(value instanceof RawJson)) break
      rawSeen = true
      return value.text
    default:
      return encodeCarefully(value, 0)
  }
  return encodeAt(value, 0)
}

/**
 * JSON text of an object whose members are values of their own: each may nest as deep as
 * {@link encodeJson} allows. Most are printed in one pass. A text that is joined from pieces would
 * be copied once more when it is first read.
 */
export function encodeMembers(members: Readonly<Record<string, unknown>>): string {
  return encodeAt(members, -1)
}

/**
 * Encodes a value of a program that may share its frame with others: one invalid {@link RawJson}
 * would make all of them unreadable.
 * @param encode a function of this file, or one that ends with a call of it
 * @throws EncodingError
 */
export function encodeValidated<T>(encode: (value: T) => string, value: T): string {
  rawSeen = false
  const text = encode(value)
  if (!rawSeen) return text
  try {
    JSON.parse(text)
  } catch (cause) {
    throw new EncodingError('The text of a RawJson is not valid JSON', { cause })
  }
  return text
}

function encodeAt(value: object, depth: number): string {
  deepSeen = 0
  textSurplus = 0
  if (!isPlain(value, depth) || textSurplus > 0) return encodeCarefully(value, depth)
  rawSeen = false
  const text = JSON.stringify(value)
  return rawSeen || text.includes('\\ud') ? encodeCarefully(value, depth) : text
}

function encodeString(value: string): string {
  if (!value.isWellFormed()) return JSON.stringify(value.toWellFormed())
  return value.length > LONG_TEXT_CHARACTERS && !needsEscapes(value)
    ? `"${value}"`
    : JSON.stringify(value)
}

/** Any character before the space. */
const CONTROL = /[^ -\uffff]/

/** Three searches, for one pattern with all of them is as slow as printing. */
function needsEscapes(text: string): boolean {
  return text.includes('"') || text.includes('\\') || CONTROL.test(text)
}

/** Printable ASCII that JSON writes as it is: what ids and URLs are made of. */
const PLAIN = /^[ !#-[\]-~]*$/

/** Whether a text is not empty and all of it is {@link PLAIN}. */
export function isPlainText(value: string): boolean {
  return value !== '' && PLAIN.test(value)
}

/** JSON text of an id or another short text, for frames that are printed piece by piece. */
export function quoted(value: string): string {
  return PLAIN.test(value) ? `"${value}"` : encodeString(value)
}

export function quotedOrNull(value: string | null): string {
  return value === null ? 'null' : quoted(value)
}

/** JSON text of a short list of such texts. */
export function listText(values: readonly string[]): string {
  if (values.length === 0) return '[]'
  let out = `[${quoted(values[0] as string)}`
  for (let i = 1; i < values.length; i++) out += `,${quoted(values[i] as string)}`
  return `${out}]`
}

/**
 * True when `JSON.stringify` alone prints the value correctly (its output is searched for lone
 * surrogates).
 */
function isPlain(value: object, depth: number): boolean {
  if (depth > DEEP) {
    if (depth > JSON_DEPTH_MAX) return false
    countDeep()
  }
  if (Array.isArray(value)) {
    if (value.length > ELEMENTS_MAX)
      throw new EncodingError(`A list of ${value.length} elements is too long for JSON here`)
    for (let i = 0; i < value.length; i++) if (!isPlainMember(value[i], depth)) return false
    return true
  }
  const prototype = Object.getPrototypeOf(value)
  if (prototype !== Object.prototype && prototype !== null) return false
  for (const key in value)
    if (!isPlainMember((value as Record<string, unknown>)[key], depth)) return false
  return true
}

function isPlainMember(member: unknown, depth: number): boolean {
  textSurplus -= LONG_TEXT_CHARACTERS
  switch (typeof member) {
    case 'string':
      textSurplus += member.length
      return true
    case 'number':
    case 'boolean':
    case 'undefined':
      return true
    case 'object':
      return member === null || isPlain(member, depth + 1)
    default:
      return false
  }
}

/**
 * Prints member by member. For a value that {@link isPlain}, the text is that of `JSON.stringify`.
 */
function encodeCarefully(value: unknown, depth: number): string {
  switch (typeof value) {
    case 'bigint':
      if (!fits64Bits(value)) throw new EncodingError(`Integer exceeds 64-bit range: ${value}`)
      return String(value)
    case 'function':
    case 'symbol':
      throw new EncodingError(`Type is not JSON serializable: ${typeof value}`)
    case 'object':
      if (value !== null && !(value instanceof RawJson)) return encodeObject(value, depth)
  }
  return encodeJson(value)
}

function fits64Bits(value: bigint): boolean {
  return value >= -(2n ** 63n) && value < 2n ** 64n
}

function countDeep(): void {
  if (++deepSeen > DEEP_VALUES_MAX) {
    throw new EncodingError(
      `More than ${DEEP_VALUES_MAX} values nested deeper than ${DEEP} levels; does an object hold the same one many times?`,
    )
  }
}

/** Recognises what `JSON.rawJSON` makes. Not every browser has the two. */
const { isRawJSON: isNativeRaw } = JSON as { isRawJSON?: (value: unknown) => boolean }

function encodeObject(value: object, depth: number): string {
  if (depth > JSON_DEPTH_MAX)
    throw new EncodingError(
      `Nesting deeper than ${JSON_DEPTH_MAX} levels (or a cycle) is not JSON serializable`,
    )
  if (depth > DEEP) countDeep()
  if (isNativeRaw?.(value) === true) return JSON.stringify(value)
  if (typeof (value as { toJSON?: unknown }).toJSON === 'function') {
    return encodeCarefully((value as { toJSON(): unknown }).toJSON(), depth + 1)
  }
  if (Array.isArray(value) || value instanceof Set) {
    return `[${Array.from(value, (member) => encodeCarefully(member, depth + 1)).join(',')}]`
  }
  if (value instanceof Error)
    return encodeCarefully({ name: value.name, message: value.message }, depth)
  if (ArrayBuffer.isView(value) || value instanceof ArrayBuffer) {
    throw new EncodingError(
      `Type is not JSON serializable: ${value.constructor.name} (send base64 text, or an array of numbers)`,
    )
  }
  if (value instanceof Promise || value instanceof WeakMap || value instanceof RegExp) {
    throw new EncodingError(`Type is not JSON serializable: ${value.constructor.name}`)
  }
  const entries = value instanceof Map ? value.entries() : Object.entries(value)
  const members: string[] = []
  for (const [key, member] of entries) {
    if (typeof key !== 'string')
      throw new EncodingError(`Object key must be a string, got ${typeof key}`)
    if (member !== undefined)
      members.push(`${encodeString(key)}:${encodeCarefully(member, depth + 1)}`)
  }
  return `{${members.join(',')}}`
}

/**
 * Parses JSON for a consumer of the value: ordinary JavaScript, except that an integer beyond 2^53
 * becomes a `bigint`. One beyond 64 bits is a float everywhere on the wire, so it stays a number.
 * @throws SyntaxError
 */
export function parseJson(text: string): unknown {
  if (text.includes('\\') && ESCAPED_KEY.test(text)) {
    JSON.parse(text)
    return parseMembers(text)
  }
  if (!hasLongInteger(text)) return JSON.parse(text)
  return JSON.parse(text, (_key, value: unknown, context?: { source?: string }) => {
    if (typeof value !== 'number' || Number.isSafeInteger(value)) return value
    const source = context?.source
    if (source === undefined || !INTEGER.test(source)) return value
    const exact = BigInt(source)
    return fits64Bits(exact) ? exact : value
  })
}

/**
 * A key written with an escape. V8 (seen in 13.6) confuses such a key with one of an earlier object
 * of the same shape, if that one reads like its spelling: after `{"a":1,"\\":1}` it reads
 * `{"a":1,"\n":2}` as another object with a backslash for a key. Keys without escapes are safe.
 */
const ESCAPED_KEY = /\\.[^"\\]*"\s*:/s

/**
 * Parses member by member, so that each key is parsed as a string of its own. `text` is valid JSON;
 * every character is read once.
 */
function parseMembers(text: string): unknown {
  let at = 0

  function value(depth: number): unknown {
    at = skipSpace(text, at)
    const first = text.charCodeAt(at)
    const nested = first === OPEN_OBJECT || first === OPEN_ARRAY
    if (!nested || depth > JSON_DEPTH_MAX) {
      const start = at
      at = skipValue(text, at)
      // A text has no keys, though the JSON written in it may look like one.
      return nested || first === QUOTE
        ? JSON.parse(text.slice(start, at))
        : parseJson(text.slice(start, at))
    }
    at = skipSpace(text, at + 1)
    return first === OPEN_ARRAY ? elements(depth + 1) : members(depth + 1)
  }

  function elements(depth: number): unknown[] {
    const items: unknown[] = []
    while (text.charCodeAt(at) !== CLOSE_ARRAY) {
      items.push(value(depth))
      next()
    }
    at++
    return items
  }

  function members(depth: number): unknown {
    const entries: [string, unknown][] = []
    while (text.charCodeAt(at) !== CLOSE_OBJECT) {
      const key = at
      at = skipString(text, at)
      const name = JSON.parse(text.slice(key, at)) as string
      at = skipSpace(text, at) + 1
      entries.push([name, value(depth)])
      next()
    }
    at++
    return Object.fromEntries(entries)
  }

  /** Over the comma, if there is one. */
  function next(): void {
    at = skipSpace(text, at)
    if (text.charCodeAt(at) === COMMA) at = skipSpace(text, at + 1)
  }

  return value(0)
}

const INTEGER = /^-?\d+$/
/** Every integer beyond 2^53 has at least this many digits. */
const LONG_DIGITS = 16

/**
 * Whether that many digits stand in a row. Such a row contains a multiple of its length, so one
 * character in sixteen is tested.
 */
function hasLongInteger(text: string): boolean {
  for (let i = LONG_DIGITS - 1; i < text.length; i += LONG_DIGITS) {
    if (!isDigit(text.charCodeAt(i))) continue
    let start = i
    let end = i + 1
    while (isDigit(text.charCodeAt(start - 1))) start--
    while (isDigit(text.charCodeAt(end))) end++
    if (end - start >= LONG_DIGITS) return true
  }
  return false
}

function isDigit(code: number): boolean {
  return code >= ZERO && code <= NINE
}

/**
 * Where a number may have an int/float distinction, too many digits or a sign of zero that a round
 * trip loses, or a key an array index or an escape.
 */
const SUSPECT =
  /\\.[^"\\]*"\s*:|(?:^|[:,[\s])-?(?:\d{16}|\d+[.eE])|(?:^|[:,[\s])-0|"(?:0|[1-9]\d{0,9})"\s*:/s
const NUMBER = /-?\d+(?:\.\d+)?(?:[eE][+-]?\d+)?/y

/**
 * False when a parsed value can not have come from a lossy text, whatever that was: it holds no
 * number, no key like an array index and none with a backslash. Looking at a few values is much
 * cheaper than {@link isLossy} on the frame they came in.
 */
export function mayBeLossy(value: unknown, depth = 0): boolean {
  if (typeof value === 'number') return true
  if (typeof value !== 'object' || value === null) return false
  // Deeper than this test goes: let the text decide.
  if (depth > JSON_DEPTH_MAX) return true
  if (Array.isArray(value)) return value.some((member) => mayBeLossy(member, depth + 1))
  for (const key in value) {
    if (
      isDigit(key.charCodeAt(0)) ||
      key.includes('\\') ||
      mayBeLossy((value as Record<string, unknown>)[key], depth + 1)
    )
      return true
  }
  return false
}

/**
 * True unless `JSON.stringify(JSON.parse(text))` certainly equals `text` in meaning. A first test
 * costs well under a microsecond on a usual frame; only a suspicious text goes through the exact
 * scan. `text` must be valid JSON.
 */
export function isLossy(text: string): boolean {
  return SUSPECT.test(text) && hasLossyLexeme(text)
}

function hasLossyLexeme(text: string): boolean {
  for (let i = 0; i < text.length; i++) {
    const c = text.charCodeAt(i)
    if (c === QUOTE) {
      const end = skipString(text, i)
      if (isUnsafeKey(text, i, end)) return true
      i = end - 1
    } else if (c === MINUS || (c >= ZERO && c <= NINE)) {
      NUMBER.lastIndex = i
      const lexeme = NUMBER.exec(text)?.[0] ?? ''
      if (String(Number(lexeme)) !== lexeme) return true
      i += lexeme.length - 1
    }
  }
  return false
}

/** Array indexes move to the front of their object; keys with escapes see {@link ESCAPED_KEY}. */
function isUnsafeKey(text: string, start: number, end: number): boolean {
  if (text.charCodeAt(skipSpace(text, end)) !== COLON) return false
  const key = text.slice(start + 1, end - 1)
  return key.includes('\\') || /^(?:0|[1-9]\d{0,9})$/.test(key)
}

/**
 * An object with some members set, given as JSON text, or left out where that is undefined. All
 * others stay as they came.
 */
export function withMembers(
  { text }: RawJson,
  changes: Readonly<Record<string, string | undefined>>,
): RawJson {
  const members: string[] = []
  if (text !== '{}') {
    scanObject(text, 0, (key, start, end) => {
      if (!Object.hasOwn(changes, key)) members.push(`${quoted(key)}:${text.slice(start, end)}`)
    })
  }
  for (const name in changes)
    if (changes[name] !== undefined) members.push(`"${name}":${changes[name]}`)
  return new RawJson(`{${members.join()}}`)
}

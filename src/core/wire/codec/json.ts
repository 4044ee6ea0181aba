/**
 * JSON encoding and parsing for the fabric. It is compact, uses UTF-8, and is lossless for values
 * that are only forwarded.
 *
 * A plain JavaScript round trip changes documents: `1.0` becomes `1`, integers beyond 2^53 lose
 * digits, and integer-like keys are reordered. Arguments, results and payloads that a node echoes
 * or relays are therefore kept as {@link RawJson}, a slice of the text in which they arrived. Only
 * code that needs the value parses it.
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
  null | boolean | number | bigint | string | JsonValue[] | { [key: string]: JsonValue } | RawJson

/**
 * The maximum nesting depth that this node emits. It is the limit of the strictest encoder in the
 * fabric.
 */
export const JSON_DEPTH_MAX = 253

/**
 * Thrown when a value cannot be represented in JSON. Its name is `TypeError` because the name and
 * message become the last line of an RPC error's details.
 */
export class EncodingError extends MpregError {
  override readonly name = 'TypeError'
  readonly code = 'not_serializable'
}

/**
 * The maximum number of deeply nested values in one encoding. A few lines of code can build an
 * object that contains another one twice at each of forty levels, which would expand to 2^40
 * values.
 */
const DEEP_VALUES_MAX = 1_000_000
/**
 * Only values nested deeper than this count towards DEEP_VALUES_MAX. Ordinary values never reach
 * this depth.
 */
const DEEP = 16
/**
 * The maximum length of an array. No real message has this many elements, but a single assignment
 * to `length` can create such an array.
 */
export const ELEMENTS_MAX = 50_000_000

/**
 * Searching a string for characters that need escaping is four times as fast as `JSON.stringify`,
 * so strings longer than this that have none are simply put in quotes. A value is serialised member
 * by member if its members average more characters than this.
 */
const LONG_TEXT_CHARACTERS = 500

/** Set when the current encoding encounters a {@link RawJson}. */
let rawSeen = false
/**
 * The total length of the strings that {@link isPlain} has seen, minus {@link LONG_TEXT_CHARACTERS}
 * for each member.
 */
let textSurplus = 0
let deepSeen = 0

/** An immutable JSON value, kept as the text in which it arrived or will be sent. */
export class RawJson {
  readonly text: string

  constructor(text: string) {
    this.text = text
  }

  /**
   * Parses the text into an ordinary JavaScript value. Integers beyond 2^53 become `bigint`, so
   * that no digit is lost.
   */
  parse(): unknown {
    return parseJson(this.text)
  }

  /**
   * Called only when this object is nested in a value passed to `JSON.stringify`.
   * {@link encodeJson} then starts again on its slow path.
   */
  toJSON(): null {
    rawSeen = true
    return null
  }
}

/**
 * Marks a number as a float that must keep its fraction on the wire. `float(1)` is sent as `1.0`,
 * whereas a plain `1` is sent as `1`.
 */
export function float(value: number): RawJson {
  return new RawJson(floatText(value))
}

/**
 * Formats a float as the Python implementation does: with the shortest digits that round-trip,
 * always with a fraction or an exponent, and in plain notation for 1e-5 <= |x| < 1e16. NaN and
 * infinities become `null`.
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
 * Returns whether `JSON.stringify` formats the number as {@link floatText} does. That is true of
 * nearly all timestamps, because they have a fraction.
 */
export function isPrintedAsFloat(value: number): boolean {
  const magnitude = Math.abs(value)
  return magnitude < 1e16 && magnitude >= 1e-5 && !Number.isInteger(value)
}

/** Whether JavaScript prints the number as plain digits that stand for an integer beyond 2^53. */
export function isLargeNumber(value: number): boolean {
  const magnitude = Math.abs(value)
  return magnitude > Number.MAX_SAFE_INTEGER && magnitude < 1e21
}

/**
 * Encodes a result or payload as JSON text. Sets become arrays, maps become objects, dates become
 * ISO strings, and a `bigint` of up to 64 bits becomes an integer. A number beyond 2^53 becomes a
 * float, because {@link parseJson} would read its plain digits as a `bigint`. NaN, infinities and a
 * top-level `undefined` become `null`, and lone surrogates become U+FFFD.
 * @throws {EncodingError} For functions, symbols, cycles, integers wider than 64 bits, and nesting
 *   deeper than {@link JSON_DEPTH_MAX}.
 */
export function encodeJson(value: unknown): string {
  switch (typeof value) {
    case 'string':
      return encodeString(value)
    case 'number':
      return Math.abs(value) <= Number.MAX_SAFE_INTEGER ? String(value) : floatText(value)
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
 * Encodes an object whose members are independent values, so each member may nest as deeply as
 * {@link encodeJson} allows. Most objects are serialised in one pass, because a string concatenated
 * from pieces would be copied again when it is first read.
 */
export function encodeMembers(members: Readonly<Record<string, unknown>>): string {
  return encodeAt(members, -1)
}

/**
 * Encodes an application's value and checks that any {@link RawJson} in it is valid JSON. The value
 * may share a frame with others, and one invalid RawJson would make them all unreadable.
 * @param encode An encoder from this file, or a function that calls one as its last step.
 * @throws {EncodingError} If the value cannot be encoded or contains an invalid RawJson.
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

/** Matches any control character below the space (U+0020). */
const CONTROL = /[^ -\uffff]/

/**
 * This uses three separate searches, because a single regular expression for all three is as slow
 * as `JSON.stringify`.
 */
function needsEscapes(text: string): boolean {
  return text.includes('"') || text.includes('\\') || CONTROL.test(text)
}

/**
 * Matches printable ASCII that needs no escaping in JSON, which is what ids and URLs consist of.
 */
const PLAIN = /^[ !#-[\]-~]*$/

/** Returns whether the string is non-empty and matches {@link PLAIN}. */
export function isPlainText(value: string): boolean {
  return value !== '' && PLAIN.test(value)
}

/** Encodes an id or another short string as JSON, for frames that are serialised piece by piece. */
export function quoted(value: string): string {
  return PLAIN.test(value) ? `"${value}"` : encodeString(value)
}

export function quotedOrNull(value: string | null): string {
  return value === null ? 'null' : quoted(value)
}

/** Encodes a short list of short strings as JSON. */
export function listText(values: readonly string[]): string {
  if (values.length === 0) return '[]'
  let out = `[${quoted(values[0] as string)}`
  for (let i = 1; i < values.length; i++) out += `,${quoted(values[i] as string)}`
  return `${out}]`
}

/**
 * Returns true if `JSON.stringify` alone serialises the value correctly. The caller still searches
 * its output for lone surrogates.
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
      return !isLargeNumber(member)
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
 * The slow path, which serialises member by member. For a value that passes {@link isPlain}, the
 * output is the same as that of `JSON.stringify`.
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

/** The length of 2^64 - 1, and of -2^63 with its sign. */
const INTEGER_CHARACTERS_MAX = 20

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

/** Recognises values created by `JSON.rawJSON`. Not every browser has these two functions. */
export const { isRawJSON: isNativeRaw } = JSON as { isRawJSON?: (value: unknown) => boolean }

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
 * Parses JSON for code that uses the value. The result is ordinary JavaScript, except that an
 * integer beyond 2^53 becomes a `bigint`. An integer beyond 64 bits stays a number, because the
 * wire format treats it as a float everywhere.
 * @throws {SyntaxError} If the text is not valid JSON.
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
    // Converting a long text takes more than linear time, so the length is checked first.
    if (source === undefined || source.length > INTEGER_CHARACTERS_MAX) return value
    if (!INTEGER.test(source)) return value
    const exact = BigInt(source)
    return fits64Bits(exact) ? exact : value
  })
}

/**
 * Matches a key that contains an escape sequence, to work around a V8 bug (seen in 13.6). V8 can
 * confuse such a key with a key of an earlier object of the same shape, if that earlier key matches
 * the undecoded spelling. For example, after parsing `{"a":1,"\\":1}` it reads `{"a":1,"\n":2}` as
 * another object with a backslash as its key. Keys without escapes are safe.
 */
const ESCAPED_KEY = /\\.[^"\\]*"\s*:/s

/**
 * Parses member by member, so that each key is parsed as a separate string. `text` must be valid
 * JSON. Each character is read once.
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
      // Strings go directly to `JSON.parse`. A string has no keys, although JSON embedded in it may
      // look like an escaped key.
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

  /** Skips the comma, if there is one. */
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
 * Returns whether the text has LONG_DIGITS consecutive digits. Such a run must include one of every
 * sixteen positions, so only those positions are probed.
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
 * Matches text that a round trip might change. This is a number that could lose its int/float
 * distinction, some of its digits or its negative zero, or a key that is an array index or contains
 * an escape.
 */
const SUSPECT =
  /\\.[^"\\]*"\s*:|(?:^|[:,[\s])-?(?:\d{16}|\d+[.eE])|(?:^|[:,[\s])-0|"(?:0|[1-9]\d{0,9})"\s*:/s
const NUMBER = /-?\d+(?:\.\d+)?(?:[eE][+-]?\d+)?/y

/**
 * Returns false if the parsed value certainly did not come from lossy text, because it contains no
 * number, no key that looks like an array index and no key with a backslash. Checking a few values
 * this way is much cheaper than running {@link isLossy} on their whole frame.
 */
export function mayBeLossy(value: unknown, depth = 0): boolean {
  if (typeof value === 'number') return true
  if (typeof value !== 'object' || value === null) return false
  // The value is too deep for this check, so leave the decision to the scan of the text.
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
 * Returns true unless `encodeJson(JSON.parse(text))` certainly has the same meaning as `text`,
 * which must be valid JSON. A first check takes well under a microsecond on a typical frame, and
 * only text that fails it gets the exact scan.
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
      const number = Number(lexeme)
      if (String(number) !== lexeme || isLargeNumber(number)) return true
      i += lexeme.length - 1
    }
  }
  return false
}

/**
 * A key is unsafe if it is an array index, which JavaScript moves to the front of its object, or if
 * it contains an escape (see {@link ESCAPED_KEY}).
 */
function isUnsafeKey(text: string, start: number, end: number): boolean {
  if (text.charCodeAt(skipSpace(text, end)) !== COLON) return false
  const key = text.slice(start + 1, end - 1)
  return key.includes('\\') || /^(?:0|[1-9]\d{0,9})$/.test(key)
}

/**
 * Returns a copy of a JSON object with some members changed. Each change is JSON text, or undefined
 * to remove the member. All other members keep their original text.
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

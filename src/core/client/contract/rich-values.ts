/**
 * The JSON form of values that JSON cannot represent, for contracts with `richValues`.
 *
 * Such a value is replaced, where it stands, by `{ "$mpreg": [type, data] }`. Everything else keeps
 * its ordinary JSON form. References between commands, `where` conditions, the dashboard and
 * receivers without the contract therefore still find every other field. Libraries such as devalue
 * and superjson rearrange the whole document, which would break those.
 */
import {
  EncodingError,
  encodeJson,
  JSON_DEPTH_MAX,
  parseJson,
  RawJson,
} from '../../wire/browser.ts'

const TAG = '$mpreg'
/** Deeper values are refused, which also ends a cycle. A tag adds up to four levels of JSON. */
const DEPTH_MAX = Math.floor(JSON_DEPTH_MAX / 4)
/** `String.fromCharCode` takes its bytes as arguments, and the stack limits their number. */
const BYTES_PER_CALL = 8_192
/** Converting digits takes more than linear time: eight million block a process for seconds. */
const BIGINT_DIGITS_MAX = 10_000
const BIGINT_LIMIT = 10n ** BigInt(BIGINT_DIGITS_MAX)

type Fields = Record<string, unknown>
type Decoder = (data: unknown) => unknown

/** Browsers have no Buffer. */
const NodeBuffer = (globalThis as { Buffer?: typeof Buffer }).Buffer

/**
 * Returns a copy that `encodeJson` writes without loss.
 * @throws {EncodingError} If the value holds a function, a cycle, an unsupported binary type or
 *   a bigint that is too long.
 */
export function toTagged(value: unknown, depth = 0): unknown {
  switch (typeof value) {
    case 'undefined':
      return tagged('undefined', null)
    case 'bigint':
      return tagged('bigint', digitsOf(value))
    case 'number':
      return isExactInJson(value)
        ? value
        : tagged('number', Object.is(value, -0) ? '-0' : String(value))
    case 'object':
      return value === null || value instanceof RawJson ? value : objectToTagged(value, depth + 1)
    case 'string':
    case 'boolean':
      return value
    default:
      throw new EncodingError(`Type is not JSON serializable: ${typeof value}`)
  }
}

/** Restores the values in parsed JSON. A tag that is malformed or unknown stays ordinary data. */
export function fromTagged(json: unknown): unknown {
  if (typeof json !== 'object' || json === null || json instanceof RawJson) return json
  if (Array.isArray(json)) return json.map(fromTagged)
  const entries = Object.entries(json)
  const tag = entries.length === 1 ? (json as Fields)[TAG] : undefined
  if (Array.isArray(tag) && tag.length === 2) {
    try {
      const decode = DECODERS.get(tag[0])
      if (decode !== undefined) return decode(tag[1])
    } catch {
      // The receiver's schema rejects the value, and its error names the field.
      return json
    }
  }
  return Object.fromEntries(entries.map(([key, member]) => [key, fromTagged(member)]))
}

/** Returns the value as its receiver will get it. */
export function afterRoundTrip(value: unknown): unknown {
  return fromTagged(parseJson(encodeJson(toTagged(value))))
}

/** JSON has no NaN, infinity or -0, and other encoders write a large number as an integer. */
function isExactInJson(value: number): boolean {
  return Math.abs(value) <= Number.MAX_SAFE_INTEGER && !Object.is(value, -0)
}

function tagged(type: string, data: unknown): Fields {
  return { [TAG]: [type, data] }
}

function objectToTagged(value: object, depth: number): unknown {
  if (depth > DEPTH_MAX)
    throw new EncodingError(
      `Rich values cannot nest deeper than ${DEPTH_MAX} levels, or in a cycle`,
    )
  const member = (one: unknown): unknown => toTagged(one, depth)
  if (Array.isArray(value)) return Array.from(value, member)
  if (value instanceof Date) return tagged('Date', value.toJSON())
  if (value instanceof Set) return tagged('Set', Array.from(value, member))
  if (value instanceof Map)
    return tagged(
      'Map',
      Array.from(value, (entry) => entry.map(member)),
    )
  if (value instanceof Uint8Array)
    return tagged(NodeBuffer?.isBuffer(value) ? 'Buffer' : 'Uint8Array', toBase64(value))
  if (value instanceof ArrayBuffer) return tagged('ArrayBuffer', toBase64(new Uint8Array(value)))
  const { toJSON } = value as { toJSON?: unknown }
  if (typeof toJSON === 'function') return member(toJSON.call(value))
  // `encodeJson` decides what becomes of other built-in types, such as Error, RegExp and Promise.
  if (Object.prototype.toString.call(value) !== '[object Object]')
    return parseJson(encodeJson(value))
  const entries = Object.entries(value).map(([key, one]) => [key, member(one)] as const)
  // Data that looks like a tag is wrapped, so that it arrives as the data that it is.
  return Object.hasOwn(value, TAG) ? tagged('Object', entries) : Object.fromEntries(entries)
}

const DECODERS = new Map<unknown, Decoder>([
  ['undefined', () => undefined],
  ['bigint', (data) => bigintOf(textOf(data))],
  ['number', (data) => Number(textOf(data))],
  ['Date', (data) => new Date(data === null ? Number.NaN : textOf(data))],
  ['Set', (data) => new Set(listOf(data))],
  ['Map', (data) => new Map(listOf(data) as [unknown, unknown][])],
  ['Object', (data) => Object.fromEntries(listOf(data) as [string, unknown][])],
  ['Uint8Array', (data) => fromBase64(textOf(data))],
  ['ArrayBuffer', (data) => fromBase64(textOf(data)).buffer],
  ['Buffer', (data) => NodeBuffer?.from(textOf(data), 'base64') ?? fromBase64(textOf(data))],
])

function digitsOf(value: bigint): string {
  if (value < BIGINT_LIMIT && value > -BIGINT_LIMIT) return String(value)
  throw new EncodingError(
    `A bigint can have at most ${BIGINT_DIGITS_MAX} digits; send a longer one as text or as bytes`,
  )
}

function bigintOf(text: string): bigint {
  const digits = text.length - Number(text.startsWith('-'))
  if (digits > BIGINT_DIGITS_MAX) throw new RangeError('the bigint has too many digits')
  return BigInt(text)
}

function textOf(data: unknown): string {
  if (typeof data !== 'string') throw new TypeError('the data of this tag is a string')
  return data
}

function listOf(data: unknown): unknown[] {
  if (!Array.isArray(data)) throw new TypeError('the data of this tag is an array')
  return data.map(fromTagged)
}

function toBase64(bytes: Uint8Array): string {
  if (NodeBuffer !== undefined)
    return NodeBuffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('base64')
  let text = ''
  for (let at = 0; at < bytes.length; at += BYTES_PER_CALL)
    text += String.fromCharCode(...bytes.subarray(at, at + BYTES_PER_CALL))
  return btoa(text)
}

function fromBase64(base64: string): Uint8Array {
  const text = atob(base64)
  const bytes = new Uint8Array(text.length)
  for (let at = 0; at < text.length; at++) bytes[at] = text.charCodeAt(at)
  return bytes
}

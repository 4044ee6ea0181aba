/**
 * Produces the canonical text of a JSON document, which is used for digests and signatures.
 *
 * Keys are sorted by code point at every level, there is no whitespace, and characters outside
 * printable ASCII are escaped as `\uXXXX`. Integers are written as digits, and floats by
 * {@link canonicalFloat}. A float without a fraction must be passed as `float(1)`, because a
 * JavaScript number does not distinguish it from an integer.
 */
import { isPlainText, RawJson } from './json.ts'
import { scanArray, scanObject, valueText } from './json-scan.ts'

/** @throws {TypeError} If a value cannot be represented in JSON. */
export function canonicalJson(value: unknown): string {
  if (value instanceof RawJson) return canonicalText(value.text.trim())
  if (Array.isArray(value)) return `[${value.map(canonicalJson).join(',')}]`
  if (typeof value === 'object' && value !== null) {
    if (hasOwnForm(value)) return canonicalJson(value.toJSON())
    return canonicalMembers(Object.keys(value), (key) => {
      const member = (value as Record<string, unknown>)[key]
      return member === undefined ? undefined : canonicalJson(member)
    })
  }
  switch (typeof value) {
    case 'string':
      return ascii(value)
    case 'number':
      return Number.isInteger(value) && Math.abs(value) < 1e21
        ? JSON.stringify(value)
        : canonicalFloat(value)
    case 'bigint':
    case 'boolean':
      return String(value)
    case 'object':
      return 'null'
    default:
      throw new TypeError(`${typeof value} has no canonical form`)
  }
}

/** Returns whether a value has a `toJSON` method, as a Date does. */
export function hasOwnForm(value: object): value is { toJSON(): unknown } {
  return 'toJSON' in value && typeof value.toJSON === 'function'
}

/**
 * Canonicalises a document that is still JSON text. The spelling of each number shows whether it is
 * an integer or a float.
 */
function canonicalText(text: string): string {
  switch (text[0]) {
    case '{': {
      const members = new Map<string, string>()
      scanObject(text, 0, (key, start) => members.set(key, canonicalText(valueText(text, start))))
      return canonicalMembers([...members.keys()], (key) => members.get(key))
    }
    case '[': {
      const elements: string[] = []
      scanArray(text, 0, (start, end) => elements.push(canonicalText(text.slice(start, end))))
      return `[${elements.join(',')}]`
    }
    case '"':
      return ascii(JSON.parse(text) as string)
    case 't':
    case 'f':
    case 'n':
      return text
    default:
      return /[.eE]/.test(text) ? canonicalFloat(Number(text)) : String(BigInt(text))
  }
}

/** @param textOf Returns the text of a member's value, or undefined to omit the member. */
function canonicalMembers(keys: string[], textOf: (key: string) => string | undefined): string {
  let members = ''
  for (const key of keys.sort(compareCodePoints)) {
    const text = textOf(key)
    if (text !== undefined) members += `${members === '' ? '' : ','}${ascii(key)}:${text}`
  }
  return `{${members}}`
}

/**
 * Formats a float with the shortest digits that round-trip, always with a fraction or an exponent.
 * Decimal exponents from -4 to 15 use positional notation. All others use scientific notation with
 * a sign and at least two exponent digits (`1e-05`).
 * @throws {TypeError} If the value is NaN or infinite.
 */
export function canonicalFloat(value: number): string {
  if (!Number.isFinite(value)) throw new TypeError(`${value} has no canonical form`)
  const magnitude = Math.abs(value)
  if (magnitude >= 1e16 || (magnitude < 1e-4 && value !== 0))
    return value.toExponential().replace(/e([+-])(\d)$/, 'e$10$2')
  const text = Object.is(value, -0) ? '-0' : String(value)
  return text.includes('.') ? text : `${text}.0`
}

/**
 * Compares two strings by Unicode code point. This differs from UTF-16 order only where a surrogate
 * is compared with U+E000 to U+FFFF.
 */
export function compareCodePoints(a: string, b: string): number {
  if (a === b) return 0
  const length = Math.min(a.length, b.length)
  for (let i = 0; i < length; i++) {
    const left = a.charCodeAt(i)
    const right = b.charCodeAt(i)
    if (left !== right) return rank(left) - rank(right)
  }
  return a.length - b.length
}

/** Surrogates stand for code points beyond U+FFFF, so they sort after all other units. */
function rank(unit: number): number {
  return unit >= 0xd800 && unit <= 0xdfff ? unit + 0x10000 : unit
}

function ascii(text: string): string {
  if (isPlainText(text)) return `"${text}"`
  return JSON.stringify(text).replace(
    /[\u007f-\uffff]/g,
    (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`,
  )
}

/**
 * Compares by cluster id and then by node id, which is the order in which nodes and their catalog
 * entries are listed.
 */
export function byClusterAndNode(
  a: { readonly cluster_id: string; readonly node_id: string },
  b: { readonly cluster_id: string; readonly node_id: string },
): number {
  return compareCodePoints(a.cluster_id, b.cluster_id) || compareCodePoints(a.node_id, b.node_id)
}

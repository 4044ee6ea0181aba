/**
 * Helpers for reading and building parts of JSON values. The parts stay text, so that numbers keep
 * their original notation and only the values that an operation compares are parsed.
 */
import {
  canonicalJson,
  encodeJson,
  floatText,
  parseJson,
  RawJson,
  scanArray,
  scanObject,
} from '../../../core/wire/index.ts'

export type JsonKind = 'an array' | 'an object' | 'a text' | 'a number' | 'a boolean' | 'null'

/**
 * Returns the kind of a JSON value.
 * @param text The JSON text, without surrounding whitespace.
 */
export function kindOf(text: string): JsonKind {
  switch (text[0]) {
    case '[':
      return 'an array'
    case '{':
      return 'an object'
    case '"':
      return 'a text'
    case 't':
    case 'f':
      return 'a boolean'
    case 'n':
      return 'null'
    default:
      return 'a number'
  }
}

/**
 * Splits an array into the JSON texts of its elements.
 * @param text The JSON text of an array.
 */
export function elementsOf(text: string): string[] {
  const elements: string[] = []
  scanArray(text, 0, (start, end) => elements.push(text.slice(start, end)))
  return elements
}

/**
 * Splits an object into the JSON texts of its values, by key.
 * @param text The JSON text of an object.
 */
export function membersOf(text: string): Map<string, string> {
  const members = new Map<string, string>()
  scanObject(text, 0, (key, start, end) => members.set(key, text.slice(start, end)))
  return members
}

export function arrayOf(elements: readonly string[]): RawJson {
  return new RawJson(`[${elements.join(',')}]`)
}

export function objectOf(members: Iterable<readonly [key: string, text: string]>): RawJson {
  return new RawJson(
    `{${Array.from(members, ([key, text]) => `${encodeJson(key)}:${text}`).join(',')}}`,
  )
}

/**
 * Matches an ASCII string without escapes. Such a string is already in canonical form, and most set
 * members are of this kind.
 */
const PLAIN = /^"[ !#-[\]-~]*"$/

/**
 * Returns a canonical text that is the same for equal values however they are written, such as `1`
 * and `1.0`, or objects with their keys in a different order.
 */
export function identityOf(text: string): string {
  return PLAIN.test(text) ? text : canonicalJson(parseJson(text))
}

/** Parses a JSON number. Returns undefined if the text is not a number. */
export function numberIn(text: string): number | bigint | undefined {
  const value = kindOf(text) === 'a number' ? parseJson(text) : undefined
  return typeof value === 'number' || typeof value === 'bigint' ? value : undefined
}

/**
 * Adds `by` to a JSON number and returns the sum as JSON text. A number written as a float stays a
 * float. Returns undefined if the sum overflows.
 */
export function sumText(text: string, by: number): string | undefined {
  const value = numberIn(text) ?? 0
  const sum = Number(value) + by
  if (!Number.isFinite(sum)) return undefined
  if (/[.eE]/.test(text)) return floatText(sum)
  const isExact = Number.isSafeInteger(sum) || !Number.isInteger(by) || Math.abs(sum) >= 2 ** 63
  return encodeJson(isExact ? sum : BigInt(value) + BigInt(by))
}

/**
 * Parts of JSON values. They stay text, so that numbers keep their spelling and only what an
 * operation compares is parsed.
 */
import {
  canonicalJson,
  encodeJson,
  floatText,
  parseJson,
  RawJson,
  scanArray,
  scanObject,
} from '../../../wire/index.ts'

export type JsonKind = 'an array' | 'an object' | 'a text' | 'a number' | 'a boolean' | 'null'

/** @param text of a JSON value, without blanks around it */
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

/** @param text of an array */
export function elementsOf(text: string): string[] {
  const elements: string[] = []
  scanArray(text, 0, (start, end) => elements.push(text.slice(start, end)))
  return elements
}

/** @param text of an object */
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

/** A text without escapes is its own canonical form, and most members of sets are such texts. */
const PLAIN = /^"[ !#-[\]-~]*"$/

/**
 * The same for equal values, however they are written: `1` and `1.0`, or objects with their keys in
 * another order.
 */
export function identityOf(text: string): string {
  return PLAIN.test(text) ? text : canonicalJson(parseJson(text))
}

/** Undefined for what is no number. */
export function numberIn(text: string): number | bigint | undefined {
  const value = kindOf(text) === 'a number' ? parseJson(text) : undefined
  return typeof value === 'number' || typeof value === 'bigint' ? value : undefined
}

/**
 * A number that was written with a fraction keeps one. Undefined: the sum is larger than a number
 * can be.
 */
export function sumText(text: string, by: number): string | undefined {
  const value = numberIn(text) ?? 0
  const sum = Number(value) + by
  if (!Number.isFinite(sum)) return undefined
  if (/[.eE]/.test(text)) return floatText(sum)
  const isExact = Number.isSafeInteger(sum) || !Number.isInteger(by) || Math.abs(sum) >= 2 ** 63
  return encodeJson(isExact ? sum : BigInt(value) + BigInt(by))
}

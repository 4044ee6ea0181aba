/**
 * Reads and prints JSON without altering it: numbers keep their original notation, and objects keep
 * their key order. Characters that a terminal would interpret are printed as JSON escapes, so a
 * program that parses the output gets the same value.
 */
import { printableJson } from '../../../core/base/index.ts'
import { JsonTextError, parseJsonText } from '../../../core/files/index.ts'
import { floatText, isLargeNumber, isLossy } from '../../../core/wire/index.ts'
import { UsageError } from './outcome.ts'

/** Indents JSON text by two spaces per level. The text must be valid JSON. */
export function indentJson(given: string): string {
  const text = printableJson(given)
  let out = ''
  let depth = 0
  /**
   * True directly after an opening bracket, when it is not yet known whether the object or array is
   * empty.
   */
  let opened = false
  const newline = () => `\n${'  '.repeat(depth)}`
  for (let at = 0; at < text.length; at++) {
    const c = text.charAt(at)
    if (' \n\r\t'.includes(c)) continue
    const isClosing = c === '}' || c === ']'
    if (isClosing) depth--
    // Break the line after an opening or before a closing bracket, but keep `{}` and `[]` together.
    if (opened !== isClosing) out += newline()
    opened = c === '{' || c === '['
    if (opened) depth++
    const end = c === '"' ? stringEnd(text, at) : at + 1
    out += text.slice(at, end)
    if (c === ',') out += newline()
    if (c === ':') out += ' '
    at = end - 1
  }
  return out
}

/** Returns the index just past the string that starts at `start`. */
function stringEnd(text: string, start: number): number {
  let at = start + 1
  while (text.charAt(at) !== '"') at += text.charAt(at) === '\\' ? 2 : 1
  return at + 1
}

/**
 * Parses JSON text for printing. A number that JavaScript would print differently, such as 1.10 or
 * a 20-digit integer, keeps its original text.
 */
export function exactJson(text: string): unknown {
  return JSON.parse(text, (_key, member: unknown, context?: { readonly source?: string }) =>
    typeof member === 'number' && context?.source !== undefined && isLossy(context.source)
      ? rawJson(context.source)
      : member,
  )
}

/** Returns whether a value from {@link exactJson} is a number that kept its original text. */
export function isExactNumber(value: unknown): boolean {
  return isRawJson(value)
}

/**
 * Formats a value as one line of JSON. Bigints, such as integers beyond 2^53, keep all their
 * digits.
 */
export function jsonLine(value: unknown): string {
  return printableJson(
    JSON.stringify(value, (_key, member: unknown) =>
      typeof member === 'bigint' ? rawJson(String(member)) : exactNumber(member),
    ),
  )
}

/** Plain digits would be read back as a `bigint`. */
function exactNumber(member: unknown): unknown {
  return typeof member === 'number' && isLargeNumber(member) ? rawJson(floatText(member)) : member
}

/** TypeScript's standard library does not declare these functions yet. */
const { isRawJSON: isRawJson, rawJSON: rawJson } = JSON as unknown as {
  isRawJSON(value: unknown): boolean
  rawJSON(text: string): unknown
}

/**
 * Converts a command-line argument to JSON text. Valid JSON is kept, and anything else becomes a
 * JSON string.
 * @throws {UsageError} In the same cases as {@link argumentOf}.
 * @internal
 */
export function argumentText(word: string): string {
  return argumentOf(word).text
}

/**
 * Like `argumentText`, but also returns the parse error as `complaint` if the argument looks like
 * malformed JSON.
 * @throws {UsageError} If the argument is not UTF-8, or contains an object with a duplicate key,
 *   one of whose values would be lost.
 */
export function argumentOf(word: string): { readonly text: string; readonly complaint?: string } {
  // An argument that the shell read from a file may start with that file's byte order mark.
  const given = word.replace(/^\uFEFF/, '')
  if (given.includes(REPLACEMENT_CHARACTER)) {
    throw new UsageError(
      'The argument cannot be sent: it is not UTF-8. Save its source file as UTF-8.',
    )
  }
  try {
    parseJsonText(given)
    return { text: given.trim() }
  } catch (error) {
    if (!(error instanceof JsonTextError)) throw error
    if (error.code === 'json_duplicate_key')
      throw new UsageError(`The argument cannot be sent: ${error.message}.`, { cause: error })
    return {
      text: JSON.stringify(given),
      ...(MEANT_AS_JSON.test(given) && { complaint: error.message }),
    }
  }
}

/**
 * The replacement character, which takes the place of bytes that are not valid UTF-8. To send this
 * character on purpose, write it as a JSON escape.
 */
const REPLACEMENT_CHARACTER = '\ufffd'

/**
 * Matches text that was probably meant as JSON. It may be preceded by a comment line or a Markdown
 * code fence.
 */
const MEANT_AS_JSON = /^\s*(?:(?:\/\/|#|```)[^\n]*\n\s*)?(?:\{\s*["'\w}]|\[\s*["'{[\d\]])/

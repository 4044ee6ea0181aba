/**
 * Reading and printing JSON without changing it: every number keeps the lexeme it came with, every
 * object the order of its keys. What a terminal would act on stands in strings as an escape, so
 * that the value is the same for a program that reads it.
 */
import { printableJson } from '../../base/index.ts'
import { JsonTextError, parseJsonText } from '../../files/index.ts'
import { UsageError } from './outcome.ts'

/** The same JSON text, indented by two spaces a level. It must be valid JSON. */
export function indentJson(given: string): string {
  const text = printableJson(given)
  let out = ''
  let depth = 0
  /** A bracket was opened, and it is not known yet whether anything is inside. */
  let opened = false
  const newline = () => `\n${'  '.repeat(depth)}`
  for (let at = 0; at < text.length; at++) {
    const c = text.charAt(at)
    if (' \n\r\t'.includes(c)) continue
    const isClosing = c === '}' || c === ']'
    if (isClosing) depth--
    // Between empty brackets there is nothing.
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

/** Index after the string that starts at `start`. */
function stringEnd(text: string, start: number): number {
  let at = start + 1
  while (text.charAt(at) !== '"') at += text.charAt(at) === '\\' ? 2 : 1
  return at + 1
}

/**
 * A JSON text as values to print: a number that JavaScript would print in another way, such as 1.10
 * or one of 20 digits, keeps its text.
 */
export function exactJson(text: string): unknown {
  return JSON.parse(text, (_key, member: unknown, context?: { readonly source?: string }) =>
    typeof member === 'number' && context?.source !== undefined && `${member}` !== context.source
      ? rawJson(context.source)
      : member,
  )
}

/** Whether a value of {@link exactJson} is such a number. */
export function isExactNumber(value: unknown): boolean {
  return isRawJson(value)
}

/** A value on one line, integers beyond 2^53 with all their digits. */
export function jsonLine(value: unknown): string {
  return printableJson(
    JSON.stringify(value, (_key, member: unknown) =>
      typeof member === 'bigint' ? rawJson(String(member)) : member,
    ),
  )
}

/** Not in the library's types yet. */
const { isRawJSON: isRawJson, rawJSON: rawJson } = JSON as unknown as {
  isRawJSON(value: unknown): boolean
  rawJSON(text: string): unknown
}

/**
 * An argument as the shell gave it: JSON where it is JSON, else the text itself, as a JSON string.
 * @throws UsageError as {@link argumentOf}
 * @internal
 */
export function argumentText(word: string): string {
  return argumentOf(word).text
}

/**
 * The same, and what is wrong with a text that seems to be meant as JSON.
 *
 * @throws UsageError for bytes that are not UTF-8, and for an object with a key that is there
 *   twice: one of its values would be lost
 */
export function argumentOf(word: string): { readonly text: string; readonly complaint?: string } {
  // What a shell puts in from a file begins as the file does.
  const given = word.replace(/^\uFEFF/, '')
  if (given.includes(UNREADABLE)) {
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
 * What stands in the place of bytes that are no character; who means this sign writes `"\\ufffd"`.
 */
const UNREADABLE = '\ufffd'

/** Comments and fences of other formats may stand before it. */
const MEANT_AS_JSON = /^\s*(?:(?:\/\/|#|```)[^\n]*\n\s*)?(?:\{\s*["'\w}]|\[\s*["'{[\d\]])/

/**
 * Checks JSON that is forwarded as its original text, so that every receiver can parse it. Other
 * implementations reject a whole frame if it contains a lone surrogate, a number too large for a
 * double, or very deep nesting. The first node that receives such text therefore repairs or rejects
 * it.
 */
import { FrameError } from '../errors.ts'
import { isLossy, JSON_DEPTH_MAX, RawJson } from './json.ts'
import { scanArray, scanObject, skipString } from './json-scan.ts'

/**
 * Prepares a value from a parsed frame for forwarding. Returns the parsed value if it can be
 * serialised again without loss, and otherwise its original text from the frame.
 * @throws {FrameError} In the same cases as {@link refuseUnfit}.
 * @internal
 */
export function carried(value: unknown, text: string, start: number, end: number): unknown {
  const slice = text.slice(start, end)
  if (value !== undefined && !isLossy(slice)) return value
  refuseUnfit(slice, '')
  return new RawJson(wholeCharacters(slice))
}

/** Applies {@link carried} to each element of the array that starts at index `at` of `text`. */
export function carriedElements(values: readonly unknown[], text: string, at: number): unknown[] {
  const out: unknown[] = []
  scanArray(text, at, (start, end) => out.push(carried(values[out.length], text, start, end)))
  return out
}

/** Applies {@link carried} to each member of the object that starts at index `at` of `text`. */
export function carriedMembers(
  values: Readonly<Record<string, unknown>>,
  text: string,
  at: number,
): Record<string, unknown> {
  const out: [string, unknown][] = []
  scanObject(text, at, (key, start, end) => out.push([key, carried(values[key], text, start, end)]))
  return Object.fromEntries(out)
}

/**
 * Rejects JSON that other implementations cannot parse. For acceptable text this costs only a quick
 * search.
 * @param text Valid JSON.
 * @param where The path of the value in its frame.
 * @throws {FrameError} If a number is too large for a double, or the nesting exceeds
 *   {@link JSON_DEPTH_MAX}.
 */
export function refuseUnfit(text: string, where: string): void {
  if (nestsDeeper(text, JSON_DEPTH_MAX)) throw tooDeep(where)
  if (mayOverflow(text)) refuseOverflow(text, where)
}

/** Whether a node accepts a JSON text as one element of a list, such as an argument of a call. */
export function fitsInList(text: string): boolean {
  if (nestsDeeper(text, JSON_DEPTH_MAX - 1)) return false
  try {
    if (mayOverflow(text)) refuseOverflow(text, '')
    return true
  } catch {
    return false
  }
}

/** The JSON text with lone surrogates replaced by U+FFFD, as in every encoded value. */
export function wholeCharacters(text: string): string {
  if (!text.includes('\\ud') && !text.includes('\\uD')) return text
  let out = ''
  let copied = 0
  for (let start = text.indexOf('"'); start >= 0; start = text.indexOf('"', start)) {
    const end = skipString(text, start)
    const lexeme = text.slice(start, end)
    if (lexeme.includes('\\u')) {
      const value = JSON.parse(lexeme) as string
      if (!value.isWellFormed()) {
        out += text.slice(copied, start) + JSON.stringify(value.toWellFormed())
        copied = end
      }
    }
    start = end
  }
  return copied === 0 ? text : out + text.slice(copied)
}

export function tooDeep(where: string): FrameError {
  return new FrameError(where, `must not nest deeper than ${JSON_DEPTH_MAX} levels`)
}

/**
 * Returns whether arrays and objects are nested more than `levelsMax` levels deep. Brackets inside
 * strings are ignored, and `text` need not be valid JSON.
 */
export function nestsDeeper(text: string, levelsMax: number): boolean {
  if (text.length <= 2 * levelsMax || !hasBrackets(text, levelsMax)) return false
  let depth = 0
  for (let i = 0; i < text.length; i++) {
    const c = text.charCodeAt(i)
    if (c === QUOTE) {
      const end = skipString(text, i, text.length)
      i = end - 1
    } else if (c === OPEN_ARRAY || c === OPEN_OBJECT) {
      if (++depth > levelsMax) return true
    } else if (c === CLOSE_ARRAY || c === CLOSE_OBJECT) depth--
  }
  return false
}

const QUOTE = 34
const OPEN_ARRAY = 91
const CLOSE_ARRAY = 93
const OPEN_OBJECT = 123
const CLOSE_OBJECT = 125

/**
 * Returns whether the text has more than `max` opening brackets. This is a cheap first check,
 * because most texts have few and searching for a single character is very fast.
 */
function hasBrackets(text: string, max: number): boolean {
  let found = 0
  for (const bracket of ['[', '{']) {
    for (let at = text.indexOf(bracket); at >= 0; at = text.indexOf(bracket, at + 1))
      if (++found > max) return true
  }
  return false
}

/**
 * The largest double is about 1.8e308, so a larger number must have a three-digit exponent or at
 * least DIGITS_MAX consecutive digits.
 */
const LONG_EXPONENT = /[\d.][eE]\+?\d{3}/
const DIGITS_MAX = 308

function mayOverflow(text: string): boolean {
  return LONG_EXPONENT.test(text) || (text.length > DIGITS_MAX && hasDigitsInARow(text, DIGITS_MAX))
}

/**
 * Returns whether the text has `count` consecutive digits. Such a run must include one of every
 * `count` positions, so only those positions are probed.
 */
function hasDigitsInARow(text: string, count: number): boolean {
  for (let i = count - 1; i < text.length; i += count) {
    let start = i
    let end = i
    while (isDigit(text.charCodeAt(start - 1)) && end - start < count) start--
    while (isDigit(text.charCodeAt(end)) && end - start < count) end++
    if (end - start >= count) return true
  }
  return false
}

function isDigit(code: number): boolean {
  return code >= 48 && code <= 57
}

/** The maximum number of characters of a rejected number that the error message quotes. */
const NUMBER_SHOWN_MAX = 40
const NUMBER = /[\d.eE+-]+/y

function refuseOverflow(text: string, where: string): void {
  for (let i = 0; i < text.length; i++) {
    const c = text.charCodeAt(i)
    if (c === QUOTE) i = skipString(text, i) - 1
    if (!isDigit(c)) continue
    NUMBER.lastIndex = i
    const [lexeme = ''] = NUMBER.exec(text) ?? []
    if (!Number.isFinite(Number(lexeme))) {
      const shown =
        lexeme.length > NUMBER_SHOWN_MAX
          ? `${lexeme.slice(0, NUMBER_SHOWN_MAX)}… (${lexeme.length} characters)`
          : lexeme
      throw new FrameError(where, `must not hold ${shown}: the largest number is about 1.8e308`)
    }
    i += lexeme.length - 1
  }
}

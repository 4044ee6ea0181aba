/**
 * Parses the lines of the diagnostic channels (`[DIAG_PEER_DIAL] node=… targets=9 …`), as written
 * by both this implementation and Python nodes.
 *
 * Fields are looked up by name, so their order does not matter, and a tool ignores fields that it
 * does not know.
 */

import { stripVTControlCharacters } from 'node:util'
import { copiedText } from '../../../core/base/index.ts'
import { givenName, nodeName } from '../../../core/telemetry/index.ts'

export interface DiagnosticLine {
  /** The channel name, such as `PEER_DIAL` for `[DIAG_PEER_DIAL]`. */
  readonly channel: string
  /** The timestamp as written in the log, or an empty string if the line has none. */
  readonly at: string
  /** Words without a value, such as `loop` or `connect_start`. */
  readonly words: readonly string[]
  readonly fields: ReadonlyMap<string, string>
}

const MARK = '[DIAG_'
const TIME = /\d{4}-\d\d-\d\d[ T]\d\d:\d\d:\d\d(?:\.\d+)?/

/** Parses a diagnostic line. Returns undefined for any other kind of line. */
export function parseDiagnosticLine(line: string): DiagnosticLine | undefined {
  if (!line.includes(MARK)) return undefined
  const { at, text } = recordOf(line)
  const start = text.indexOf(MARK)
  const end = text.indexOf(']', start)
  if (start < 0 || end < 0) return undefined
  const words: string[] = []
  const fields = new Map<string, string>()
  readFields(text.slice(end + 1).trim(), words, fields)
  return { channel: text.slice(start + MARK.length, end), at, words, fields }
}

/**
 * Returns the numeric value of a field, or NaN if the line lacks the field. Units are ignored, so
 * `1.250s` gives 1.25.
 */
export function numberIn({ fields }: DiagnosticLine, name: string): number {
  return Number.parseFloat(fields.get(name) ?? '')
}

function recordOf(line: string): { readonly at: string; readonly text: string } {
  if (line.startsWith('{')) {
    try {
      const { message, time } = JSON.parse(line) as {
        readonly message?: unknown
        readonly time?: unknown
      }
      return { at: String(time ?? ''), text: String(message) }
    } catch {
      // The line only looks like JSON, so treat it as plain text.
    }
  }
  const text = line.includes('\u001b') ? stripVTControlCharacters(line) : line
  return { at: TIME.exec(text)?.[0] ?? '', text }
}

/**
 * Splits the text into words and fields, which are separated by spaces. The text of an `error`
 * field can contain spaces and runs to the end of the line, except that on Raft lines it is
 * followed by the term.
 */
function readFields(text: string, words: string[], fields: Map<string, string>): void {
  let last: string | undefined
  for (let at = 0; at < text.length;) {
    if (text[at] === ' ') {
      at++
      continue
    }
    const end = endOfToken(text, at)
    const equals = text.indexOf('=', at)
    if (equals > at && equals < end) {
      last = text.slice(at, equals)
      if (last === 'error') {
        const [, error = '', term] = /^(.*?)(?: term=(\d+))?$/.exec(text.slice(equals + 1)) ?? []
        fields.set('error', error)
        if (term !== undefined) fields.set('term', term)
        return
      }
      fields.set(last, text.slice(equals + 1, end))
    } else {
      const word = text.slice(at, end)
      // Python nodes do not quote names that contain spaces, so a bare word after a field continues
      // that field's value.
      if (last === undefined || word === 'loop') words.push(word)
      else fields.set(last, `${fields.get(last)} ${word}`)
    }
    at = end
  }
}

/**
 * Returns the position of the space that ends the token. Spaces inside a list or map are skipped,
 * because Python nodes write those values with spaces.
 */
function endOfToken(text: string, from: number): number {
  let depth = 0
  for (let at = from; at < text.length; at++) {
    const character = text[at] as string
    if (character === ' ' && depth === 0) return at
    if (character === '[' || character === '{') depth++
    else if (character === ']' || character === '}') depth--
    else if (depth > 0 && (character === '"' || character === "'")) at = closingQuote(text, at)
  }
  return text.length
}

/**
 * Returns the position of the quote that closes the one at `from`, or the end of the line if there
 * is none.
 */
function closingQuote(text: string, from: number): number {
  for (let at = from + 1; at < text.length; at++) {
    if (text[at] === '\\') at++
    else if (text[at] === text[from]) return at
  }
  return text.length
}

/** Returns the name of the node that wrote a line, or its address if it has no name. */
export function writerOf({ fields }: DiagnosticLine): string {
  const name = fields.get('name') ?? ''
  const isNamed = givenName(name.replaceAll('_', ' ')) !== ''
  return copiedText(isNamed ? name : nodeName(undefined, fields.get('node') ?? name))
}

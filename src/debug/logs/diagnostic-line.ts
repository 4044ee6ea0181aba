/**
 * Lines of the diagnostic channels (`[DIAG_PEER_DIAL] node=… targets=9 …`), as nodes of this
 * version and Python nodes write them.
 *
 * Fields are found by their names, so their order does not matter, and neither do fields that a
 * tool does not know.
 */
import { stripVTControlCharacters } from 'node:util'

export interface DiagnosticLine {
  /** `PEER_DIAL` of `[DIAG_PEER_DIAL]`. */
  readonly channel: string
  /** Time as the log has it; empty if it has none. */
  readonly at: string
  /** Words without a value, such as `loop` or `connect_start`. */
  readonly words: readonly string[]
  readonly fields: ReadonlyMap<string, string>
}

const MARK = '[DIAG_'
const TIME = /\d{4}-\d\d-\d\d[ T]\d\d:\d\d:\d\d(?:\.\d+)?/

/** Undefined for any other line. */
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

/** NaN if the line lacks the field. Units are ignored: `1.250s` is 1.25. */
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
      // A line that only looks like a record in JSON.
    }
  }
  const text = line.includes('\u001b') ? stripVTControlCharacters(line) : line
  return { at: TIME.exec(text)?.[0] ?? '', text }
}

/**
 * Parted by blanks. Text of an error has blanks too, and ends the line; on Raft lines the term
 * follows it.
 */
function readFields(text: string, words: string[], fields: Map<string, string>): void {
  let last: string | undefined
  for (let at = 0; at < text.length; ) {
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
      // Python nodes write names as they are, with their blanks.
      if (last === undefined || word === 'loop') words.push(word)
      else fields.set(last, `${fields.get(last)} ${word}`)
    }
    at = end
  }
}

/** The next blank; for a list or map, the end of it, since Python nodes write them with blanks. */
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

/** Where the quoted text that opens at `from` closes; the end of the line when it does not. */
function closingQuote(text: string, from: number): number {
  for (let at = from + 1; at < text.length; at++) {
    if (text[at] === '\\') at++
    else if (text[at] === text[from]) return at
  }
  return text.length
}

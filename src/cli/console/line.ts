/**
 * A line of the console as words. Blanks separate words, `;` separates commands, and a `|` between
 * blanks begins a filter.
 */
import { UsageError } from '../output/outcome.ts'

export interface LineWord {
  readonly text: string
  /** In quotes: a name, never a word of the console. */
  readonly isQuoted: boolean
  /** Where it begins in the line. */
  readonly at: number
}

export interface LineCommand {
  readonly words: readonly LineWord[]
  /** Each without its `|`. */
  readonly filters: readonly (readonly LineWord[])[]
}

/** A word can have quotes in its middle: `reason="disk replaced"`. */
const TOKEN = /;|(?:"(?:[^"\\]|\\.)*"|'[^']*'|[^\s;"'])+/gs
const PART = /"((?:[^"\\]|\\.)*)"|'([^']*)'|([^"']+)/gs

/** @throws UsageError for a quote that is not closed */
export function commandsIn(line: string): readonly LineCommand[] {
  if (isInQuotes(line)) throw new UsageError('A quote is not closed.')
  return splitAt(tokensIn(line), ';')
    .map((tokens) => {
      const [words = [], ...filters] = splitAt(tokens, '|')
      return { words, filters }
    })
    .filter(({ filters, words }) => words.length + filters.length > 0)
}

/** What is typed at the end of a line. */
export interface Typed {
  /** It stands behind a `|`. */
  readonly isFilter: boolean
  /** Those that are complete. */
  readonly words: readonly LineWord[]
  /** Of the next one, as it stands there. */
  readonly part: string
}

export function typedAt(line: string): Typed {
  const openQuote = openQuoteIn(line)
  const closed = openQuote < 0 ? line : line.slice(0, openQuote)
  const tokens = tokensIn(closed)
  const last = /[\s;]$/.test(closed) ? undefined : tokens.pop()
  const mark = tokens.findLastIndex(
    ({ isQuoted, text }) => !isQuoted && (text === ';' || text === '|'),
  )
  return {
    isFilter: tokens[mark]?.text === '|',
    words: tokens.slice(mark + 1),
    part: line.slice(last?.at ?? closed.length),
  }
}

/** What a `?` at the end of a command asks about; undefined: it has none. */
export function questionIn({ filters, words: first }: LineCommand): Typed | undefined {
  const words = filters.at(-1) ?? first
  const last = words.at(-1)
  if (last === undefined || last.isQuoted || !last.text.endsWith('?')) return undefined
  return { isFilter: filters.length > 0, words: words.slice(0, -1), part: last.text.slice(0, -1) }
}

/** Whether what is typed next belongs to a name in quotes. */
export function isInQuotes(line: string): boolean {
  return openQuoteIn(line) >= 0
}

/** Where a quote begins that is not closed; -1: there is none. */
function openQuoteIn(line: string): number {
  return line.replace(TOKEN, (token) => ' '.repeat(token.length)).search(/["']/)
}

/** A name as it has to be typed. */
export function asWord(name: string): string {
  return /^[^\s;"'|?]+$/.test(name) ? name : `"${name.replace(/["\\]/g, '\\$&')}"`
}

function tokensIn(line: string): LineWord[] {
  return [...line.matchAll(TOKEN)].map(({ 0: token, index }) => ({
    text: [...token.matchAll(PART)]
      .map(([, double, single, bare]) => double?.replace(/\\(.)/gs, '$1') ?? single ?? bare)
      .join(''),
    isQuoted: /^["']/.test(token),
    at: index,
  }))
}

function splitAt(words: readonly LineWord[], mark: string): LineWord[][] {
  const parts: LineWord[][] = [[]]
  for (const word of words) {
    if (!word.isQuoted && word.text === mark) parts.push([])
    else parts.at(-1)?.push(word)
  }
  return parts
}

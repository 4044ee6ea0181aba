/**
 * Splits a console line into words. Whitespace separates words, `;` separates commands, and a `|`
 * surrounded by whitespace starts a filter.
 */
import { UsageError } from '../output/outcome.ts'

export interface LineWord {
  readonly text: string
  /** Whether the word was quoted. A quoted word is always a name, never a console keyword. */
  readonly isQuoted: boolean
  /** The offset of the word in the line. */
  readonly at: number
}

export interface LineCommand {
  readonly words: readonly LineWord[]
  /** The words of each filter, without the leading `|`. */
  readonly filters: readonly (readonly LineWord[])[]
}

/** Matches one token. Quotes may start in the middle of a word, as in `reason="disk replaced"`. */
const TOKEN = /;|(?:"(?:[^"\\]|\\.)*"|'[^']*'|[^\s;"'])+/gs
const PART = /"((?:[^"\\]|\\.)*)"|'([^']*)'|([^"']+)/gs

/**
 * Splits a line into commands and their filters.
 * @throws {UsageError} If a quote is not closed.
 */
export function commandsIn(line: string): readonly LineCommand[] {
  if (isInQuotes(line)) throw new UsageError('A quote is not closed.')
  return splitAt(tokensIn(line), ';')
    .map((tokens) => {
      const [words = [], ...filters] = splitAt(tokens, '|')
      return { words, filters }
    })
    .filter(({ filters, words }) => words.length + filters.length > 0)
}

/** The command or filter that the user is typing at the end of a line. */
export interface Typed {
  /** Whether the words follow a `|`. */
  readonly isFilter: boolean
  /** The words that are already complete. */
  readonly words: readonly LineWord[]
  /** The beginning of the next word, exactly as it was typed. */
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

/**
 * Returns the words that a trailing `?` asks for help on, or undefined if the command does not end
 * in `?`.
 */
export function questionIn({ filters, words: first }: LineCommand): Typed | undefined {
  const words = filters.at(-1) ?? first
  const last = words.at(-1)
  if (last === undefined || last.isQuoted || !last.text.endsWith('?')) return undefined
  return { isFilter: filters.length > 0, words: words.slice(0, -1), part: last.text.slice(0, -1) }
}

/** Returns whether the line ends inside an open quote. */
export function isInQuotes(line: string): boolean {
  return openQuoteIn(line) >= 0
}

/** Returns the offset of an unclosed quote, or -1 if there is none. */
function openQuoteIn(line: string): number {
  return line.replace(TOKEN, (token) => ' '.repeat(token.length)).search(/["']/)
}

/** Quotes a name if necessary, so that the console reads it as one word. */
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

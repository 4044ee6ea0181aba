/**
 * Rewords TOML syntax errors for the author of the file. Only key names are quoted from the file,
 * because a value may be a secret.
 */
import { printable } from '../base/index.ts'

const NOT_A_SETTING = 'a setting is written as name = value'
const BACKSLASH =
  'a backslash begins an escape here: write the text in single quotes, or each backslash twice'
const CUT_OFF = 'the file ends in the middle of a setting: it may be truncated'
const QUOTE_MISSING = 'the closing quote of this string is missing'

/**
 * Replacement messages, selected by matching the parser's message. Any other message is passed on
 * unchanged.
 */
const REWORDED_MESSAGES: readonly (readonly [said: RegExp, shown: string])[] = [
  [/^unfinished string/, QUOTE_MISSING],
  [
    /^invalid value/,
    'this is not a valid value: put a string in straight quotes, and write true and false in lower case',
  ],
  [
    /^(?:illegal character in key|incomplete key-value|unexpected end of key|illegal empty bare key)/,
    NOT_A_SETTING,
  ],
  [/^expected comma or end of structure/, 'a comma or the closing bracket is missing'],
  [/^unfinished (?:array|table)/, 'the closing bracket is missing'],
  [
    /^each key-value declaration/,
    'unexpected text after the value: put each setting on its own line',
  ],
  [
    /^(?:unrecognised escape|invalid unicode escape|invalid non-hex character in unicode escape)/,
    BACKSLASH,
  ],
]

/**
 * Returns a readable description of a TOML syntax error at the given line and column, which both
 * start at 1.
 * @param said The parser's message.
 */
export function tomlComplaint(
  said: string,
  text: string,
  { column, line }: { readonly column: number; readonly line: number },
): string {
  const rest = (text.split(/\r\n|\n|\r/, line)[line - 1] ?? '').slice(column - 1)
  if (said.startsWith('trying to redefine')) {
    const name = NAME.exec(rest)?.[0]
    return name === undefined ? said : `"${printable(name, NAME_CHARACTERS_SHOWN)}" appears twice`
  }
  if (said.startsWith('invalid value') && textAfter(text, line, column).trim() === '')
    return CUT_OFF
  if (said.startsWith('control characters are not allowed in strings') && rest === '')
    return QUOTE_MISSING
  return REWORDED_MESSAGES.find(([pattern]) => pattern.test(said))?.[1] ?? said
}

function textAfter(text: string, line: number, column: number): string {
  return text
    .split(/\r\n|\n|\r/)
    .slice(line - 1)
    .join('\n')
    .slice(column - 1)
}

const NAME = /^[\w-]+(?:\.[\w-]+)*/
const NAME_CHARACTERS_SHOWN = 100

/**
 * Builds commands for people to paste into a POSIX shell. The names in them are untrusted, so each
 * is quoted as a single word. A name can never execute anything, be read as an option, or span
 * several lines.
 */
import { printable } from '../../base/index.ts'

/** @param name The command's argument, or the value of the option with which `command` ends. */
export function shellCommand(
  command: string,
  name: string,
  options: readonly string[] = [],
): string {
  const words = options.map(shellWord)
  const isArgument = !/ --[\w-]+$/.test(command)
  return [
    command,
    ...(isArgument && name.startsWith('-')
      ? [...words, '--', shellWord(name)]
      : [shellWord(name), ...words]),
  ].join(' ')
}

/**
 * Returns whether a command from another process runs only `mpreg` and can be printed unchanged on
 * one line.
 */
export function isPastable(command: string): boolean {
  return command.startsWith('mpreg ') && QUOTED_WORDS.test(command) && isPlain(command)
}

/**
 * Matches words that need no quoting. `=` is excluded as the first character, where a shell may
 * treat it specially.
 */
const PLAIN_WORD = /^[\w@%+:,./-][\w@%+=:,./-]*$/
const QUOTED_WORDS = /^(?:[\w@%+=:,./ -]|'[^']*'|\\'|\$'(?:[^'\\]|\\[^'])*')+$/

function shellWord(text: string): string {
  if (PLAIN_WORD.test(text)) return text
  return isPlain(text)
    ? `'${text.replaceAll("'", `'\\''`)}'`
    : `$'${Array.from(text, escaped).join('')}'`
}

function isPlain(text: string): boolean {
  return printable(text, Number.POSITIVE_INFINITY) === text
}

/**
 * Escapes a character inside `$'…'`. A quote is written in octal, because shells that do not
 * support this form would take it for the closing quote.
 */
function escaped(character: string): string {
  if (!/['\\!]/.test(character) && isPlain(character)) return character
  return Array.from(
    new TextEncoder().encode(character),
    (byte) => `\\${byte.toString(8).padStart(3, '0')}`,
  ).join('')
}

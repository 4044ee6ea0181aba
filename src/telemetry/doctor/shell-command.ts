/**
 * Commands for people to paste into a POSIX shell. Names in them come from others, so each is
 * quoted until the shell can only read it back as the one word it is: a name never runs anything,
 * never is an option, and never spreads over lines.
 */
import { printable } from '../../base/index.ts'

/**
 * @param name what the command is about: its argument, or the value of the option that `command`
 *   ends with
 */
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
 * Whether a command that another program wrote runs `mpreg` and nothing else, and stands on a line
 * as it is.
 */
export function isPastable(command: string): boolean {
  return command.startsWith('mpreg ') && QUOTED_WORDS.test(command) && isPlain(command)
}

/** Nothing in these is special to a shell, unless it stands in front. */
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
 * Within `$'…'`. A quote is written by its number: shells that do not know the form would take it
 * for the end.
 */
function escaped(character: string): string {
  if (!/['\\!]/.test(character) && isPlain(character)) return character
  return Array.from(
    new TextEncoder().encode(character),
    (byte) => `\\${byte.toString(8).padStart(3, '0')}`,
  ).join('')
}

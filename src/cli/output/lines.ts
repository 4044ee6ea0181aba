/** Text of others in lines for people: control characters and line breaks are escaped. */
import { printable as shown } from '../../base/index.ts'

/** Longest line. Errors are shorter; longer text is data. */
const LINE_CHARACTERS_MAX = 10_000

/** Any text as one line. */
export function printable(text: string): string {
  return shown(text, LINE_CHARACTERS_MAX)
}

/**
 * A text with several lines, such as a stack: all but the first are indented, so that none looks
 * like a line of this program.
 */
export function indentedLines(text: string): string[] {
  const [first = '', ...others] = text.split(/\r\n|[\r\n]/)
  return [first, ...others.map((line) => `  ${line}`)]
}

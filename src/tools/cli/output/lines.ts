/** Makes untrusted text safe to print by escaping control characters and line breaks. */
import { printable as shown } from '../../../core/base/index.ts'

/**
 * The maximum length of a printed line. Error messages are shorter than this, so any longer text is
 * data.
 */
const LINE_CHARACTERS_MAX = 10_000

/** Escapes any text so that it prints as a single line. */
export function printable(text: string): string {
  return shown(text, LINE_CHARACTERS_MAX)
}

/**
 * Splits multi-line text, such as a stack trace, and indents every line but the first, so that none
 * can be mistaken for a separate message from this command.
 */
export function indentedLines(text: string): string[] {
  const [first = '', ...others] = text.split(/\r\n|[\r\n]/)
  return [first, ...others.map((line) => `  ${line}`)]
}

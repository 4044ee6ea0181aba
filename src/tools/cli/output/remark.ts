/** Prints messages for people. On a terminal, each message starts with an emoji. */
import { printable } from './lines.ts'
import { isDecorated } from './outcome.ts'

/** Prints a result on standard output. */
export function printResult(sign: string, text: string): void {
  process.stdout.write(`${withSign(sign, text, process.stdout)}\n`)
}

/** Prints progress or a hint to standard error, so that it stays separate from results. */
export function remark(sign: string, text: string): void {
  process.stderr.write(`${withSign(sign, text, process.stderr)}\n`)
}

/** Prints lines to standard error, without an emoji. */
export function notice(...lines: readonly string[]): void {
  process.stderr.write(`${lines.map(printable).join('\n')}\n`)
}

function withSign(sign: string, text: string, stream: { readonly isTTY?: boolean }): string {
  return isDecorated(stream) ? `${sign} ${printable(text)}` : printable(text)
}

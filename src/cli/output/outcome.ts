/**
 * How a command ends: exit codes, and the output of a failure. Results go to standard output. A
 * failure takes few lines; its stack is printed only on request.
 */
import { maskCredentials } from '../../base/index.ts'
import { indentedLines, printable } from './lines.ts'

export const EXIT_OK = 0
export const EXIT_FAILURE = 1
export const EXIT_USAGE = 2

/** Printed as these lines. A line break inside a line comes from foreign text, and is escaped. */
class PrintedError extends Error {
  readonly lines: readonly string[]

  constructor(text: string | readonly string[], options?: ErrorOptions) {
    const lines = (typeof text === 'string' ? [text] : text).map(maskCredentials)
    super(lines.join('\n'), options)
    this.lines = lines
  }
}

/** A wrong command line. It prints the usage of the command; exit code 2. */
export class UsageError extends PrintedError {}

/** An expected failure. Its lines go to standard error; exit code 1. */
export class CommandFailure extends PrintedError {}

export function verboseWanted(options: { readonly verbose?: boolean }): boolean {
  return (
    options.verbose === true ||
    /^(?:1|true|yes|on|enabled|debug)$/i.test((process.env.MPREG_CLI_VERBOSE ?? '').trim())
  )
}

/** Emoji and colours appear only on a terminal, and not if the user has turned them off. */
export function isDecorated(stream: { readonly isTTY?: boolean }): boolean {
  return stream.isTTY === true && !process.env.NO_COLOR && process.env.TERM !== 'dumb'
}

export function report(error: unknown, verbose: boolean): void {
  if (error instanceof CommandFailure)
    process.stderr.write(`${error.lines.map(printable).join('\n')}\n`)
  else
    process.stdout.write(
      `${isDecorated(process.stdout) ? '❌ ' : ''}Unexpected error: ${printable(maskCredentials(firstLine(error)))}\n`,
    )
  if (!verbose || !(error instanceof Error)) return
  const { stack } =
    error instanceof CommandFailure && error.cause instanceof Error ? error.cause : error
  if (stack !== undefined)
    process.stderr.write(`${indentedLines(maskCredentials(stack)).map(printable).join('\n')}\n`)
}

/**
 * A system error without a message still has a code, for example when several connections were
 * refused.
 */
export function firstLine(error: unknown): string {
  const { code, message = String(error) } = error as { code?: unknown; message?: string }
  return (message || String(code ?? error)).split('\n', 1)[0] ?? ''
}

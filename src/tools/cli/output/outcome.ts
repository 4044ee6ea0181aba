/**
 * Exit codes and error output. Results go to standard output. A failure is reported in a few lines,
 * and its stack trace is printed only on request.
 */
import { maskCredentials } from '../../../core/base/index.ts'
import { isJsonMode } from './json-mode.ts'
import { indentedLines, printable } from './lines.ts'

export const EXIT_OK = 0
export const EXIT_FAILURE = 1
export const EXIT_USAGE = 2

/**
 * An error that is printed as the given lines. A line break within a line can only come from
 * external text, so it is escaped.
 */
class PrintedError extends Error {
  readonly lines: readonly string[]

  constructor(text: string | readonly string[], options?: ErrorOptions) {
    const lines = (typeof text === 'string' ? [text] : text).map(maskCredentials)
    super(lines.join('\n'), options)
    this.lines = lines
  }
}

/** An error in the command line. The command prints its usage and exits with code 2. */
export class UsageError extends PrintedError {}

/** An expected failure. The command prints the lines to standard error and exits with code 1. */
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
    process[isJsonMode() ? 'stderr' : 'stdout'].write(
      `${isDecorated(process.stdout) ? '❌ ' : ''}Unexpected error: ${printable(maskCredentials(firstLine(error)))}\n`,
    )
  if (!verbose || !(error instanceof Error)) return
  const { stack } =
    error instanceof CommandFailure && error.cause instanceof Error ? error.cause : error
  if (stack !== undefined)
    process.stderr.write(`${indentedLines(maskCredentials(stack)).map(printable).join('\n')}\n`)
}

/**
 * Returns the first line of an error message. It falls back to the error code, because some system
 * errors have no message, for example when several connections were refused.
 */
export function firstLine(error: unknown): string {
  const { code, message = String(error) } = error as { code?: unknown; message?: string }
  return (message || String(code ?? error)).split('\n', 1)[0] ?? ''
}

/**
 * The default log for applications that do not pass one. It writes warnings and errors to the
 * console, so that an exception in a callback is noticed.
 */
import type { LogScope } from '../env.ts'
import { describeThrown } from '../thrown.ts'
import { silentLog } from './silent-log.ts'

export const consoleLog: LogScope = {
  ...silentLog,
  warn: (message) => console.warn(`mpreg: ${message}`),
  error: report,
  critical: report,
  scope: () => consoleLog,
}

/**
 * The same log, which also writes the DEBUG and INFO lines of the components whose scope starts
 * with one of `scopes`. `mpreg` selects all. The lines go to standard error, apart from a program's
 * own output.
 */
export function consoleLogWith(scopes: readonly string[] = [], scope = ''): LogScope {
  if (scopes.length === 0) return consoleLog
  const name = `mpreg.${scope}`
  const debugOn = scopes.some(
    (one) => one !== '' && (scope.startsWith(one) || name.startsWith(one)),
  )
  const write = (message: string): void => console.error(`${name}: ${message}`)
  return {
    ...consoleLog,
    ...(debugOn && { debugOn, debug: write, info: write }),
    scope: (inner) => consoleLogWith(scopes, inner),
  }
}

function report(message: string, cause?: unknown): void {
  if (cause === undefined) console.error(`mpreg: ${message}`)
  else {
    try {
      console.error(`mpreg: ${message}:`, cause)
    } catch {
      // The console failed to format the cause, so log a safe description of it.
      console.error(`mpreg: ${message}: ${describeThrown(cause).message}`)
    }
  }
}

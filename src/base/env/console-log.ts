/**
 * The log of programs that pass none: warnings and errors go to the console, so that a callback
 * that throws is noticed.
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

function report(message: string, cause?: unknown): void {
  if (cause === undefined) console.error(`mpreg: ${message}`)
  else {
    try {
      console.error(`mpreg: ${message}:`, cause)
    } catch {
      // An object that can not be shown.
      console.error(`mpreg: ${message}: ${describeThrown(cause).message}`)
    }
  }
}

import type { LogScope } from '../../core/base/index.ts'

/** Returns the end of a log line that says where the message of its error is, if it is withheld. */
export function withheldHint(log: LogScope, command: string): string {
  return log.errors?.isStrict ? ` (for the whole error, use onError or: mpreg ${command})` : ''
}

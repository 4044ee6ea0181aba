/** A log for tests that keeps each message, prefixed with its level. */
import type { LogScope } from '../../src/core/base/index.ts'

export function logLines(): { readonly log: LogScope; readonly lines: string[] } {
  const lines: string[] = []
  const at = (level: string) => (message: string) => void lines.push(`${level} ${message}`)
  const log: LogScope = {
    debugOn: true,
    traceOn: false,
    trace: at('trace'),
    debug: at('debug'),
    info: at('info'),
    success: at('success'),
    warn: at('warn'),
    error: at('error'),
    critical: at('critical'),
    scope: () => log,
  }
  return { log, lines }
}

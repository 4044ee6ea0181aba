import type { LogScope } from '../env.ts'

const drop = (): void => {}

/**
 * A log that discards everything. It is the default for virtual environments and for library use
 * without a configured log.
 */
export const silentLog: LogScope = {
  debugOn: false,
  traceOn: false,
  trace: drop,
  debug: drop,
  info: drop,
  success: drop,
  warn: drop,
  error: drop,
  critical: drop,
  scope: () => silentLog,
}

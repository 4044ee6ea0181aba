/** The log levels and their order of severity. */
import type { LogLevel } from '../base/index.ts'
import { LOG_LEVELS } from '../wire/index.ts'

/** Severities as numbers, so that levels can be compared. */
export const severity: Readonly<Record<LogLevel, number>> = {
  TRACE: 5,
  DEBUG: 10,
  INFO: 20,
  SUCCESS: 25,
  WARNING: 30,
  ERROR: 40,
  CRITICAL: 50,
}

/** All levels in ascending order. */
export const logLevels: readonly LogLevel[] = LOG_LEVELS

/** Returns the level that `text` names, ignoring case, or `undefined` if there is none. */
export function parseLogLevel(text: string): LogLevel | undefined {
  const name = text.trim().toUpperCase()
  return logLevels.find((level) => level === name)
}

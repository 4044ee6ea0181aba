/** Passes the records of a node to the logger of its application. */
import type { LogLevel } from '../base/index.ts'
import type { LogLine } from '../wire/index.ts'

type PinoMethod = (fields: object, message: string) => unknown

/** A logger of Pino, or another whose methods take the fields and then the message. */
interface PinoLogger {
  debug: PinoMethod
  info: PinoMethod
  warn: PinoMethod
  error: PinoMethod
}

interface WinstonLogger {
  readonly transports: readonly unknown[]
  log(record: { level: string; message: string }): unknown
}

export type ApplicationLogger = PinoLogger | WinstonLogger

const LEVELS: Readonly<Record<LogLevel, keyof PinoLogger>> = {
  TRACE: 'debug',
  DEBUG: 'debug',
  INFO: 'info',
  SUCCESS: 'info',
  WARNING: 'warn',
  ERROR: 'error',
  CRITICAL: 'error',
}

export function isApplicationLogger(given: unknown): given is ApplicationLogger {
  const logger = Object(given)
  const methods = 'transports' in logger ? ['log'] : Object.values(LEVELS)
  return methods.every((name) => typeof logger[name] === 'function')
}

/** The logger adds its own time, and applies its own level. */
export function writeTo(logger: ApplicationLogger, line: LogLine & { node?: string }): void {
  const { level: own, message, timestamp: _, ...fields } = line
  const level = LEVELS[own]
  if ('transports' in logger) logger.log({ ...fields, level, message })
  else logger[level](fields, message)
}

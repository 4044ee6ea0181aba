/** Answers that are refusals, and the failure to get a port. */
import { listenAdvice, maskCredentials } from '../base/index.ts'
import { MpregError, type RefusalReason } from '../wire/index.ts'

/** Ends a request with this HTTP status. The message is what the client reads. */
export class RequestRefusal extends MpregError {
  readonly code = 'MONITOR_REQUEST_REFUSED'
  readonly status: number
  /** What would have been accepted; empty when that can not be listed. */
  readonly valid: readonly string[]
  /** Undefined: the status says all that a program needs. */
  readonly reason: RefusalReason | undefined

  constructor(
    status: number,
    message: string,
    valid: readonly string[] = [],
    reason?: RefusalReason,
  ) {
    super(maskCredentials(message))
    this.name = 'RequestRefusal'
    this.status = status
    this.valid = valid
    this.reason = reason
  }
}

/** The monitoring service could not be bound to its address. */
export class MonitorListenError extends MpregError {
  readonly code = 'MONITOR_LISTEN'

  /** @param options.port left out where the operating system was to choose */
  constructor(host: string, options: { readonly cause: unknown; readonly port?: number }) {
    const reason = options.cause instanceof Error ? options.cause.message : String(options.cause)
    const where = options.port === undefined ? host : `${host} port ${options.port}`
    const advice = listenAdvice(options.cause, { host: 'monitoring_host', port: 'monitoring_port' })
    super(`The monitoring service can not listen on ${where}: ${reason}. ${advice}`, {
      cause: options.cause,
    })
    this.name = 'MonitorListenError'
  }
}

export function isTaken(error: unknown): boolean {
  return (error as NodeJS.ErrnoException).code === 'EADDRINUSE'
}

/** The errors of the HTTP API: refused requests, and failure to bind a port. */
import { listenAdvice, maskCredentials } from '../../core/base/index.ts'
import { MpregError, type RefusalReason } from '../../core/wire/index.ts'

/** Ends a request with an HTTP error status. The message is sent to the client. */
export class RequestRefusal extends MpregError {
  readonly code = 'MONITOR_REQUEST_REFUSED'
  readonly status: number
  /** The values that would have been accepted, or empty if they cannot be listed. */
  readonly valid: readonly string[]
  /** A machine-readable reason. It is set only if the status code alone is not specific enough. */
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

/** Thrown when the monitoring service cannot bind to its address. */
export class MonitorListenError extends MpregError {
  readonly code = 'MONITOR_LISTEN'

  /** @param options.port The requested port. Omit it if the operating system was to choose one. */
  constructor(host: string, options: { readonly cause: unknown; readonly port?: number }) {
    const reason = options.cause instanceof Error ? options.cause.message : String(options.cause)
    const where = options.port === undefined ? host : `${host} port ${options.port}`
    const advice = listenAdvice(options.cause, { host: 'monitoring_host', port: 'monitoring_port' })
    super(`The monitoring service cannot listen on ${where}: ${reason}. ${advice}`, {
      cause: options.cause,
    })
    this.name = 'MonitorListenError'
  }
}

export function isTaken(error: unknown): boolean {
  return (error as NodeJS.ErrnoException).code === 'EADDRINUSE'
}

/**
 * Errors between two processes: one class per cause, each with a stable `code` and one line that
 * says what happened.
 *
 * {@link TransportError} is the root; {@link TransportConnectionError} means "no usable
 * connection", {@link TransportTimeoutError} "the deadline passed". No error of this room contains
 * a credential, a query string or a stack trace of the other side.
 */

export interface TransportErrorOptions extends ErrorOptions {
  /** Stable, for programs. */
  readonly code?: string | undefined
}

export class TransportError extends Error {
  readonly code: string

  constructor(message: string, options: TransportErrorOptions = {}) {
    super(message, options)
    this.code = options.code ?? 'TRANSPORT'
  }

  override get name(): string {
    return this.constructor.name
  }
}

/** Refused, unreachable, torn down, or not open in the first place. */
export class TransportConnectionError extends TransportError {
  constructor(message: string, options: TransportErrorOptions = {}) {
    super(message, { ...options, code: options.code ?? 'CONNECTION' })
  }
}

export class TransportTimeoutError extends TransportError {
  constructor(message: string) {
    super(message, { code: 'TIMEOUT' })
  }
}

/**
 * How far a dial came before its time was over: a stopped process still has connections accepted by
 * its kernel, a dead machine has not.
 */
export function howFar(wasAccepted: boolean): string {
  return wasAccepted ? 'it was accepted, and not answered' : 'nothing answers at that address'
}

/**
 * A message over the size limit. Thrown by `send` it leaves the connection unharmed; inbound it
 * closes the connection with 1009.
 */
export class MessageTooLargeError extends TransportError {
  readonly bytes: number
  readonly bytesMax: number

  /** @param advice what the sender can do */
  constructor(bytes: number, bytesMax: number, advice = '') {
    super(`Message too large: ${bytes} > ${bytesMax}${advice}`, { code: 'MESSAGE_TOO_LARGE' })
    this.bytes = bytes
    this.bytesMax = bytesMax
  }
}

/** A large message found the send buffer full. Nothing was sent, and the connection stays open. */
export class SendBufferFullError extends TransportError {
  constructor(bytes: number, waiting: number, bytesMax: number) {
    super(
      `No room for a message of ${bytes} bytes: ${waiting} bytes wait to be sent, limit ${bytesMax}; send fewer large messages at a time`,
      { code: 'SEND_BUFFER_FULL' },
    )
  }
}

/** An inbound stream over the size limit; the connection is closed with 1009. */
export class StreamTooLargeError extends TransportError {
  constructor(bytes: number, bytesMax: number) {
    super(`Stream too large: ${bytes} > ${bytesMax}`, { code: 'STREAM_TOO_LARGE' })
  }
}

/** The sender of an inbound stream gave up in the middle of it. The connection stays usable. */
export class StreamAbortedError extends TransportError {
  constructor() {
    super('Stream error received from sender', { code: 'STREAM_ABORTED' })
  }
}

/**
 * The other side does not read fast enough: its outbound buffer passed the limit, or it took or
 * answered nothing for too long.
 */
export class SlowConsumerError extends TransportConnectionError {
  readonly bufferedBytes: number

  constructor(bufferedBytes: number, why: string) {
    super(`Slow consumer: ${bufferedBytes} bytes waiting, ${why}`, { code: 'SLOW_CONSUMER' })
    this.bufferedBytes = bufferedBytes
  }
}

/** The bytes violate the protocol: broken framing, or a message that is not UTF-8. */
export class ProtocolViolationError extends TransportError {
  constructor(message: string) {
    super(message, { code: 'PROTOCOL_VIOLATION' })
  }
}

/**
 * The other side refused the connection: missing or wrong credentials, a forbidden origin, or no
 * room.
 */
export class AccessDeniedError extends TransportConnectionError {
  /** HTTP status of the refusal. */
  readonly status: number

  constructor(message: string, status: number) {
    super(message, { code: 'ACCESS_DENIED' })
    this.status = status
  }
}

/**
 * A certificate or key that is missing, unreadable, expired, untrusted or issued for another name.
 */
export class CertificateError extends TransportConnectionError {
  constructor(message: string, options: ErrorOptions = {}) {
    super(message, { code: 'CERTIFICATE', ...options })
  }
}

/** A URL that no transport of this process can dial or advertise. */
export class InvalidUrlError extends TransportError {
  constructor(message: string) {
    super(message, { code: 'INVALID_URL' })
  }
}

/** The first line of whatever was thrown, for messages that must stay on one line. */
export function firstLine(thrown: unknown): string {
  const text =
    thrown instanceof Error
      ? thrown.message || ((thrown as { code?: string }).code ?? thrown.name)
      : String(thrown)
  const end = text.indexOf('\n')
  return end < 0 ? text : text.slice(0, end)
}

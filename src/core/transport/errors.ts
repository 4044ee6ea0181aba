/**
 * Errors in the communication between two processes. There is one class per cause, each with a
 * stable `code` and a one-line message.
 *
 * {@link TransportError} is the base class. {@link TransportConnectionError} means that there is no
 * usable connection, and {@link TransportTimeoutError} that a deadline has passed. No error of this
 * module contains a credential, a query string or a stack trace from the remote side.
 */

export interface TransportErrorOptions extends ErrorOptions {
  /** A stable error code that applications can check. */
  readonly code?: string | undefined
}

export class TransportError extends Error {
  /** Each class states its name, because a minifier renames the classes. */
  override readonly name: string = 'TransportError'
  readonly code: string

  constructor(message: string, options: TransportErrorOptions = {}) {
    super(message, options)
    this.code = options.code ?? 'TRANSPORT'
  }
}

/** The connection was refused, was closed or was never open, or the remote side is unreachable. */
export class TransportConnectionError extends TransportError {
  override readonly name: string = 'TransportConnectionError'
  constructor(message: string, options: TransportErrorOptions = {}) {
    super(message, { ...options, code: options.code ?? 'CONNECTION' })
  }
}

export class TransportTimeoutError extends TransportError {
  override readonly name: string = 'TransportTimeoutError'
  constructor(message: string) {
    super(message, { code: 'TIMEOUT' })
  }
}

/**
 * Returns the error for a dial that timed out, which says how far it got. The kernel still accepts
 * connections for a frozen process, whereas a host that is down does not answer at all.
 */
export function dialTimeout(what: string, wasAccepted: boolean): TransportTimeoutError {
  const howFar = wasAccepted
    ? 'it was accepted, and not answered'
    : 'nothing answers at that address'
  return Object.assign(new TransportTimeoutError(`${what}: ${howFar}`), { wasAccepted })
}

/**
 * A message exceeds the size limit. If `send` throws this error, the connection stays usable. An
 * oversized inbound message closes the connection with code 1009.
 */
export class MessageTooLargeError extends TransportError {
  override readonly name: string = 'MessageTooLargeError'
  readonly bytes: number
  readonly bytesMax: number

  /** @param advice What the sender can do about it. This text is appended to the message. */
  constructor(bytes: number, bytesMax: number, advice = '') {
    super(`Message too large: ${bytes} > ${bytesMax}${advice}`, { code: 'MESSAGE_TOO_LARGE' })
    this.bytes = bytes
    this.bytesMax = bytesMax
  }
}

/** A large message found the send buffer full. Nothing was sent, and the connection stays open. */
export class SendBufferFullError extends TransportError {
  override readonly name: string = 'SendBufferFullError'
  constructor(bytes: number, waiting: number, bytesMax: number) {
    super(
      `No room for a message of ${bytes} bytes: ${waiting} bytes wait to be sent, limit ${bytesMax}; send fewer large messages at a time`,
      { code: 'SEND_BUFFER_FULL' },
    )
  }
}

/** An inbound stream exceeds the size limit. The connection is closed with code 1009. */
export class StreamTooLargeError extends TransportError {
  override readonly name: string = 'StreamTooLargeError'
  constructor(bytes: number, bytesMax: number) {
    super(`Stream too large: ${bytes} > ${bytesMax}`, { code: 'STREAM_TOO_LARGE' })
  }
}

/** The sender of an inbound stream gave up in the middle of it. The connection stays usable. */
export class StreamAbortedError extends TransportError {
  override readonly name: string = 'StreamAbortedError'
  constructor() {
    super('Stream error received from sender', { code: 'STREAM_ABORTED' })
  }
}

/**
 * The remote side does not read fast enough. Either the outbound buffer for it exceeded the limit,
 * or it neither read nor answered for too long.
 */
export class SlowConsumerError extends TransportConnectionError {
  override readonly name: string = 'SlowConsumerError'
  readonly bufferedBytes: number

  constructor(bufferedBytes: number, why: string) {
    super(`Slow consumer: ${bufferedBytes} bytes waiting, ${why}`, { code: 'SLOW_CONSUMER' })
    this.bufferedBytes = bufferedBytes
  }
}

/**
 * The received bytes violate the protocol: the framing is broken, or a message is not valid UTF-8.
 */
export class ProtocolViolationError extends TransportError {
  override readonly name: string = 'ProtocolViolationError'
  constructor(message: string) {
    super(message, { code: 'PROTOCOL_VIOLATION' })
  }
}

/**
 * The remote side refused the connection because of missing or wrong credentials, a forbidden
 * origin, or its connection limit.
 */
export class AccessDeniedError extends TransportConnectionError {
  override readonly name: string = 'AccessDeniedError'
  /** HTTP status of the refusal. */
  readonly status: number
  /** The reason that the node gave, or undefined if it gave none. */
  readonly reason: string | undefined

  constructor(message: string, status: number, reason?: string) {
    super(message, { code: 'ACCESS_DENIED' })
    this.status = status
    this.reason = reason
  }
}

/**
 * A certificate or key that is missing, unreadable, expired, untrusted or issued for another name.
 */
export class CertificateError extends TransportConnectionError {
  override readonly name: string = 'CertificateError'
  constructor(message: string, options: ErrorOptions = {}) {
    super(message, { code: 'CERTIFICATE', ...options })
  }
}

/** A URL that no transport of this process can dial or advertise. */
export class InvalidUrlError extends TransportError {
  override readonly name: string = 'InvalidUrlError'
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

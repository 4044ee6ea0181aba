/**
 * The package's error classes. There is one class per cause, each with a stable `code` and a
 * message that says what happened, what it happened to, and what to do next. The RPC error object
 * and its numeric codes are what is sent on the wire, and the classes are what code catches.
 */

import { describeThrown } from '../base/index.ts'

/** The base class of every error that this package throws deliberately. */
export abstract class MpregError extends Error {
  abstract readonly code: string
  /**
   * The W3C trace id of the call, job or run that has failed. `mpreg trace show` takes it, and the
   * log records of that work have it as `trace_id`.
   */
  declare readonly traceId?: string
}

/** An argument or option is invalid. The operation was not performed. */
export class InvalidOptionError extends MpregError {
  override readonly name = 'InvalidOptionError'
  readonly code = 'invalid_option'
}

/** A node in production was asked to hold state that its next restart would lose. */
export class NoStorageError extends MpregError {
  override readonly name = 'NoStorageError'
  readonly code = 'no_storage'

  /** @param state What the node refuses to hold, such as `a ledger`. */
  constructor(state: string) {
    super(
      `this node is in production and has no storage, so a restart would lose ${state}. Set databaseUrl (is its variable set?), or persistenceConfig.dataDir (--persistence-dir). To accept the loss, set persistenceConfig.mode to 'memory'`,
    )
  }
}

/**
 * The handler of a queue message did not finish within its timeout. The message is redelivered to
 * other consumers.
 */
export class HandlerTimeoutError extends MpregError {
  override readonly name = 'HandlerTimeoutError'
  readonly code = 'handler_timeout'

  constructor(timeoutMs: number) {
    super(`not handled within ${timeoutMs} ms, the timeoutMs of the consumer`)
  }
}

/** The `error` member of an RPC response. */
export interface RpcErrorObject {
  readonly code: number
  readonly message: string
  readonly details: unknown
  /**
   * The candidates and reasons behind a decision, if the node provides them. Readers that do not
   * know this member ignore it.
   */
  readonly explanation?: unknown
  /**
   * What the function threw, as plain data without stack traces. It is set if the function did
   * not choose this object itself, and its error has a code, a status, details or a cause.
   */
  readonly cause?: unknown
  /**
   * Set if the function has rejected with a plain object. Many clients of APIs reject with the body
   * of an error in that form, so the application's users do not get it.
   */
  readonly isPlain?: true
}

/**
 * The numeric codes of RPC errors. Two of them have more than one meaning on the wire, and the
 * message shows which is meant.
 */
export const RPC_CODES = {
  /** A `server` frame with an unknown `what`. */
  unknownServerMessage: 1000,
  commandNotFound: 1001,
  /** Handling a `server` frame failed. */
  internal: 1002,
  /** The function threw an error, the request is malformed, or a peer was refused. */
  executionFailed: 1003,
  /** The request's deadline passed, or the frame has an unknown role. */
  timedOut: 1004,
  /** The caller may not run this function. */
  forbidden: 403,
  rateLimited: 429,
  /** One of the node's bounded queues is full. The details say when to retry. */
  overloaded: 503,
  unset: -1,
} as const

/**
 * An error that is sent to the caller unchanged. A handler throws it to respond with its own code,
 * message and details. The client throws it for every error response.
 */
export class RpcError extends MpregError {
  override readonly name: string = 'RpcError'
  readonly code: string
  /** The numeric error code used on the wire. */
  readonly rpcCode: number
  readonly details: unknown
  /** Candidates and reasons, if the node explained its decision. */
  readonly explanation?: unknown
  /** @internal */
  declare readonly isPlain?: true
  readonly #wireMessage: string

  /**
   * @param message The message of the thrown error, if it should say more than the message on the
   *   wire.
   */
  constructor(
    error: { code: number; message: string; details?: unknown; explanation?: unknown },
    message: string = error.message,
  ) {
    super(message)
    this.#wireMessage = error.message
    this.rpcCode = error.code
    this.code = CODE_NAMES.get(error.code) ?? `rpc_${error.code}`
    this.details = error.details ?? null
    if (error.explanation !== undefined) this.explanation = error.explanation
    if ((error as RpcErrorObject).isPlain) this.isPlain = true
  }

  toObject(): RpcErrorObject {
    const { details, explanation, isPlain, rpcCode: code } = this
    const object = { code, message: this.#wireMessage, details, ...(isPlain && { isPlain }) }
    return explanation === undefined ? object : { ...object, explanation }
  }
}

const CODE_NAMES = new Map<number, string>([
  [RPC_CODES.unknownServerMessage, 'unknown_server_message'],
  [RPC_CODES.commandNotFound, 'command_not_found'],
  [RPC_CODES.internal, 'internal'],
  [RPC_CODES.executionFailed, 'execution_failed'],
  [RPC_CODES.timedOut, 'timed_out'],
  [RPC_CODES.forbidden, 'forbidden'],
  [RPC_CODES.rateLimited, 'rate_limited'],
  [RPC_CODES.overloaded, 'overloaded'],
])

/**
 * Thrown for a frame that is valid JSON but invalid for its role. `where` is the path of the first
 * invalid member, and `what` describes the problem, for example "is required".
 */
export class FrameError extends MpregError {
  override readonly name = 'ValidationError'
  readonly code = 'invalid_frame'
  readonly where: string
  readonly what: string

  constructor(where: string, what: string) {
    super(where === '' ? what : `${where} ${what}`)
    this.where = where
    this.what = what
  }

  /**
   * Returns the same error with `member` prepended to its path, as the enclosing value reports it.
   */
  within(member: string | number): FrameError {
    return new FrameError(this.where === '' ? String(member) : `${member}.${this.where}`, this.what)
  }
}

/**
 * Formats any thrown value as `<ErrorClass>: <text>`, which is the last line of an execution
 * error's details. The result is a single line, and the text is truncated to the maximum length of
 * an error message.
 */
export function errorLine(error: unknown): string {
  const { message, name } = describeThrown(error)
  return inOneLine(`${name}: ${message}`)
}

/** Replaces each line break, and the blanks around it, with one space. */
export function inOneLine(text: string): string {
  return text.replace(/\s+/g, (blanks) => (/[\r\n]/.test(blanks) ? ' ' : blanks))
}

/** The errors that a client reports to its caller. Every class has a stable `code`. */

import { markAnswered } from '../base/index.ts'
import type { QueueRefusalCode } from '../wire/browser.ts'
import {
  answeredError,
  CALL_INTERRUPTED,
  MpregError,
  messageWithCause,
  NODE_STOPPING,
  REPEAT_UNKNOWN,
  RETRY_AFTER_TEXT,
  RPC_CODES,
  RpcError,
  type RpcErrorObject,
} from '../wire/browser.ts'

/**
 * The connection ended while the call was in flight. Unless `mayHaveRun` is false, it is unknown
 * whether the function ran, so the caller must decide whether to retry.
 */
export class ConnectionLostError extends MpregError {
  override readonly name = 'ConnectionLostError'
  readonly code = 'connection_lost'
  /**
   * Whether the function may have run. It is false if the node shut down before it started the
   * call.
   */
  readonly mayHaveRun: boolean

  constructor(
    message: string,
    { mayHaveRun = true, ...options }: ErrorOptions & { readonly mayHaveRun?: boolean } = {},
  ) {
    super(message, options)
    this.mayHaveRun = mayHaveRun
  }
}

/**
 * The connection to a node ended after the request was sent and before its answer arrived, so the
 * function may have run. A cluster client retries the request on another node only if the caller
 * marked it as idempotent.
 */
export class ResultUnknownError extends MpregError {
  override readonly name = 'ResultUnknownError'
  readonly code = 'result_unknown'
  /** The URL of the node that received the request. */
  readonly endpoint: string

  constructor(message: string, endpoint: string, options: ErrorOptions) {
    super(message, options)
    this.endpoint = endpoint
  }
}

/** There was no connection, so nothing was sent. It is safe to retry the call. */
export class NotConnectedError extends MpregError {
  override readonly name = 'NotConnectedError'
  readonly code = 'not_connected'
}

/** No answer arrived within the caller's timeout. The node may still be running the function. */
export class RequestTimeoutError extends MpregError {
  override readonly name = 'RequestTimeoutError'
  readonly code = 'request_timeout'
}

/** The application has closed the client. */
export class ClientClosedError extends MpregError {
  override readonly name = 'ClientClosedError'
  readonly code = 'client_closed'
}

/** Too many requests are already waiting for answers. Await some of them before sending more. */
export class TooManyPendingError extends MpregError {
  override readonly name = 'TooManyPendingError'
  readonly code = 'too_many_pending'
}

/**
 * The node refused an operation, such as publishing or subscribing. The error message gives the
 * reason.
 */
export class OperationRefusedError extends MpregError {
  override readonly name = 'OperationRefusedError'
  readonly code = 'operation_refused'
  /** Why a queue refused a message, such as `queue_full`. Other refusals have no such code. */
  readonly errorCode: QueueRefusalCode | undefined
  /**
   * Whether a user's subscription or publication may succeed if it is repeated later, because
   * `canSubscribe` has failed or the user has exceeded their rate.
   */
  readonly isTemporary: boolean

  constructor(
    message?: string,
    options?: ErrorOptions & {
      readonly errorCode?: QueueRefusalCode
      readonly isTemporary?: boolean
    },
  ) {
    super(message, options)
    this.errorCode = options?.errorCode
    this.isTemporary = options?.isTemporary === true
  }
}

/**
 * A message could not be sent within a transaction, because its queue is not stored in that
 * transaction's database. Nothing was written.
 */
export class QueueNotInDatabaseError extends MpregError {
  override readonly name = 'QueueNotInDatabaseError'
  readonly code = 'queue_not_in_database'

  constructor(queue: string, why: string) {
    super(
      `queue ${queue} is not in the database of the transaction (${why}): give its nodes that database as database_url, or send without the transaction`,
    )
  }
}

/** The call was cancelled before the function returned. */
export class CallCancelledError extends MpregError {
  override readonly name = 'CallCancelledError'
  readonly code = 'call_cancelled'
}

/**
 * The reason of a message's signal when the queue has taken the message back: its visibility
 * timeout passed, an operator returned it, or the client was closed.
 */
export class DeliveryEndedError extends MpregError {
  override readonly name = 'DeliveryEndedError'
  readonly code = 'delivery_ended'
}

/**
 * Throw it, or an error of a subclass, if another attempt cannot succeed. From the work of a step,
 * it fails the step. From the handler of a consumer, it fails the job or makes the message a dead
 * letter. That happens at once, whatever the retry options say.
 */
export class NonRetryableError extends MpregError {
  override readonly name: string = 'NonRetryableError'
  readonly code = 'non_retryable'
}

/**
 * An error whose message the application's users may read. They get a fixed sentence in place of
 * any other error, except an `RpcError` with a code of your own. It ends a job, a step or the
 * answer of a chat without a retry. The caller of a function gets it as an `RpcError` with the code
 * 400.
 */
export class UserFacingError extends NonRetryableError {
  override readonly name: string = 'UserFacingError'
  /** The stored copy of an error has no class, so it is recognised by this. */
  readonly details = { isUserFacing: true }
}

/**
 * A function, a job or a run has produced a result that does not fit its contract. The result was
 * neither sent nor stored, and the job or the run is not retried.
 */
export class ResultSchemaError extends MpregError {
  override readonly name = 'ResultSchemaError'
  readonly code = 'result_mismatch'
}

/** The node does not support the `waitFor` option. The function has not run. */
export class WaitUnsupportedError extends MpregError {
  override readonly name = 'WaitUnsupportedError'
  readonly code = 'wait_unsupported'
}

/** The node sent an invalid answer. */
export class InvalidAnswerError extends MpregError {
  override readonly name = 'InvalidAnswerError'
  readonly code = 'invalid_answer'
}

/**
 * No function matches the call. If the node sent an explanation, `explanation` lists the candidates
 * and why each one did not match.
 */
export class CommandNotFoundError extends RpcError {
  override readonly name = 'CommandNotFoundError'
}

/** The node is too busy to accept the request. Retry after `retryAfterMs`. */
export class OverloadedError extends RpcError {
  override readonly name = 'OverloadedError'
  readonly retryAfterMs: number
  /**
   * Whether the node refused because it is shutting down. In that case another node would accept
   * the request.
   */
  readonly isStopping: boolean

  constructor(error: { code: number; message: string; details?: unknown }, message?: string) {
    super(error, message)
    this.isStopping = String(error.details).startsWith(NODE_STOPPING)
    this.retryAfterMs = (RETRY_AFTER_TEXT.read(String(error.details)) ?? 1) * 1000
  }
}

/** An event that a command was waiting for did not arrive in time. The command has not run. */
export class WaitForTimeoutError extends RpcError {
  override readonly name = 'WaitForTimeoutError'
  readonly waits: readonly UnmetWait[]

  constructor(
    error: { code: number; message: string; details?: unknown; explanation?: unknown },
    waits: readonly WireWait[],
  ) {
    super(error, messageWithCause({ ...error, details: error.details }))
    this.waits = waits.map(({ name, command, saw, waited_for: waitedFor }) => ({
      name,
      command,
      waitedFor,
      saw,
    }))
  }
}

export interface UnmetWait {
  /** The name that the caller gave this wait in `waitFor`. */
  readonly name: string
  readonly command: string
  /** Describes the awaited event, for example `a message on payments.17`. */
  readonly waitedFor: string
  /** Describes what arrived instead, for example `one with order 16`. */
  readonly saw: string
}

interface WireWait extends Omit<UnmetWait, 'waitedFor'> {
  readonly waited_for: string
}

/** Converts the error object of a response into an instance of the matching error class. */
export function rpcErrorOf(error: {
  code: number
  message: string
  details?: unknown
  explanation?: unknown
}): MpregError {
  if (typeof error?.code !== 'number' || typeof error.message !== 'string') {
    return new InvalidAnswerError(
      `the node answered with an error in an unknown format: ${JSON.stringify(error)}`,
    )
  }
  const object = { ...error, details: error.details }
  if (error.message === CALL_INTERRUPTED) return new ConnectionLostError(String(error.details))
  if (error.message === REPEAT_UNKNOWN)
    return new ConnectionLostError(
      'the connection was lost before the answer; the call may have run',
    )
  return markAnswered(classified(object))
}

function classified(object: RpcErrorObject): RpcError {
  if (object.code === RPC_CODES.commandNotFound)
    return new CommandNotFoundError(object, messageWithCause(object))
  const { waits } = (object.explanation ?? {}) as { readonly waits?: unknown }
  if (object.code === RPC_CODES.timedOut && Array.isArray(waits))
    return new WaitForTimeoutError(object, waits as WireWait[])
  if (object.code === RPC_CODES.overloaded)
    return new OverloadedError(object, messageWithCause(object))
  return answeredError(object)
}

/** Returns whether an error is a transient connection problem, so that a retry may succeed. */
export function isPassing(error: unknown): boolean {
  return (
    error instanceof RequestTimeoutError ||
    error instanceof ConnectionLostError ||
    error instanceof NotConnectedError
  )
}

/** Returns whether a node refused an operation for now, so that a retry may succeed. */
export function isTemporaryRefusal(error: unknown): boolean {
  return error instanceof OperationRefusedError && error.isTemporary
}

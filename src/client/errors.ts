/** Errors on the caller's side. Every class has a stable `code`. */
import { markAnswered } from '../base/index.ts'
import {
  answeredError,
  CALL_INTERRUPTED,
  MpregError,
  messageWithCause,
  NODE_STOPPING,
  REPEAT_UNKNOWN,
  RPC_CODES,
  RpcError,
  type RpcErrorObject,
} from '../wire/browser.ts'

/**
 * The connection ended while the call was under way. Whether the function ran is unknown, unless
 * `mayHaveRun` is false: repeating the call is up to the caller.
 */
export class ConnectionLostError extends MpregError {
  override readonly name = 'ConnectionLostError'
  readonly code = 'connection_lost'
  /** False: the node stopped, and had not begun the call. */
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
 * The connection to a node ended after the request was sent and before its answer came; the
 * function may have run. A cluster client repeats the request elsewhere only if the caller has
 * marked it as idempotent.
 */
export class ResultUnknownError extends MpregError {
  override readonly name = 'ResultUnknownError'
  readonly code = 'result_unknown'
  /** URL of the node that received the request. */
  readonly endpoint: string

  constructor(message: string, endpoint: string, options: ErrorOptions) {
    super(message, options)
    this.endpoint = endpoint
  }
}

/** There was no connection, so nothing was sent: repeating the call is safe. */
export class NotConnectedError extends MpregError {
  override readonly name = 'NotConnectedError'
  readonly code = 'not_connected'
}

/** No answer within the caller's time limit. The node may still be running the function. */
export class RequestTimeoutError extends MpregError {
  override readonly name = 'RequestTimeoutError'
  readonly code = 'request_timeout'
}

/** The client was closed by its owner. */
export class ClientClosedError extends MpregError {
  override readonly name = 'ClientClosedError'
  readonly code = 'client_closed'
}

/** Too many requests wait for their answers already; await some of them first. */
export class TooManyPendingError extends MpregError {
  override readonly name = 'TooManyPendingError'
  readonly code = 'too_many_pending'
}

/** The node refused to publish or to subscribe; the text says why. */
export class OperationRefusedError extends MpregError {
  override readonly name = 'OperationRefusedError'
  readonly code = 'operation_refused'
}

/**
 * A message was to be sent within a transaction, and its queue is not in the database of that
 * transaction. Nothing was written.
 */
export class QueueNotInDatabaseError extends MpregError {
  override readonly name = 'QueueNotInDatabaseError'
  readonly code = 'queue_not_in_database'

  constructor(queue: string, why: string) {
    super(
      `queue ${queue} is not in the database of the transaction (${why}): start its nodes with --persistence-mode postgres and that database, or send without the transaction`,
    )
  }
}

/** The call was ended before the function returned. */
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

/** The node can not make a call wait. Nothing has run. */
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
 * No function fits the call. `explanation` lists the candidates and what was wrong with each, when
 * the node explained itself.
 */
export class CommandNotFoundError extends RpcError {
  override readonly name = 'CommandNotFoundError'
}

/** The node is too busy; try again after `retryAfterMs`. */
export class OverloadedError extends RpcError {
  override readonly name = 'OverloadedError'
  readonly retryAfterMs: number
  /** Whether the node is about to end: another one would take the request. */
  readonly isStopping: boolean

  constructor(error: { code: number; message: string; details?: unknown }, message?: string) {
    super(error, message)
    this.isStopping = String(error.details).startsWith(NODE_STOPPING)
    this.retryAfterMs =
      Number(/retry after ([\d.]+) s/.exec(String(error.details))?.[1] ?? 1) * 1000
  }
}

/** Something that a command waited for did not come in time. The command has not run. */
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
  /** The name that the caller gave it. */
  readonly name: string
  readonly command: string
  /** `a message on payments.17` */
  readonly waitedFor: string
  /** What there was instead: `one with order 16`. */
  readonly saw: string
}

interface WireWait extends Omit<UnmetWait, 'waitedFor'> {
  readonly waited_for: string
}

/** Turns the error object of a response into the class that fits it. */
export function rpcErrorOf(error: {
  code: number
  message: string
  details?: unknown
  explanation?: unknown
}): MpregError {
  if (typeof error?.code !== 'number' || typeof error.message !== 'string') {
    return new InvalidAnswerError(
      `the node answered with an error of no known form: ${JSON.stringify(error)}`,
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

/** An error of the connection, which another attempt may not meet. */
export function isPassing(error: unknown): boolean {
  return (
    error instanceof RequestTimeoutError ||
    error instanceof ConnectionLostError ||
    error instanceof NotConnectedError
  )
}

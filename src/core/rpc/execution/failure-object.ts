/** Builds the error object with which a failed request is answered. */

import type { Clock } from '../../base/index.ts'
import {
  carriedPause,
  encodeJson,
  errorLine,
  floatText,
  isUserFacing,
  MpregError,
  messageWithCause,
  NestedCallError,
  NODE_STOPPING,
  ownFailure,
  RawJson,
  RPC_CODES,
  RpcError,
  type RpcErrorObject,
  type StoredError,
  storedError,
  USER_FACING_CODE,
} from '../../wire/index.ts'
import type { CallEnd } from '../call.ts'
import { ArgumentError } from '../functions/parameters.ts'

/**
 * Converts a thrown value into an error object. An {@link RpcError}, or any value with a numeric
 * `code` and a `message`, is passed on unchanged, and so is the message of a `UserFacingError`.
 * Everything else becomes "execution failed", with one line of details. An {@link MpregError} can
 * add an `explanation` for programs to read.
 */
export function failureObject(error: unknown, withStack: boolean): RpcErrorObject {
  const line = errorLine(error)
  let stack: unknown
  try {
    if (error instanceof Error && !(error instanceof RpcError)) {
      if (isUserFacing(error))
        return { code: USER_FACING_CODE, message: error.message, details: { isUserFacing: true } }
      stack = withStack ? error.stack : undefined
    } else if (typeof error === 'object' && error) {
      const chosen = chosenObject(error instanceof RpcError ? error.toObject() : error)
      if (chosen)
        return error instanceof RpcError && !error.isPlain ? chosen : { ...chosen, isPlain: true }
    }
  } catch {
    // A getter threw, so the thrown value cannot be inspected.
  }
  return {
    code: RPC_CODES.executionFailed,
    message: 'RPC execution failed',
    details: typeof stack === 'string' ? `${stack}\n${line}` : line,
    ...explanationOf(error),
  }
}

function chosenObject(given: Partial<RpcErrorObject>): RpcErrorObject | undefined {
  const { code, details, explanation, message } = given
  if (!Number.isInteger(code) || typeof message !== 'string') return undefined
  const answer = { code: code as number, message, details: serializable(details ?? null) }
  return explanation === undefined ? answer : { ...answer, explanation: serializable(explanation) }
}

/**
 * Adds what the function threw, if a caller can decide by more than its name. A function that
 * passes on the error of a call passes on its cause.
 * @param nowMs Unix milliseconds.
 */
export function withCause(object: RpcErrorObject, error: unknown, nowMs: number): RpcErrorObject {
  const pause = carriedPause(error, nowMs)
  if (object.code !== RPC_CODES.executionFailed)
    return Object.keys(pause).length === 0 ? object : { ...object, cause: pause }
  const stored: Record<string, unknown> = { ...plainError(storedError(error)), ...pause }
  const { message: _, name: __, ...facts } = stored
  // The node's own refusals keep the form that all implementations share.
  const isOwn = error instanceof MpregError || error instanceof ArgumentError
  if (isOwn && stored.cause === undefined && stored.code !== 'non_retryable') return object
  const cause = error instanceof RpcError ? stored.cause && { ...stored.cause, ...pause } : stored
  return Object.keys(facts).length === 0 ? object : { ...object, cause }
}

/** Returns what the executor would answer to a call that has ended in this way without it. */
export function directAnswer(
  end: CallEnd,
  withStack: boolean,
  clock: Clock,
): { readonly value: unknown } | { readonly failure: RpcErrorObject } {
  if (end.is === 'answered' || end.is === 'failedElsewhere') return end
  const error = ownFailure(end.error)
  const object = failureObject(error, withStack)
  const failure = invitesRepeat(object)
    ? failureObject(new NestedCallError({ message: messageWithCause(object) }), withStack)
    : withCause(object, error, clock.wall() * 1000)
  return { failure }
}

export function timeoutError(limitMs: number, kind: 'enhanced RPC' | 'RPC' = 'RPC'): RpcError {
  return new RpcError({
    code: RPC_CODES.timedOut,
    message: `RPC execution timed out after ${floatText(limitMs / 1000)} seconds`,
    details: `The ${kind} workflow took too long to complete`,
  })
}

/** Clients take this as it is, which keeps the code for stored errors out of the lite client. */
function plainError({
  cause,
  numericCode,
  stack: _,
  ...rest
}: StoredError): Record<string, unknown> {
  return {
    ...rest,
    ...(numericCode !== undefined && { code: numericCode }),
    ...(cause !== undefined && { cause: plainError(cause) }),
  }
}

/** The value was thrown by the application, so even `instanceof` may throw. */
function explanationOf(error: unknown): Pick<RpcErrorObject, 'explanation'> {
  try {
    const explanation = error instanceof MpregError && 'explanation' in error && error.explanation
    return explanation ? { explanation } : {}
  } catch {
    return {}
  }
}

/**
 * Whether an error object tells the caller that nothing has run, and that clients may therefore
 * send the request to another node.
 */
export function invitesRepeat({ code, details }: RpcErrorObject): boolean {
  if (code === RPC_CODES.commandNotFound) return true
  return typeof details === 'string' && details.startsWith(NODE_STOPPING)
}

/**
 * Converts error details into a form that can be sent. The error is reported even if its details
 * cannot be encoded as JSON.
 */
function serializable(value: unknown): unknown {
  if (typeof value !== 'object' || value === null)
    return typeof value === 'function' || typeof value === 'symbol' ? String(value) : value
  try {
    return new RawJson(encodeJson(value))
  } catch (error) {
    return `details left out: ${errorLine(error)}`
  }
}

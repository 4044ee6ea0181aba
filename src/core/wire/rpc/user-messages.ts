/**
 * Recognises the errors whose message an application has written for its users: a
 * `UserFacingError`, and an `RpcError` with a code of the application's choice. A copy from another
 * thread or from a job's record has no class, and libraries use the same class names, so only
 * members decide.
 */
import { RPC_CODES, type RpcErrorObject } from '../errors.ts'
import { FOREIGN_CALLER_TEXT } from '../fixed-texts.ts'
import { schemaErrorIn } from '../schema-error.ts'

/** The code with which a call is answered if its function throws a `UserFacingError`. */
export const USER_FACING_CODE = 400

/** Functions and nodes both refuse calls with these codes. */
const SHARED_CODES: readonly number[] = [
  RPC_CODES.forbidden,
  RPC_CODES.rateLimited,
  RPC_CODES.overloaded,
]
const BUILTIN_CODES: readonly number[] = Object.values(RPC_CODES)
const DETAILS_OF_NODE = /^(?:Forbidden|Overloaded)Error: /
/** A run passes on the error of a step or of a job inside an error with one of these codes. */
const WRAPPER_CODES: readonly unknown[] = ['step_failed', 'job_failed']
const WRAPPERS_MAX = 20

/** Returns whether this is a `UserFacingError`, a copy of one, or a call that has thrown one. */
export function isUserFacing(error: unknown): boolean {
  return Object(Object(error).details).isUserFacing === true
}

/** Returns the message that a user may read, given a thrown value or a stored error. */
export function messageForUsers(thrown: unknown): string | undefined {
  let error = Object(thrown)
  for (let left = WRAPPERS_MAX; left > 0 && WRAPPER_CODES.includes(error.code); left--)
    error = Object(error.cause)
  const { details, isPlain, message, rpcCode: code } = error
  // The arguments of such a call are the application's, and the issues may quote them.
  if (typeof message !== 'string' || isPlain || error.code === 'schema_mismatch') return undefined
  const isChosen = typeof code === 'number' && authorOf({ code, details, message }) === 'function'
  return isChosen || isUserFacing(error) ? message : undefined
}

/**
 * Returns who has worded an error object.
 * - `function`: the application has chosen it for its caller, or it is about the caller's
 *   arguments.
 * - `refusal`: a node has refused the request.
 * - `contract`: a message or an event does not fit its schema. The issues may quote it.
 * - `failure`: something has gone wrong, and the text may come from any library.
 */
export function authorOf(error: RpcErrorObject): 'function' | 'refusal' | 'contract' | 'failure' {
  const { code, details, isPlain, message } = error
  if (isPlain) return 'failure'
  if (SHARED_CODES.includes(code)) {
    const isOfNode =
      (typeof details === 'string' && DETAILS_OF_NODE.test(details)) ||
      message.startsWith('discovery_') ||
      FOREIGN_CALLER_TEXT.read(message) !== undefined
    return isOfNode ? 'refusal' : 'function'
  }
  if (BUILTIN_CODES.includes(code)) return 'failure'
  // The issues of a stored error are missing if they were too large, so its message decides too.
  const isOfSchema = schemaErrorIn(error) !== undefined || typeof details === 'string'
  return isOfSchema && /^invalid (?!call of ).*: payload\b/.test(message) ? 'contract' : 'function'
}

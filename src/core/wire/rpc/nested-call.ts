/**
 * Keeps the errors of a nested call apart from those of the call that made it.
 *
 * Some errors describe the call itself: no node has its function, its node is stopping, or its
 * arguments do not fit. Callers repeat the call or blame their input because of them. If a function
 * passes on such an error from a call of its own, none of that is true of the function, which has
 * run. The node then reports an ordinary failure. Errors that the inner function chose for itself,
 * such as a 404, pass through unchanged.
 */
import { isAnswered, isTransientError } from '../../base/index.ts'
import { MpregError, RPC_CODES, type RpcError } from '../errors.ts'
import { FOREIGN_CALLER_TEXT } from '../fixed-texts.ts'

/** The codes with which nodes, as opposed to functions, refuse a caller with 403 or 429. */
const REFUSED_BY_NODE = /^(?:forbidden: ForbiddenError: |discovery_)/

/** Callers see it as the cause of an "execution failed" error. */
export class NestedCallError extends MpregError {
  override readonly name = 'NestedCallError'
  readonly code = 'nested_call_failed'

  constructor(cause: { readonly message: string }) {
    super(`the call ran, and a call within it failed: ${cause.message}`, { cause })
  }
}

/** Returns the error to report for a function that threw `error`. */
export function ownFailure(error: unknown): unknown {
  return isAnswered(error) && describesCall(error as RpcError) ? new NestedCallError(error) : error
}

function describesCall(error: RpcError): boolean {
  const { code, message, rpcCode } = error
  if (rpcCode === RPC_CODES.forbidden || rpcCode === RPC_CODES.rateLimited)
    return REFUSED_BY_NODE.test(message) || FOREIGN_CALLER_TEXT.read(message) !== undefined
  return code === 'schema_mismatch' || isTransientError(error, true)
}

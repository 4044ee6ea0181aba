/**
 * When a command fails on another node, or cannot be sent there, the failure is returned as the
 * command's *value*, because the protocol has no other place for it. This file converts such a
 * value into the error that it describes.
 */
import { RPC_CODES, RpcError, type RpcErrorObject } from '../errors.ts'
import { schemaErrorIn } from '../schema-error.ts'

interface Failure {
  readonly error?: unknown
  readonly command?: unknown
  readonly error_type?: unknown
  readonly reason?: unknown
  /**
   * The error as the function's own node would have reported it. Python nodes omit these three
   * members.
   */
  readonly code?: unknown
  readonly message?: unknown
  readonly details?: unknown
  readonly cause?: unknown
  readonly isPlain?: true
}

/**
 * The start of the error details when a node refuses a request because it is shutting down. No part
 * of the request has run.
 */
export const NODE_STOPPING = 'OverloadedError: the node is stopping'

/** The prefix of errors that come from the fabric itself. */
const FABRIC = 'fabric_'
/** The maximum number of characters of a cause that an error message quotes. */
const CAUSE_CHARACTERS_MAX = 1_000

/**
 * Returns the error that a failure value describes. Returns undefined for any other value, such as
 * a result that happens to have an `error` member.
 */
export function remoteFailure(value: unknown): RpcErrorObject | undefined {
  if (typeof value !== 'object' || value === null) return undefined
  const { code, command, details, error, error_type, message, cause, isPlain } = value as Failure
  if (typeof error !== 'string') return undefined
  const isFabric =
    error.startsWith(FABRIC) && (typeof command === 'string' || error === 'fabric_rpc_failed')
  if (!isFabric && (typeof command !== 'string' || typeof error_type !== 'string')) return undefined
  // A `commandNotFound` code is not passed through. It refers to some other function that this one
  // tried to call, whereas this one was found and ran.
  if (
    Number.isInteger(code) &&
    code !== RPC_CODES.executionFailed &&
    code !== RPC_CODES.commandNotFound &&
    typeof message === 'string'
  ) {
    return { code: code as number, message, details, cause, ...(isPlain && { isPlain }) }
  }
  return { code: RPC_CODES.executionFailed, message: 'RPC execution failed', details: value, cause }
}

/**
 * Returns the class of the error that a function has thrown, whether it ran on the caller's node or
 * on another one. Returns undefined for any other error.
 */
export function thrownClassOf(error: unknown): string | undefined {
  if (!(error instanceof RpcError) || error.rpcCode !== RPC_CODES.executionFailed) return undefined
  return /^\w+(?=: )/.exec(causeIn(error.details))?.[0]
}

/**
 * Formats an error response as one line that includes its cause. The cause comes from the details
 * or, for a function that was not found, from the explanation.
 */
export function messageWithCause({ code, details, explanation, message }: RpcErrorObject): string {
  const cause = GENERAL.has(code) ? causeIn(details) : ''
  const text = !cause || cause.startsWith(message) ? cause || message : `${message}: ${cause}`
  const { summary } = (explanation ?? {}) as { readonly summary?: unknown }
  return code === RPC_CODES.commandNotFound && typeof summary === 'string'
    ? `${text}: ${cut(summary)}`
    : text
}

/**
 * The built-in codes, whose message is the same for every cause. All other codes are defined by
 * functions and have their own messages.
 */
const GENERAL: ReadonlySet<number> = new Set(Object.values(RPC_CODES))

function causeIn(details: unknown): string {
  if (typeof details === 'string') return cut(details.trimEnd().split('\n').at(-1) ?? '')
  const { command, error, error_type, reason } = (details ?? {}) as Failure
  if (typeof error !== 'string') return ''
  if (typeof error_type === 'string') return cut(`${error_type}: ${error}`)
  return cut(
    [error, reason].filter((text) => typeof text === 'string').join(', ') +
      (typeof command === 'string' ? ` (${command})` : ''),
  )
}

function cut(text: string): string {
  return text.length <= CAUSE_CHARACTERS_MAX ? text : `${text.slice(0, CAUSE_CHARACTERS_MAX)}…`
}

/** Converts an error response from another node into the error to throw locally. */
export function answeredError(object: RpcErrorObject): RpcError {
  const error = schemaErrorIn(object) ?? new RpcError(object, messageWithCause(object))
  if (object.cause) error.cause = object.cause
  return error
}

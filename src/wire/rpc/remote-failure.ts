/**
 * A command that failed on another node, or could not be sent there, has its failure as *value*:
 * the protocol has no other place for it. This file turns such a value into the error that it
 * describes.
 */
import { RPC_CODES, RpcError, type RpcErrorObject } from '../errors.ts'
import { schemaErrorIn } from '../schema-error.ts'

interface Failure {
  readonly error?: unknown
  readonly command?: unknown
  readonly error_type?: unknown
  readonly reason?: unknown
  /**
   * As the function's own node would have answered it; nodes of the Python implementation leave
   * these out.
   */
  readonly code?: unknown
  readonly message?: unknown
  readonly details?: unknown
}

/**
 * How the details begin when a node refuses a request because it is about to end: nothing has run.
 */
export const NODE_STOPPING = 'OverloadedError: the node is stopping'

/** Prefix of the fabric's own failures. */
const FABRIC = 'fabric_'
/** Longest part of a cause that a message repeats. */
const CAUSE_CHARACTERS_MAX = 1_000

/** Undefined for any other value, such as a result that happens to have a member `error`. */
export function remoteFailure(value: unknown): RpcErrorObject | undefined {
  if (typeof value !== 'object' || value === null) return undefined
  const { code, command, details, error, error_type, message } = value as Failure
  if (typeof error !== 'string') return undefined
  const isFabric =
    error.startsWith(FABRIC) && (typeof command === 'string' || error === 'fabric_rpc_failed')
  if (!isFabric && (typeof command !== 'string' || typeof error_type !== 'string')) return undefined
  // If a function misses another one, that says nothing about itself: it was found, and ran.
  if (
    Number.isInteger(code) &&
    code !== RPC_CODES.executionFailed &&
    code !== RPC_CODES.commandNotFound &&
    typeof message === 'string'
  ) {
    return { code: code as number, message, details }
  }
  return { code: RPC_CODES.executionFailed, message: 'RPC execution failed', details: value }
}

/**
 * The failure in one line: an answered error with its cause, which is in the details, or in the
 * explanation of a function that was not found.
 */
export function messageWithCause({ code, details, explanation, message }: RpcErrorObject): string {
  const cause = GENERAL.has(code) ? causeIn(details) : ''
  const text = cause.startsWith(message) || cause === '' ? cause || message : `${message}: ${cause}`
  const { summary } = (explanation ?? {}) as { readonly summary?: unknown }
  return code === RPC_CODES.commandNotFound && typeof summary === 'string'
    ? `${text}: ${cut(summary)}`
    : text
}

/**
 * Codes whose message is the same for every cause. All others belong to functions, with their own
 * messages.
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

/** The error that another node answered with, as it is thrown here. */
export function answeredError(object: RpcErrorObject): RpcError {
  return schemaErrorIn(object) ?? new RpcError(object, messageWithCause(object))
}

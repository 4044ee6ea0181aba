/** Builds the error object with which a failed request is answered. */
import {
  encodeJson,
  errorLine,
  MpregError,
  NODE_STOPPING,
  RawJson,
  RPC_CODES,
  RpcError,
  type RpcErrorObject,
} from '../../wire/index.ts'

/**
 * Converts a thrown value into an error object. An {@link RpcError}, or any value with a numeric
 * `code` and a `message`, is passed on unchanged. Everything else becomes "execution failed", with
 * one line of details. An {@link MpregError} can add an `explanation` for programs to read.
 */
export function failureObject(error: unknown, withStack: boolean): RpcErrorObject {
  const line = errorLine(error)
  let stack: unknown
  try {
    if (error instanceof Error && !(error instanceof RpcError))
      stack = withStack ? error.stack : undefined
    else if (typeof error === 'object' && error !== null) {
      const { code, details, explanation, message } =
        error instanceof RpcError ? error.toObject() : (error as Partial<RpcErrorObject>)
      if (Number.isInteger(code) && typeof message === 'string') {
        const answer = {
          code: code as number,
          message,
          details: serializable(details ?? null),
        }
        return explanation === undefined
          ? answer
          : { ...answer, explanation: serializable(explanation) }
      }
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

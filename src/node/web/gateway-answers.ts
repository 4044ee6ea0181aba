/** The answers of the gateway, and the HTTP status of each failure of a call. */
import type { ServerResponse } from 'node:http'
import { isTransientError } from '../../base/index.ts'
import { encodeJson, RPC_CODES, type RpcError } from '../../wire/index.ts'

/** Answered as `{ "error": { "code", "message", "details" } }`. */
export class GatewayError extends Error {
  override readonly name = 'GatewayError'
  readonly status: number
  readonly code: string
  readonly details: unknown

  constructor(status: number, code: string, message: string, details?: unknown) {
    super(message)
    this.status = status
    this.code = code
    this.details = details ?? undefined
  }
}

const RETRY_AFTER_SECONDS = 1

export function sendJson(response: ServerResponse, status: number, text: string): void {
  response.writeHead(status, {
    'Content-Type': 'application/json; charset=utf-8',
    'Content-Length': Buffer.byteLength(text),
    'Cache-Control': 'no-store',
    'X-Content-Type-Options': 'nosniff',
  })
  response.end(text)
}

export function sendError(response: ServerResponse, error: GatewayError): void {
  const { code, details, message, status } = error
  if (status === 401) response.setHeader('WWW-Authenticate', 'Bearer')
  if (status === 429 || status === 503) response.setHeader('Retry-After', RETRY_AFTER_SECONDS)
  sendJson(response, status, encodeJson({ error: { code, message, details } }))
}

/**
 * The caller may be anybody. It gets what a function has sent on purpose as an `RpcError`, and what
 * is wrong with its arguments, but nothing of other exceptions, or of the nodes.
 */
export function failureOfCall(fun: string, error: RpcError): GatewayError {
  const { code, rpcCode } = error
  const { details, message } = error.toObject()
  switch (rpcCode) {
    case RPC_CODES.commandNotFound:
      // If the function has missed another one, it has run, and 503 would invite a retry.
      return details === `Command not found: ${fun}`
        ? new GatewayError(503, code, `no node offers '${fun}' now`)
        : functionFailed(fun)
    case RPC_CODES.timedOut:
      return new GatewayError(504, code, `'${fun}' did not end in time`)
    case RPC_CODES.executionFailed:
    case RPC_CODES.internal:
      return failureOfExecution(fun, error)
    default: {
      const isStatus = rpcCode >= 400 && rpcCode < 600
      return new GatewayError(isStatus ? rpcCode : 422, code, message, details)
    }
  }
}

/** The protocol has one code for all of these. Only the text tells them apart. */
function failureOfExecution(fun: string, error: RpcError): GatewayError {
  const { message } = error
  const complaint = `RPC execution failed: TypeError: ${fun}()`
  if (message.startsWith(complaint))
    return new GatewayError(400, 'invalid_arguments', `${fun}()${message.slice(complaint.length)}`)
  if (isTransientError(error, false))
    return new GatewayError(502, 'bad_gateway', `the node of '${fun}' did not answer`)
  return functionFailed(fun, error.code)
}

function functionFailed(fun: string, code = 'execution_failed'): GatewayError {
  return new GatewayError(500, code, `'${fun}' failed`)
}

/** For a fault of the node or the program, which its caller has logged. */
export function internalFailure(): GatewayError {
  return new GatewayError(500, 'internal', 'the log of the node has the cause')
}

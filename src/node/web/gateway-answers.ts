/** The gateway's responses, and the mapping from call failures to HTTP statuses. */
import type { ServerResponse } from 'node:http'
import { isTransientError } from '../../base/index.ts'
import type { AccessRefused } from '../../transport/index.ts'
import { encodeJson, RPC_CODES, type RpcError } from '../../wire/index.ts'

/** An error that is sent as `{ "error": { "code", "message", "details" } }`. */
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

const REFUSALS: Record<AccessRefused['status'], readonly [code: string, advice: string]> = {
  401: ['unauthorized', 'send a token as "Authorization: Bearer <token>"'],
  403: ['forbidden', 'add the origin of the page to allowed_origins'],
  429: ['rate_limited', 'try again later'],
  503: ['unavailable', 'try again later'],
}

export function refusedAccess({ reason, status }: AccessRefused): GatewayError {
  const [code, advice] = REFUSALS[status]
  return new GatewayError(status, code, `${reason}: ${advice}`)
}

/** Begins a response of Server-Sent Events. */
export function beginEvents(response: ServerResponse): void {
  response.writeHead(200, {
    'Content-Type': 'text/event-stream; charset=utf-8',
    'Cache-Control': 'no-store, no-transform',
    'X-Accel-Buffering': 'no',
  })
  response.write(`retry: ${RETRY_AFTER_SECONDS * 1000}\n\n`)
}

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
  const isTemporary = status === 429 || status === 503
  const { headers, method } = response.req
  // An `EventSource` gives up after any other status than 200, but comes back after an empty
  // stream.
  if (isTemporary && method === 'GET' && headers.accept === 'text/event-stream') {
    beginEvents(response)
    return void response.end(`: ${code}\n\n`)
  }
  if (status === 401) response.setHeader('WWW-Authenticate', 'Bearer')
  if (isTemporary) response.setHeader('Retry-After', RETRY_AFTER_SECONDS)
  sendJson(response, status, encodeJson({ error: { code, message, details } }))
}

/**
 * The caller is untrusted. It sees an `RpcError` that a function threw on purpose, and errors in
 * its own arguments, but no details of other exceptions or of the nodes.
 */
export function failureOfCall(fun: string, error: RpcError): GatewayError {
  const { code, rpcCode } = error
  const { details, message } = error.toObject()
  switch (rpcCode) {
    case RPC_CODES.commandNotFound:
      // If the missing function is one that this function called, then this function did run, and a
      // 503 would invite a retry.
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

/** The protocol uses one code for all these failures, so only the message tells them apart. */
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

/**
 * The response for a fault in the node or the application. The code that calls this has already
 * logged the cause.
 */
export function internalFailure(): GatewayError {
  return new GatewayError(500, 'internal', 'the log of the node has the cause')
}

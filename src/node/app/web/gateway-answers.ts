/** The gateway's responses, and the mapping from call failures to HTTP statuses. */
import type { ServerResponse } from 'node:http'
import { isTransientError, printable } from '../../../core/base/index.ts'
import type { AccessRefused } from '../../../core/transport/index.ts'
import { encodeJson, type FrameError, RPC_CODES, RpcError } from '../../../core/wire/index.ts'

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
  // A node without tokens adds its own advice as a second sentence, because no token would help.
  return new GatewayError(status, code, reason.includes('. ') ? reason : `${reason}: ${advice}`)
}

/** The job of another user gets the same answer as one that does not exist. */
export function unknownJob(): GatewayError {
  return new GatewayError(404, 'job_not_found', 'there is no such job, or it is no longer kept')
}

/** Turns an `RpcError` from reading a job into an answer. Other errors stay as they are. */
export function failureOfReading(error: unknown): unknown {
  if (!(error instanceof RpcError)) return error
  return error.rpcCode === RPC_CODES.forbidden
    ? new GatewayError(403, 'forbidden', error.message)
    : new GatewayError(503, 'unavailable', 'the job cannot be read now: try again')
}

export const EVENT_HEADERS = {
  'Content-Type': 'text/event-stream; charset=utf-8',
  'Cache-Control': 'no-store, no-transform',
  'X-Accel-Buffering': 'no',
} as const
/** The beginning of each stream of Server-Sent Events. */
export const EVENTS_START = `retry: ${RETRY_AFTER_SECONDS * 1000}\n\n`

/** A whole response, for a server of either Node.js or the Fetch API. */
export interface GatewayAnswer {
  readonly status: number
  readonly headers: Readonly<Record<string, string>>
  readonly text: string
}

export function jsonAnswer(
  status: number,
  text: string,
  more: GatewayAnswer['headers'] = {},
): GatewayAnswer {
  const headers = {
    'Content-Type': 'application/json; charset=utf-8',
    'Content-Length': `${Buffer.byteLength(text)}`,
    'Cache-Control': 'no-store',
    'X-Content-Type-Options': 'nosniff',
    ...more,
  }
  return { status, headers, text }
}

export function errorAnswer(
  { code, details, message, status }: GatewayError,
  {
    accept,
    method,
  }: { readonly accept?: string | null | undefined; readonly method?: string | undefined },
): GatewayAnswer {
  const isTemporary = status === 429 || status === 503
  // An `EventSource` gives up after any other status than 200, but comes back after an empty
  // stream.
  if (isTemporary && method === 'GET' && accept === 'text/event-stream')
    return { status: 200, headers: EVENT_HEADERS, text: `${EVENTS_START}: ${code}\n\n` }
  return jsonAnswer(status, encodeJson({ error: { code, message, details } }), {
    ...(status === 401 && { 'WWW-Authenticate': 'Bearer' }),
    ...(isTemporary && { 'Retry-After': `${RETRY_AFTER_SECONDS}` }),
  })
}

export function sendJson(response: ServerResponse, status: number, text: string): void {
  send(response, jsonAnswer(status, text))
}

export function sendError(response: ServerResponse, error: GatewayError): void {
  const { headers, method } = response.req
  send(response, errorAnswer(error, { accept: headers.accept, method }))
}

function send(response: ServerResponse, { headers, status, text }: GatewayAnswer): void {
  response.writeHead(status, headers)
  response.end(text)
}

/**
 * The caller is untrusted. It sees an `RpcError` that a function threw on purpose, and errors in
 * its own arguments, but no details of other exceptions or of the nodes.
 */
export function failureOfCall(fun: string, error: RpcError, traceId: string): GatewayError {
  const { code, rpcCode } = error
  const { details, message } = error.toObject()
  switch (rpcCode) {
    case RPC_CODES.commandNotFound:
      // If the missing function is one that this function called, then this function did run, and a
      // 503 would invite a retry.
      return details === `Command not found: ${fun}`
        ? new GatewayError(503, code, `no node offers '${fun}' now`)
        : functionFailed(fun, traceId)
    case RPC_CODES.timedOut:
      return new GatewayError(504, code, `'${fun}' did not end in time`)
    case RPC_CODES.executionFailed:
    case RPC_CODES.internal:
      return failureOfExecution(fun, error, traceId)
    default: {
      const isStatus = rpcCode >= 400 && rpcCode < 600
      return new GatewayError(isStatus ? rpcCode : 422, code, message, details)
    }
  }
}

/** The protocol uses one code for all these failures, so only the message tells them apart. */
function failureOfExecution(fun: string, error: RpcError, traceId: string): GatewayError {
  const { message } = error
  const complaint = `RPC execution failed: TypeError: ${fun}()`
  if (message.startsWith(complaint))
    return new GatewayError(400, 'invalid_arguments', `${fun}()${message.slice(complaint.length)}`)
  if (isTransientError(error, false))
    return new GatewayError(502, 'bad_gateway', `the node of '${fun}' did not answer`)
  return functionFailed(fun, traceId, error.code)
}

function functionFailed(fun: string, traceId: string, code = 'execution_failed'): GatewayError {
  return new GatewayError(500, code, `'${fun}' failed (trace ${traceId})`)
}

/**
 * The response for a fault in the node or the application. The code that calls this has already
 * logged the cause.
 */
export function internalFailure(): GatewayError {
  return new GatewayError(500, 'internal', 'the log of the node has the cause')
}

export function invalidBody({ what, where }: FrameError): GatewayError {
  const member = where === '' ? 'the body' : `the member ${printable(where)} of the request`
  const part = /^cmds\.\d+\.fun$/.test(where) ? 'the name of the function' : member
  return new GatewayError(400, 'invalid_body', `${part} ${what}`)
}

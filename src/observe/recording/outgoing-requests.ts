/**
 * Observes the requests of the whole process through `node:diagnostics_channel`, and passes each
 * one to a single node. Only the host, the method, the status, an error's code and the shape of a
 * JSON answer are recorded.
 *
 * A request lasts to the end of its body, as far as response-body.ts finds that the host sets the
 * pace. WebSocket handshakes and the tunnels of proxies are not requests in this sense.
 */

import type { ClientRequest, IncomingMessage } from 'node:http'
import type { ClientHttp2Stream } from 'node:http2'
import type { Socket } from 'node:net'
import {
  activeTraceContext,
  applyPatch,
  type Cancel,
  currentScope,
  type Env,
  hostForUrl,
  isOwnRequest,
  LinkedList,
  type ListHandle,
  type PatchLog,
  sharedPatch,
  type TraceSpan,
  type WorkScope,
} from '../../core/base/index.ts'
import { NAME_CHARACTERS_MAX } from '../../core/telemetry/index.ts'
import { WAIT_FOR_SOCKET } from '../../core/wire/index.ts'
import { HeadWrites } from './edges/head-writes.ts'
import { clientSpan, endSpan, type HttpTracer, knownMethod } from './edges/http-spans.ts'
import type { InsideHosts } from './edges/inside-hosts.ts'
import { OutgoingHead, targetOf } from './edges/outgoing-head.ts'
import type { OwnEdges } from './edges/own-edges.ts'
import type { RequestOrigin } from './edges/trace-headers.ts'
import { takePhases, waitOfHost, waitOfSocket } from './http-connections.ts'
import { JsonBody } from './json-body.ts'
import { listenTo } from './listen-to.ts'
import type { RequestStep } from './request-step.ts'
import { type BodyOptions, ResponseBody } from './response-body.ts'
import { shadowMethod } from './wrap-method.ts'

/** It must be called once, without an argument if the request has succeeded. */
export type EndRequest = (failure?: string, response?: ResponseTimes) => void

/** When the headers of a response arrived and when it ended, in monotonic milliseconds. */
export interface ResponseTimes {
  readonly firstByteMs: number
  readonly endedMs: number
  /** The status, such as `HTTP 200`. */
  readonly answer: string | undefined
  /** It is set if the whole body has arrived, and is said to be JSON. */
  readonly json?: JsonBody | undefined
}

/** Stands for the failure of a request that the application has given up, for whatever reason. */
export const CANCELLED = 'cancelled'

/** Says what an open request waits for, if that is not the answer of its host. */
export type RequestWait = () => string | undefined

/** The wait of a request whose host is not behind with its body. It does not count as open. */
export const RECEIVING = 'receiving'

interface RequestRecorder {
  readonly env: Env
  readonly edges: OwnEdges
  readonly inside: InsideHosts
  readonly tracer: HttpTracer | undefined
  begin(
    host: string,
    scope: WorkScope | undefined,
    waitsFor?: RequestWait,
    method?: string,
    onStep?: (step: RequestStep) => void,
    /** Equal requests have the same text. It is only compared. */
    request?: string,
  ): EndRequest
  /** Records the failure of a request that has already been counted. */
  failedLater(host: string, caller: string | undefined, failure: string): void
}

interface UndiciRequest {
  readonly origin?: string | URL
  readonly method: string
  readonly path: string
  readonly upgrade: string | null
}

interface UndiciSending {
  readonly request: UndiciRequest
  /** The head as far as it is known before the body. */
  readonly headers: string
  readonly socket: Socket
}

interface UndiciResponse {
  readonly statusCode: number
  /** Names and values in turn. */
  readonly headers: unknown
}

interface RunningRequest extends RequestOrigin {
  readonly recorder: RequestRecorder
  /** It is undefined once the request has been settled before the end of its body. */
  end: EndRequest | undefined
  socket: Socket | undefined
  /** Over HTTP/2, the socket is shared, so only the stream shows how the body is read. */
  stream: ClientHttp2Stream | undefined
  response: IncomingMessage | undefined
  body: ResponseBody | undefined
  answer: string | undefined
  status: number | undefined
  json: JsonBody | undefined
  readonly span: TraceSpan | undefined
  /** It is set if a trace may describe the request. */
  step: RequestStep | undefined
  /** The connection that undici has begun to open for it. */
  opening: Socket | undefined
  /** Its places in the lists of these names. */
  inUnsent: ListHandle | undefined
  inFollowed: ListHandle | undefined
}

/** Other statuses below 500 concern one request, and say nothing about the service. */
const FAILURE_STATUSES: ReadonlySet<number> = new Set([401, 403, 429])
/** Other requests to one path, such as those of GraphQL, differ in their bodies. */
const BODILESS_METHODS: ReadonlySet<string> = new Set(['GET', 'HEAD', 'DELETE'])
const TIMEOUT = /time[ _]?d?[ _]?out|deadline/i
/** The errors that undici raises itself, other than for an abort. */
const UNDICI_FAILURE = /^(?:UND_ERR_(?!ABORT)|ERR_HTTP2_|HPE_)/
const LOWER_CASE_BIT = 0x20
const IDENTIFIER = /^\w{1,48}$/

/** The nodes of the process, in the order in which they started. */
let recorders: readonly RequestRecorder[] = []
const running = new WeakMap<object, RunningRequest>()
/** The requests whose body has a timer, which must not outlive their node. */
const followed = new LinkedList<RunningRequest>()

/** The described requests of undici that have neither a socket nor an opening connection. */
const unsent = new LinkedList<RunningRequest>()
/** The trace of a further request does not show how its connection was opened. */
const UNSENT_MAX = 1_000

/** The request that undici has announced last over HTTP/2. It opens the stream right after that. */
let awaitingStream: RunningRequest | undefined

/** Keeps an error of this patch from the application. */
let guarded = (work: () => void): void => work()
/** It is undefined while requests get no trace headers. */
let heads: HeadWrites | undefined

const LISTENERS = Object.entries({
  'undici:request:create': undiciBegan,
  'undici:client:sendHeaders': undiciSent,
  'http2.client.stream.created': streamCreated,
  'undici:request:headers': undiciAnswered,
  'undici:request:bodyChunkReceived': undiciReceived,
  'undici:request:trailers': ({ request }: { readonly request: object }) => end(request),
  'undici:request:error': undiciFailed,
  'http.client.request.created': httpBegan,
  'http.client.response.finish': httpAnswered,
  'http.client.request.error': httpFailed,
})

const usePatch = sharedPatch<PatchLog>('http-client', (patch, log) => {
  for (const [name, listener] of LISTENERS) listenTo<never>(patch, name, listener)
  guarded = (work) => {
    try {
      work()
    } catch (error) {
      patch.failed(error)
    }
  }
  patch.onUndo(
    applyPatch('trace-headers', log, (inner) => {
      heads = new HeadWrites(inner)
      inner.onUndo(() => {
        heads = undefined
      })
    }),
  )
})

export function watchOutgoingRequests(recorder: RequestRecorder): Cancel {
  const release = usePatch(() => recorders[0]?.env.log)
  recorders = [...recorders, recorder]
  return () => {
    recorders = recorders.filter((other) => other !== recorder)
    for (const known of followed.values().filter((one) => one.recorder === recorder)) {
      leave(followed, known.inFollowed)
      known.body?.end()
    }
    for (const known of unsent.values())
      if (known.recorder === recorder) leave(unsent, known.inUnsent)
    release()
  }
}

/** Undici does not say for which request it opens a connection, but does so in its context. */
export function undiciConnecting(host: string, socket: Socket): void {
  const scope = currentScope()
  const known = scope && unsent.values().find((one) => one.scope === scope && one.host === host)
  if (known === undefined) return
  leave(unsent, known.inUnsent)
  known.opening = socket
  known.step?.setConnection(takePhases(socket))
}

/** Describes an error without its message, which may quote a URL or the values of a statement. */
export function failureCode(error: unknown): string {
  const { cause, code = cause?.code, name } = Object(error)
  const parts = [name, code].filter((part) => typeof part === 'string' && IDENTIFIER.test(part))
  return parts.join(' ') || 'Error'
}

function undiciBegan({ request }: { readonly request: UndiciRequest }): void {
  const { method, origin, path, upgrade } = request
  if (upgrade || method === 'CONNECT') return
  const dialled = hostIn(String(origin))
  if (dialled === undefined) return
  const target = targetOf(dialled, path)
  if (isOwnRequest(target.host, target.path)) return
  const waitsFor = () => (running.get(request)?.socket ? undefined : waitOfHost(dialled))
  const known = begin(request, target.host, waitsFor)
  if (known?.step !== undefined && unsent.size < UNSENT_MAX) known.inUnsent = unsent.add(known)
}

/** Requests usually go where the one before has gone. */
let lastOrigin = ''
let lastHost: string | undefined

function hostIn(origin: string): string | undefined {
  if (origin !== lastOrigin) lastHost = /\/\/(?:[^/]*@)?([^/?#]+)/.exec(origin)?.[1]
  lastOrigin = origin
  return lastHost
}

function leave(list: LinkedList<RunningRequest>, place: ListHandle | undefined): void {
  if (place !== undefined) list.remove(place)
}

function undiciSent({ headers, request, socket }: UndiciSending): void {
  const known = running.get(request)
  awaitingStream = isHttp2(socket) ? known : undefined
  if (known === undefined) return
  known.socket = socket
  const head = new OutgoingHead(known, socket, request, headers)
  if (awaitingStream === known) heads?.expectStream(socket, head)
  else heads?.expect(socket, head)
  leave(unsent, known.inUnsent)
  // Another connection may have become free first.
  if (known.opening !== undefined && known.opening !== socket) known.step?.setConnection(undefined)
}

function streamCreated({ stream }: { readonly stream: ClientHttp2Stream }): void {
  if (awaitingStream !== undefined) awaitingStream.stream = stream
  awaitingStream = undefined
}

function isHttp2(socket: Socket & { readonly alpnProtocol?: unknown }): boolean {
  return socket.alpnProtocol === 'h2'
}

function undiciAnswered(message: { readonly request: object; readonly response: UndiciResponse }) {
  const { headers, statusCode } = message.response
  const known = running.get(message.request)
  if (known === undefined) return
  const { socket, stream } = known
  const contentType = undiciHeader(headers, 'content-type') ?? ''
  if (JsonBody.isExpected(statusCode, contentType))
    known.json = new JsonBody(undiciHeader(headers, 'content-encoding'))
  answered(message.request, statusCode, {
    contentType,
    hasLength: undiciHeader(headers, 'content-length') !== undefined,
    // While the body's reader is behind, undici pauses the stream or leaves the bytes in the
    // socket.
    hasUnread: () => stream?.isPaused() ?? (socket?.readableLength ?? 0) > 0,
    // Bun's `fetch` passes only the addresses of its socket.
    hidesReading:
      socket !== undefined && (isHttp2(socket) ? !stream : socket.bytesRead === undefined),
  })
}

function undiciReceived({ chunk, request }: { request: object; chunk: Uint8Array }): void {
  running.get(request)?.json?.add(chunk)
}

function undiciHeader(headers: unknown, name: string): string | undefined {
  if (!Array.isArray(headers)) return Object(headers)[name]?.toString()
  for (let index = 0; index < headers.length; index += 2)
    if (isName(headers[index], name)) return headers[index + 1].toString()
  return undefined
}

/** Compares without decoding the bytes, which takes a call into the runtime. */
function isName(given: string | Uint8Array, lowerCase: string): boolean {
  if (given.length !== lowerCase.length) return false
  if (typeof given === 'string') return given.toLowerCase() === lowerCase
  for (let at = 0; at < given.length; at++)
    if (((given[at] as number) | LOWER_CASE_BIT) !== lowerCase.charCodeAt(at)) return false
  return true
}

/**
 * The reason of an abort can be any value. But undici reports an abort before it closes the socket,
 * and a failure of the connection after that.
 */
function undiciFailed({ error, request }: { readonly request: object; readonly error: unknown }) {
  const socket = running.get(request)?.socket
  // Bun passes only the addresses of its socket. Its own failures have this form, and no stack.
  if (error instanceof TypeError && 'errno' in error) return failed(request, error, false)
  if (socket !== undefined && socket.destroyed === undefined) return failed(request, error, true)
  const isAborted =
    socket === undefined || socket.destroyed
      ? looksAborted(error)
      : !UNDICI_FAILURE.test(String(Object(error).code))
  failed(request, error, isAborted)
}

function httpBegan({ request }: { readonly request: ClientRequest }): void {
  if (request.hasHeader('upgrade') || request.method === 'CONNECT') return
  // Until it has a socket, a request shows its port only in this header.
  const port = /:\d+$/.exec(String(request.getHeader('host')))?.[0] ?? ''
  // A caller may have passed a whole URL as the host by mistake.
  const named = /[/@?]/.test(request.host) ? '(invalid host)' : hostForUrl(request.host) + port
  const { host, path } = targetOf(named, request.path)
  if (isOwnRequest(host, path)) return
  begin(request, host, () => (request.socket ? waitOfSocket(request.socket) : WAIT_FOR_SOCKET))
  observeEvents(request)
}

/**
 * A listener would change what other code does. For example, agentkeepalive ends a request at its
 * timeout only if nothing listens for that event.
 */
function observeEvents(request: ClientRequest): void {
  const original = request.emit
  function emit(this: ClientRequest, ...args: unknown[]): unknown {
    if (args[0] === 'close') httpClosed(request)
    else if (args[0] === 'timeout') httpTimedOut(request)
    else if (args[0] === 'socket') httpGotSocket(request, args[1] as Socket)
    return Reflect.apply(original, this, args)
  }
  Object.defineProperty(request, 'emit', { value: emit, configurable: true, writable: true })
}

function httpGotSocket(request: ClientRequest, socket: Socket): void {
  const phases = takePhases(socket)
  const known = running.get(request)
  if (known === undefined) return
  if (phases !== undefined) known.step?.setConnection(phases)
  heads?.expect(socket, new OutgoingHead(known, socket, request))
}

function httpAnswered(message: { request: ClientRequest; response: IncomingMessage }): void {
  const { request, response } = message
  const known = running.get(request)
  if (known === undefined) return
  known.socket = response.socket
  known.response = response
  const endIfComplete = () => response.complete && end(request)
  const { headers, statusCode = 0 } = response
  const contentType = headers['content-type'] ?? ''
  if (JsonBody.isExpected(statusCode, contentType)) {
    known.json = new JsonBody(headers['content-encoding'])
    observeChunks(request, response)
  }
  answered(request, statusCode, {
    contentType,
    hasLength: response.headers['content-length'] !== undefined,
    hasUnread: () => response.complete || response.readableLength > 0,
    hidesReading: response.socket?.bytesRead === undefined,
  })
  // A small body has arrived by then, although its end is reported only once it has been read.
  setImmediate(endIfComplete)
}

/** The request must end before its caller can read the answer, and fail on it. */
function observeChunks(request: ClientRequest, response: IncomingMessage): void {
  shadowMethod(response, 'push', (self, args, push) => {
    const [chunk] = args
    if (chunk instanceof Uint8Array) running.get(request)?.json?.add(chunk)
    else if (chunk === null && self.complete) guarded(() => end(request))
    return push.apply(self, args)
  })
}

function httpFailed({ error, request }: { request: ClientRequest; error: unknown }): void {
  const response = running.get(request)?.response
  if (response?.complete) return end(request)
  const isDestroyed = request.destroyed || response?.destroyed === true
  failed(request, error, request.socket ? isDestroyed : looksAborted(error))
}

/** This event only informs the application, which may or may not give the request up. */
function httpTimedOut(request: ClientRequest): void {
  process.nextTick(() => request.destroyed && failed(request, { name: 'TimeoutError' }, true))
}

/** A request closes without an error if it had no socket yet, or if its body was cut short. */
function httpClosed(request: ClientRequest): void {
  const { response, socket } = running.get(request) ?? {}
  if (response?.complete) end(request)
  else failed(request, { name: 'Error', code: 'ECONNRESET' }, socket?.readableEnded !== true)
}

/** Without a socket, only the error itself tells an abort from a failure to connect. */
function looksAborted(error: unknown): boolean {
  const { name, stack } = Object(error)
  return name === 'AbortError' || stack === undefined
}

export function isTimeout(error: unknown): boolean {
  return [error, Object(error).cause].some((one) => {
    const { code, message, name } = Object(one)
    return [one, name, code, message].some((text) => typeof text === 'string' && TIMEOUT.test(text))
  })
}

/** A request belongs to the node whose function or handler makes it, or else to the first node. */
function begin(
  request: Pick<UndiciRequest, 'method' | 'path'>,
  host: string,
  waitsFor: RequestWait,
): RunningRequest | undefined {
  const scope = currentScope()
  const site = scope?.site
  const recorder = recorders.find(({ env }) => env === site?.env) ?? recorders[0]
  if (recorder === undefined) return undefined
  const awaited: RequestWait = () => {
    if (known.body === undefined) return waitsFor()
    return known.body.isStalled ? undefined : RECEIVING
  }
  const method = knownMethod(request.method)
  const span = scope?.span && recorder.tracer?.() && clientSpan(scope.span, method, host)
  const known: RunningRequest = {
    recorder,
    host: host.slice(0, NAME_CHARACTERS_MAX),
    scope,
    caller: site?.label,
    traceKey: heads && scope?.traceKey,
    context: span?.context ?? (heads && activeTraceContext()),
    span,
    status: undefined,
    json: undefined,
    socket: undefined,
    stream: undefined,
    response: undefined,
    body: undefined,
    answer: undefined,
    step: undefined,
    opening: undefined,
    inUnsent: undefined,
    inFollowed: undefined,
    end: undefined,
  }
  const onStep = (step: RequestStep): void => {
    known.step = step
  }
  const compared = BODILESS_METHODS.has(method) ? request.path : undefined
  known.end = recorder.begin(host, scope, awaited, method, onStep, compared)
  running.set(request, known)
  return known
}

function answered(
  request: object,
  status: number,
  reading: Pick<BodyOptions, 'contentType' | 'hasLength' | 'hasUnread' | 'hidesReading'>,
): void {
  const known = running.get(request)
  if (known === undefined || status < 200 || !recorders.includes(known.recorder)) return
  known.status = status
  const answer = status === 200 ? 'HTTP 200' : `HTTP ${status}`
  if (status >= 500 || FAILURE_STATUSES.has(status)) return end(request, answer)
  const { recorder, scope, socket } = known
  const settle = (endedMs: number): void => {
    known.end?.(undefined, { firstByteMs: body.beganMs, endedMs, answer })
    known.end = undefined
    known.json = undefined
    leave(followed, known.inFollowed)
  }
  const { contentType, hasLength, hasUnread, hidesReading } = reading
  const { env } = recorder
  const options = { env, scope, socket, settle, contentType, hasLength, hasUnread, hidesReading }
  const body = new ResponseBody(options)
  known.body = body
  known.answer = answer
  leave(followed, known.inFollowed)
  known.inFollowed = followed.add(known)
}

/** @param isAborted Whether the application has ended the request, which a timeout does too. */
function failed(request: object, error: unknown, isAborted: boolean): void {
  const known = running.get(request)
  if (known === undefined) return
  const hasTimedOut = isTimeout(error)
  // The host no longer sets the pace of a settled request, so it cannot be late.
  if (hasTimedOut && known.end === undefined) end(request)
  else end(request, isAborted && !hasTimedOut ? CANCELLED : failureCode(error))
}

function end(request: object, failure?: string): void {
  const known = running.get(request)
  if (known === undefined) return
  running.delete(request)
  if (awaitingStream === known) awaitingStream = undefined
  leave(unsent, known.inUnsent)
  leave(followed, known.inFollowed)
  const { answer, body, caller, host, json, recorder, span, status } = known
  if (span !== undefined) endSpan(span, status, failure === CANCELLED ? '' : (failure ?? ''))
  if (body === undefined) return known.end?.(failure)
  const endedMs = body.end()
  const firstByteMs = body.hasLasted ? body.beganMs : endedMs
  // The host has answered, and the application does not want the rest.
  if (failure === CANCELLED) known.end?.(undefined, { firstByteMs, endedMs: firstByteMs, answer })
  else if (known.end !== undefined) known.end(failure, { firstByteMs, endedMs, answer, json })
  else if (failure !== undefined) recorder.failedLater(host, caller, failure)
}

/**
 * Observes the requests of the whole process through `node:diagnostics_channel`, and passes each
 * one to a single node. Only the host, the status and the code of an error leave this file.
 *
 * An HTTP request ends with the headers of its response, because the application decides when the
 * body is read, and may never read it. WebSocket handshakes are not requests in this sense.
 */
import { type ChannelListener, subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { ClientRequest } from 'node:http'
import {
  type Cancel,
  currentScope,
  type Env,
  hostForUrl,
  isOwnRequest,
  type WorkScope,
} from '../../base/index.ts'
import { WAIT_FOR_SOCKET } from '../../wire/index.ts'

/** It must be called once, without an argument if the request has succeeded. */
export type EndRequest = (failure?: string) => void

/** Stands for the failure of a request that the application has given up, for whatever reason. */
export const CANCELLED = 'cancelled'

/** Says what an open request waits for, if that is not the answer of its host. */
export type RequestWait = () => string | undefined

interface RequestRecorder {
  readonly env: Env
  begin(host: string, scope: WorkScope | undefined, waitsFor?: RequestWait): EndRequest
}

interface UndiciRequest {
  readonly origin?: string | URL
  readonly path: string
  readonly upgrade: string | null
}

/** Other statuses below 500 concern one request, and say nothing about the service. */
const FAILURE_STATUSES: ReadonlySet<number> = new Set([401, 403, 429])
const IDENTIFIER = /^\w{1,48}$/

/** The nodes of the process, in the order in which they started. */
let recorders: readonly RequestRecorder[] = []
const running = new WeakMap<object, EndRequest>()

const LISTENERS = Object.entries({
  'undici:request:create': undiciBegan,
  'undici:request:headers': answered,
  'undici:request:error': failed,
  'http.client.request.created': httpBegan,
  'http.client.response.finish': answered,
  'http.client.request.error': failed,
}) as [string, ChannelListener][]

export function watchOutgoingRequests(recorder: RequestRecorder): Cancel {
  if (recorders.length === 0) for (const [name, listener] of LISTENERS) subscribe(name, listener)
  recorders = [...recorders, recorder]
  return () => {
    recorders = recorders.filter((other) => other !== recorder)
    if (recorders.length === 0)
      for (const [name, listener] of LISTENERS) unsubscribe(name, listener)
  }
}

/** Describes an error without its message, which may quote a URL or the values of a statement. */
export function failureCode(error: unknown): string {
  const { cause, code = cause?.code, name } = Object(error)
  const parts = [name, code].filter((part) => typeof part === 'string' && IDENTIFIER.test(part))
  return parts.join(' ') || 'Error'
}

function undiciBegan({ request }: { readonly request: UndiciRequest }): void {
  const { origin, path, upgrade } = request
  const host = /\/\/(?:[^/]*@)?([^/?#]+)/.exec(String(origin))?.[1]
  if (host !== undefined && !upgrade && !isOwnRequest(host, path)) begin(request, host)
}

function httpBegan({ request }: { readonly request: ClientRequest }): void {
  if (request.hasHeader('upgrade') || request.method === 'CONNECT') return
  // Until it has a socket, a request shows its port only in this header.
  const port = /:\d+$/.exec(String(request.getHeader('host')))?.[0] ?? ''
  // A caller may have passed a whole URL as the host by mistake.
  const host = /[/@?]/.test(request.host) ? '(invalid host)' : hostForUrl(request.host) + port
  if (isOwnRequest(host, request.path)) return
  begin(request, host, () => (request.socket ? undefined : WAIT_FOR_SOCKET))
  // A request that is aborted before it has a socket closes without an error.
  request.once('close', () => end(request, CANCELLED))
}

function answered(message: {
  readonly request: object
  readonly response: { readonly statusCode: number }
}): void {
  const status = message.response.statusCode
  const isFailure = status >= 500 || FAILURE_STATUSES.has(status)
  if (status >= 200) end(message.request, isFailure ? `HTTP ${status}` : undefined)
}

function failed({ error, request }: { readonly request: object; readonly error: unknown }): void {
  const { cause, name } = Object(error)
  const isCancelled = name === 'AbortError' && cause?.name !== 'TimeoutError'
  end(request, isCancelled ? CANCELLED : failureCode(error))
}

/** A request belongs to the node whose function or handler makes it, or else to the first node. */
function begin(request: object, host: string, waitsFor?: RequestWait): void {
  const scope = currentScope()
  const recorder = recorders.find(({ env }) => env === scope?.site?.env) ?? recorders[0]
  if (recorder !== undefined) running.set(request, recorder.begin(host, scope, waitsFor))
}

function end(request: object, failure: string | undefined): void {
  running.get(request)?.(failure)
  running.delete(request)
}

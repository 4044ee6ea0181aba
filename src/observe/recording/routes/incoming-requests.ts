/**
 * Observes the requests to all HTTP servers of the process through `node:diagnostics_channel`, and
 * passes each one to the node that started first. Upgrades to WebSockets do not reach that channel.
 *
 * A request lasts until the application sends the first byte of its answer. The rest depends on
 * how fast the client reads, and a stream may never end. No channel reports that byte, so the
 * methods that send it are wrapped.
 */

import type { EventEmitter } from 'node:events'
import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import {
  applyPatch,
  type Cancel,
  closeScope,
  enterScope,
  isOpenTelemetryRegistered,
  isOwnTraffic,
  type LogScope,
  type Patch,
  sharedPatch,
} from '../../../core/base/index.ts'
import { withoutTicket } from '../edges/ticket.ts'
import { listenTo } from '../listen-to.ts'
import { lookForSdk } from '../spans/sdk-spans.ts'
import { ownerOf, wrapMethod } from '../wrap-method.ts'
import { NestErrors, watchLoggedErrors } from './caught-errors.ts'
import { ExpressRouters } from './express.ts'
import { watchFastify } from './fastify.ts'
import { honoError, watchHono } from './hono.ts'
import { RouteNames } from './route-names.ts'
import { type RouteRecorder, ServedRequest } from './served-request.ts'

interface RequestStart {
  readonly request: IncomingMessage
  readonly response: ServerResponse
  readonly server: Server
}

const SENDING_METHODS = ['write', 'end', 'flushHeaders'] as const
/** Further requests are not measured. Each of these holds a connection of the application. */
const REQUESTS_MAX = 100_000

/** The nodes of the process, in the order in which they started. */
let recorders: readonly RouteRecorder[] = []
const requests = new Map<IncomingMessage, ServedRequest>()

const usePatch = sharedPatch('http-server', (patch, log) => {
  const namesOfServers = new WeakMap<object, RouteNames>()
  const express = new ExpressRouters(requests, log)
  patch.onUndo(() => express.close())
  patch.onUndo(applyPatch('fastify', log, (inner) => watchFastify(inner, requests)))
  patch.onUndo(applyPatch('console-error', log, watchLoggedErrors))
  let isWrapped = false
  listenTo(patch, 'http.server.request.start', (start: RequestStart) => {
    const { server } = start
    if (isOwnTraffic(server) || requests.size >= REQUESTS_MAX) return
    // The wrappers wait for the first request, because many processes have no server.
    if (!isWrapped) {
      isWrapped = true
      wrap(patch, log, express)
    }
    let names = namesOfServers.get(server)
    if (names === undefined) {
      names = new RouteNames()
      namesOfServers.set(server, names)
      express.findFor(server)
    }
    began(start, names)
  })
})

export function watchIncomingRequests(recorder: RouteRecorder): Cancel {
  const release = usePatch(recorder.env.log.scope('server'))
  recorders = [...recorders, recorder]
  return () => {
    recorders = recorders.filter((other) => other !== recorder)
    for (const [request, served] of requests)
      if (served.recorder === recorder) forget(request, served)
    release()
  }
}

/** Returns the requests that still wait for the first byte of their answer. */
export function unansweredRequests(recorder: RouteRecorder): ServedRequest[] {
  // A pipelined request whose answer has not had its turn gets no event when its client leaves.
  for (const [request, served] of requests) {
    if (request.socket?.destroyed !== true) continue
    if (served.state === 'waiting') answered(served, undefined)
    forget(request, served)
  }
  return [...requests.values()].filter(
    (one) => one.recorder === recorder && one.state === 'waiting' && one.isOfApplication,
  )
}

function began({ request, response }: RequestStart, names: RouteNames): void {
  const [recorder] = recorders
  if (recorder === undefined) return
  lookForSdk()
  const served = new ServedRequest(recorder, names, request)
  requests.set(request, served)
  if (isOpenTelemetryRegistered()) hideFromTracer(request, served)
  listen(response, 'close', closed)
  if (!recorder.callGraph) return
  enterScope(served)
  // The events of a body come in the context of its connection.
  if (request.method !== 'GET') listen(request, 'end', bodyEnded)
}

/**
 * The application's tracer would take a parent that no collector gets for a decision to sample, and
 * would copy the ticket into all its spans and requests. It reads these headers after this channel.
 */
function hideFromTracer({ headers }: IncomingMessage, served: ServedRequest): void {
  if (served.isParentMadeUp) delete headers.traceparent
  if (typeof headers.tracestate !== 'string') return
  const own = withoutTicket(headers.tracestate)
  if (own === undefined) delete headers.tracestate
  else headers.tracestate = own
}

/** The listener must not use up the application's allowance, beyond which Node.js warns. */
function listen<T extends EventEmitter>(emitter: T, event: string, listener: (this: T) => void) {
  const max = emitter.getMaxListeners()
  if (max > 0) emitter.setMaxListeners(max + 1)
  emitter.on(event, listener)
}

function bodyEnded(this: IncomingMessage): void {
  const served = requests.get(this)
  if (served !== undefined) enterScope(served)
}

function closed(this: ServerResponse): void {
  const served = requests.get(this.req)
  if (served === undefined) return
  if (served.state === 'waiting') {
    // Only the application destroys a response with an error.
    served.error = this.errored ?? served.error
    answered(served, this.errored ? 500 : undefined)
  } else if (served.state === 'sending' && !this.writableEnded) {
    served.error ??= this.errored ?? undefined
    if (served.error !== undefined) served.recorder.brokeOff(served)
  }
  forget(this.req, served)
}

function answered(served: ServedRequest, status: number | undefined): void {
  if (served.isOfApplication) {
    served.error ??= honoError(served)
    served.recorder.answered(served, status)
  }
  const isWell =
    served.isOfApplication &&
    status !== undefined &&
    status < 500 &&
    served.outcome?.is !== 'failed'
  served.state = isWell ? 'sending' : 'over'
  // An error that the application has handled does not explain a later break.
  served.error = undefined
  served.logged = undefined
}

function forget(request: IncomingMessage, served: ServedRequest): void {
  requests.delete(request)
  closeScope(served, served.state === 'sending' && served.error === undefined)
  served.memo = undefined
}

function wrap(patch: Patch, log: LogScope, express: ExpressRouters): void {
  const nest = new NestErrors(requests, log)
  patch.onUndo(() => nest.close())
  patch.onUndo(applyPatch('hono', log, (inner) => watchHono(inner, requests, log)))
  try {
    for (const method of SENDING_METHODS) wrapSending(patch, method, nest, express)
  } catch (error) {
    // Without these methods, every request would look abandoned.
    patch.undo()
    throw error
  }
}

/**
 * `ServerResponse` inherits these methods, and another tool may wrap them in either class. A new
 * member of `ServerResponse` would change what `for…in` finds in a response.
 */
function wrapSending(
  patch: Patch,
  method: (typeof SENDING_METHODS)[number],
  nest: NestErrors,
  express: ExpressRouters,
): void {
  const { prototype } = process.getBuiltinModule('node:http').ServerResponse
  const owner = ownerOf(prototype, method)
  wrapMethod<ServerResponse>(patch, owner, method, (response, args, send) => {
    const result = send.apply(response, args)
    const served = requests.get(response.req)
    if (served?.state !== 'waiting') return result
    if (served.isOfApplication) nest.answering(response.statusCode)
    express.findIn(Reflect.get(response, 'app'))
    const { req: request, statusCode: status } = response
    if (served.isOfApplication)
      served.sending({ request, response, status, chunk: args[0], isWhole: method === 'end' })
    answered(served, status)
    return result
  })
}

/**
 * The HTTP gateway. It turns each request into a call that is made with the name and rights of the
 * request's token.
 */
import { once } from 'node:events'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { LinkedList, type LogScope, traceIdOf } from '../../../core/base/index.ts'
import { type Caller, resultIn, traceKeyOfRequest } from '../../../core/rpc/index.ts'
import { logOncePer, type OncePer } from '../../../core/telemetry/index.ts'
import { type AccessRequest, clientUsesTls, proxyPrefix } from '../../../core/transport/index.ts'
import {
  answeredError,
  decodeRpcRequest,
  encodeJson,
  FrameError,
  RpcError,
  type RpcRequest,
} from '../../../core/wire/index.ts'
import type { NodeHost } from '../../host/index.ts'
import {
  EVENT_HEADERS,
  failureOfCall,
  GatewayError,
  internalFailure,
  invalidBody,
  sendError,
  sendJson,
} from './gateway-answers.ts'
import { readArguments } from './gateway-body.ts'
import { type CorsHeaders, corsHeaders } from './gateway-cors.ts'
import { GatewayDocument } from './gateway-document.ts'
import { GatewayOutputs } from './gateway-outputs.ts'
import type { GatewayPaths, OutputAddress } from './gateway-paths.ts'
import type { HttpVisitor, HttpVisitors } from './http-visitors.ts'
import { pathOf, plainHeaders } from './intercept.ts'

const LOG_INTERVAL_MS = 60_000
const BODY_BYTES_MAX = 1024 * 1024
const CALLS_MAX = 1_000
const COMMAND = 'call'

export class Gateway {
  readonly #host: NodeHost
  readonly #visitors: HttpVisitors
  readonly #paths: GatewayPaths
  readonly #document: GatewayDocument
  readonly #outputs: GatewayOutputs
  readonly #cors: CorsHeaders
  readonly #bodyBytesMax: number
  readonly #callsMax: number
  readonly #log: LogScope
  /** Counts refused calls, and logs their number. */
  readonly #overloads: OncePer
  /** The number of calls that are currently running. */
  #calls = 0

  constructor(host: NodeHost, visitors: HttpVisitors, paths: GatewayPaths) {
    const { options } = paths
    this.#host = host
    this.#log = host.env.log.scope('server')
    this.#overloads = logOncePer({ clock: host.env.clock, intervalMs: LOG_INTERVAL_MS })
    this.#visitors = visitors
    this.#paths = paths
    this.#document = new GatewayDocument(
      host,
      paths.functions,
      options.title,
      visitors.web.credentialsRequired,
    )
    this.#outputs = new GatewayOutputs(host)
    this.#cors = corsHeaders(options)
    this.#bodyBytesMax = options.bodyBytesMax ?? BODY_BYTES_MAX
    this.#callsMax = options.callsMax ?? CALLS_MAX
  }

  /** Answers a request for one of the gateway's paths. Never rejects. */
  async handle(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const path = pathOf(request)
    try {
      await this.#answer(this.#paths.functionAt(path), request, response)
    } catch (error) {
      sendError(response, this.#failureOf(error, path))
    }
  }

  /** Ends the streams of output, which would keep their server from closing. */
  close(): void {
    this.#outputs.close()
  }

  /** @param fun The function to call, or undefined for output and for the OpenAPI document. */
  async #answer(
    fun: string | undefined,
    request: IncomingMessage,
    response: ServerResponse,
  ): Promise<void> {
    const peer = request.socket.remoteAddress ?? ''
    const asked: AccessRequest = {
      remoteAddress: this.#visitors.web.proxies?.addressOf(peer, request.headers) ?? peer,
      headers: plainHeaders(request) as AccessRequest['headers'],
      // The query string is ignored, because a token there would end up in proxy logs.
      path: '/',
      usesTls: clientUsesTls(request.socket, request.headers),
    }
    const cors = this.#visitors.originHeaders(asked, this.#cors.exposed)
    for (const [name, value] of Object.entries(cors)) response.setHeader(name, value)
    const method = fun === undefined ? 'GET' : 'POST'
    if (request.method !== method && !(method === 'GET' && request.method === 'HEAD')) {
      response.setHeader('Allow', method === 'GET' ? 'GET, HEAD, OPTIONS' : 'POST, OPTIONS')
      if (request.method !== 'OPTIONS') throw new GatewayError(405, 'wrong_method', `use ${method}`)
      response.writeHead(204, this.#cors.preflight).end()
      return
    }
    const visitor = await this.#visitors.identify(asked, request.socket.remotePort)
    const { caller } = visitor
    if (fun !== undefined) return this.#call(fun, caller, request, response)
    const job = this.#paths.outputAt(pathOf(request))
    if (job !== undefined) return this.#sendOutput(job, visitor, request, response)
    const prefix = proxyPrefix(request.headers, this.#paths.root)
    sendJson(response, 200, await this.#document.textFor(caller, prefix))
  }

  async #sendOutput(
    job: OutputAddress,
    visitor: HttpVisitor,
    request: IncomingMessage,
    response: ServerResponse,
  ): Promise<void> {
    const gone = new AbortController()
    if (response.destroyed) gone.abort()
    else response.once('close', () => gone.abort())
    const position = {
      lastEventId: request.headers['last-event-id']?.toString(),
      query: new URLSearchParams(request.url?.split('?')[1]),
    }
    const stream = await this.#outputs.open(job, visitor, position, gone.signal)
    if (stream === undefined) return void response.writeHead(204).end()
    response.writeHead(200, EVENT_HEADERS)
    try {
      for await (const text of request.method === 'HEAD' ? [] : stream.events())
        if (!response.write(text)) await once(response, 'drain', { signal: stream.ended })
    } catch {
      // The stream has ended while the reader was behind.
    } finally {
      stream.end()
      if (response.writableNeedDrain) response.destroy()
      else response.end()
    }
  }

  async #call(
    fun: string,
    caller: Caller,
    request: IncomingMessage,
    response: ServerResponse,
  ): Promise<void> {
    const call = this.#requestOf(fun, await readArguments(request, this.#bodyBytesMax), request)
    if (this.#calls >= this.#callsMax) {
      const text = `the gateway is already running ${this.#callsMax} calls, which is its callsMax`
      this.#overloads.log('calls', (more) => this.#log.warn(`call refused: ${text}${more}`))
      throw new GatewayError(503, 'overloaded', text)
    }
    this.#calls++
    try {
      const answer = await this.#execute(call, caller, response)
      if (answer !== undefined)
        sendJson(response, 200, encodeJson(resultIn(answer, COMMAND) ?? null))
    } catch (error) {
      if (!(error instanceof RpcError)) throw error
      const source = { caller }
      const shown = this.#host.users.errors.failure(error.toObject(), { request: call, source })
      throw failureOfCall(fun, answeredError(shown), traceIdOf(traceKeyOfRequest(call, source)))
    } finally {
      this.#calls--
    }
  }

  /**
   * Builds the request from the frame that a client would send, so that the same checks apply and
   * numbers keep their original text.
   * @throws {FrameError} If the frame is invalid.
   */
  #requestOf(fun: string, argumentsText: string, { headers }: IncomingMessage): RpcRequest {
    const { baggage, traceparent, tracestate } = headers
    const head = JSON.stringify({
      role: 'rpc',
      u: this.#host.env.random.ulid(),
      traceparent,
      tracestate,
      baggage,
    })
    const member = argumentsText.startsWith('[') ? 'args' : 'kwargs'
    const command = `{"name":"${COMMAND}","fun":${JSON.stringify(fun)},"${member}":${argumentsText}}`
    const frame = `${head.slice(0, -1)},"cmds":[${command}]}`
    return decodeRpcRequest(JSON.parse(frame), frame)
  }

  /**
   * Resolves with the reply in its wire format. Resolves with undefined if the caller has
   * disconnected, in which case the call's signal has been aborted.
   */
  #execute(
    request: RpcRequest,
    caller: Caller,
    response: ServerResponse,
  ): Promise<string | undefined> {
    const { executor } = this.#host
    const source = { caller, inFlight: new LinkedList<object>() }
    return new Promise((resolve) => {
      response.once('close', () => {
        executor.abandon(source)
        resolve(undefined)
      })
      executor.execute(request, source, resolve)
    })
  }

  #failureOf(error: unknown, path: string): GatewayError {
    if (error instanceof GatewayError) return error
    if (error instanceof FrameError) return invalidBody(error)
    this.#log.error(`the gateway failed at ${path}`, error)
    return internalFailure()
  }
}

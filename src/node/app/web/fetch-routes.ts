/** The routes of `createHandler`. Each request is authenticated by itself, and keeps no state. */

import type { Logins } from '../../../cluster/users/index.ts'
import { callingWork, closeScope, currentScope, unlessAborted } from '../../../core/base/index.ts'
import { resultIn } from '../../../core/rpc/index.ts'
import { type AccessRequest, clientUsesTls } from '../../../core/transport/index.ts'
import { encodeJson, FrameError } from '../../../core/wire/index.ts'
import { progressIn } from '../../../jobs/client/progress-text.ts'
import { isMessageId } from '../../../jobs/server/index.ts'
import type { JobReport } from '../../../jobs/wire/index.ts'
import type { Serving } from './attached-server.ts'
import { bodyOf, streamOf } from './fetch-bodies.ts'
import {
  EVENT_HEADERS,
  errorAnswer,
  failureOfReading,
  type GatewayAnswer,
  GatewayError,
  internalFailure,
  invalidBody,
  jsonAnswer,
  unknownJob,
} from './gateway-answers.ts'
import { corsHeaders } from './gateway-cors.ts'
import { GatewayOutputs } from './gateway-outputs.ts'
import { jobAt, type OutputAddress } from './gateway-paths.ts'
import { HttpCalls } from './http-calls.ts'
import { type HttpVisitor, HttpVisitors } from './http-visitors.ts'

export interface FetchRoutesDeps {
  readonly path: string
  readonly logins: Logins
  /** Aborts when the node has stopped. */
  readonly closing: AbortSignal
  /** Aborts when the application begins to stop. Only calls are served from then on. */
  readonly draining: AbortSignal
  /** Returns undefined unless the node is running. */
  serving(): Serving | undefined
}

/** What the routes need of a running node. */
interface Parts extends Pick<Serving, 'running'> {
  readonly visitors: HttpVisitors
  readonly calls: HttpCalls
  readonly outputs: GatewayOutputs
}

type Route =
  { readonly is: 'rpc' } | { readonly is: 'output' | 'status'; readonly job: OutputAddress }

const CORS = corsHeaders({})
/** No id of a job has a space, so no argument can be taken for this command's result. */
const COMMAND = 'read status'

export class FetchRoutes {
  readonly #deps: FetchRoutesDeps
  #parts: Parts | undefined

  constructor(deps: FetchRoutesDeps) {
    this.#deps = deps
  }

  /** Never rejects. */
  async handle(request: Request): Promise<Response> {
    leaveRoute()
    const url = new URL(request.url)
    const asked = accessRequestOf(request, url)
    const parts = this.#runningParts()
    const response = await this.#respond(request, url, asked, parts).catch((error: unknown) => {
      const { headers, method } = request
      const accept = headers.get('accept')
      return responseOf(errorAnswer(failureOf(error, request, parts), { accept, method }))
    })
    const cors = parts?.visitors.originHeaders(asked, CORS.exposed) ?? {}
    for (const [name, value] of Object.entries(cors)) response.headers.set(name, value)
    return response
  }

  async #respond(
    request: Request,
    url: URL,
    asked: AccessRequest,
    parts: Parts | undefined,
  ): Promise<Response> {
    const route = this.#routeAt(pathnameOf(request, url, this.#deps.path))
    const method = route.is === 'rpc' ? 'POST' : 'GET'
    if (request.method === 'OPTIONS')
      return new Response(null, { status: 204, headers: CORS.preflight })
    if (request.method !== method) return wrongMethod(method)
    if (parts === undefined) throw new GatewayError(503, 'unavailable', 'the node is not running')
    const gone = AbortSignal.any([request.signal, this.#deps.closing])
    const visitor = await parts.visitors.identify(asked)
    switch (route.is) {
      case 'rpc': {
        const body = bodyOf(request, parts.running.host.settings.clientMessageBytesMax)
        const answer = await parts.calls.execute(await unlessAborted(body, gone), visitor, gone)
        return responseOf(jsonAnswer(200, answer))
      }
      case 'status':
        return responseOf(jsonAnswer(200, await statusOf(parts, route.job, visitor, gone)))
      case 'output': {
        const position = {
          lastEventId: request.headers.get('last-event-id'),
          query: url.searchParams,
        }
        const ended = AbortSignal.any([request.signal, this.#deps.draining])
        const stream = await parts.outputs.open(route.job, visitor, position, ended)
        if (stream === undefined) return new Response(null, { status: 204 })
        return new Response(streamOf(stream, ended), { headers: EVENT_HEADERS })
      }
    }
  }

  /** @throws {GatewayError} With status 404 if the path is none of the handler's. */
  #routeAt(pathname: string): Route {
    const { path } = this.#deps
    if (pathname === `${path}/rpc`) return { is: 'rpc' }
    for (const is of ['status', 'output'] as const) {
      const job = jobAt(pathname, `${path}/${is}/`)
      if (job !== undefined) return { is, job }
    }
    throw new GatewayError(
      404,
      'not_found',
      `the routes are ${path}/rpc, ${path}/status/QUEUE/ID and ${path}/output/QUEUE/ID. If the handler is below another path, set its option path`,
    )
  }

  #runningParts(): Parts | undefined {
    const serving = this.#deps.serving()
    if (serving === undefined) return undefined
    const { access, running } = serving
    this.#parts ??= {
      running,
      visitors: new HttpVisitors(running.host, access, this.#deps.logins),
      calls: new HttpCalls(running, this.#deps.draining),
      outputs: new GatewayOutputs(running.host),
    }
    return this.#parts
  }
}

/**
 * Returns the request's path as if Next.js had no `basePath` and no `trailingSlash`. The URL and
 * `path` may each have the `basePath` or lack it. Any other prefix is refused, because it could
 * lead a request around the application's middleware.
 */
function pathnameOf(request: Request, url: URL, path: string): string {
  if (!('nextUrl' in request)) return url.pathname
  const pathname = url.pathname.replace(/\/$/, '')
  const tails = Array.from(path.matchAll(/\//g), ({ index }) => path.slice(index))
  const whole = `${Object(request.nextUrl).basePath ?? ''}${path}`
  const start = [whole, ...tails].find((one) => pathname.startsWith(`${one}/`))
  return start === undefined ? pathname : path + pathname.slice(start.length)
}

/** RFC 9110, section 15.5.6, requires the header `Allow`. */
function wrongMethod(allowed: string): Response {
  const error = new GatewayError(405, 'wrong_method', `use ${allowed}`)
  const response = responseOf(errorAnswer(error, {}))
  response.headers.set('Allow', `${allowed}, OPTIONS`)
  return response
}

/** Long polls and streams would look like a route of the application that hangs. */
function leaveRoute(): void {
  const scope = currentScope()
  if (scope?.site && callingWork(scope.site.label).kind === 'route') closeScope(scope)
}

/** The Fetch API does not say who has sent a request, and any client can forge the headers. */
function accessRequestOf(request: Request, url: URL): AccessRequest {
  const headers = { host: url.host, ...Object.fromEntries(request.headers) }
  const usesTls = clientUsesTls({ encrypted: url.protocol === 'https:' }, headers)
  // The query string is ignored, because a token there would end up in proxy logs.
  return { remoteAddress: '', headers, path: '/', usesTls }
}

async function statusOf(
  { calls }: Parts,
  { id, queue }: OutputAddress,
  visitor: HttpVisitor,
  gone: AbortSignal,
): Promise<string> {
  if (queue === '' || !isMessageId(id)) throw unknownJob()
  const command = {
    name: COMMAND,
    fun: 'queue_job_status',
    kwargs: { queue_name: queue, job_ids: [id] },
  }
  const answer = await calls.execute(calls.frameOf(command), visitor, gone)
  try {
    const [report] = resultIn(answer, COMMAND) as [JobReport<unknown>]
    const { attempts, error, progress, result, state } = report
    if (state === 'unknown') throw unknownJob()
    const [latest = null] = progress.slice(-1).map(progressIn)
    return encodeJson({ state, attempts, progress: latest, result, error })
  } catch (error) {
    throw failureOfReading(error)
  }
}

function failureOf(error: unknown, request: Request, parts: Parts | undefined): GatewayError {
  if (error instanceof GatewayError) return error
  if (error instanceof FrameError) return invalidBody(error)
  if (request.signal.aborted || Object(error).name === 'AbortError')
    return new GatewayError(503, 'unavailable', 'the request was ended: try again')
  parts?.running.host.env.log.scope('server').error('a route handler failed', error)
  return internalFailure()
}

function responseOf({ headers, status, text }: GatewayAnswer): Response {
  return new Response(text, { status, headers })
}

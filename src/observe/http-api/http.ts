/**
 * The HTTP conventions that apply to every path: headers, CORS, methods, errors, limits and timing.
 *
 * Response bodies are serialized by a single `JSON.stringify`, in field order. Each route validates
 * its own parameter values, and its errors say which values would have been valid.
 */
import type { FastifyError, FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import { type Clock, Histogram, type LogScope, maskCredentials } from '../../core/base/index.ts'
import { logOncePer, nearestName } from '../../core/telemetry/index.ts'
import { proxyPrefix, type TrustedProxies } from '../../core/transport/index.ts'
import type { MonitoringError } from '../../core/wire/index.ts'
import type { Access } from './access.ts'
import { RequestRefusal } from './errors.ts'
import type { RequestHolders } from './holders.ts'
import { fastifyPath } from './openapi.ts'
import {
  JSON_TYPE,
  type MonitorRequest,
  type MonitorRoute,
  StreamAnswer,
  TextAnswer,
} from './route.ts'

export interface HttpDeps {
  readonly clock: Clock
  readonly log: LogScope
  readonly access: Access
  readonly holders: RequestHolders
  readonly proxies: TrustedProxies
  readonly routes: readonly MonitorRoute[]
  /** Receives the response times in milliseconds, by route pattern. */
  readonly requests: Map<string, Histogram>
  readonly cors: boolean
}

/**
 * The maximum size of a request body. Bodies are small: they only name an alert or a few log
 * scopes.
 */
export const BODY_BYTES_MAX = 64 * 1024
/** A route that keeps failing is logged only once per this interval, however often it is polled. */
const FAILURE_LOG_INTERVAL_MS = 60_000
/** The name under which response times are recorded for unknown paths. */
const UNMATCHED = 'unmatched'

export function serveRoutes(app: FastifyInstance, deps: HttpDeps): void {
  const { access, clock, holders, log, proxies, requests, routes } = deps
  const common = commonHeaders(deps)
  const failures = logOncePer({ clock, intervalMs: FAILURE_LOG_INTERVAL_MS })
  const startedMs = new WeakMap<FastifyRequest, number>()
  const otherMethods = new OtherMethods(routes)

  takeJson(app)

  app.addHook('onRequest', async (request, reply) => {
    startedMs.set(request, clock.monotonic())
    reply.headers(common)
    const { authorization, host, origin } = request.headers
    const { isHarmless, needsToken } = request.routeOptions.config as Pick<
      MonitorRoute,
      'isHarmless' | 'needsToken'
    >
    access.admit({
      method: request.method,
      path: pathOf(request),
      host,
      isProxied: proxies.visitorOf(request.socket, request.headers).isProxied,
      authorization,
      hasApiKey: 'x-api-key' in request.headers,
      holder: await holders.lookUp(request),
      origin,
      needsToken: needsToken === true,
      isHarmless: isHarmless === true,
    })
    // Answer unsupported methods here, before the body is read, because the body is not needed.
    return request.is404 && otherMethods.answer(request, reply) ? reply : undefined
  })
  app.addHook('onSend', (request, reply, payload, done) => {
    const elapsedMs = clock.monotonic() - (startedMs.get(request) ?? clock.monotonic())
    // Never report 0, even if the clock has not advanced, because clients take 0 to mean "not
    // measured".
    reply.header('X-Response-Time-Ms', String(Math.max(elapsedMs, 0.001)))
    const pattern = patternOf(request) ?? otherMethods.patternOf(request) ?? UNMATCHED
    recordDuration(requests, pattern, elapsedMs)
    if (log.debugOn)
      log.debug(
        `${request.method} ${pathOf(request)} ${reply.statusCode} ms=${elapsedMs.toFixed(2)} from=${request.ip}`,
      )
    done(null, payload)
  })

  app.setErrorHandler((error: FastifyError | Error, request, reply) => {
    const refusal = asRefusal(error)
    if (refusal.status >= 500 && refusal !== error) {
      failures.log(patternOf(request) ?? UNMATCHED, (more) =>
        log.error(`${request.method} ${pathOf(request)} failed${more}`, error),
      )
    }
    return refuse(reply, refusal)
  })
  const paths = [...new Set(routes.map(({ path }) => path))]
  app.setNotFoundHandler((request) => {
    throw unknownPath(pathOf(request), paths)
  })

  for (const route of routes) addRoute(app, route, deps)
}

/** Parses every request body as JSON, regardless of its content type. */
export function takeJson(app: FastifyInstance): void {
  app.removeAllContentTypeParsers()
  app.addContentTypeParser('*', { parseAs: 'string' }, (_request, text, done) => {
    try {
      done(null, JSON.parse(text.toString()))
    } catch (cause) {
      done(new RequestRefusal(400, `the body is not JSON: ${(cause as Error).message}`))
    }
  })
}

/**
 * Creates the handler for requests that Fastify rejects before any hook runs, such as a URL that
 * cannot be decoded.
 */
export function refuseEarly(
  deps: Pick<HttpDeps, 'access' | 'cors'>,
): (error: Error, request: FastifyRequest, reply: FastifyReply) => void {
  return (error, _request, reply) =>
    void refuse(reply.headers(commonHeaders(deps)), asRefusal(error))
}

function addRoute(
  app: FastifyInstance,
  route: MonitorRoute,
  { access, holders, proxies }: Pick<HttpDeps, 'access' | 'holders' | 'proxies'>,
): void {
  const authorOf = (request: FastifyRequest): MonitorRequest['by'] => {
    const { authorization, host } = request.headers
    const { address, isProxied } = proxies.visitorOf(request.socket, request.headers)
    const holder = holders.of(request)
    return { actor: access.nameOf({ authorization, holder, host, isProxied }), address }
  }
  app.route({
    method: route.method,
    url: fastifyPath(route.path),
    config: {
      pattern: route.path,
      needsToken: route.needsToken === true,
      isHarmless: route.isHarmless === true,
    },
    async handler(request, reply) {
      const asked = asMonitorRequest(request, reply, () => authorOf(request))
      if (route.takesAnyQuery !== true) refuseUnknownParameters(route, Object.keys(asked.query))
      const answer = await route.reply(asked)
      if (answer instanceof StreamAnswer) return reply.type(answer.contentType).send(answer.stream)
      if (answer instanceof TextAnswer)
        return reply.code(answer.status).type(answer.contentType).send(maskCredentials(answer.text))
      return reply.type(JSON_TYPE).send(maskCredentials(JSON.stringify(answer)))
    },
  })
}

/**
 * Handles requests that use an unsupported method on a known path. OPTIONS lists the allowed
 * methods, and any other method gets a 405. Registering a route for each such combination would
 * slow node startup more than all the real routes do.
 */
export class OtherMethods {
  /** The supported methods by path pattern. */
  readonly #methods = new Map<string, readonly string[]>()

  constructor(routes: readonly { readonly method: string; readonly path: string }[]) {
    for (const { method, path } of routes)
      this.#methods.set(path, [...(this.#methods.get(path) ?? []), method])
  }

  /**
   * Answers an OPTIONS request for a known path, and refuses other unsupported methods.
   * @returns False if the request was not handled, because the path is unknown or the method is
   *   supported.
   * @throws {RequestRefusal} With status 405 if the path does not support the method.
   */
  answer(request: FastifyRequest, reply: FastifyReply): boolean {
    const pattern = this.patternOf(request)
    if (pattern === undefined) return false
    const own = this.#methods.get(pattern) ?? []
    const valid = own.includes('GET') ? [...own, 'HEAD'] : own
    if (valid.includes(request.method)) return false
    reply.header('Allow', [...valid, 'OPTIONS'].join(', '))
    if (request.method !== 'OPTIONS')
      throw new RequestRefusal(
        405,
        `${request.method} is not allowed on ${pattern}; use ${valid.join(' or ')}`,
        valid,
      )
    reply.code(204).send()
    return true
  }

  /** Returns the known path pattern that fits a request that no route has handled. */
  patternOf(request: FastifyRequest): string | undefined {
    const path = pathOf(request)
    if (this.#methods.has(path)) return path
    const segments = path.split('/')
    const isLike = (pattern: string) => {
      const wanted = pattern.split('/')
      return (
        wanted.length === segments.length &&
        wanted.every((want, i) => want === segments[i] || (want.startsWith('{') && segments[i]))
      )
    }
    return [...this.#methods.keys()].find(isLike)
  }
}

function commonHeaders({
  access,
  cors,
}: Pick<HttpDeps, 'access' | 'cors'>): Record<string, string> {
  const own = { 'X-Monitoring-System': 'MPREG-Federation-Monitor' }
  if (!cors) return own
  return {
    ...own,
    'Access-Control-Allow-Origin': '*',
    'Access-Control-Allow-Methods': 'GET, POST, OPTIONS',
    'Access-Control-Allow-Headers': access.usesToken
      ? 'Content-Type, Authorization'
      : 'Content-Type',
  }
}

function refuse(reply: FastifyReply, { message, status, valid }: RequestRefusal): FastifyReply {
  if (status === 401) reply.header('WWW-Authenticate', 'Bearer')
  const body: MonitoringError = {
    status: 'error',
    message,
    ...(valid.length > 0 && { valid: [...valid] }),
  }
  return reply.code(status).type(JSON_TYPE).send(JSON.stringify(body))
}

export function asRefusal(error: Error): RequestRefusal {
  if (error instanceof RequestRefusal) return error
  const { code, statusCode = 500 } = error as Partial<FastifyError>
  if (code === 'FST_ERR_CTP_BODY_TOO_LARGE')
    return new RequestRefusal(413, `the body is larger than ${BODY_BYTES_MAX} bytes`)
  return new RequestRefusal(statusCode >= 400 && statusCode < 600 ? statusCode : 500, error.message)
}

function unknownPath(path: string, known: readonly string[]): RequestRefusal {
  const nearest = nearestName(path, known)
  return new RequestRefusal(
    404,
    `no path ${path}${nearest === undefined ? '' : `; did you mean ${nearest}?`} GET /endpoints lists all paths`,
    known,
  )
}

/**
 * Refuses unknown query parameters. If they were ignored, the caller would assume that they had
 * taken effect.
 * @throws {RequestRefusal} With status 400.
 */
export function refuseUnknownParameters(
  { path, query = {} }: Pick<MonitorRoute, 'path' | 'query'>,
  given: readonly string[],
): void {
  const known = Object.keys(query)
  const unknown = given.find((name) => !known.includes(name))
  if (unknown === undefined) return
  const nearest = nearestName(unknown, known)
  const guess = nearest === undefined ? ';' : `; did you mean ${JSON.stringify(nearest)}?`
  const takes = known.length === 0 ? 'none' : known.join(', ')
  throw new RequestRefusal(
    400,
    `unknown parameter ${JSON.stringify(unknown)}${guess} ${path} takes ${takes}`,
    known,
  )
}

export function recordDuration(
  requests: Map<string, Histogram>,
  pattern: string,
  ms: number,
): void {
  let durations = requests.get(pattern)
  if (durations === undefined) {
    durations = new Histogram()
    requests.set(pattern, durations)
  }
  durations.record(ms)
}

function patternOf(request: FastifyRequest): string | undefined {
  return (request.routeOptions.config as { pattern?: string }).pattern
}

function pathOf(request: FastifyRequest): string {
  const query = request.url.indexOf('?')
  return query < 0 ? request.url : request.url.slice(0, query)
}

export function asMonitorRequest(
  request: FastifyRequest,
  { raw }: FastifyReply,
  authorOf: () => MonitorRequest['by'] = () => ({ actor: '', address: request.ip }),
): MonitorRequest {
  return {
    get by() {
      return authorOf()
    },
    params: request.params as Record<string, string>,
    query: request.query as Record<string, unknown>,
    body: request.body,
    accept: request.headers.accept ?? '',
    proxyPrefix: proxyPrefix(request.headers),
    get gone() {
      return disconnectSignal(raw)
    },
  }
}

/**
 * Returns a signal that aborts if the client disconnects before the response is complete. It is
 * created only for routes that use it.
 */
function disconnectSignal(response: FastifyReply['raw']): AbortSignal {
  const gone = new AbortController()
  response.once('close', () => {
    if (!response.writableFinished) gone.abort()
  })
  return gone.signal
}

/** The definition of a monitoring route: its path, its input and its handler. */
import type { Readable } from 'node:stream'
import type { TSchema } from 'typebox'
import { RequestRefusal } from './errors.ts'

export interface MonitorRoute {
  readonly method: 'GET' | 'POST'
  /** The path, with parameters written as `{cluster_id}`. */
  readonly path: string
  /** The description for the endpoint index and the OpenAPI document. */
  readonly description: string
  /** The accepted query parameters and their descriptions. Any other parameter is refused. */
  readonly query?: Readonly<Record<string, string>>
  /**
   * Whether to ignore unknown query parameters, for clients that do not control every parameter
   * they send.
   */
  readonly takesAnyQuery?: boolean
  readonly body?: TSchema
  readonly answer?: TSchema
  /**
   * Whether the route always requires an admin token, regardless of the listen address and the
   * settings.
   */
  readonly needsToken?: boolean
  /**
   * Marks a POST that changes only what is displayed. Local callers need no token for it as long as
   * the node has none.
   */
  readonly isHarmless?: boolean
  /**
   * Handles a request. A plain object is sent as JSON with status 200. Return a {@link TextAnswer}
   * or {@link StreamAnswer} for any other kind of response.
   * @throws {RequestRefusal} To answer with an error status.
   */
  reply(request: MonitorRequest): object | Promise<object>
}

/** The caller of a request, as the audit log records it. */
export interface Asker {
  readonly actor: string
  readonly address: string
}

export interface MonitorRequest {
  readonly by: Asker
  readonly params: Readonly<Record<string, string>>
  readonly query: Readonly<Record<string, unknown>>
  /** The parsed JSON body of a POST. */
  readonly body: unknown
  readonly accept: string
  /** The path that a reverse proxy has removed from the URL, if any. */
  readonly proxyPrefix?: string
  /** Aborted if the client disconnects before the response is complete. */
  readonly gone: AbortSignal
}

/** The probe paths, which need no token. */
export const PROBE_PATHS: ReadonlySet<string> = new Set([
  '/livez',
  '/readyz',
  '/health/live',
  '/health/ready',
])

/**
 * Adds to each route the permission that the holder of a named token needs for it, or null if the
 * route is public.
 */
export function withPermissions(
  routes: readonly MonitorRoute[],
): readonly (MonitorRoute & { readonly permission: string | null })[] {
  return routes.map((route) => ({ ...route, permission: permissionOf(route) }))
}

function permissionOf({
  isHarmless,
  method,
  needsToken,
  path,
}: Pick<MonitorRoute, 'isHarmless' | 'method' | 'needsToken' | 'path'>): string | null {
  if (PROBE_PATHS.has(path)) return null
  if (needsToken === true) return 'administer'
  if (method === 'GET') return 'read'
  return isHarmless === true ? 'acknowledge' : 'operate'
}

/**
 * A response with its own status and content type, for anything other than JSON with status 200.
 */
export class TextAnswer {
  readonly status: number
  readonly contentType: string
  readonly text: string

  constructor(status: number, contentType: string, text: string) {
    this.status = status
    this.contentType = contentType
    this.text = text
  }
}

/** A streamed response, for bodies that are too large to hold in memory. */
export class StreamAnswer {
  readonly contentType: string
  readonly stream: Readable

  constructor(contentType: string, stream: Readable) {
    this.contentType = contentType
    this.stream = stream
  }
}

export const JSON_TYPE = 'application/json; charset=utf-8'

/**
 * Returns a trimmed query parameter, or undefined if it is absent or blank. If the parameter is
 * repeated, the first value is used.
 */
export function queryText(
  request: Pick<MonitorRequest, 'query'>,
  name: string,
): string | undefined {
  const given = request.query[name]
  const first: unknown = Array.isArray(given) ? given[0] : given
  return typeof first === 'string' && first.trim() !== '' ? first.trim() : undefined
}

/** Splits a comma-separated list into names. */
export function namesIn(list: string): string[] {
  return list
    .split(',')
    .map((name) => name.trim())
    .filter((name) => name !== '')
}

/**
 * Parses a query parameter as an integer from 1 to `most`. Returns `otherwise` if it is absent.
 * @throws {RequestRefusal} With status 400 if the value is invalid.
 */
export function queryCount(
  request: Pick<MonitorRequest, 'query'>,
  name: string,
  otherwise: number,
  most: number,
): number {
  const given = queryText(request, name)
  if (given === undefined) return otherwise
  const number = /^\d{1,9}$/.test(given) ? Number(given) : 0
  if (number < 1 || number > most) {
    throw new RequestRefusal(
      400,
      `Invalid parameter: ${name} must be a whole number from 1 to ${most}, not ${JSON.stringify(given)}`,
    )
  }
  return number
}

/**
 * Returns a required query parameter.
 * @throws {RequestRefusal} With status 400 if it is missing.
 */
export function requiredQuery(request: Pick<MonitorRequest, 'query'>, name: string): string {
  const given = queryText(request, name)
  if (given === undefined) throw new RequestRefusal(400, `${name} required`)
  return given
}

export function pathParameter(request: Pick<MonitorRequest, 'params'>, name: string): string {
  return request.params[name] ?? ''
}

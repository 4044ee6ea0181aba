/** Reads the pattern of a route from frameworks that publish none, but leave it on the request. */
import type { IncomingMessage } from 'node:http'
import { segmentsOf, withoutId } from './route-names.ts'

const NEXT_META = Symbol.for('NextInternalRequestMeta')
/** Next.js matches these pages if no route does. */
const NEXT_NOT_FOUND: ReadonlySet<string> = new Set(['/_not-found', '/404', '/_error'])

interface RoutedRequest {
  readonly route?: { readonly path?: unknown } | null
  readonly baseUrl?: unknown
  readonly [NEXT_META]?: { readonly match?: { readonly definition?: { pathname?: unknown } } }
}

/** @param target The request's path and query, as the client has sent them. */
export function patternOnRequest(request: IncomingMessage, target: string): string | undefined {
  const { baseUrl, route, [NEXT_META]: meta } = request as RoutedRequest
  if (typeof route?.path === 'string') return ofExpress(route.path, baseUrl, target)
  const page = meta?.match?.definition?.pathname
  return typeof page === 'string' && !NEXT_NOT_FOUND.has(page) ? page : undefined
}

/** Joins the patterns of mounted routers and that of a route. */
export function mountedPattern(mount: readonly string[], pattern: string): string {
  return mount.length === 0 ? pattern : `/${mount.join('/')}${pattern === '/' ? '' : pattern}`
}

/**
 * Express without a tracing channel does not keep the pattern under which a router is mounted. It
 * also resets `baseUrl` when an error leaves the router, so the segments are counted if possible.
 */
function ofExpress(pattern: string, baseUrl: unknown, target: string): string {
  const all = segmentsOf(target)
  const mount = /[*?{(+]/.test(pattern)
    ? segmentsOf(typeof baseUrl === 'string' ? baseUrl : '')
    : all.slice(0, Math.max(0, all.length - segmentsOf(pattern).length))
  return mountedPattern(mount.map(withoutId), pattern)
}

/** Reads the pattern of a route from frameworks that publish none, but leave it on the request. */
import type { IncomingMessage } from 'node:http'
import { type MountedRoute, segmentsOf } from './route-names.ts'

const NEXT_META = Symbol.for('NextInternalRequestMeta')
/** Next.js matches these pages if no route does. */
const NEXT_NOT_FOUND: ReadonlySet<string> = new Set(['/_not-found', '/404', '/_error'])

interface RoutedRequest {
  readonly route?: { readonly path?: unknown } | null
  readonly baseUrl?: unknown
  readonly [NEXT_META]?: { readonly match?: { readonly definition?: { pathname?: unknown } } }
}

/** Returns the framework's object for the route, which is the same for all its requests. */
export function routeOnRequest(request: IncomingMessage): object | undefined {
  const { route, [NEXT_META]: meta } = request as RoutedRequest
  if (typeof route?.path === 'string') return route
  const page = meta?.match?.definition
  return typeof page?.pathname === 'string' && !NEXT_NOT_FOUND.has(page.pathname) ? page : undefined
}

/**
 * @param route What {@link routeOnRequest} has returned.
 * @param target The request's path and query, as the client has sent them.
 */
export function mountedRoute(
  route: object,
  request: IncomingMessage,
  target: string,
): MountedRoute {
  const { baseUrl, route: ofExpress } = request as RoutedRequest
  const { path, pathname } = route as { readonly path: string; readonly pathname: string }
  return route === ofExpress
    ? { route, mount: mountOf(path, baseUrl, target), pattern: path }
    : { route, mount: [], pattern: pathname }
}

/**
 * Before its router 2.3, Express does not keep the pattern under which a router is mounted. It
 * also resets `baseUrl` when an error leaves the router, so the segments are counted if possible.
 */
function mountOf(pattern: string, baseUrl: unknown, target: string): string[] {
  const all = segmentsOf(target)
  return /[*?{(+]/.test(pattern)
    ? segmentsOf(typeof baseUrl === 'string' ? baseUrl : '')
    : all.slice(0, Math.max(0, all.length - segmentsOf(pattern).length))
}

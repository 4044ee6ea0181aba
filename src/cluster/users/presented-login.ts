/** Reads the token and the cookies of a request for the `authenticate` hook. */
import { originMatches } from '../../core/base/index.ts'
import { type AccessRequest, originAllowed, presentedToken } from '../../core/transport/index.ts'
import type { Login } from './users-api.ts'

/** @param origins The entries of `allowed_origins`. */
export function loginIn(request: AccessRequest, origins: readonly string[]): Login {
  const { cookie, ...others } = request.headers
  const hasCookies = cookie !== undefined && mayUseCookies(request, origins)
  return {
    token: presentedToken(request),
    cookies: cookiesIn(hasCookies ? cookie : ''),
    headers: hasCookies ? request.headers : others,
    address: request.remoteAddress,
  }
}

/** Returns whether a request comes from a page that the same host and port have served. */
export function isOwnPage({ host, origin }: AccessRequest['headers']): boolean {
  const page = URL.parse(origin ?? '')
  return page !== null && page.host === URL.parse(`${page.protocol}//${host}`)?.host
}

/**
 * Prevents cross-site request forgery. This check is stricter than the one for tokens: the entry
 * `*` does not count, and a page on a loopback address counts only if the server is on one too.
 */
export function mayUseCookies(
  { headers, usesTls }: AccessRequest,
  origins: readonly string[],
): boolean {
  const { host, origin } = headers
  // Browsers send an origin with every WebSocket handshake and every POST.
  if (origin === undefined) return true
  // An origin includes its scheme (RFC 6454), and anyone on the network can forge a page without
  // TLS. The opposite case is a proxy that ends TLS without saying so.
  if (isOwnPage(headers) && (usesTls !== true || origin.startsWith('https:'))) return true
  if (origins.some((entry) => entry !== '*' && originMatches(entry, origin))) return true
  return originAllowed(origin, []) && originAllowed(`http://${host}`, [])
}

/** If a name occurs twice, the first wins, which is the more specific one (RFC 6265, 5.4). */
function cookiesIn(header: string): Record<string, string> {
  const cookies: Record<string, string> = Object.create(null)
  for (const pair of header.split(';')) {
    const at = pair.indexOf('=')
    if (at > 0) cookies[pair.slice(0, at).trim()] ??= decoded(pair.slice(at + 1).trim())
  }
  return cookies
}

function decoded(value: string): string {
  const bare = value.replace(/^"(.*)"$/, '$1')
  try {
    return decodeURIComponent(bare)
  } catch {
    return bare
  }
}

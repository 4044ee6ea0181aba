/**
 * Reads the path that a reverse proxy has removed from the URL of a request.
 *
 * The prefix ends up in redirects, cookies and HTML, and any client can send the header. Only plain
 * path segments are therefore accepted, which can neither name another host nor end an attribute.
 * The prefix grants nothing, so the proxy need not be in `trusted_proxies`.
 */

const PREFIX = /^(?:\/[\w~-][\w.~-]*)+$/
const PREFIX_CHARACTERS_MAX = 256

/**
 * Returns the prefix in `X-Forwarded-Prefix`, or an empty string if it is absent or invalid.
 * Chained proxies list their prefixes with the outermost first.
 * @param ownPath The path under which the node serves. If it already begins with the prefix, the
 *   proxy has announced the prefix without removing it.
 */
export function proxyPrefix(
  headers: Readonly<Record<string, string | readonly string[] | undefined>>,
  ownPath = '',
): string {
  const header = headers['x-forwarded-prefix']?.toString() ?? ''
  if (header === '' || header.length > PREFIX_CHARACTERS_MAX) return ''
  const parts = header.split(',').map((part) => part.trim().replace(/\/$/, ''))
  if (!parts.every((part) => part === '' || PREFIX.test(part))) return ''
  const prefix = parts.join('')
  return `${ownPath}/`.startsWith(`${prefix}/`) ? '' : prefix
}

/**
 * Normalises node URLs for comparison, because people write `WS://Host:7400/`,
 * `ws://localhost:7400` and `ws://127.0.0.1:7400` for the same node. Do not use the normal form for
 * output: on the wire and on screen, a URL stays as it was given.
 */

const PLAIN_PORTS: Readonly<Record<string, string>> = { 'ws:': '80', 'wss:': '443' }

/**
 * Returns the normal form of a node's URL. A string that is not a URL is returned as it is, so that
 * a comparison never throws. `Host:7400` without a scheme becomes `host:7400`.
 */
export function comparableNodeUrl(url: string): string {
  const text = url.trim()
  // Add a scheme to a bare `host:port`, or the parser would take the host name for the scheme.
  if (BARE_ENDPOINT.test(text)) return comparableNodeUrl(`ws://${text}`).slice('ws://'.length)
  if (!URL.canParse(text)) return text
  const { protocol, hostname, port, pathname, search } = new URL(text)
  const host = comparableHost(hostname.toLowerCase())
  const path = pathname.replace(/^\/$/, '')
  return `${protocol}//${host}:${port || (PLAIN_PORTS[protocol] ?? '')}${path}${search}`
}

const BARE_ENDPOINT = /^[^/?#@\s]+:\d+\/?$/

/** Returns whether both URLs name the same endpoint. */
export function isSameNodeUrl(a: string, b: string): boolean {
  return a === b || comparableNodeUrl(a) === comparableNodeUrl(b)
}

/**
 * Returns whether an entry in a list of nodes matches `url`. An entry without a scheme matches any
 * protocol at that host and port.
 */
export function coversNodeUrl(entry: string, url: string): boolean {
  if (entry.includes('://')) return isSameNodeUrl(entry, url)
  return comparableNodeUrl(entry) === comparableNodeUrl(url).replace(/^.*:\/\//, '')
}

/**
 * Returns whether a configured peer URL stands for nodes to be looked up in DNS, such as
 * `dns+srv://_mpreg._tcp.shop.example`.
 */
export function isDnsPeerUrl(url: string): boolean {
  return /^dns\+/i.test(url)
}

/**
 * Returns whether connections to a URL use TLS. This includes the peer URLs `dns+wss://` and
 * `dns+srv+wss://`.
 */
export function isEncryptedUrl(url: string): boolean {
  return /^(?:[a-z+]+\+)?(?:wss|tcps):/i.test(url)
}

/** Returns whether a host is a loopback address, which only processes on this machine can reach. */
export function isLoopbackHost(host: string): boolean {
  return LOOPBACK_HOST.test(host)
}

const LOOPBACK_HOST = /^(?:localhost|::1|\[::1\]|127(?:\.(?:25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)){3})$/

/**
 * Normalises a host name. `localhost` and the IPv6 loopback address become `127.0.0.1`, and a
 * trailing dot is removed.
 */
function comparableHost(host: string): string {
  const name = host.endsWith('.') ? host.slice(0, -1) : host
  return name === 'localhost' || name === '[::1]' || name === '[::ffff:7f00:1]' ? '127.0.0.1' : name
}

/** Wraps an IPv6 address in brackets for use in a URL. Any other host is returned unchanged. */
export function hostForUrl(host: string): string {
  return host.includes(':') && !host.startsWith('[') ? `[${host}]` : host
}

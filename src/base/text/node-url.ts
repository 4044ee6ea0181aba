/**
 * The normal form of node URLs, for comparisons: people write `WS://Host:7400/`,
 * `ws://localhost:7400` and `ws://127.0.0.1:7400` for one node. Not for output: on the wire and on
 * screens a URL stays as it was given.
 */

const PLAIN_PORTS: Readonly<Record<string, string>> = { 'ws:': '80', 'wss:': '443' }

/**
 * The normal form of a node's URL. What is no URL stays as it is, so that comparing never fails;
 * `Host:7400` without a scheme becomes `host:7400`.
 */
export function comparableNodeUrl(url: string): string {
  const text = url.trim()
  // It would be parsed as a URL whose scheme is the name of the host.
  if (BARE_ENDPOINT.test(text)) return comparableNodeUrl(`ws://${text}`).slice('ws://'.length)
  if (!URL.canParse(text)) return text
  const { protocol, hostname, port, pathname, search } = new URL(text)
  const host = comparableHost(hostname.toLowerCase())
  const path = pathname.replace(/^\/$/, '')
  return `${protocol}//${host}:${port || (PLAIN_PORTS[protocol] ?? '')}${path}${search}`
}

const BARE_ENDPOINT = /^[^/?#@\s]+:\d+\/?$/

/** Whether both name the same endpoint. */
export function isSameNodeUrl(a: string, b: string): boolean {
  return a === b || comparableNodeUrl(a) === comparableNodeUrl(b)
}

/**
 * Whether an entry of a list of nodes names this one. An entry without a scheme stands for any
 * protocol there.
 */
export function coversNodeUrl(entry: string, url: string): boolean {
  if (entry.includes('://')) return isSameNodeUrl(entry, url)
  return comparableNodeUrl(entry) === comparableNodeUrl(url).replace(/^.*:\/\//, '')
}

/**
 * Whether an entry among the configured peers stands for the nodes that the DNS lists:
 * `dns+srv://_mpreg._tcp.shop.example`.
 */
export function isDnsPeerUrl(url: string): boolean {
  return /^dns\+/i.test(url)
}

/**
 * Whether connections to a URL use TLS. That includes `dns+wss://` and `dns+srv+wss://` among the
 * peers.
 */
export function isEncryptedUrl(url: string): boolean {
  return /^(?:[a-z+]+\+)?(?:wss|tcps):/i.test(url)
}

/** Whether only programs of this machine can reach an address. */
export function isLoopbackHost(host: string): boolean {
  return LOOPBACK_HOST.test(host)
}

const LOOPBACK_HOST = /^(?:localhost|::1|\[::1\]|127(?:\.(?:25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)){3})$/

/**
 * `localhost` is the loopback address, whichever family; a dot at the end of a name changes
 * nothing.
 */
function comparableHost(host: string): string {
  const name = host.endsWith('.') ? host.slice(0, -1) : host
  return name === 'localhost' || name === '[::1]' || name === '[::ffff:7f00:1]' ? '127.0.0.1' : name
}

/** An IPv6 address in brackets, anything else as it is. */
export function hostForUrl(host: string): string {
  return host.includes(':') && !host.startsWith('[') ? `[${host}]` : host
}

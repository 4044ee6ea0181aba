/**
 * Helpers for transport URLs: parsing them for dialling, formatting them for logs, and checking
 * them before they are advertised.
 */

import { maskCredentials } from '../base/index.ts'
import { InvalidUrlError } from './errors.ts'

type DialScheme = 'ws' | 'wss' | 'tcp' | 'tcps'

export interface DialTarget {
  readonly scheme: DialScheme
  readonly url: URL
  readonly host: string
  readonly port: number
}

/**
 * @throws {InvalidUrlError} If the URL cannot be dialled. The message is `Unsupported transport
 *   protocol: <scheme>; …`, `Invalid TCP URL: <url>` or `Invalid WebSocket URL: <url>`.
 */
export function parseDialUrl(given: string): DialTarget {
  const text = given.trim()
  const scheme = /^([a-z][a-z0-9+.-]*):/i.exec(text)?.[1]?.toLowerCase() ?? ''
  if (scheme !== 'ws' && scheme !== 'wss' && scheme !== 'tcp' && scheme !== 'tcps') {
    // If there are no slashes, the part before the colon is a host name rather than a scheme.
    const named = text.includes('//') && scheme !== '' ? scheme : 'none given'
    throw new InvalidUrlError(
      `Unsupported transport protocol: ${named}; the URL of a node looks like ws://127.0.0.1:10000`,
    )
  }
  const url = URL.canParse(text) ? new URL(text) : undefined
  const tcp = scheme === 'tcp' || scheme === 'tcps'
  if (url === undefined || url.hostname === '' || (tcp && url.port === '')) {
    throw new InvalidUrlError(`Invalid ${tcp ? 'TCP' : 'WebSocket'} URL: ${maskCredentials(text)}`)
  }
  const defaultPort = scheme === 'wss' ? 443 : 80
  const port = url.port === '' ? defaultPort : Number(url.port)
  return { scheme, url, host: url.hostname.replace(/^\[|\]$/g, ''), port }
}

/**
 * Formats a URL for logs and errors. It omits the query string, which may contain a token, and the
 * user info, which may contain a password.
 */
export function withoutQuery(url: URL): string {
  return `${url.protocol}//${url.host}${url.pathname === '/' ? '' : url.pathname}`
}

/** Returns true for an address that means "every interface". Such an address cannot be dialled. */
export function isWildcardHost(host: string): boolean {
  return (
    host === '' ||
    /^\[?(::|0\.0\.0\.0|::ffff:0\.0\.0\.0|0+(:0+){7})\]?$/i.test(host) ||
    host === '*'
  )
}

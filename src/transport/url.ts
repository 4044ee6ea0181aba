/** URLs of this room: parsed for dialling, printed for logs, and advertised to others. */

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
 * @throws InvalidUrlError `Unsupported transport protocol: <scheme>; …` or `Invalid TCP URL:
 *   <url>`.
 */
export function parseDialUrl(given: string): DialTarget {
  const text = given.trim()
  const scheme = /^([a-z][a-z0-9+.-]*):/i.exec(text)?.[1]?.toLowerCase() ?? ''
  if (scheme !== 'ws' && scheme !== 'wss' && scheme !== 'tcp' && scheme !== 'tcps') {
    // Without slashes, the name before the colon is a host.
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

/** For logs and errors: a query may hold a token, and user info a password. */
export function withoutQuery(url: URL): string {
  return `${url.protocol}//${url.host}${url.pathname === '/' ? '' : url.pathname}`
}

/** True for an address that means "every interface": it can not be dialled. */
export function isWildcardHost(host: string): boolean {
  return (
    host === '' ||
    /^\[?(::|0\.0\.0\.0|::ffff:0\.0\.0\.0|0+(:0+){7})\]?$/i.test(host) ||
    host === '*'
  )
}

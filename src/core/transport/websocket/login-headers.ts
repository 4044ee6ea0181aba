/**
 * The node's side of a browser's handshake (subprotocols.ts). It translates the offered
 * subprotocols into the headers that other clients send, so that access control knows only one
 * form.
 */
import type { IncomingHttpHeaders } from 'node:http'
import { unescape as percentDecoded } from 'node:querystring'
import { BASE64_FORM, PLAIN_FORM, REFUSING, RENEWS_SUBPROTOCOL } from './subprotocols.ts'

/** A client sends this header if it can renew its token on an open connection. */
export const RENEWS_HEADER = 'x-mpreg-renews'

/**
 * Returns the headers with the token that a browser offered as a subprotocol, if it offered one.
 */
export function withOfferedToken(headers: IncomingHttpHeaders): IncomingHttpHeaders {
  for (const name of offeredIn(headers)) {
    const token = tokenIn(name)
    if (token !== undefined) return { ...headers, authorization: `Bearer ${token}` }
  }
  return headers
}

function tokenIn(name: string): string | undefined {
  if (name.startsWith(BASE64_FORM.bearer))
    return Buffer.from(name.slice(BASE64_FORM.bearer.length), 'base64url').toString()
  // Unlike `decodeURIComponent`, this function does not throw for invalid input.
  if (name.startsWith(PLAIN_FORM.bearer))
    return percentDecoded(name.slice(PLAIN_FORM.bearer.length))
  return undefined
}

export function offersRenewal(headers: IncomingHttpHeaders): boolean {
  return offeredIn(headers).includes(RENEWS_SUBPROTOCOL)
}

/** Returns whether the client wants a refusal as a message, because it cannot read the status. */
export function wantsRefusalMessage(headers: IncomingHttpHeaders): boolean {
  return offeredIn(headers).some((name) => REFUSING.includes(name))
}

function offeredIn(headers: IncomingHttpHeaders): readonly string[] {
  return headers['sec-websocket-protocol']?.split(',').map((offer) => offer.trim()) ?? []
}

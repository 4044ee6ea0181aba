/**
 * The node's side of a browser's handshake (subprotocols.ts). It translates the offered
 * subprotocols into the headers that other clients send, so that access control knows only one
 * form.
 */
import type { IncomingHttpHeaders } from 'node:http'
import { BEARER_SUBPROTOCOL, REFUSED_SUBPROTOCOL, RENEWS_SUBPROTOCOL } from './subprotocols.ts'

/** A client sends this header if it can renew its token on an open connection. */
export const RENEWS_HEADER = 'x-mpreg-renews'

/**
 * Returns the headers with the token that a browser offered as a subprotocol, if it offered one.
 */
export function withOfferedToken(headers: IncomingHttpHeaders): IncomingHttpHeaders {
  const bearer = offeredIn(headers).find((name) => name.startsWith(BEARER_SUBPROTOCOL))
  if (bearer === undefined) return headers
  const token = Buffer.from(bearer.slice(BEARER_SUBPROTOCOL.length), 'base64url').toString()
  return { ...headers, authorization: `Bearer ${token}` }
}

export function offersRenewal(headers: IncomingHttpHeaders): boolean {
  return offeredIn(headers).includes(RENEWS_SUBPROTOCOL)
}

/** Returns whether the client wants a refusal as a message, because it cannot read the status. */
export function wantsRefusalMessage(headers: IncomingHttpHeaders): boolean {
  return offeredIn(headers).includes(REFUSED_SUBPROTOCOL)
}

function offeredIn(headers: IncomingHttpHeaders): readonly string[] {
  return headers['sec-websocket-protocol']?.split(/\s*,\s*/) ?? []
}

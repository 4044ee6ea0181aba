/** Explains the HTTP answer to a handshake that was not accepted, whether by a node or a proxy. */

import type { IncomingMessage } from 'node:http'
import { printable } from '../../base/index.ts'
import { DIAL_STATUS_TEXT } from '../../wire/index.ts'
import { AccessDeniedError } from '../errors.ts'
import { REASON_HEADER, REFUSED_CREDENTIAL } from '../security/access.ts'
import type { DialOptions } from '../transport.ts'
import { longTokenHint } from './subprotocols.ts'

const REASON_CHARACTERS_MAX = 500
const REDIRECT = 'a web server redirects to another address, which may need wss: instead of ws:'
const NO_UPSTREAM = 'a proxy cannot reach the node behind it'
const TOO_LARGE = 'the headers of the request are too large'
const DENIALS: Readonly<Record<number, string>> = {
  301: REDIRECT,
  302: REDIRECT,
  307: REDIRECT,
  308: REDIRECT,
  401: 'it requires a valid token or API key',
  403: 'it does not accept web pages from this origin',
  414: 'the URL of the request is too long',
  426: 'a proxy does not pass on the headers Upgrade and Connection, which a WebSocket needs',
  429: 'there are too many connections or attempts',
  431: TOO_LARGE,
  494: TOO_LARGE,
  502: NO_UPSTREAM,
  503: 'the node has not started, is stopping, has reached its connection limit, or cannot check the login',
  504: NO_UPSTREAM,
}
const TOKEN_REMEDY = '. Set the option authToken or apiKey to one that the node accepts'
const NO_NODE =
  'no node listens there; it may be a monitoring port, or a web server that needs a path such as /mpreg'

export function deniedError(
  url: string,
  { headers, statusCode: status = 0 }: IncomingMessage,
  { authToken, kind = 'client' }: DialOptions,
): AccessDeniedError {
  const reason = reasonIn(headers[REASON_HEADER])
  const detail = reason === undefined || reason === REFUSED_CREDENTIAL.reason ? '' : ` (${reason})`
  // nginx answers a header that is too large with a plain 400.
  const hint = [400, 414, 431, 494].includes(status) ? longTokenHint(authToken) : ''
  // A node that is refused logs which of its own settings to correct.
  const remedy = status === 401 && detail === '' && kind === 'client' ? TOKEN_REMEDY : ''
  const why = `${DENIALS[status] ?? (hint ? 'the request was refused' : NO_NODE)}${detail}${hint}${remedy}`
  const message = `WebSocket connection failed: ${url} ${DIAL_STATUS_TEXT.write(status)}: ${why}`
  return new AccessDeniedError(message, status, reason)
}

function reasonIn(header: string | string[] | undefined): string | undefined {
  if (typeof header !== 'string') return undefined
  try {
    return printable(decodeURIComponent(header), REASON_CHARACTERS_MAX)
  } catch {
    return undefined
  }
}

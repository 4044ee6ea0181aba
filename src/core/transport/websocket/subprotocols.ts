/**
 * The WebSocket subprotocols through which a browser logs in. A browser can neither set a header
 * nor read the status of a refused handshake, but it can offer subprotocols and see which one the
 * server selects. The Kubernetes API server accepts bearer tokens in the same way.
 */

/** The names with which a client offers a token in one encoding, and the node answers. */
interface LoginForm {
  /** The node selects this subprotocol if it admits the client. It changes nothing else. */
  readonly admitted: string
  /**
   * The node selects this subprotocol if it refuses the client. It then sends the reason as the
   * only message, and closes with {@link CLOSE_REFUSED} plus the HTTP status.
   */
  readonly refused: string
  /** The prefix of the subprotocol that carries the token. */
  readonly bearer: string
}

/** The token's UTF-8 bytes follow in base64url, which makes it a third longer. */
export const BASE64_FORM: LoginForm = {
  admitted: 'mpreg',
  refused: 'mpreg.refused',
  bearer: 'mpreg.bearer.',
}
/** The token follows percent-encoded, which leaves a JWT as it is. */
export const PLAIN_FORM: LoginForm = {
  admitted: 'mpreg.plain',
  refused: 'mpreg.plain.refused',
  bearer: 'mpreg.token.',
}
export const ADMITTING = [BASE64_FORM.admitted, PLAIN_FORM.admitted]
export const REFUSING = [BASE64_FORM.refused, PLAIN_FORM.refused]

/** A client offers this subprotocol if it can renew its token on an open connection. */
export const RENEWS_SUBPROTOCOL = 'mpreg.renews'
/** A refusal's close code is this number plus its HTTP status, such as 4401. */
export const CLOSE_REFUSED = 4000

/** With cookies and other headers, a longer token may exceed the 8 kB that many proxies allow. */
export const LONG_TOKEN_CHARACTERS = 4_000

/** Returns a hint for a failed handshake if the token is long, and otherwise an empty text. */
export function longTokenHint(token = ''): string {
  return token.length > LONG_TOKEN_CHARACTERS
    ? `; the token has ${token.length} characters, which may be more than a proxy or the server accepts in a header`
    : ''
}

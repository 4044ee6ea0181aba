/**
 * The WebSocket subprotocols through which a browser logs in. A browser can neither set a header
 * nor read the status of a refused handshake, but it can offer subprotocols and see which one the
 * server selects. The Kubernetes API server accepts bearer tokens in the same way.
 */

/** The node selects this subprotocol if it admits the client. It changes nothing else. */
export const SUBPROTOCOL = 'mpreg'
/**
 * The node selects this subprotocol if it refuses the client. It then sends the reason as the only
 * message, and closes with {@link CLOSE_REFUSED} plus the HTTP status.
 */
export const REFUSED_SUBPROTOCOL = 'mpreg.refused'
/** A client offers this subprotocol if it can renew its token on an open connection. */
export const RENEWS_SUBPROTOCOL = 'mpreg.renews'
/** The prefix of the subprotocol that carries a token, whose UTF-8 bytes follow in base64url. */
export const BEARER_SUBPROTOCOL = 'mpreg.bearer.'
/** A refusal's close code is this number plus its HTTP status, such as 4401. */
export const CLOSE_REFUSED = 4000

/**
 * Puts a token or API key into the handshake. Any secret that the settings accept must work here.
 * Surrounding whitespace and line endings, which files and environment variables often add, are
 * ignored.
 */
import type { DialOptions } from '../transport.ts'
import { BASE64_FORM } from '../websocket/subprotocols.ts'

/**
 * Matches a token whose characters pass through a header unchanged, and which every node, also
 * a Python node, parses as a single token.
 */
const ONE_WORD = /^[\u0021-\u007e\u00a1-\u00ff]*$/
const BEYOND_LATIN1 = /[\u0100-\uffff]/

/**
 * Returns the credential headers for a dial. A token that does not fit into `Authorization` is
 * encoded as a browser encodes it. Python nodes do not read that form, so `tokenInUrl` adds such a
 * token to the query string of `url` instead (RFC 6750 §2.3).
 */
export function showSecrets(
  { apiKey, authToken, tokenInUrl }: Pick<DialOptions, 'apiKey' | 'authToken' | 'tokenInUrl'>,
  url: URL,
): Record<string, string> {
  const headers: Record<string, string> = {}
  const token = authToken?.trim()
  if (token !== undefined && ONE_WORD.test(token)) headers.Authorization = `Bearer ${token}`
  else if (token !== undefined && tokenInUrl === true) url.searchParams.set('access_token', token)
  else if (token !== undefined)
    headers['Sec-WebSocket-Protocol'] =
      BASE64_FORM.bearer + Buffer.from(token).toString('base64url')
  if (apiKey !== undefined) headers['X-API-Key'] = headerText(apiKey.trim())
  return headers
}

/**
 * Headers carry one byte per character, so a string with characters beyond Latin-1 is sent as its
 * UTF-8 bytes.
 */
function headerText(text: string): string {
  return BEYOND_LATIN1.test(text) ? Buffer.from(text, 'utf8').toString('latin1') : text
}

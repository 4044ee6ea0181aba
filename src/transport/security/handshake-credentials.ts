/**
 * How a token or key is shown in the handshake. Whatever text the settings accept admits its
 * holder, and a line end or blanks around it, as files and variables have them, do not matter.
 */
import type { DialOptions } from '../transport.ts'

/** Characters that headers carry unchanged and every release of a node reads there as one token. */
const ONE_WORD = /^[\u0021-\u007e\u00a1-\u00ff]*$/
const BEYOND_LATIN1 = /[\u0100-\uffff]/

/**
 * Headers for a dial. A token that they can not carry is added to the query of `url` (RFC 6750
 * §2.3).
 */
export function showSecrets(
  { apiKey, authToken }: Pick<DialOptions, 'apiKey' | 'authToken'>,
  url: URL,
): Record<string, string> {
  const headers: Record<string, string> = {}
  const token = authToken?.trim()
  if (token !== undefined && ONE_WORD.test(token)) headers.Authorization = `Bearer ${token}`
  else if (token !== undefined) url.searchParams.set('access_token', token)
  if (apiKey !== undefined) headers['X-API-Key'] = headerText(apiKey.trim())
  return headers
}

/** Headers have one byte a character: a text with others travels as the bytes of its UTF-8. */
function headerText(text: string): string {
  return BEYOND_LATIN1.test(text) ? Buffer.from(text, 'utf8').toString('latin1') : text
}

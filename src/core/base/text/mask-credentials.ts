/** Hides the credentials that URLs carry, in any text that is logged, stored or shown. */

/** The password may hold an unescaped `@`, so the user info ends at the last one. */
const USER_INFO = /(:\/\/)[^\s/"'<>]+@/g
const SECRET_PARAMETER =
  /([?&][\w.-]{0,40}(?:token|key|secret|password|passwd|pwd|auth|signature|sig)=)[^\s&"'<>]*[^\s&"'<>:;,.)\\]/gi

/** Replaces user info, and the values of parameters such as `access_token`, with `***`. */
export function maskCredentials(text: string): string {
  const masked = text.includes('@') ? text.replace(USER_INFO, '$1***@') : text
  return masked.includes('?') ? masked.replace(SECRET_PARAMETER, '$1***') : masked
}

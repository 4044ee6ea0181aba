/** A password may hold an unescaped `@`, so it ends at the last one before the path. */
const AFTER_USER = /^([^/]*\/\/[^:/]*):[^/]*@/
const PARAMETER = /^[^=]*(?:password|passwd|pwd|secret|token)=/i

/** Returns a database's URL in a form that can be shown, and still be pasted into a command. */
export function withoutPassword(url: string): string {
  const [address = '', ...query] = url.replace(AFTER_USER, '$1@').split('?')
  const kept = query
    .join('?')
    .split('&')
    .filter((one) => one !== '' && !PARAMETER.test(one))
  return kept.length === 0 ? address : `${address}?${kept.join('&')}`
}

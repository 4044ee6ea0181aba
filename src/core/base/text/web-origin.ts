/**
 * Matches lists of web origins. An entry is either exact, like `https://shop.example.org`, or a
 * wildcard like `https://*.example.org`, which matches subdomains of `example.org` at any depth.
 */

/** @param entry A list entry in normal form, as `URL.origin` returns it. */
export function originMatches(entry: string, origin: string): boolean {
  const star = entry.indexOf(ANY_HOST_BELOW)
  if (star < 0) return entry === origin
  const scheme = entry.slice(0, star + 3)
  const below = entry.slice(star + ANY_HOST_BELOW.length - 1)
  return (
    origin.startsWith(scheme) &&
    origin.endsWith(below) &&
    origin.length > scheme.length + below.length
  )
}

/**
 * Returns the normal form of an entry, or undefined if it is not an origin or has a `*` anywhere
 * except as the first label of the host.
 */
export function normalOrigin(entry: string): string | undefined {
  const url = URL.parse(entry)
  if (url === null || url.origin === 'null' || entry.replace(ANY_HOST_BELOW, '://').includes('*'))
    return undefined
  return url.origin
}

const ANY_HOST_BELOW = '://*.'

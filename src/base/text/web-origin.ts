/**
 * Lists of web origins: `https://shop.example.org`, and `https://*.example.org` for any host below
 * `example.org`, at any depth.
 */

/** @param entry in normal form, as `URL.origin` gives it */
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

/** The normal form of an entry; undefined when it is no origin, or has a star elsewhere. */
export function normalOrigin(entry: string): string | undefined {
  const url = URL.parse(entry)
  if (url === null || url.origin === 'null' || entry.replace(ANY_HOST_BELOW, '://').includes('*'))
    return undefined
  return url.origin
}

const ANY_HOST_BELOW = '://*.'

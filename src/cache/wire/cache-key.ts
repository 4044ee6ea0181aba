/**
 * Parses and formats cache keys in the text form that users write. It uses no validators, so that
 * it also runs in a browser.
 */

export const CACHE_KEY_VERSION_DEFAULT = 'v1.0.0'

/** The parts of a key that identify a cache entry. */
export interface CacheKeyParts {
  readonly namespace: string
  readonly identifier: string
  readonly version: string
}

/**
 * Parses a key such as `quotes:eurusd`, or `quotes:eurusd:v2` with a version. The namespace ends at
 * the first colon, and the identifier may contain further colons. A key without a colon gets an
 * empty namespace, which matches no entry.
 */
export function cacheKeyParts(text: string): CacheKeyParts {
  const first = text.indexOf(':')
  const last = text.lastIndexOf(':')
  const hasVersion = last > first && VERSION.test(text.slice(last + 1))
  return {
    namespace: first < 0 ? '' : text.slice(0, first),
    identifier: text.slice(first + 1, hasVersion ? last : undefined),
    version: hasVersion ? text.slice(last + 1) : CACHE_KEY_VERSION_DEFAULT,
  }
}

const VERSION = /^v\d+(?:\.\d+)*$/

/** Returns the key in the form in which caches store it, which always includes the version. */
export function wholeCacheKey(text: string): string {
  return text + missingVersion(text)
}

/**
 * Returns the suffix that turns a key into a {@link wholeCacheKey}: the default version, or an
 * empty string if the key has a version.
 */
export function missingVersion(text: string): string {
  // Check the last characters first, because most keys do not end in anything that looks like a
  // version.
  let at = text.length - 1
  for (
    let code = text.charCodeAt(at);
    code === POINT || (code >= ZERO && code <= NINE);
    code = text.charCodeAt(at)
  )
    at--
  if (text.charCodeAt(at) !== LETTER_V || text.charCodeAt(at - 1) !== COLON) return DEFAULT_ENDING
  return at - 1 > text.indexOf(':') && VERSION.test(text.slice(at)) ? '' : DEFAULT_ENDING
}

const DEFAULT_ENDING = `:${CACHE_KEY_VERSION_DEFAULT}`

const POINT = 46
const ZERO = 48
const NINE = 57
const COLON = 58
const LETTER_V = 118

/** Returns the shortest key for the same entry, by dropping the default version. */
export function shortCacheKey(text: string): string {
  const short = text.endsWith(DEFAULT_ENDING) ? text.slice(0, -DEFAULT_ENDING.length) : text
  return cacheKeyParts(short).version === CACHE_KEY_VERSION_DEFAULT ? short : text
}

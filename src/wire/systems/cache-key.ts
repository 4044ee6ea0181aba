/**
 * Keys of the cache as people write them. Knows no validator, so that it also runs in a browser.
 */

export const CACHE_KEY_VERSION_DEFAULT = 'v1.0.0'

/** Which entry is meant. */
export interface CacheKeyParts {
  readonly namespace: string
  readonly identifier: string
  readonly version: string
}

/**
 * Reads `quotes:eurusd`, or with a version `quotes:eurusd:v2`. The namespace ends at the first
 * colon; the identifier may contain others. Without any colon the namespace is empty, which no
 * entry has.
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

/** The text of a key as caches file it: always with its version. */
export function wholeCacheKey(text: string): string {
  return text + missingVersion(text)
}

/** What a key lacks to be a {@link wholeCacheKey}. */
export function missingVersion(text: string): string {
  // Most keys end like no version at all.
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

/** The shortest text that means the same entry: without the default version. */
export function shortCacheKey(text: string): string {
  const short = text.endsWith(DEFAULT_ENDING) ? text.slice(0, -DEFAULT_ENDING.length) : text
  return cacheKeyParts(short).version === CACHE_KEY_VERSION_DEFAULT ? short : text
}

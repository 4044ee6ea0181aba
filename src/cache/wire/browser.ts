/** The part of this module that also runs in browsers, because it needs no validators. */
export {
  CACHE_KEY_VERSION_DEFAULT,
  type CacheKeyParts,
  cacheKeyParts,
  shortCacheKey,
} from './cache-key.ts'

/**
 * The cache system keeps values close to the code that uses them, and shares them between nodes.
 * Start reading at levels.ts.
 */
export {
  CacheBusyError,
  CacheHomeError,
  CacheInputError,
  CacheLoadError,
  CacheTimeoutError,
  CacheValueTooLargeError,
} from './errors.ts'
export type { CacheEventType, CacheNotification } from './events/notifications.ts'
export type { CacheKeyInit } from './keys.ts'
export type { FetchOptions } from './loading/fetch.ts'
export type { CacheSnapshot } from './monitoring/metrics.ts'
export type { CacheCallOptions, CacheEntryView, CachePutOptions, NodeCache } from './node-cache.ts'

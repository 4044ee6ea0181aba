/** The keys of the cache, and the messages that clients and nodes exchange about it. */
export * from './cache.ts'
export * from './cache-key.ts'
export * from './cache-payloads.ts'

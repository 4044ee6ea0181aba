/**
 * What can happen to the cache of a node, in the order of the scene. Metrics declare which of it
 * moves them.
 */
export const CACHE_EVENTS = [
  'cache operations',
  'cache is full',
  'cache loads',
  'load of a peer',
  'old value',
  'load that hangs',
  'cache notifications',
] as const
export type CacheEvent = (typeof CACHE_EVENTS)[number]

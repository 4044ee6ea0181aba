/**
 * The events that can happen to a node's cache, in the order of the test scenario. Each metric
 * declares which event changes it.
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

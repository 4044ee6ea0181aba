/**
 * The discovery module tells clients what exists in the fabric, through queries and through
 * subscriptions. Queries read a catalog, filtered by the visibility rules. A node publishes its
 * catalog changes (delta-stream.ts) and summaries of its services (summary-export.ts), stores the
 * summaries of other nodes (summary-store.ts), and can maintain its own copy of the catalog
 * (resolver.ts). The module does not deal with connections, so each request carries its caller's
 * identity. Start reading at system.ts.
 */
export type { DiscoverySnapshot, DiscoverySystemSnapshot } from './metrics.ts'
export type { Discovery } from './running-discovery.ts'
export type { DiscoveryStreamsSnapshot } from './streams/streams.ts'
export { discoverySystem } from './system.ts'

/**
 * discovery: what there is in the fabric, for those who ask and for those who follow. Queries read
 * a catalog through the rules of visibility; a node publishes the changes of its catalog
 * (delta-stream.ts) and summaries of its services (summary-export.ts), keeps the summaries of
 * others (summary-store.ts), and can follow the catalog with a copy of its own (resolver.ts). Knows
 * no connections: a request comes with its caller. Start at system.ts.
 */
export type { DiscoverySnapshot, DiscoverySystemSnapshot } from './metrics.ts'
export type { Discovery } from './running-discovery.ts'
export type { DiscoveryStreamsSnapshot } from './streams/streams.ts'
export { discoverySystem } from './system.ts'

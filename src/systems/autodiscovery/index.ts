/**
 * autodiscovery: finds nodes and clusters in the registries that others keep: files, HTTP, the DNS,
 * Consul, etcd, Kubernetes. What is found is a seed: the dialler links it, and the rules of the
 * federation decide. Start at source.ts, then finder.ts.
 */
export { listedClusters } from './cluster-list.ts'
export { sourceIo } from './io.ts'
export { openSource } from './open-source.ts'
export type { FoundCluster } from './source.ts'
export type { SourceConfig } from './source-config.ts'

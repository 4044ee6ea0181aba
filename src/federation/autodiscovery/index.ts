/**
 * The autodiscovery module finds nodes and clusters in external registries: files, HTTP, DNS,
 * Consul, etcd and Kubernetes. Each result is only a seed. The dialler connects to it, and the
 * federation rules decide whether the link is allowed. Start reading at source.ts, then finder.ts.
 */
export { listedClusters } from './cluster-list.ts'
export { sourceIo } from './io.ts'
export { openSource } from './open-source.ts'
export type { FoundCluster } from './source.ts'
export type { SourceConfig } from './source-config.ts'

/**
 * dns: services by name. A node keeps those that were registered with it and announces them while
 * they are well; its DNS gateway answers for those of the whole fabric, and for functions, queues
 * and nodes. Start at running-dns.ts, then answers.ts.
 */
export { DnsClientError, type DnsClientOptions, type DnsResult, resolveDns } from './client.ts'
export { nodeIdOf, nodeLabel } from './names.ts'
export type { NodeServices, OwnService, ServiceCheck, ServiceInit } from './node-services.ts'
export type { Registered } from './registry.ts'

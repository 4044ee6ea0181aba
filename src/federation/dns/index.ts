/**
 * The dns module finds services by name. A node keeps the services that were registered with it,
 * and announces them while they are healthy. Its DNS gateway answers for the services of the whole
 * fabric, and also for functions, queues and nodes. Start reading at running-dns.ts, then
 * answers.ts.
 */
export { DnsClientError, type DnsClientOptions, type DnsResult, resolveDns } from './client.ts'
export { nodeIdOf, nodeLabel } from './names.ts'
export type { NodeServices, OwnService, ServiceCheck, ServiceInit } from './node-services.ts'
export type { Registered } from './registry.ts'

/**
 * The dns module finds services by name. A node keeps the services that were registered with it,
 * and announces them while they are healthy. Its DNS gateway answers for the services of the whole
 * fabric, and also for functions, queues and nodes. Start reading at on-demand.ts, then
 * answers.ts.
 */
export { resolveDns } from './client.ts'
export { DnsClientError } from './errors.ts'
export { nodeIdOf, nodeLabel } from './names.ts'
export type { NodeServices, OwnService, ServiceCheck, ServiceInit } from './node-services.ts'
export type { DnsClientOptions, DnsResult } from './query.ts'
export type { Registered } from './registry.ts'

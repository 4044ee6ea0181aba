/** The part of the client that a node uses for its own program. It loads nothing that dials. */

export type { Callable, Client } from './api.ts'
export { connectOptions, contractRule } from './check-options.ts'
export type * from './contract/api-types.ts'
export type { ContractChecks } from './contract/checks.ts'
export type { Contract } from './contract/contract.ts'
export type { TypedPresence, TypedQueueMethods } from './contract/typed-client.ts'
export { InProcessClient, type RunFrame } from './in-process-client.ts'
export type { QueueManagement, QueueOptions } from './queue/management-api.ts'

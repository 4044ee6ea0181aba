/** The part of the client that a node uses for its own program. It loads nothing that dials. */

export type { Client } from './api.ts'
export { InProcessClient, type RunFrame } from './in-process-client.ts'
export type { QueueManagement, QueueOptions } from './queue/management-api.ts'

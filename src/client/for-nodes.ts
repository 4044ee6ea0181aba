/**
 * The part of the client that a node uses for the application that embeds it, and that the hooks
 * for React use. It imports no code that opens sockets.
 */

export { workflowQueue } from '../wire/browser.ts'
export type { Anywhere } from './anywhere.ts'
export type { Client, Streamed } from './api.ts'
export type { Callable } from './callable.ts'
export { connectOptions, contractRule } from './check-options.ts'
export type * from './contract/api-types.ts'
export type { ContractChecks } from './contract/checks.ts'
export { type Contract, defineContract } from './contract/contract.ts'
export type { TypedPresence, TypedQueueMethods } from './contract/typed-client.ts'
export type { ValueForm } from './contract/value-forms.ts'
export * from './errors.ts'
export { dialOverHttp } from './http-connection.ts'
export { InProcessClient, type OwnNode, type PlainSend } from './in-process-client.ts'
export { readOutputPages } from './output/read-output.ts'
export * from './queue/job-errors.ts'
export type { QueueManagement, QueueOptions } from './queue/management-api.ts'
export { progressIn } from './queue/progress-text.ts'
export { type ProgramOptions, SendingClient } from './queue/sending-client.ts'
export { transactionOfCall } from './queue/transactional-send.ts'
export { BacklogPosition, lendPosition, POSITION } from './topics/backlog-position.ts'
export type { SubscriptionRequest } from './topics/subscription.ts'
export type { ValueWarnings } from './value-warnings.ts'
export type { ExactWorkflows, WorkflowMethods } from './workflows/workflow-api.ts'
export { RunRequestError, WorkflowNotFoundError } from './workflows/workflow-errors.ts'

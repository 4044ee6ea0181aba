/**
 * The client that needs only PostgreSQL. It starts workflows and submits jobs in serverless
 * functions and scripts, also while no worker is running.
 */
import './core/platform/node-version.ts'
import type { Api, Contract } from './client.ts'
import { substituteFor } from './core/base/index.ts'
import type { WhereNamed } from './core/client/contract/api-types.ts'
import {
  connectToDatabase,
  type DatabaseClient,
  type DatabaseClientOptions,
} from './jobs/database-client/index.ts'

export { defineContract } from './core/client/contract/contract.ts'
export {
  ClientClosedError,
  ConnectionLostError,
  NotConnectedError,
  OperationRefusedError,
  RequestTimeoutError,
} from './core/client/errors.ts'
export { InvalidOptionError, MpregError, RpcError, SchemaError } from './core/wire/browser.ts'
export {
  JobCancelledError,
  JobError,
  JobExpiredError,
  JobFailedError,
  JobNotFoundError,
  JobRemovedError,
} from './jobs/client/job-errors.ts'
export {
  type DatabaseClient,
  type DatabaseClientOptions,
  DatabaseSetupError,
} from './jobs/database-client/index.ts'
export { RunRequestError, WorkflowNotFoundError } from './jobs/workflows/workflow-errors.ts'

/**
 * Creates a client for the database of your workers. It connects at its first call, so this
 * succeeds while the database is down. It takes its types from the contract, and validates inputs,
 * signals and messages against it.
 * @throws {InvalidOptionError} If an option is missing, unknown or invalid.
 */
export function connect<C extends Contract>(
  options: DatabaseClientOptions & { readonly contract: C },
): Promise<DatabaseClient<C>>
/** Creates a client that takes its types from an {@link Api}: `connect<Shop>({ pool })`. */
export function connect<A extends Api = never>(
  target: WhereNamed<NoInfer<A>, string | DatabaseClientOptions>,
): Promise<DatabaseClient<NoInfer<A>>>
/** Creates a client that accepts any names and values. */
export function connect(target: string | DatabaseClientOptions): Promise<DatabaseClient>
export async function connect(target: string | DatabaseClientOptions): Promise<unknown> {
  return substituteFor({}) ?? connectToDatabase(target)
}

/**
 * The client and worker that needs only PostgreSQL. It starts workflows and jobs, and works on
 * them, in serverless functions and scripts.
 */
import './core/platform/node-version.ts'
import type { Api, Contract } from './client.ts'
import { substituteFor } from './core/base/index.ts'
import type { WhereNamed } from './core/client/contract/api-types.ts'
import {
  connectWorker,
  type DatabaseWorker,
  type DatabaseWorkerOptions,
  type UntypedDatabaseWorker,
} from './node/worker/index.ts'

export { defineContract } from './core/client/contract/contract.ts'
export {
  ClientClosedError,
  ConnectionLostError,
  NonRetryableError,
  NotConnectedError,
  OperationRefusedError,
  RequestTimeoutError,
  UserFacingError,
} from './core/client/errors.ts'
export { InvalidOptionError, MpregError, RpcError, SchemaError } from './core/wire/browser.ts'
export type { ServerMethods } from './jobs/api/server-methods.ts'
export type { EraseOptions, EraseTarget, Erasing } from './jobs/client/erase.ts'
export { aroundWork } from './jobs/client/hooks/around-work.ts'
export {
  type WorkHook,
  WorkHookError,
  type WorkInfo,
  type WorkOutcome,
} from './jobs/client/hooks/hook-api.ts'
export { isEncryptionError } from './jobs/client/is-encryption-error.ts'
export {
  JobCancelledError,
  JobError,
  JobExpiredError,
  JobFailedError,
  JobNotFoundError,
  JobRemovedError,
  WorkTimeLimitError,
} from './jobs/client/job-errors.ts'
export {
  type DatabaseClient,
  type DatabaseClientOptions,
  DatabaseSetupError,
  PreviewRefusedError,
} from './jobs/database-client/index.ts'
export {
  type Cipher,
  createCipher,
  type EncryptionKey,
  type EncryptionOptions,
} from './jobs/encryption/index.ts'
export { type Erased, ErasureIncompleteError } from './jobs/wire/browser.ts'
export {
  CancelledError,
  isCancellation,
  RunRequestError,
  StepFailedError,
  WorkflowNotFoundError,
} from './jobs/workflows/workflow-errors.ts'
export type {
  DatabaseWorker,
  DatabaseWorkerOptions,
  DeploymentOptions,
  UntypedDatabaseWorker,
  WorkHealth,
  WorkOptions,
  WorkProblem,
  WorkResult,
} from './node/worker/index.ts'
export { workHealth } from './node/worker/index.ts'

/**
 * Creates a client that can also be a worker. It connects at its first call, so this
 * succeeds while the database is down. It takes its types from the contract, and validates inputs,
 * signals and messages against it.
 * @throws {InvalidOptionError} If an option is missing, unknown or invalid.
 */
export function connect<C extends Contract>(
  options: DatabaseWorkerOptions & { readonly contract: C },
): Promise<DatabaseWorker<C>>
/** Creates a client that takes its types from an {@link Api}: `connect<Shop>({ pool })`. */
export function connect<A extends Api = never>(
  target: WhereNamed<NoInfer<A>, string | DatabaseWorkerOptions>,
): Promise<DatabaseWorker<NoInfer<A>>>
/** Creates a client that accepts any names and values. */
export function connect(target: string | DatabaseWorkerOptions): Promise<UntypedDatabaseWorker>
export async function connect(target: string | DatabaseWorkerOptions): Promise<unknown> {
  const { contract, defaults, encryption }: DatabaseWorkerOptions = Object(target)
  return substituteFor({ contract, defaults, encryption }) ?? connectWorker(target)
}

/** The types of the client that needs only PostgreSQL. */

import type { ClientOptions } from '../../core/client/options.ts'
import type { JobListing } from '../client/job-api.ts'
import type { TypedQueueMethods } from '../client/typed-queues.ts'
import type { EncryptionOptions } from '../encryption/index.ts'
import type { PostgresPool } from '../storage/index.ts'
import type { WorkflowClient } from '../workflows/start-api.ts'

/** Give either `databaseUrl` or `pool`. */
export interface DatabaseClientOptions
  extends Pick<ClientOptions, 'contract' | 'defaults' | 'tracer' | 'withholdErrorMessages'> {
  /** The URL of the workers' database, or of a pooler in front of it. */
  readonly databaseUrl?: string | undefined
  /** The application's `Pool` of `pg`. The client borrows one connection at a time. */
  readonly pool?: PostgresPool | undefined
  /** The `clusterId` of the workers. The default is `default-cluster`. */
  readonly clusterId?: string | undefined
  /** Encrypts the values of runs, jobs and messages before they are stored. */
  readonly encryption?: EncryptionOptions | undefined
}

/** Hands work to the workers of a database, and follows it. */
export interface DatabaseClient<A = unknown>
  extends Pick<TypedQueueMethods<A>, 'job' | 'send' | 'submit'>,
    AsyncDisposable {
  /** Starts, finds and schedules runs. */
  readonly workflows: WorkflowClient<A>
  /** Lists and describes jobs. */
  readonly jobs: JobListing
  /**
   * Waits for the calls that have begun, ends all waits for jobs, and closes the client's own
   * connection. A pool stays open. A process can also end without this call.
   */
  close(): Promise<void>
}

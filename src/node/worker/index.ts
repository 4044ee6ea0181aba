/**
 * The worker that needs only PostgreSQL. It is the job service and the workflow engine of a node,
 * without a listener, gossip or an executor. Start reading at database-worker.ts.
 */
export type {
  DatabaseWorker,
  DatabaseWorkerOptions,
  UntypedDatabaseWorker,
  WorkOptions,
  WorkResult,
} from './api.ts'
export { connectWorker, type PostgresWorker } from './database-worker.ts'
export { TimeBudget } from './time-budget.ts'

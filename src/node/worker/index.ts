/**
 * The worker that needs only PostgreSQL. It is the job service and the workflow engine of a node,
 * without a listener, gossip or an executor. Start reading at database-worker.ts.
 */
export type {
  DatabaseWorker,
  DatabaseWorkerOptions,
  DeploymentOptions,
  UntypedDatabaseWorker,
  WorkHealth,
  WorkOptions,
  WorkProblem,
  WorkResult,
} from './api.ts'
export { connectWorker, type PostgresWorker } from './database-worker.ts'
export { checkDeployment } from './host-deployment.ts'
export { TimeBudget } from './time-budget.ts'
export { workHealth } from './work-health.ts'

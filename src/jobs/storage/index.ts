/**
 * The tables of queues and jobs in memory, SQLite and PostgreSQL. Start reading at
 * queue-storage.ts.
 */
export {
  CANCELLATION_NOTE,
  DUE_SOON_MS,
  type FailureLimits,
  hasEnded,
  INTERRUPTED_NOTE,
  isFailure,
  JOB_BODY_START,
  JOB_HOLD_SECONDS,
  JOB_PARTS,
  JOB_POSTPONED_SECONDS,
  JOBS_PRUNED_AT_ONCE,
  type JobChange,
  type JobPart,
  type JobPartSize,
  type JobRow,
  type JobScan,
  type JobTable,
  LASTING_KEYS_KEPT,
  type ListedFailure,
  type NeededFailures,
  needsNoInput,
  numberedPart,
  OVERDUE_AGAIN_MS,
  OVERDUE_AT_ONCE,
  PART_CHARACTERS_MAX,
  type PrunedJobs,
  type PruningLimits,
  REWOUND_PARTS,
  type ScannedJob,
  type SeenRun,
  SIGNAL_KEY_AGES,
  type StoredWait,
  type WaitCause,
  type WaitColumns,
  type WaitPart,
  waitOf,
} from './job-table.ts'
export { lastPages } from './last-pages.ts'
export type { LimitTable } from './limit-table.ts'
export { LocalLimitTable } from './local-limit-table.ts'
export { MemoryJobs } from './memory/jobs.ts'
export { createMemoryData, openMemoryStorage } from './memory/storage.ts'
export { sentMsOf } from './message-id.ts'
export type { PostgresPool } from './postgres/client/borrowed-connection.ts'
export type { ClientStore, FoundQueue } from './postgres/client/client-store.ts'
export type { DatabaseUse, DeploymentRow, RecordSwap } from './postgres/deployments.ts'
export type { Absorption } from './postgres/job-followers.ts'
export type { NewJobSignal, PostgresKeptRun } from './postgres/job-signals.ts'
export type { PostgresJob, PostgresJobCounts } from './postgres/job-statements.ts'
export type { OpenRows } from './postgres/open-work.ts'
export type { PendingStart } from './postgres/pending-starts.ts'
export type {
  DueUpkeep,
  PostgresClaim,
  PostgresDeliveryCount,
  PostgresJobFacts,
  PostgresKeyLimits,
  PostgresLetter,
  PostgresMessage,
  PostgresOutcome,
  PostgresQueueDeaths,
  PostgresQueueDefinition,
  PostgresQueueState,
  PostgresRemoved,
  PostgresReplaced,
  PostgresSchedule,
  PostgresService,
  ScheduleTick,
} from './postgres/queue-store-types.ts'
export type { PostgresQueueStore } from './postgres/queues.ts'
export type { ServedQueueNames } from './postgres/statements/next-due.ts'
export type { LeftQueues, UnclaimedWork } from './postgres/statements/unclaimed-work.ts'
export type { Completion, WakeCause, WakeLinks } from './postgres/wakes.ts'
export type { LocalQueueStorage, PostgresQueueStorage, QueueStorage } from './queue-storage.ts'
export type {
  Added,
  IndexedLetter,
  LetterKeys,
  LetterQuery,
  MessagePosition,
  NewJob,
  NewMessage,
  QueueChange,
  QueueStore,
  StoredQueue,
  TaggedRow,
  Taken,
  TakenMessage,
} from './queue-store.ts'
export { LETTERS_AT_ONCE } from './queue-store.ts'
export { TagIndex } from './tag-index.ts'
export { DEPLOYMENT_RECORDS, TRIGGER_LEASES } from './trigger-namespaces.ts'

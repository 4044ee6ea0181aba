/**
 * The storage module keeps the data that must survive a node restart. It defines three small
 * interfaces: key-value pairs, queue messages, and logs whose tail can be truncated. The memory
 * back end and the SQLite back end, which runs in its own thread, implement all three. PostgreSQL
 * implements key-value pairs and logs, plus queues that several nodes serve together. A SQLite file
 * may have journal files next to it, for logs whose callers wait for each individual write.
 *
 * Start reading at storage.ts. The stores never read a clock for the data they keep. The caller
 * passes in the current time, so that a simulation can control it.
 */
export { type ChainFileOptions, openChainFile } from './chains/chain-file.ts'
export {
  type BlockRow,
  type ChainRow,
  type ChainRows,
  checkHeight,
  type StoredChain,
} from './chains/chain-rows.ts'
export { isNothingToReplace, StorageError, type StorageErrorCode } from './errors.ts'
export { intactEntries, readIntact } from './intact.ts'
export {
  hasEnded,
  INTERRUPTED_NOTE,
  JOB_HOLD_SECONDS,
  JOB_PARTS,
  JOB_POSTPONED_SECONDS,
  type JobChange,
  type JobPart,
  type JobPartSize,
  type JobRow,
  type JobScan,
  type JobTable,
  LASTING_KEYS_KEPT,
  needsNoInput,
  numberedPart,
  OVERDUE_AGAIN_MS,
  OVERDUE_AT_ONCE,
  PART_CHARACTERS_MAX,
  type PrunedJobs,
  type PruningLimits,
  type ScannedJob,
  SIGNAL_KEY_AGES,
  type StoredWait,
  type WaitPart,
  waitOf,
} from './job-table.ts'
export { journalsOf } from './journal/place.ts'
export type { KeyValueStore } from './key-value-store.ts'
export { type LimitTable, LocalLimitTable } from './limit-table.ts'
export type { LogBounds, LogStore } from './log-store.ts'
export { MemoryJobs } from './memory/jobs.ts'
export { createMemoryData, openMemoryStorage } from './memory/storage.ts'
export type { PostgresPool } from './postgres/client/borrowed-connection.ts'
export type { ClientStore, FoundQueue } from './postgres/client/client-store.ts'
export type { NewJobSignal } from './postgres/job-signals.ts'
export type { SharedJob, SharedJobCounts } from './postgres/job-statements.ts'
export { JOB_BODY_START } from './postgres/jobs.ts'
export type { LeasePlace, LeaseRequest } from './postgres/leases.ts'
export type { OpenRows } from './postgres/open-work.ts'
export type { SharedQueueStore } from './postgres/queues.ts'
export type { Replica, ReplicaTable } from './postgres/replicas.ts'
export type { CopyContents, RestoredDatabase } from './postgres/restored-database.ts'
export type {
  Claim,
  SharedJobFacts,
  SharedKeyLimits,
  SharedLetter,
  SharedMessage,
  SharedOutcome,
  SharedQueueDefinition,
  SharedQueueState,
  SharedRemoved,
  SharedReplaced,
  SharedSchedule,
  SharedService,
} from './postgres/shared-queue-store.ts'
export { storableText } from './postgres/storable-text.ts'
export { openPostgresStorage } from './postgres/storage.ts'
export type { Completion, WakeCause, WakeLinks } from './postgres/wakes.ts'
export type { LocalQueueStorage, PostgresQueueStorage, QueueStorage } from './queue-storage.ts'
export type {
  Added,
  NewMessage,
  QueueChange,
  QueueStore,
  StoredQueue,
  Taken,
  TakenMessage,
} from './queue-store.ts'
export { type ChainedRecord, recordOfLine } from './records/record-chain.ts'
export { openRecordFiles, type RecordFiles } from './records/record-files.ts'
export {
  isSealed,
  type RecordSeal,
  recordProof,
  recordSealIn,
  sealOf,
} from './records/record-seal.ts'
export { readRecords, type VerifiedRecords, verifyRecords } from './records/verify-records.ts'
export type { StorageReport } from './sqlite/maintenance.ts'
export { openSqliteStorage, type SqliteOptions } from './sqlite/storage.ts'
export { databaseIn, nodeDirectory, processDirectories, usualDatabases } from './state-directory.ts'
export type {
  Journal,
  NodeStorage,
  Outcome,
  Promised,
  SharedStorage,
  StateStorage,
  Storage,
  StorageRemark,
} from './storage.ts'

/**
 * Loads the database maintenance operations for operators. They are loaded on demand because they
 * pull SQLite into the calling thread.
 */
export const loadMaintenance = () => import('./sqlite/maintenance.ts')
/** Loads the operations on a restored PostgreSQL database, which only the command line uses. */
export const loadRestoredDatabase = () => import('./postgres/restored-database.ts')
/** Loads the search for running replicas, which only the command line uses. */
export const loadLiveReplicas = () => import('./postgres/live-replicas.ts')
/**
 * Loads the directory lock, which also tells which node has a directory open. It is loaded on
 * demand for the same reason as the maintenance operations.
 */
export const loadDirectoryLock = () => import('./sqlite/directory-lock.ts')

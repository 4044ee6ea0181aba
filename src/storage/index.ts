/**
 * storage: what must still be there when a node starts again. Three narrow contracts (pairs of key
 * and value, messages of queues, logs that can cut their tail), which every back end keeps: memory,
 * and SQLite in a thread of its own. PostgreSQL keeps the first and the last, and queues that
 * several nodes serve. Beside a SQLite file there may be journals, for logs of which each change is
 * waited for.
 *
 * Start reading at storage.ts. No clock is read for what is stored: whoever calls says what time it
 * is, so that a simulation can.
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
export { journalsOf } from './journal/place.ts'
export type { KeyValueStore } from './key-value-store.ts'
export type { LogBounds, LogStore } from './log-store.ts'
export { createMemoryData, openMemoryStorage } from './memory/storage.ts'
export { JOB_BODY_START } from './postgres/job-schema.ts'
export type { SharedJob, SharedJobCounts } from './postgres/jobs.ts'
export type { SharedQueueStore } from './postgres/queues.ts'
export type {
  Claim,
  SharedKeyLimits,
  SharedLetter,
  SharedMessage,
  SharedOutcome,
  SharedQueueState,
  SharedSchedule,
  SharedService,
} from './postgres/shared-queue-store.ts'
export { openPostgresStorage } from './postgres/storage.ts'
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
 * What an operator does with a database. Loaded when it is needed, for it brings SQLite into this
 * thread.
 */
export const loadMaintenance = () => import('./sqlite/maintenance.ts')
/** The same for who has a directory open. */
export const loadDirectoryLock = () => import('./sqlite/directory-lock.ts')

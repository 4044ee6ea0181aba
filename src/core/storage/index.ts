/**
 * The stores that keep a node's data through a restart: key-value pairs, and logs whose tail can be
 * truncated. Each exists in memory, in SQLite and in PostgreSQL. A SQLite file may have journal
 * files next to it, for logs whose callers wait for each individual write.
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
export {
  isNothingToReplace,
  isOfOneCall,
  queueEnded,
  StorageError,
  type StorageErrorCode,
} from './errors.ts'
export { localEvidencePairs } from './evidence-pairs.ts'
export { intactEntries, readIntact } from './intact.ts'
export { journalsOf } from './journal/place.ts'
export type { KeyValue, KeyValueStore } from './key-value-store.ts'
export type { LogBounds, LogStore } from './log-store.ts'
export { howToEnd } from './postgres/ending-sessions.ts'
export type { LeasePlace, LeaseRequest } from './postgres/leases.ts'
export type { DriverLogin } from './postgres/lock-look.ts'
export type { LastingEvent, LockingSession, LockQueues } from './postgres/lock-queues.ts'
export type { Query } from './postgres/query.ts'
export type { RecentRecord, RecentRecords, RecordLimits } from './postgres/recent-records.ts'
export type { RegisteredReplica, ReplicaTable } from './postgres/replicas.ts'
export { SharedAuditLog } from './postgres/shared-audit-log.ts'
export type { SharedPairs } from './postgres/shared-pairs.ts'
export { storableText } from './postgres/storable-text.ts'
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
export { startThread } from './start-thread.ts'
export { databaseIn, nodeDirectory, processDirectories, usualDatabases } from './state-directory.ts'
export type {
  Journal,
  NodeStorage,
  Outcome,
  PolledStorage,
  PostgresStorage,
  Promised,
  StateStorage,
  Storage,
  StorageRemark,
} from './storage.ts'
export * from './stored-errors.ts'

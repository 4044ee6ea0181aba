/**
 * Opens the storage of a node, in SQLite or PostgreSQL, with the tables of all features. Start
 * reading at sqlite/storage.ts or postgres/storage.ts.
 */
export type { KeyUse } from './key-use.ts'
export type { DatabaseSurvey, SurveyedCluster } from './postgres/database-survey.ts'
export type { PassiveStorageOptions } from './postgres/passive-storage.ts'
export type { CopyContents, RestoredDatabase } from './postgres/restored-database.ts'
/** @internal A node imports only the file of its own database. */
export { openPostgresStorage } from './postgres/storage.ts'
export type { StorageReport } from './sqlite/maintenance.ts'
/** @internal */
export { openSqliteStorage, type SqliteOptions } from './sqlite/storage.ts'

/**
 * Loads the database maintenance operations for operators. They are loaded on demand because they
 * pull SQLite into the calling thread.
 */
export const loadMaintenance = () => import('./sqlite/maintenance.ts')
/** Loads the operations on a restored PostgreSQL database, which only the command line uses. */
export const loadRestoredDatabase = () => import('./postgres/restored-database.ts')
/** Loads the search for encryption keys in PostgreSQL, which only the command line uses. */
export const loadKeyUses = () => import('./postgres/key-uses.ts')
/** Loads the search for running replicas, which only the command line uses. */
export const loadLiveReplicas = () => import('./postgres/live-replicas.ts')
/** Loads the look at a database that precedes the start of a passive node. */
export const loadDatabaseSurvey = () => import('./postgres/database-survey.ts')
export const loadPassiveStorage = () => import('./postgres/passive-storage.ts')
/**
 * Loads the directory lock, which also tells which node has a directory open. It is loaded on
 * demand for the same reason as the maintenance operations.
 */
export const loadDirectoryLock = () => import('../../core/storage/sqlite/directory-lock.ts')

/**
 * Gives a database with a rollback journal a write-ahead log for one pass, which learns from it
 * which pages change. The connection locks the file for that time. SQLite then needs no shared
 * memory, which the file system may lack, and no other connection can prevent the change back.
 * See https://www.sqlite.org/wal.html#noshm
 */
import type { DatabaseSync } from 'node:sqlite'
import { pragma } from '../database.ts'
import { isBusy } from '../sqlite-error.ts'

/** All other calls to the storage wait for a reader as long as a step does. */
const READER_WAIT_MS = 100

export class TemporaryLog {
  readonly #db: DatabaseSync
  readonly #checkpointPages: number

  constructor(db: DatabaseSync) {
    this.#db = db
    this.#checkpointPages = pragma(db, 'wal_autocheckpoint')
  }

  /** Returns false if another connection is using the file. */
  open(): boolean {
    if (!beginExclusive(this.#db)) return false
    this.#db.exec('PRAGMA locking_mode = EXCLUSIVE; COMMIT')
    // Each change must stay in the log until the next step has seen it.
    this.#db.exec('PRAGMA journal_mode = WAL; PRAGMA wal_autocheckpoint = 0')
    return true
  }

  /** If it fails, the database goes on working with the log, and the next pass tries again. */
  close(): void {
    this.#db.exec(`PRAGMA wal_autocheckpoint = ${this.#checkpointPages}`)
    useRollbackJournal(this.#db)
  }
}

/** Removes the log and ends the exclusive mode, whose lock only the next read releases. */
export function useRollbackJournal(db: DatabaseSync): void {
  db.exec('PRAGMA journal_mode = DELETE')
  db.exec('PRAGMA locking_mode = NORMAL; SELECT count(*) FROM sqlite_schema')
}

/** Begins a transaction, unless another connection has a lock on the file. */
export function beginExclusive(db: DatabaseSync): boolean {
  try {
    withShortWait(db, () => db.exec('BEGIN EXCLUSIVE'))
    return true
  } catch (error) {
    if (isBusy(error)) return false
    throw error
  }
}

export function withShortWait<T>(db: DatabaseSync, work: () => T): T {
  const timeoutMs = pragma(db, 'busy_timeout')
  db.exec(`PRAGMA busy_timeout = ${READER_WAIT_MS}`)
  try {
    return work()
  } finally {
    db.exec(`PRAGMA busy_timeout = ${timeoutMs}`)
  }
}

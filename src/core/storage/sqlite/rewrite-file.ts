import type { DatabaseSync } from 'node:sqlite'
import { StorageError } from '../errors.ts'

/** The databases whose log a reader has kept from being emptied. */
const blocked = new WeakSet<DatabaseSync>()

/**
 * Removes every trace of deleted rows from a database and its write-ahead log.
 *
 * `secure_delete` is not enough. When SQLite moves a row to another page, it may leave a copy in
 * the unused middle of the old page, and nothing overwrites that when the row is deleted.
 */
export function rewriteFile(db: DatabaseSync, path: string): void {
  // Each VACUUM adds a copy of the file to the log, so none follows until that reader is gone.
  if (blocked.has(db)) withoutWaiting(db, () => emptyLog(db, path))
  db.exec('VACUUM')
  blocked.add(db)
  emptyLog(db, path)
  blocked.delete(db)
}

/** All other calls to the storage would wait for the reader too. */
function withoutWaiting(db: DatabaseSync, work: () => void): void {
  const timeoutMs = Number(db.prepare('PRAGMA busy_timeout').get()?.timeout)
  db.exec('PRAGMA busy_timeout = 0')
  try {
    work()
  } finally {
    db.exec(`PRAGMA busy_timeout = ${timeoutMs}`)
  }
}

function emptyLog(db: DatabaseSync, path: string): void {
  if (db.prepare('PRAGMA wal_checkpoint(TRUNCATE)').get()?.busy !== 0)
    throw new StorageError(
      'storage_unavailable',
      `${path} keeps deleted rows while another program reads it; wait for the backup, or close that program`,
    )
}

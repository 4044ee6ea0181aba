import type { DatabaseSync } from 'node:sqlite'
import { StorageError } from '../errors.ts'

/**
 * Removes every trace of deleted rows from a database and its write-ahead log.
 *
 * `secure_delete` is not enough. When SQLite moves a row to another page, it may leave a copy in
 * the unused middle of the old page, and nothing overwrites that when the row is deleted.
 */
export function rewriteFile(db: DatabaseSync, path: string): void {
  db.exec('VACUUM')
  if (db.prepare('PRAGMA wal_checkpoint(TRUNCATE)').get()?.busy !== 0)
    throw new StorageError(
      'storage_unavailable',
      `${path} keeps deleted rows while another program reads it; wait for the backup, or close that program`,
    )
}

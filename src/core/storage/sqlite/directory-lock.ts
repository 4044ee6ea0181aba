/**
 * Ensures that only one node uses a directory. The lock is a SQLite lock on a small database in
 * that directory. The operating system releases it however the process exits, and a node that fails
 * to get the lock can still read who holds it.
 */
import { existsSync, mkdirSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { StorageError } from '../errors.ts'
import { withDatabase } from './database.ts'
import { isBusy, storageError } from './sqlite-error.ts'

const LOCK_FILE = 'node.lock'

/**
 * Creates a directory and any missing parents.
 * @param remedy The advice to put in the error message if the directory cannot be created.
 * @throws {StorageError} If the directory cannot be created.
 */
export function makeDirectory(directory: string, remedy: string): void {
  try {
    makeFolders(directory)
  } catch (error) {
    throw noDirectory(directory, remedy, error as Error)
  }
}

/**
 * Creates the directories one at a time. The recursive `mkdir` of Node.js would loop forever where
 * no directory can be created, such as under /proc.
 */
function makeFolders(path: string): void {
  if (existsSync(path)) {
    if (!statSync(path).isDirectory()) throw new Error(`${path} is a file`)
    return
  }
  if (dirname(path) !== path) makeFolders(dirname(path))
  try {
    // Only the owner gets access, because stored messages are private.
    mkdirSync(path, { mode: 0o700 })
  } catch (error) {
    // `EEXIST` means that another process created the directory first.
    if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error
  }
}

function noDirectory(directory: string, remedy: string, cause: Error): StorageError {
  const file = fileAbove(directory)
  const why =
    file === undefined
      ? `cannot be made (${cause.message})`
      : `cannot be a directory: ${file} is a file`
  return new StorageError('storage_not_writable', `${directory} ${why}; ${remedy}`, { cause })
}

/**
 * Finds the file, if any, that occupies `path` or one of its parents where a directory is needed.
 */
function fileAbove(path: string): string | undefined {
  if (existsSync(path)) return statSync(path).isDirectory() ? undefined : path
  return dirname(path) === path ? undefined : fileAbove(dirname(path))
}

/**
 * Locks a directory for this node.
 * @param node This node's name, which appears in the errors of other nodes that try to lock the
 *   directory.
 * @param remedy The advice to put in the error message if another node holds the lock.
 * @returns A function that releases the lock.
 * @throws {StorageError} If the directory is in use or cannot be locked.
 */
export function lockDirectory(
  directory: string,
  node: string,
  remedy = 'give this node a directory of its own with --persistence-dir',
): () => void {
  const path = join(directory, LOCK_FILE)
  let db: DatabaseSync | undefined
  try {
    db = new DatabaseSync(path, { timeout: 0 })
    // Keep the rollback journal in memory. A full disk has no space for a journal file, but an
    // existing page can still be overwritten.
    db.exec('PRAGMA journal_mode = MEMORY; BEGIN IMMEDIATE')
    noteOwner(db, node)
  } catch (error) {
    const owner = isBusy(error) && db !== undefined ? ownerIn(db) : undefined
    db?.close()
    throw owner === undefined
      ? storageError(error, path)
      : new StorageError(
          'storage_in_use',
          `${directory} belongs to ${owner}, which is running: ${remedy}`,
          { cause: error },
        )
  }
  const held = db
  return () => held.close()
}

/**
 * Records the lock's owner. The lock is held even if the owner cannot be written, for example on a
 * full disk.
 */
function noteOwner(db: DatabaseSync, node: string): void {
  try {
    db.exec(
      'CREATE TABLE IF NOT EXISTS owner (node TEXT NOT NULL, pid INTEGER NOT NULL); DELETE FROM owner',
    )
    db.prepare('INSERT INTO owner (node, pid) VALUES (?, ?)').run(node, process.pid)
    db.exec('COMMIT')
  } catch {
    if (db.isTransaction) db.exec('ROLLBACK')
  }
  db.exec('BEGIN IMMEDIATE')
}

/**
 * Describes the node that currently holds a directory's lock, or returns undefined if the directory
 * is not locked.
 */
export function ownerOf(directory: string): string | undefined {
  const path = join(directory, LOCK_FILE)
  if (!existsSync(path)) return undefined
  const read = (db: DatabaseSync): string | undefined => {
    try {
      db.exec('BEGIN IMMEDIATE')
      return undefined
    } catch (error) {
      return isBusy(error) ? ownerIn(db) : undefined
    }
  }
  return withDatabase(path, read, { timeout: 0 })
}

function ownerIn(db: DatabaseSync): string {
  try {
    const owner = db.prepare('SELECT node, pid FROM owner').get() as
      | { node: string; pid: number }
      | undefined
    if (owner !== undefined) return `node ${owner.node} (process ${owner.pid})`
  } catch {
    // The owner is being written right now, so it cannot be read.
  }
  return 'another node'
}

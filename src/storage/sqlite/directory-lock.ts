/**
 * One node a directory. The lock is that of a small database beside the others: the system gives it
 * up when the process ends, however it ends, and whoever comes too late can still read who has it.
 */
import { existsSync, mkdirSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { StorageError } from '../errors.ts'
import { withDatabase } from './database.ts'
import { DatabaseSync } from './node-sqlite.ts'
import { isBusy, storageError } from './sqlite-error.ts'

const LOCK_FILE = 'node.lock'

/**
 * @param remedy what to do where there can be none.
 * @throws StorageError
 */
export function makeDirectory(directory: string, remedy: string): void {
  try {
    makeFolders(directory)
  } catch (error) {
    throw noDirectory(directory, remedy, error as Error)
  }
}

/**
 * One by one: where none can be made, as below /proc, Node.js would try for ever to make all of
 * them.
 */
function makeFolders(path: string): void {
  if (existsSync(path)) {
    if (!statSync(path).isDirectory()) throw new Error(`${path} is a file`)
    return
  }
  if (dirname(path) !== path) makeFolders(dirname(path))
  try {
    // For its owner only: messages are nobody else's business.
    mkdirSync(path, { mode: 0o700 })
  } catch (error) {
    // Another process was faster.
    if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error
  }
}

function noDirectory(directory: string, remedy: string, cause: Error): StorageError {
  const file = fileAbove(directory)
  const why =
    file === undefined
      ? `can not be made (${cause.message})`
      : `can not be a directory: ${file} is a file`
  return new StorageError('storage_not_writable', `${directory} ${why}; ${remedy}`, { cause })
}

/** The file that stands where a directory is needed. */
function fileAbove(path: string): string | undefined {
  if (existsSync(path)) return statSync(path).isDirectory() ? undefined : path
  return dirname(path) === path ? undefined : fileAbove(dirname(path))
}

/**
 * @param node its name, for the errors of others
 * @param remedy what to do when another one has it
 * @returns how to give it up
 * @throws StorageError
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
    // On a full disk there is no room for a journal, but for a page that is written again.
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

/** The lock holds also where its owner can not be written down, as on a full disk. */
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

/** The node that has a directory now. */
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
    // It is being written at this moment.
  }
  return 'another node'
}

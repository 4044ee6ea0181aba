/**
 * Defines the file format and migrates files from earlier formats.
 *
 * The SQLite header identifies the file: `application_id` marks it as an MPREG database, and
 * `user_version` is its format version. A released format never changes. To change the schema, add
 * an entry to {@link FORMATS}.
 */

import type { DatabaseSync } from 'node:sqlite'
import { datedPath } from '../dated-path.ts'
import { StorageError } from '../errors.ts'

/** Upgrades a database from the previous format to the next one. */
export type Migration = (db: DatabaseSync) => void

/**
 * The ASCII bytes of "MPRG".
 * @internal
 */
export const APPLICATION_ID = 0x4d505247

/** @internal */
export const FORMATS: readonly Migration[] = [
  (db) =>
    db.exec(`
      CREATE TABLE pair (
        namespace TEXT NOT NULL, key TEXT NOT NULL, value TEXT NOT NULL, expires INTEGER,
        PRIMARY KEY (namespace, key)
      ) STRICT, WITHOUT ROWID;

      -- A queue without a name has ended, and its messages are being removed.
      CREATE TABLE queue (number INTEGER PRIMARY KEY, name TEXT UNIQUE, config TEXT NOT NULL) STRICT;
      CREATE TABLE message (id INTEGER PRIMARY KEY, queue INTEGER NOT NULL, rank INTEGER NOT NULL, body TEXT NOT NULL) STRICT;
      CREATE INDEX message_order ON message (queue, rank, id);
      -- Of messages that are delayed or were delivered. Apart from the messages, whose long bodies would be written again with each change.
      CREATE TABLE delivery (
        id INTEGER PRIMARY KEY, queue INTEGER NOT NULL, attempt INTEGER NOT NULL, due INTEGER, is_taken INTEGER NOT NULL
      ) STRICT;
      CREATE INDEX delivery_due ON delivery (queue, due) WHERE is_taken = 0 AND due IS NOT NULL;
      CREATE TABLE letter (
        id INTEGER PRIMARY KEY, queue INTEGER NOT NULL, death INTEGER NOT NULL, letter TEXT NOT NULL, body TEXT NOT NULL
      ) STRICT;
      CREATE INDEX letter_order ON letter (queue, death);
      CREATE TABLE fingerprint (
        queue INTEGER NOT NULL, ends INTEGER NOT NULL, text TEXT NOT NULL,
        PRIMARY KEY (queue, ends, text)
      ) STRICT, WITHOUT ROWID;

      CREATE TABLE log (number INTEGER PRIMARY KEY, name TEXT NOT NULL UNIQUE, first INTEGER NOT NULL, next INTEGER NOT NULL, state TEXT) STRICT;
      CREATE TABLE entry (log INTEGER NOT NULL, position INTEGER NOT NULL, body TEXT NOT NULL, PRIMARY KEY (log, position)) STRICT, WITHOUT ROWID;
    `),
]

/**
 * Initializes an empty file, or migrates a file from an earlier format after saving a copy next to
 * it.
 * @throws {StorageError} If the file belongs to another program or has a newer format.
 */
export function bringUpToDate(
  db: DatabaseSync,
  path: string,
  formats: readonly Migration[] = FORMATS,
): void {
  const format = formatOf(db, path)
  if (format === formats.length) return
  if (format > formats.length) throw newer(path, format, formats.length)
  if (format > 0) db.prepare('VACUUM INTO ?').run(datedPath(path, `format-${format}`))
  db.exec('BEGIN IMMEDIATE')
  try {
    for (const migrate of formats.slice(format)) migrate(db)
    db.exec(
      `PRAGMA application_id = ${APPLICATION_ID}; PRAGMA user_version = ${formats.length}; COMMIT`,
    )
  } catch (error) {
    if (db.isTransaction) db.exec('ROLLBACK')
    throw error
  }
}

/** A stored file with encrypted values may have this number added to its `user_version`. */
const ENCRYPTED = 1_000_000

function userVersionOf(db: DatabaseSync): number {
  return (db.prepare('PRAGMA user_version').get() as { user_version: number }).user_version
}

/**
 * Returns the format version of a database that will be used without migration.
 * @throws {StorageError} If the database belongs to another program or is not in the current
 *   format.
 */
export function checkFormat(db: DatabaseSync, path: string): number {
  const format = formatOf(db, path)
  if (format > FORMATS.length) throw newer(path, format, FORMATS.length)
  if (format === FORMATS.length) return format
  throw new StorageError(
    'storage_damaged',
    format === 0
      ? `${path} is empty. If its node has stored data, that is lost: restore a backup with mpreg storage restore. Otherwise start the node once, then try again`
      : `${path} has format ${format}: start its node once, then try again`,
  )
}

/**
 * Reads the indexes, so that damage shows up when the node starts and not later when a queue needs
 * one. The message index is not read here, because counting the messages already reads it.
 * @throws Any error that SQLite reports.
 */
export function readIndexes(db: DatabaseSync): void {
  db.exec(`
    SELECT count(*) FROM queue INDEXED BY sqlite_autoindex_queue_1;
    SELECT count(*) FROM delivery INDEXED BY delivery_due WHERE is_taken = 0 AND due IS NOT NULL;
    SELECT count(*) FROM letter INDEXED BY letter_order;
    SELECT count(*) FROM log INDEXED BY sqlite_autoindex_log_1`)
}

function newer(path: string, format: number, known: number): StorageError {
  return new StorageError(
    'storage_newer',
    `${path} has format ${format}, and this release of MPREG reads formats up to ${known}: run the newer release that wrote it, or restore the copy it made beside the file`,
  )
}

/** Returns the file's format version, or 0 if the file is still empty. */
function formatOf(db: DatabaseSync, path: string): number {
  const { application_id } = db.prepare('PRAGMA application_id').get() as { application_id: number }
  if (application_id === APPLICATION_ID) return userVersionOf(db) % ENCRYPTED
  const { tables } = db.prepare('SELECT count(*) AS tables FROM sqlite_schema').get() as {
    tables: number
  }
  if (application_id === 0 && tables === 0) return 0
  throw new StorageError(
    'storage_foreign',
    `${path} is a database of another program; it was left as it is: move it away, or name another directory with --persistence-dir`,
  )
}

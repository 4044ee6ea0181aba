/**
 * Maintenance operations that an operator runs on a node's database. Inspecting and copying also
 * work while the node is running.
 */
import { existsSync, renameSync, rmSync, statSync } from 'node:fs'
import { dirname } from 'node:path'
import type { DatabaseSync } from 'node:sqlite'
import { diskOf, diskSpace } from '../../../core/storage/disk-space.ts'
import { StorageError } from '../../../core/storage/errors.ts'
import { inspectJournal, type JournalReport } from '../../../core/storage/journal/inspect.ts'
import { journalsOf } from '../../../core/storage/journal/place.ts'
import { withDatabase } from '../../../core/storage/sqlite/database.ts'
import {
  lockDirectory,
  makeDirectory,
  ownerOf,
} from '../../../core/storage/sqlite/directory-lock.ts'
import { checkFormat } from '../../../core/storage/sqlite/format.ts'
import { CORRUPT, primaryCode, storageError } from '../../../core/storage/sqlite/sqlite-error.ts'
import { walDamage } from '../../../core/storage/sqlite/wal-damage.ts'
import type { KeyUse } from '../key-use.ts'
import { keyUsesIn } from './key-uses.ts'
import { hasNotedDamage, repairDatabase, repairedText } from './repair.ts'
import { placeRestored, restoredCopy } from './restored.ts'

export type StorageReport = ReturnType<typeof inspectDatabase>

/** How long to wait for a lock, because a node may be writing to the database. */
const BUSY_TIMEOUT_MS = 5_000

const QUEUES = `SELECT name, (SELECT count(*) FROM message WHERE queue = number) AS messages,
  (SELECT count(*) FROM letter WHERE queue = number) AS dead_letters FROM queue WHERE name IS NOT NULL ORDER BY name`
const ENTRIES = `SELECT namespace, count(*) AS count FROM pair GROUP BY namespace
  UNION ALL SELECT name, next - first FROM log WHERE next > first ORDER BY namespace`

/**
 * Builds a SQL condition that checks a stored text for corruption, because SQLite's integrity check
 * does not notice a changed byte in a value. Most values are JSON, and a message is one line of
 * JSON followed by its payload.
 */
const intact = (
  text: string,
): string => `CASE WHEN ${text} NOT GLOB '[[{]*' THEN 1 WHEN instr(${text}, char(10)) = 0 THEN json_valid(${text})
  ELSE json_valid(substr(${text}, 1, instr(${text}, char(10)) - 1)) END`
const intactMessage = `${intact('body')} AND (body NOT GLOB '[[]*' OR instr(body, char(10)) = 0 OR json_valid(substr(body, instr(body, char(10)) + 1)))`
const DAMAGED_TEXTS = `
  SELECT 'message ' || id || ' of queue ' || name AS place FROM message JOIN queue ON number = queue WHERE NOT (${intactMessage})
  UNION ALL SELECT 'dead letter ' || id || ' of queue ' || name FROM letter JOIN queue ON number = queue
    WHERE NOT (${intactMessage} AND ${intact('letter')})
  UNION ALL SELECT 'the configuration of queue ' || name FROM queue WHERE NOT (${intact('config')})
  UNION ALL SELECT 'entry ' || key || ' of ' || namespace FROM pair WHERE NOT (${intact('value')})
  LIMIT 100`

interface QueueReport {
  readonly name: string
  readonly messages: number
  readonly dead_letters: number
}

/**
 * Summarizes a database and its journals.
 * @throws {StorageError} If the database cannot be read.
 */
export function inspectDatabase(path: string) {
  return reading(path, (db) => ({
    path,
    format: checkFormat(db, path),
    bytes: sizeOf(db),
    disk: diskReport(dirname(path)),
    /** The running node that has the database open, or null if there is none. */
    owner: ownerOf(dirname(path)) ?? null,
    queues: db.prepare(QUEUES).all() as unknown as readonly QueueReport[],
    /** The number of key-value pairs in each namespace and of entries in each log. */
    entries: db.prepare(ENTRIES).all() as unknown as JournalReport['logs'],
    /** The journal files next to the database, which hold additional logs. */
    journals: journalsOf(path).map(inspectJournal),
  }))
}

/** @throws {StorageError} If the database cannot be read. */
export function keyUsesOfDatabase(path: string): KeyUse[] {
  return reading(path, (db) => {
    checkFormat(db, path)
    return keyUsesIn(db)
  })
}

function diskReport(folder: string) {
  const { bytes, freeBytes, keptFreeBytes } = diskSpace(folder)
  return { path: diskOf(folder), bytes, free_bytes: freeBytes, kept_free_bytes: keptFreeBytes }
}

/**
 * Reads the whole database and its journals to check for damage.
 * @returns A description of each problem found.
 * @throws {StorageError} If the database cannot be opened.
 */
export function verifyDatabase(path: string): string[] {
  return reading(path, (db, gap) => {
    checkFormat(db, path)
    const structure = damagedPages(db)
    const found = structure.length > 0 ? [...structure, REPAIR] : damagedTexts(db)
    if (gap !== undefined) found.push(`${gap}. ${AFTER_WAL_DAMAGE}`)
    return [...found, ...journalsOf(path).flatMap(damageIn)]
  })
}

const AFTER_WAL_DAMAGE = 'Start the node to continue without them, or run mpreg storage restore'
const REPAIR =
  'Stop the node and run mpreg storage repair: it copies what can be read into a new file, and says what is lost'

function damagedPages(db: DatabaseSync): string[] {
  const found: string[] = []
  try {
    for (const row of db.prepare('PRAGMA integrity_check').iterate())
      if (row.integrity_check !== 'ok') found.push(...String(row.integrity_check).split('\n'))
  } catch (error) {
    // Some kinds of damage abort the integrity check itself.
    if (primaryCode(error) !== CORRUPT) throw error
    found.push((error as Error).message)
  }
  return found
}

function damagedTexts(db: DatabaseSync): string[] {
  const damaged = db.prepare(DAMAGED_TEXTS).all() as { place: string }[]
  return damaged.map(({ place }) => `${place} is no longer valid JSON, so nodes skip it`)
}

/**
 * Repairs a damaged database, accepting any data loss.
 * @returns A human-readable description of the repair, or undefined if there was nothing to repair.
 * @throws {StorageError} If the database is missing, in use, or cannot be repaired.
 */
export function mendDatabase(path: string): string | undefined {
  checkExists(path)
  return locked(path, () =>
    !hasNotedDamage(path) && reading(path, damagedPages).length === 0
      ? undefined
      : repairedText(path, repairDatabase(path, true)),
  )
}

function damageIn(journal: string): string[] {
  try {
    inspectJournal(journal)
    return []
  } catch (error) {
    if (error instanceof StorageError) return [error.message]
    throw error
  }
}

/**
 * Copies a consistent snapshot of the database. Journals are left out, because a restored journal
 * would lack the commitments that the node made after the copy. `path` may also be a node's ledger,
 * which is a separate file.
 * @throws {StorageError} If `target` already exists or the copy fails.
 */
export function copyDatabase(path: string, target: string): void {
  if (existsSync(target))
    throw new StorageError('storage_exists', `${target} already exists: name a new file`)
  reading(path, (db) => {
    if (!isLedger(db)) checkFormat(db, path)
    db.prepare('VACUUM INTO ?').run(target)
  })
}

function isLedger(db: DatabaseSync): boolean {
  const tables = db
    .prepare("SELECT name FROM sqlite_schema WHERE name IN ('blocks', 'chains')")
    .all()
  return tables.length === 2
}

/**
 * Restores a backup as a node's database.
 * @param isForced Whether to replace an existing database, which is then kept next to the new one.
 * @returns The path where the replaced database is kept, or undefined if there was none.
 * @throws {StorageError} If the backup is unusable, the directory is in use, or a database exists
 *   and `isForced` is false.
 */
export function restoreDatabase(
  source: string,
  path: string,
  isForced: boolean,
): string | undefined {
  checkBackup(source)
  makeDirectory(dirname(path), 'name another one with --from')
  return locked(path, () => {
    if (existsSync(path) && !isForced) {
      throw new StorageError(
        'storage_exists',
        `${path} already exists: --force replaces it, and keeps the old one beside the new one`,
      )
    }
    const unfinished = `${path}.copying`
    rmSync(unfinished, { force: true })
    copyDatabase(source, unfinished)
    renameSync(unfinished, restoredCopy(path))
    return placeRestored(path)
  })
}

/**
 * Verifies a backup before it is restored.
 * @throws {StorageError} If the backup is missing, damaged or otherwise unusable.
 */
function checkBackup(path: string): void {
  let problem: string | undefined
  try {
    problem = verifyDatabase(path)[0]
  } catch (error) {
    throw backupError(error, path)
  }
  if (problem !== undefined)
    throw new StorageError(
      'storage_damaged',
      `${path} is damaged (${problem}): name another backup`,
    )
}

/**
 * Replaces an error's advice with advice for backups. The usual messages describe a node's own
 * database and do not help here.
 */
function backupError(error: unknown, path: string): unknown {
  const { code } = error as Partial<StorageError>
  const remedies: Readonly<Record<string, string>> = {
    storage_missing: 'does not exist: name a file that mpreg storage backup has made',
    storage_foreign: 'is not a storage file: name a file that mpreg storage backup has made',
    storage_damaged: 'is damaged: name another backup',
  }
  const remedy = remedies[code ?? '']
  return code === undefined || remedy === undefined
    ? error
    : new StorageError(code, `${path} ${remedy}`, { cause: error })
}

/**
 * Returns the database's unused space to the file system.
 * @returns The size in bytes before and after.
 * @throws {StorageError} If the database is missing, in use, or cannot be compacted.
 */
export function compactDatabase(path: string): { readonly before: number; readonly after: number } {
  checkExists(path)
  return locked(path, () => {
    const before = reading(path, (db) => {
      checkFormat(db, path)
      const bytes = sizeOf(db)
      db.exec('VACUUM')
      return bytes
    })
    return { before, after: reading(path, sizeOf) }
  })
}

function sizeOf(db: DatabaseSync): number {
  const { bytes } = db
    .prepare('SELECT page_count * page_size AS bytes FROM pragma_page_count, pragma_page_size')
    .get() as { bytes: number }
  return bytes
}

/**
 * Checks that the database file exists.
 * @throws {StorageError} If the file is missing or inaccessible.
 */
function checkExists(path: string): void {
  try {
    // `statSync` returns undefined if the file is missing, but throws if there is no permission to
    // access its directory.
    if (statSync(path, { throwIfNoEntry: false }) !== undefined) return
  } catch (error) {
    throw storageError(error, path)
  }
  throw new StorageError(
    'storage_missing',
    `there is no storage at ${path}: name its file or directory with --from`,
  )
}

/**
 * Opens the database, runs `read`, and converts errors to StorageError.
 * @param read Receives the database and a description of any damage to its write-ahead log.
 */
function reading<T>(path: string, read: (db: DatabaseSync, gap: string | undefined) => T): T {
  checkExists(path)
  try {
    const gap = walDamage(path)
    // A writable connection deletes the write-ahead log when it closes, and the node could then not
    // report the data loss.
    const readOnly = gap !== undefined
    return withDatabase(path, (db) => read(db, gap), { readOnly, timeout: BUSY_TIMEOUT_MS })
  } catch (error) {
    throw storageError(error, path)
  }
}

function locked<T>(path: string, work: () => T): T {
  const unlock = lockDirectory(dirname(path), 'mpreg storage', 'stop it first')
  try {
    return work()
  } finally {
    unlock()
  }
}

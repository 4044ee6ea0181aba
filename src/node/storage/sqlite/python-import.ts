/**
 * Imports a database of the Python implementation, which may have the same file name that this
 * implementation would use. Its contents are copied once into a new file next to it. The original
 * is left unchanged, so that it is still usable after a switch back to Python.
 *
 * Messages and configurations are imported as stored, as JSON objects, and payloads stay
 * byte-for-byte identical. Deduplication state is not imported, because the two implementations
 * compute it differently and it only matters for a few minutes.
 */
import {
  closeSync,
  copyFileSync,
  existsSync,
  openSync,
  readSync,
  renameSync,
  rmSync,
} from 'node:fs'
import { join, parse } from 'node:path'
import type { DatabaseSync } from 'node:sqlite'
import { prepared, withDatabase } from '../../../core/storage/sqlite/database.ts'
import { bringUpToDate } from '../../../core/storage/sqlite/format.ts'
import { idAfter } from '../../../jobs/storage/message-id.ts'

/**
 * Returns the file to use in place of `path`. That is the imported copy if `path` is a Python
 * database, and otherwise `path` itself.
 */
export function importedBeside(path: string): string {
  const { dir, ext, name } = parse(path)
  const own = join(dir, `${name}.imported${ext}`)
  // Keep using the imported file even if the original was deleted, because it now holds the node's
  // state.
  if (existsSync(own) && (!existsSync(path) || maybePython(path))) return own
  if (!maybePython(path)) return path
  const unfinished = `${own}.unfinished`
  const copy = `${own}.source`
  for (const left of [unfinished, copy]) removeDatabase(left)
  try {
    // Work on a copy. The write-ahead log or journal of a killed node is part of the database, and
    // opening the original would modify both files.
    for (const suffix of ['', '-wal', '-journal'])
      if (existsSync(path + suffix)) copyFileSync(path + suffix, copy + suffix)
    if (!importDatabase(copy, unfinished)) return path
    renameSync(unfinished, own)
    return own
  } finally {
    for (const left of [unfinished, copy]) removeDatabase(left)
  }
}

/**
 * Whether the file is a SQLite database without an application id. See
 * https://www.sqlite.org/fileformat2.html#the_database_header
 */
function maybePython(path: string): boolean {
  if (!existsSync(path)) return false
  const header = Buffer.alloc(100)
  const file = openSync(path, 'r')
  try {
    return (
      readSync(file, header) === header.length &&
      header.toString('latin1', 0, 15) === 'SQLite format 3' &&
      header.readUInt32BE(68) === 0
    )
  } finally {
    closeSync(file)
  }
}

function removeDatabase(path: string): void {
  for (const suffix of ['', '-wal', '-shm', '-journal']) rmSync(path + suffix, { force: true })
}

interface MessageRow {
  readonly queue: string
  readonly status: 'pending' | 'in_flight' | 'dead_letter'
  readonly message: string
  readonly in_flight: string | null
  readonly updated_at: number
}
interface PythonMessage {
  readonly created_at: number
  readonly delay_seconds: number
  readonly delivery_attempt: number
  readonly priority: number
}

/**
 * Imports `source` into `target`. Returns false if the source is not a database of the Python
 * implementation.
 */
function importDatabase(source: string, target: string): boolean {
  return withDatabase(target, (db) => {
    db.prepare('ATTACH ? AS python').run(source)
    const tables = db
      .prepare(
        "SELECT name FROM python.sqlite_schema WHERE name IN ('kv_store', 'queue_meta', 'queue_messages')",
      )
      .all()
    if (tables.length !== 3) return false
    bringUpToDate(db, target)
    db.exec('BEGIN')
    db.exec(
      'INSERT INTO pair SELECT namespace, key, CAST(value AS TEXT), CAST(expires_at * 1000 AS INTEGER) FROM python.kv_store',
    )
    importQueues(db)
    db.exec('COMMIT; DETACH python')
    return true
  })
}

const STATEMENTS = {
  addQueue: 'INSERT INTO queue (name, config) VALUES (?, ?) RETURNING number',
  addMessage: 'INSERT INTO message (id, queue, rank, body) VALUES (?, ?, ?, ?)',
  addDelivery: 'INSERT INTO delivery (id, queue, attempt, due, is_taken) VALUES (?, ?, ?, ?, 0)',
  addLetter: 'INSERT INTO letter (id, queue, death, letter, body) VALUES (?, ?, ?, ?, ?)',
}

function importQueues(db: DatabaseSync): void {
  const { addDelivery, addLetter, addMessage, addQueue } = prepared(db, STATEMENTS)
  const numbers = new Map<string, { readonly number: number; readonly isByPriority: boolean }>()
  const queues =
    "SELECT queue_name AS name, ifnull(CAST(queue_config AS TEXT), '{}') AS config FROM python.queue_meta ORDER BY rowid"
  for (const { config, name } of db.prepare(queues).all() as { config: string; name: string }[]) {
    const { number } = addQueue.get(name, config) as { number: number }
    numbers.set(name, {
      number,
      isByPriority: (JSON.parse(config) as { queue_type?: string }).queue_type === 'priority',
    })
  }
  // In-flight messages have no sequence number, and are sorted first.
  const messages = `SELECT queue_name AS queue, status, CAST(message AS TEXT) AS message, CAST(in_flight AS TEXT) AS in_flight, updated_at
    FROM python.queue_messages ORDER BY seq IS NOT NULL, seq`
  let id = 0
  for (const row of db.prepare(messages).iterate() as Iterable<unknown>) {
    const { in_flight, message, queue, status, updated_at } = row as MessageRow
    const known = numbers.get(queue)
    if (known === undefined) continue
    const { created_at, delay_seconds, delivery_attempt, priority } = JSON.parse(
      message,
    ) as PythonMessage
    id = idAfter(id, created_at * 1000)
    if (status === 'dead_letter') {
      addLetter.run(id, known.number, id, letterText(delivery_attempt, updated_at), message)
      continue
    }
    const attempt =
      in_flight === null
        ? delivery_attempt - 1
        : (JSON.parse(in_flight) as PythonMessage).delivery_attempt
    addMessage.run(id, known.number, known.isByPriority ? priority : 0, message)
    const due =
      delay_seconds > 0 && attempt === 0 ? Math.ceil((created_at + delay_seconds) * 1000) : null
    if (attempt > 0 || due !== null) addDelivery.run(id, known.number, attempt, due)
  }
}

/**
 * Builds a dead-letter record in the format that queues write, from the little that the Python
 * database records.
 */
function letterText(attempts: number, diedAt: number): string {
  const detail = 'taken over from a Python node, which did not record the reason'
  return JSON.stringify({
    reason: 'All deliveries failed',
    detail,
    attempts,
    last_delivered_to: [],
    died_at: diedAt,
  })
}

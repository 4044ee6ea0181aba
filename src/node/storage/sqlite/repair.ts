/**
 * Repairs a damaged database by copying everything readable into a new file, which replaces it. The
 * damaged file is kept next to the new one.
 */
import { existsSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import type { DatabaseSync } from 'node:sqlite'
import { StorageError } from '../../../core/storage/errors.ts'
import { withDatabase } from '../../../core/storage/sqlite/database.ts'
import { bringUpToDate, checkFormat } from '../../../core/storage/sqlite/format.ts'
import {
  copyReadable,
  type DamagedTable,
  type SqliteRow,
  type Unreadable,
} from '../../../core/storage/sqlite/readable-rows.ts'
import { storageError } from '../../../core/storage/sqlite/sqlite-error.ts'
import { sentMsOf } from '../../../jobs/storage/message-id.ts'
import { JOB_TABLES } from '../../../jobs/storage/sqlite/job-tables.ts'
import { placeRestored, restoredCopy } from './restored.ts'

export interface Repaired {
  /** The path where the damaged file is kept. */
  readonly kept: string
  /** Descriptions of the data that could not be read. */
  readonly losses: readonly string[]
}

export function repairedText(path: string, { kept, losses }: Repaired): string {
  const lost = losses.length === 0 ? 'Nothing is lost.' : `Lost: ${losses.join('; ')}.`
  return `${path} was damaged, and what can be read was copied into a new file. ${lost} The damaged file is now ${kept}`
}

/**
 * Namespaces whose entries can be recreated. Cached values can be reloaded from their source, and
 * the fabric sends its catalog again.
 */
const REPLACEABLE = /^mpreg:(?:cache|fabric)/
const RECENT_PUBLICATIONS = 'pubsub.backlog'

/**
 * The path of a marker file that a running node creates when it finds damage, so that the database
 * is repaired at the next start.
 */
const repairMarkerPath = (path: string): string => `${path}.to-repair`

export function noteDamage(path: string): void {
  try {
    writeFileSync(repairMarkerPath(path), '')
  } catch {
    // The failure is ignored, because the error from the original call already tells the operator
    // what to do.
  }
}

export function hasNotedDamage(path: string): boolean {
  return existsSync(repairMarkerPath(path))
}

/**
 * Repairs the database. No other process may use the file during the repair.
 * @param isAnyLossMeant Whether any data loss is acceptable. If false, the file is left unchanged
 *   when anything other than messages and recreatable data would be lost.
 * @throws {StorageError} If the repair fails or would lose too much.
 */
export function repairDatabase(path: string, isAnyLossMeant: boolean): Repaired {
  const unfinished = `${path}.copying`
  rmSync(unfinished, { force: true })
  let losses: Losses
  try {
    losses = copyAll(path, unfinished)
    const [first] = losses.grave
    if (first !== undefined && !isAnyLossMeant)
      throw new StorageError(
        'storage_damaged',
        `${path} is damaged, and more than messages is lost (${first}): restore a backup with mpreg storage restore, or run mpreg storage repair to continue without that data`,
      )
  } catch (error) {
    rmSync(unfinished, { force: true })
    throw repairError(error, path)
  }
  renameSync(unfinished, restoredCopy(path))
  const kept = placeRestored(path, 'damaged') ?? path
  rmSync(repairMarkerPath(path), { force: true })
  return { kept, losses: [...losses.grave, ...losses.others] }
}

function repairError(error: unknown, path: string): unknown {
  const known = storageError(error, path)
  if (!(known instanceof StorageError) || known === error) return known
  if (known.code === 'storage_full')
    return new StorageError(
      'storage_full',
      `${path} is damaged, and its disk has no room for a copy of what can be read: free as much as the file has, then try again`,
      { cause: error },
    )
  if (known.code !== 'storage_damaged') return known
  return new StorageError(
    'storage_damaged',
    `${path} is damaged, and nothing of it can be read (${(error as Error).message}): restore a backup with mpreg storage restore, or move the file away to start empty`,
    { cause: error },
  )
}

interface Losses {
  /** Losses of data that a node must not forget silently, such as its rules. */
  readonly grave: string[]
  readonly others: string[]
}

function copyAll(path: string, to: string): Losses {
  const losses: Losses = { grave: [], others: [] }
  withDatabase(path, (source) => {
    checkFormat(source, path)
    withDatabase(to, (target) => {
      bringUpToDate(target, to)
      // No journal is needed, because the new file is not used until it is complete.
      target.exec('PRAGMA journal_mode = OFF; PRAGMA synchronous = FULL; BEGIN')
      copyQueues(source, target, losses)
      copyJobs(source, target, losses)
      copyPairs(source, target, losses)
      copyLogs(source, target, losses)
      target.exec('COMMIT')
    })
  })
  return losses
}

function copyQueues(source: DatabaseSync, target: DatabaseSync, { others }: Losses): void {
  const queues = { name: 'queue', index: 'sqlite_autoindex_queue_1', known: 'number, name' }
  const lost = copyReadable(source, target, queues)
  const define = target.prepare('INSERT INTO queue (number, name, config) VALUES (?, ?, ?)')
  for (const [number, name] of lost?.rows ?? []) {
    define.run(number as bigint, name as string | null, '{}')
    if (name !== null)
      others.push(`the options of queue ${name}, which now has the default options`)
  }

  const tables: readonly (DamagedTable & { readonly what: string })[] = [
    { name: 'message', index: 'message_order', known: 'queue', what: 'messages' },
    { name: 'letter', index: 'letter_order', known: 'queue', what: 'dead letters' },
  ]
  for (const table of tables) {
    const unreadable = copyReadable(source, target, table)
    // If a queue's name was lost, its messages are kept under a generated name.
    const nameless = target
      .prepare(
        `SELECT DISTINCT queue FROM ${table.name} WHERE queue NOT IN (SELECT number FROM queue)`,
      )
      .all() as { queue: number }[]
    for (const { queue } of nameless) {
      define.run(queue, `recovered-${queue}`, '{}')
      others.push(`the name and options of a queue, which is called recovered-${queue} now`)
    }
    if (unreadable !== undefined) others.push(...lostOf(target, table.what, unreadable))
  }

  const deliveries = copyReadable(source, target, { name: 'delivery' })
  if (deliveries !== undefined)
    others.push(`delays and numbers of deliveries of messages ${sentBetween(deliveries)}`)
  if (copyReadable(source, target, { name: 'fingerprint' }) !== undefined)
    others.push('which messages were sent lately, so that a repetition may count as a new message')
}

function copyJobs(source: DatabaseSync, target: DatabaseSync, { others }: Losses): void {
  // A file that only earlier releases have opened has no such tables.
  if (source.prepare("SELECT 1 FROM sqlite_schema WHERE name = 'job'").get() === undefined) return
  target.exec(JOB_TABLES)
  const lost = copyReadable(source, target, { name: 'job', index: 'job_state', known: 'queue' })
  if (lost !== undefined)
    others.push(...(lost.isAll ? lostOf(target, 'jobs', lost) : ['an unknown number of jobs']))
  if (copyReadable(source, target, { name: 'job_part' }) !== undefined)
    others.push('attempts, dependencies or payloads of some jobs')
  // A row that was copied twice has been counted twice.
  target.exec('REPLACE INTO job_count SELECT queue, sum(has_ended) FROM job GROUP BY queue')
}

/** Describes how many rows each queue lost, as far as the index shows. */
function lostOf(target: DatabaseSync, what: string, unreadable: Unreadable): string[] {
  const counts = new Map<unknown, number>()
  for (const [queue] of unreadable.rows) counts.set(queue, (counts.get(queue) ?? 0) + 1)
  const nameOf = target.prepare('SELECT name FROM queue WHERE number = ?')
  const lines = [...counts].flatMap(([queue, count]) => {
    const name = nameOf.get(queue as bigint)?.name ?? undefined
    // A queue without a name was deleted.
    return name === undefined ? [] : [`${count} ${what} of queue ${name}`]
  })
  return unreadable.isAll
    ? lines
    : [...lines, `an unknown number of ${what} ${sentBetween(unreadable)}`]
}

function sentBetween({ after, before }: Unreadable): string {
  const time = ([id]: SqliteRow): string => new Date(sentMsOf(Number(id))).toISOString()
  if (after === undefined)
    return before === undefined ? 'of all queues' : `sent before ${time(before)}`
  return before === undefined
    ? `sent after ${time(after)}`
    : `sent between ${time(after)} and ${time(before)}`
}

function copyPairs(source: DatabaseSync, target: DatabaseSync, { grave, others }: Losses): void {
  const lost = copyReadable(source, target, { name: 'pair' })
  if (lost === undefined) return
  const { after, before } = lost
  const isReplaceable = after?.[0] === before?.[0] && REPLACEABLE.test(String(after?.[0]))
  const place = (end: SqliteRow | undefined, otherwise: string): string =>
    end === undefined ? otherwise : `${end[1]} of ${end[0]}`
  const text = `entries between ${place(after, 'the first one')} and ${place(before, 'the last one')}`
  if (isReplaceable) others.push(text)
  else grave.push(text)
}

/**
 * Copies the logs. A gap in a log would go unnoticed, so an incomplete log loses all its entries.
 * It keeps its state, which lets its reader detect that the entries are gone.
 */
function copyLogs(source: DatabaseSync, target: DatabaseSync, { grave, others }: Losses): void {
  if (copyReadable(source, target, { name: 'log' }) !== undefined)
    // The lost logs may hold votes and rules, and their owners must not start again from empty
    // state.
    throw new StorageError(
      'storage_damaged',
      'the list of logs cannot be read: restore a backup with mpreg storage restore, or move the file away to start empty',
    )
  if (copyReadable(source, target, { name: 'entry' }) === undefined) return
  const incomplete = target
    .prepare(
      'SELECT number, name FROM log WHERE next - first > (SELECT count(*) FROM entry WHERE log = number AND position >= first)',
    )
    .all() as { number: number; name: string }[]
  for (const { name, number } of incomplete) {
    target.prepare('DELETE FROM entry WHERE log = ?').run(number)
    if (name === RECENT_PUBLICATIONS)
      others.push('recent publications, for subscribers that come later')
    else grave.push(`the entries of log ${name}`)
  }
}

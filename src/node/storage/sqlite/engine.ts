/**
 * Implements the stores on one SQLite file. This code runs in the thread that has the file open,
 * and executes each group of calls as one transaction.
 */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { networkOf } from '../../../core/storage/disk-space.ts'
import { isNothingToReplace, StorageError } from '../../../core/storage/errors.ts'
import { isEmptyFile } from '../../../core/storage/sqlite/database.ts'
import { lockDirectory, makeDirectory } from '../../../core/storage/sqlite/directory-lock.ts'
import { bringUpToDate, readIndexes } from '../../../core/storage/sqlite/format.ts'
import { createKeyValueTable } from '../../../core/storage/sqlite/key-value-table.ts'
import { createLogTable } from '../../../core/storage/sqlite/log-table.ts'
import { Scrubber } from '../../../core/storage/sqlite/scrub/scrubber.ts'
import { useRollbackJournal } from '../../../core/storage/sqlite/scrub/temporary-log.ts'
import { createSizeLimit } from '../../../core/storage/sqlite/size-limit.ts'
import {
  CORRUPT,
  FULL,
  primaryCode,
  storageError,
} from '../../../core/storage/sqlite/sqlite-error.ts'
import { keepWal, walDamage } from '../../../core/storage/sqlite/wal-damage.ts'
import { syncLog, WriteBack } from '../../../core/storage/sqlite/write-back.ts'
import type {
  Outcome,
  StorageRemark,
  StorageStatus,
  Synchronous,
} from '../../../core/storage/storage.ts'
import { answerOf, type Call } from '../../../jobs/storage/calls.ts'
import { ChangeFence } from '../../../jobs/storage/change-fence.ts'
import type { Stores } from '../../../jobs/storage/queue-storage.ts'
import type { NewMessage, QueueChange } from '../../../jobs/storage/queue-store.ts'
import { SqliteQueueTables } from '../../../jobs/storage/sqlite/queue-tables.ts'
import { importedBeside } from './python-import.ts'
import { hasNotedDamage, noteDamage, repairDatabase, repairedText } from './repair.ts'
import { placeRestored, restoredCopy } from './restored.ts'

export interface SqliteOptions {
  readonly directory: string
  readonly filename: string
  /**
   * The name of the node that owns the directory. It appears in the error that another node gets if
   * it tries to use the same directory.
   */
  readonly node: string
  /**
   * The durability level. With `OFF` and `NORMAL`, data survives a killed process. With `FULL` and
   * `EXTRA`, it also survives a power failure.
   */
  readonly synchronous: Synchronous
  /**
   * Whether to use a write-ahead log. If false, SQLite uses a rollback journal, which is slower.
   */
  readonly writeAheadLog: boolean
  /**
   * The maximum file size. The file is always limited by the free disk space, and by default that
   * is the only limit.
   */
  readonly bytesMax?: number | undefined
}

/**
 * How long to wait for a lock, which a backup or another tool with the file open may hold. See
 * https://www.sqlite.org/c3ref/busy_timeout.html
 */
const BUSY_TIMEOUT_MS = 5_000
/** The `synchronous` levels, indexed by their number in SQLite. */
const LEVELS: readonly Synchronous[] = ['OFF', 'NORMAL', 'FULL', 'EXTRA']

export interface OpenedFile {
  /**
   * The file actually in use. It differs from the requested path if that file belongs to a Python
   * node.
   */
  readonly path: string
  readonly remarks: readonly StorageRemark[]
}

export type Engine = ReturnType<typeof openEngine>
export type EngineAnswer = Outcome<unknown>

/**
 * Methods whose transactions need not wait for the disk. They only read or hand out messages, and a
 * handout does not have to survive a power failure.
 */
const LIGHT: ReadonlySet<string> = new Set([
  'take',
  'takeInterrupted',
  'missing',
  'park',
  'takeParked',
  'bodies',
  'tagged',
  'indexTags',
  'get',
  'list',
  'page',
  'letters',
  'findLetters',
  'letterBodies',
  'missingLetters',
  'fingerprints',
  'queues',
  'bounds',
  'read',
  'readJobs',
  'openJobs',
  'scanJobs',
  'flaggedJobs',
  'jobParts',
  'jobPartSizes',
  'countSetAside',
  'listFailures',
  'countDelayed',
  'groupSuspended',
  'openParts',
])

/** These changes need only a few bytes for each message, and let consumers drain a full file. */
const SETTLING: ReadonlySet<QueueChange[0]> = new Set(['note', 'remove', 'bury', 'forget'])
/** These methods need as little, and free the disk or the heap. */
const TIDYING: ReadonlySet<string> = new Set(['pruneJobs', 'indexLetters'])

function isFull(answer: EngineAnswer): boolean {
  const error = 'error' in answer ? answer.error : undefined
  return error instanceof StorageError && error.code === 'storage_full'
}

function isNew([, method]: Call): boolean {
  return method === 'add'
}

function isPlainlyNew(call: Call): boolean {
  return isNew(call) && (call[3] as NewMessage).replaceable?.mustReplace !== true
}

/**
 * Runs one call inside a transaction. A call that finds no message to replace has written nothing,
 * so its error does not abort the other calls.
 */
function answerWithin(stores: Stores, call: Call): EngineAnswer {
  try {
    return { value: answerOf(stores, call) }
  } catch (error) {
    if (isNothingToReplace(error)) return { error }
    throw error
  }
}

function isLight([, method, , changes]: Call): boolean {
  return (
    LIGHT.has(method) ||
    (method === 'change' && (changes as readonly QueueChange[]).every(([what]) => what === 'note'))
  )
}

/**
 * Opens the database, and returns the engine that runs calls against it.
 * @throws {StorageError} If the database cannot be opened.
 */
export function openEngine(options: SqliteOptions) {
  const { synchronous, writeAheadLog } = options
  const { close, path, remarks, tables, undo } = openFile(options)
  const { db, limit, queues, writeBack } = tables
  const { commitAll, transact } = createTransactions(tables, undo)
  const fence = new ChangeFence()
  const isWaiting = synchronous === 'FULL' || synchronous === 'EXTRA'

  /**
   * Retries a failed group so that one failing call does not undo the others. New messages are
   * stored one at a time. Once one of them finds the file full, the rest fail without being tried,
   * so that consumers, which free space, wait for as few transactions as possible.
   */
  function apart(calls: readonly Call[]): EngineAnswer[] {
    const others = calls.filter((call) => !isNew(call))
    let answers: EngineAnswer[] = []
    if (others.length === calls.length) answers = calls.flatMap((call) => run([call]))
    else if (others.length > 0) answers = run(others)
    let full: EngineAnswer | undefined
    return calls.map((call) => {
      if (!isNew(call)) return answers.shift() as EngineAnswer
      if (full !== undefined) return full
      const [answer] = run([call]) as [EngineAnswer]
      if (isFull(answer)) full = answer
      return answer
    })
  }

  /**
   * Runs a group of calls as one transaction. The result for a failed call is the error that it
   * threw.
   */
  function run(calls: readonly Call[]): EngineAnswer[] {
    if (calls.every((call) => fence.refusalOf(call) === undefined)) return runAdmitted(calls)
    return calls.length > 1 ? apart(calls) : calls.map((call) => ({ error: fence.refusalOf(call) }))
  }

  function runAdmitted(calls: readonly Call[]): EngineAnswer[] {
    const mayWait = isWaiting && writeAheadLog && calls.every(isLight)
    if (mayWait) db.exec('PRAGMA synchronous = NORMAL')
    try {
      limit.refresh()
      const answers = commitAll(calls)
      for (const call of calls) fence.succeeded(call)
      writeBack?.committed(calls)
      return answers
    } catch (error) {
      if (calls.length > 1) return apart(calls)
      if (primaryCode(error) === CORRUPT) noteDamage(path)
      const failure = storageError(error, path)
      fence.failed(calls[0] as Call, failure)
      return [{ error: failure }]
    } finally {
      if (mayWait) db.exec(`PRAGMA synchronous = ${synchronous}`)
    }
  }

  return {
    path,
    remarks,
    run,
    status(): StorageStatus {
      // Other programs can use or free disk space even while this storage writes nothing.
      limit.refresh()
      const row = db.prepare('PRAGMA synchronous').get() as { synchronous: number }
      const isDamaged = hasNotedDamage(path)
      return { ...limit.read(), synchronous: LEVELS[row.synchronous], isDamaged }
    },
    scrub: () => answerFrom(path, () => scrubStep(tables, () => transact(() => queues.tidy()))),
    /** Does one batch of background cleanup. Returns true if there is more to do. */
    tidy(): boolean {
      try {
        return queues.hasEnded && transact(() => queues.tidy())
      } catch {
        // No caller is waiting for the cleanup, so it can be retried later.
        return false
      }
    },
    close,
  }
}

/** @param undo Collects the steps that roll back in-memory state if a transaction fails. */
function createTransactions(tables: ReturnType<typeof openTables>, undo: (() => void)[]) {
  const { begin, commit, db, limit, queues, stores } = tables

  /**
   * Runs `work` atomically. On failure, both the database and the in-memory state are rolled back.
   */
  function transact<T>(work: () => T): T {
    try {
      begin.run()
      const result = work()
      commit.run()
      return result
    } catch (error) {
      if (db.isTransaction) db.exec('ROLLBACK')
      for (const step of undo.reverse()) step()
      throw error
    } finally {
      undo.length = 0
    }
  }

  /** Runs the calls in order. Consecutive new messages for the same queue are inserted together. */
  function answersOf(calls: readonly Call[]): EngineAnswer[] {
    const answers: EngineAnswer[] = []
    for (let at = 0; at < calls.length;) {
      const first = calls[at] as Call
      const [, , queue] = first
      let end = at + 1
      if (isPlainlyNew(first))
        while (calls[end]?.[2] === queue && isPlainlyNew(calls[end] as Call)) end++
      if (end - at === 1) answers.push(answerWithin(stores, first))
      else {
        const messages = calls.slice(at, end).map(([, , , message]) => message as NewMessage)
        for (const value of queues.addAll(queue as string, messages)) answers.push({ value })
      }
      at = end
    }
    return answers
  }

  /**
   * A queue's changes are stored in their order, so those that free space may come after one that
   * needs some. In a full file, they therefore get a second attempt, in which only their sum
   * counts.
   */
  function commitAll(calls: readonly Call[]): EngineAnswer[] {
    const limited = () => limit.within(() => answersOf(calls))
    try {
      return transact(limited)
    } catch (error) {
      const [, method, , changes] = calls[0] as Call
      const mayBorrow = calls.length === 1 && (method === 'change' || TIDYING.has(method))
      if (!mayBorrow || primaryCode(error) !== FULL) throw error
      const isUnlimited =
        TIDYING.has(method) ||
        (changes as readonly QueueChange[]).every(([what]) => SETTLING.has(what))
      return limit.borrowing(() => transact(isUnlimited ? () => answersOf(calls) : limited))
    }
  }

  return { commitAll, transact }
}

function scrubStep({ queues, scrubber }: ReturnType<typeof openTables>, tidy: () => void) {
  if (scrubber.isRunning || !queues.hasEnded) return scrubber.step()
  // The rows of deleted queues go first, because the file would otherwise keep them.
  tidy()
  return 'more'
}

function answerFrom(path: string, work: () => unknown): EngineAnswer {
  try {
    return { value: work() }
  } catch (error) {
    return { error: storageError(error, path) }
  }
}

/**
 * Locks the directory, repairs the file if it is damaged, and prepares its tables.
 * @throws {StorageError} If any of these steps fails.
 */
function openFile(options: SqliteOptions) {
  const { directory, filename, node } = options
  let path = join(directory, filename)
  let unlock = (): void => {}
  const remarks: StorageRemark[] = []
  const undo: (() => void)[] = []

  function repair(): void {
    const repaired = repairDatabase(path, false)
    const level = repaired.losses.length === 0 ? 'warn' : 'error'
    remarks.push({ level, text: repairedText(path, repaired) })
  }

  function opened(): ReturnType<typeof openTables> {
    try {
      return openTables(path, options, undo)
    } catch (error) {
      if (primaryCode(error) !== CORRUPT) throw error
      repair()
      return openTables(path, options, undo)
    }
  }

  try {
    makeDirectory(directory, 'name another one with --persistence-dir')
    const network = networkOf(directory)
    if (network !== undefined)
      remarks.push({
        level: 'warn',
        text: `${directory} is on a network file system (${network}), whose locks may fail: two nodes could use it at once and damage it. Name a directory on a disk of this machine with --persistence-dir`,
      })
    unlock = lockDirectory(directory, node)
    path = importedBeside(path)
    if (existsSync(restoredCopy(path))) placeRestored(path)
    const loss = silentLoss(path)
    if (loss !== undefined) remarks.push(loss)
    if (hasNotedDamage(path)) repair()
    const tables = opened()
    // Truncate the write-ahead log. Otherwise the frames after the gap would be reported again the
    // next time the process is killed.
    if (loss !== undefined) tables.db.exec('PRAGMA wal_checkpoint(TRUNCATE)')
    const close = (): void => {
      tables.scrubber.closeWithDatabase()
      unlock()
    }
    return { path, remarks, tables, undo, close }
  } catch (error) {
    unlock()
    throw storageError(error, path)
  }
}

/** Detects possible data loss that SQLite does not report when it opens the file. */
function silentLoss(path: string): StorageRemark | undefined {
  const remedy = 'stop the node and restore a backup with mpreg storage restore'
  if (isEmptyFile(path)) {
    // A node that is killed during its first start also leaves an empty file, so this is only a
    // warning.
    const text = `${path} was empty, so the node starts without data. If it has stored data before, ${remedy}`
    return { level: 'warn', text }
  }
  const damage = walDamage(path)
  if (damage === undefined) return undefined
  const kept = keepWal(path)
  const copy = kept === undefined ? '' : ` A copy of the log is ${kept}.`
  return {
    level: 'error',
    text: `${damage}. A power cut or a failing disk can cause this.${copy} The node continues without them; send them again, or ${remedy}`,
  }
}

/**
 * Opens the database, migrates it, and creates the stores.
 * @param undo Collects the steps that roll back in-memory state if a transaction fails.
 */
function openTables(path: string, options: SqliteOptions, undo: (() => void)[]) {
  const { bytesMax = Number.POSITIVE_INFINITY, synchronous, writeAheadLog } = options
  const db = new DatabaseSync(path, { timeout: BUSY_TIMEOUT_MS })
  try {
    // A kill during an erasure leaves a log, which this mode reads without shared memory.
    if (!writeAheadLog) db.exec('PRAGMA locking_mode = EXCLUSIVE')
    bringUpToDate(db, path)
    if (writeAheadLog) db.exec('PRAGMA journal_mode = WAL')
    else useRollbackJournal(db)
    db.exec(`PRAGMA synchronous = ${synchronous}`)
    const writesBack = writeAheadLog && synchronous === 'NORMAL'
    readIndexes(db)
    const queues = new SqliteQueueTables(db, (step) => undo.push(step))
    const stores: Stores = {
      keys: createKeyValueTable(db),
      logs: createLogTable(db),
      queues,
      jobs: queues.jobs,
    }
    return {
      db,
      limit: createSizeLimit(db, path, bytesMax, writesBack),
      queues,
      scrubber: new Scrubber(db, path),
      stores,
      writeBack: writesBack ? new WriteBack(() => syncLog(path)) : undefined,
      begin: db.prepare('BEGIN IMMEDIATE'),
      commit: db.prepare('COMMIT'),
    }
  } catch (error) {
    db.close()
    throw error
  }
}

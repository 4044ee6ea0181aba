/** Finds out which session's lock made a statement time out. */
import { StorageError } from '../errors.ts'
import type { DatabaseLock } from '../storage.ts'
import { PoolTimeoutError } from './connection-pool.ts'
import type { Database } from './database.ts'
import { sqlStateOf } from './postgres-error.ts'

/** How long the result of a search is reused for other statements that fail. */
const SEARCH_CACHE_MS = 5_000
const SEARCH_TIMEOUT_MS = 1_000

/**
 * Finds the oldest transaction of another application that either blocks a session of a node, or
 * holds a lock that keeps writers out of one of the tables.
 */
const BLOCKER = `
  SELECT a.pid, a.application_name AS program, a.usename::text AS user, c.relname::text AS table
  FROM pg_locks l
  JOIN pg_class c
    ON c.oid = l.relation AND c.relkind = 'r' AND c.relnamespace = 'mpreg'::regnamespace
  JOIN pg_stat_activity a ON a.pid = l.pid AND a.datname = current_database()
  WHERE l.granted
    AND a.application_name NOT LIKE 'mpreg %'
    AND (
      l.mode IN ('ShareLock', 'ShareRowExclusiveLock', 'ExclusiveLock', 'AccessExclusiveLock')
      OR l.pid IN (
        SELECT unnest(pg_blocking_pids(pid)) FROM pg_stat_activity
        WHERE application_name LIKE 'mpreg %'))
  ORDER BY a.xact_start, c.relname <> 'message', c.relname
  LIMIT 1`

interface Blocker {
  readonly pid: number
  readonly program: string
  readonly user: string
  readonly table: string
}

export class Blockers {
  readonly #database: Database
  #latest: { readonly atMs: number; readonly blocker: Promise<Blocker | undefined> } | undefined
  /**
   * The result of the latest search. `isLasting` is true if the previous search found the same
   * session.
   */
  #found: { readonly blocker: Blocker; readonly isLasting: boolean } | undefined

  constructor(database: Database) {
    this.#database = database
  }

  /** Returns an error that names the lock, or undefined if the failure has another cause. */
  async explain(error: unknown): Promise<StorageError | undefined> {
    if (!isTimeout(error)) return undefined
    const late = Promise.withResolvers<undefined>()
    const timer = setTimeout(() => late.resolve(undefined), SEARCH_TIMEOUT_MS)
    const blocker = await Promise.race([this.#search(), late.promise])
    clearTimeout(timer)
    if (blocker === undefined) return undefined
    return new StorageError(
      'storage_unavailable',
      `${this.#database.place} cannot be used now: ${lockText(blocker)}. ${remedyText(blocker)}`,
      { cause: error },
    )
  }

  /**
   * Returns the lock that has made statements time out and is still held. While such a lock is
   * known, each call repeats the search, so its release is noticed even if no further statement
   * runs.
   */
  lastingLock(): DatabaseLock | undefined {
    if (this.#found === undefined) return undefined
    void this.#search()
    const { blocker, isLasting } = this.#found
    return isLasting ? { text: lockText(blocker), remedy: remedyText(blocker) } : undefined
  }

  #search(): Promise<Blocker | undefined> {
    const nowMs = performance.now()
    if (this.#latest !== undefined && nowMs - this.#latest.atMs <= SEARCH_CACHE_MS)
      return this.#latest.blocker
    const search = this.#find()
      .catch(() => undefined)
      .then((blocker) => {
        this.#found = blocker && { blocker, isLasting: this.#found?.blocker.pid === blocker.pid }
        return blocker
      })
    this.#latest = { atMs: nowMs, blocker: search }
    return search
  }

  /** Uses the reserved connection, because the blocked statements occupy the others. */
  async #find(): Promise<Blocker | undefined> {
    const [blocker] = await this.#database.query<Blocker>(BLOCKER, [], 'lease')
    return blocker
  }
}

function lockText({ pid, program, table, user }: Blocker): string {
  return `${program || 'a session'} (user ${user}, pid ${pid}) has locked the table ${table}`
}

function remedyText({ pid }: Blocker): string {
  return `Let it finish, or run SELECT pg_terminate_backend(${pid})`
}

/** Whether a statement, a lock or the wait for a connection of the pool timed out. */
function isTimeout(error: unknown): boolean {
  const code = sqlStateOf(error)
  return code === '57014' || code === '55P03' || error instanceof PoolTimeoutError
}

/**
 * Adds the holder of a lock to the error of a statement that has timed out. It reads the lock
 * queues directly, because a node that takes no measurements has no sources of waits.
 */
import { StorageError } from '../errors.ts'
import type { DatabaseLock } from '../storage.ts'
import { PoolTimeoutError } from './connection-pool.ts'
import type { Database } from './database.ts'
import { howToEnd } from './ending-sessions.ts'
import { type LockingSession, type LockQueues, readLockQueues } from './lock-queues.ts'
import { sqlStateOf } from './postgres-error.ts'

/** How long the result of a search is reused for other statements that fail. */
const SEARCH_CACHE_MS = 5_000
const SEARCH_TIMEOUT_MS = 1_000

export class Blockers {
  readonly #database: Database
  #latest:
    | { readonly atMs: number; readonly blocker: Promise<LockingSession | undefined> }
    | undefined
  /**
   * The result of the latest search. `isLasting` is true if the previous search found the same
   * session.
   */
  #found: { readonly blocker: LockingSession; readonly isLasting: boolean } | undefined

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

  #search(): Promise<LockingSession | undefined> {
    const nowMs = performance.now()
    if (this.#latest !== undefined && nowMs - this.#latest.atMs <= SEARCH_CACHE_MS)
      return this.#latest.blocker
    const search = readLockQueues(this.#database)
      .then(intruderIn)
      .catch(() => undefined)
      .then((blocker) => {
        this.#found = blocker && { blocker, isLasting: this.#found?.blocker.pid === blocker.pid }
        return blocker
      })
    this.#latest = { atMs: nowMs, blocker: search }
    return search
  }
}

/**
 * Returns the oldest transaction of another application that has locked a table of MPREG, and is in
 * the way of the nodes. It may have no waiter, because the statement that timed out has left.
 */
function intruderIn(queues: LockQueues): LockingSession | undefined {
  const { sessions } = queues
  const ahead = new Set(
    sessions
      .filter(({ isOfNode }) => isOfNode)
      .flatMap(({ blockers, pid }) => [...blockers, ...queues.aheadOf(pid).map((one) => one.pid)]),
  )
  return sessions.find(
    (one) => !one.isOfNode && one.heldTable !== null && (one.excludesWriters || ahead.has(one.pid)),
  )
}

function lockText({ heldTable, pid, prepared, program, user }: LockingSession): string {
  if (prepared) return `a prepared transaction (user ${user}) has locked the table ${heldTable}`
  const name = program.replace(`user ${user}`, 'a session')
  return `${name} (user ${user}, pid ${pid}) has locked the table ${heldTable}`
}

function remedyText(blocker: LockingSession): string {
  return `Let it finish, or run ${howToEnd(blocker)}`
}

/** Whether a statement, a lock or the wait for a connection of the pool timed out. */
function isTimeout(error: unknown): boolean {
  const code = sqlStateOf(error)
  return code === '57014' || code === '55P03' || error instanceof PoolTimeoutError
}

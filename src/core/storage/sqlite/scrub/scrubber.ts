/** Removes every trace of deleted rows from a database and its log, in steps. See README.md. */
import { closeSync, existsSync, openSync, realpathSync, statSync } from 'node:fs'
import type { DatabaseSync } from 'node:sqlite'
import { StorageError } from '../../errors.ts'
import { ScrubPass, type ScrubProgress } from './scrub-pass.ts'
import { beginExclusive, TemporaryLog } from './temporary-log.ts'

const STEP_MS = 20
/** A reader that stays for this long fails the pass, and each later pass until it has gone. */
const BLOCKED_MS_MAX = 5_000

export class Scrubber {
  readonly #db: DatabaseSync
  readonly #path: string
  readonly #inode: bigint
  /** Set only for a database with a rollback journal. */
  readonly #log: TemporaryLog | undefined
  /**
   * Closing any descriptor of a file releases all of the process's locks on it, including those of
   * SQLite. This one therefore stays open for as long as any connection does.
   */
  #file: number | undefined
  #pass: ScrubPass | undefined
  #blockedSinceMs: number | undefined

  constructor(db: DatabaseSync, path: string) {
    this.#db = db
    // SQLite keeps the log beside the target of a symbolic link.
    this.#path = realpathSync(path)
    this.#inode = statSync(path, { bigint: true }).ino
    this.#log = hasLog(db) ? undefined : new TemporaryLog(db)
  }

  get isRunning(): boolean {
    return this.#pass !== undefined
  }

  /**
   * Begins or continues a pass, outside of any transaction. When it is done, the files have nothing
   * of the rows that were deleted before its first step. An error ends the pass.
   */
  step(forMs = STEP_MS): ScrubProgress {
    try {
      this.#checkSameFile()
      this.#pass ??= this.#begin()
      const progress = this.#pass?.step(forMs) ?? 'blocked'
      if (progress === 'blocked') this.#noteBlocked()
      else this.#blockedSinceMs = undefined
      if (progress === 'done') this.#endPass()
      return progress
    } catch (error) {
      try {
        this.#endPass()
      } catch {
        // The first error is the cause. The next pass or start removes a log that is left.
      }
      throw error instanceof RangeError ? damaged(this.#path, error) : error
    }
  }

  /** Closes the database too, which must happen after the pass ends and before the file closes. */
  closeWithDatabase(): void {
    const file = this.#file
    let isAlone = false
    try {
      if (file !== undefined) {
        this.#endPass()
        isAlone = this.#log === undefined || beginExclusive(this.#db)
      }
    } catch {
      // The next start removes a temporary log that is left.
    }
    this.#db.close()
    // The last connection deletes the log. Another may be in this process, and need its locks.
    isAlone &&= !existsSync(`${this.#path}-wal`)
    if (file !== undefined && (isAlone || process.platform === 'win32')) closeSync(file)
  }

  /** Returns undefined while another connection keeps the database from getting a log. */
  #begin(): ScrubPass | undefined {
    this.#file ??= openSync(this.#path, 'r+')
    return this.#log?.open() === false ? undefined : new ScrubPass(this.#db, this.#path, this.#file)
  }

  #endPass(): void {
    const pass = this.#pass
    this.#pass = undefined
    pass?.close()
    this.#log?.close()
  }

  /** The locks of the connection would not protect another file at the same path. */
  #checkSameFile(): void {
    if (statSync(this.#path, { bigint: true, throwIfNoEntry: false })?.ino !== this.#inode)
      throw new StorageError(
        'storage_unavailable',
        `${this.#path} was moved or replaced while its node was running: restart the node`,
      )
  }

  #noteBlocked(): void {
    this.#blockedSinceMs ??= performance.now()
    if (performance.now() - this.#blockedSinceMs >= BLOCKED_MS_MAX)
      throw new StorageError(
        'storage_unavailable',
        `${this.#path} keeps deleted rows while another program reads it; wait for the backup, or close that program. A continuous backup such as Litestream never stops reading: stop it, repeat the erasure, and then start it again`,
      )
  }
}

function hasLog(db: DatabaseSync): boolean {
  return db.prepare('PRAGMA journal_mode').get()?.journal_mode === 'wal'
}

function damaged(path: string, cause: RangeError): StorageError {
  const text = `${path} is damaged (${cause.message}): stop its node and run mpreg storage repair`
  return new StorageError('storage_damaged', text, { cause })
}

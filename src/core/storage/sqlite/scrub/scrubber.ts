/** Removes every trace of deleted rows from a database and its log, in steps. See README.md. */
import { closeSync, existsSync, openSync, realpathSync, statSync } from 'node:fs'
import type { DatabaseSync } from 'node:sqlite'
import { StorageError } from '../../errors.ts'
import { hasKnownLayout } from './locked-pages.ts'
import { ScrubPass, type ScrubProgress, sizeOf } from './scrub-pass.ts'
import { VacuumPass } from './vacuum-pass.ts'

const STEP_MS = 20
/** A reader that stays for this long fails the pass, and each later pass until it has gone. */
const BLOCKED_MS_MAX = 5_000

export class Scrubber {
  readonly #db: DatabaseSync
  readonly #path: string
  readonly #inode: bigint
  /**
   * Closing any descriptor of a file releases all of the process's locks on it, including those of
   * SQLite. This one therefore stays open for as long as any connection does.
   */
  #file: number | undefined
  #pass: ScrubPass | VacuumPass | undefined
  #blockedSinceMs: number | undefined

  constructor(db: DatabaseSync, path: string) {
    this.#db = db
    // SQLite keeps the log beside the target of a symbolic link.
    this.#path = realpathSync(path)
    this.#inode = statSync(path, { bigint: true }).ino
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
      const progress = this.#pass.step(forMs)
      if (progress === 'blocked') this.#noteBlocked()
      else this.#blockedSinceMs = undefined
      if (progress === 'done') this.#endPass()
      return progress
    } catch (error) {
      this.#endPass()
      if (!(error instanceof RangeError)) throw error
      // biome-ignore lint/style/useErrorCause: The cause is in the third argument.
      throw new StorageError(
        'storage_damaged',
        `${this.#path} is damaged (${error.message}): stop its node and run mpreg storage repair`,
        { cause: error },
      )
    }
  }

  /** Closes the database too, which must happen after the pass ends and before the file closes. */
  closeWithDatabase(): void {
    this.#endPass()
    this.#db.close()
    // The last connection deletes the log. Another may be in this process, and need its locks.
    const mayHoldLocks = process.platform !== 'win32' && existsSync(`${this.#path}-wal`)
    if (this.#file !== undefined && !mayHoldLocks) closeSync(this.#file)
  }

  #begin(): ScrubPass | VacuumPass {
    const db = this.#db
    if (db.prepare('PRAGMA journal_mode').get()?.journal_mode === 'wal') {
      this.#file ??= openSync(this.#path, 'r+')
      if (hasKnownLayout(this.#file, sizeOf(db))) return new ScrubPass(db, this.#path, this.#file)
    }
    return new VacuumPass(db, this.#path)
  }

  #endPass(): void {
    this.#pass?.close()
    this.#pass = undefined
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

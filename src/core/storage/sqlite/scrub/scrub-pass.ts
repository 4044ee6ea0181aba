/** One pass over the pages of a database that changes between its steps. See README.md. */
import { closeSync, fdatasyncSync, openSync, readSync, statSync } from 'node:fs'
import { DatabaseSync } from 'node:sqlite'
import { StorageError } from '../../errors.ts'
import { pragma } from '../database.ts'
import { FRAME_HEADER_BYTES, HEADER_BYTES } from '../wal-damage.ts'
import { WORD } from './btree-page.ts'
import { LockedPages, TYPED_PAGES_MAX } from './locked-pages.ts'
import { withShortWait } from './temporary-log.ts'

/** `blocked` means that another connection has kept the log from being emptied. */
export type ScrubProgress = 'more' | 'blocked' | 'done'

/** A step waits for the disk to store the pages that it has changed. */
const WRITES_PER_STEP = 512
/** Each step in a huge file first walks its trees, so it does this many times the usual work. */
const HUGE_STEP_FACTOR = 100
const RESTARTS_MAX = 10
const ROOTS = 'SELECT 1 AS root UNION SELECT rootpage FROM sqlite_schema WHERE rootpage > 0'

export class ScrubPass {
  readonly #db: DatabaseSync
  readonly #path: string
  readonly #file: number
  /**
   * Its read transaction keeps each change in the log until the next step has seen it. A temporary
   * log needs none, because only the pass checkpoints it.
   */
  readonly #pin: DatabaseSync | undefined
  /** The pages before this one were clean at the end of the last step that was not blocked. */
  #cursor = 1
  /** The pages before the cursor that have been written or freed since then. */
  readonly #changed = new Set<number>()
  #free: Uint8Array = new Uint8Array()
  #restarts = 0

  constructor(db: DatabaseSync, path: string, file: number) {
    this.#db = db
    this.#path = path
    this.#file = file
    if (db.prepare('PRAGMA main.locking_mode').get()?.locking_mode !== 'exclusive')
      this.#pin = new DatabaseSync(path, { readOnly: true, timeout: pragma(db, 'busy_timeout') })
  }

  /** Scrubs the changed pages, and then at least one more. After an error, the pass is unusable. */
  step(forMs: number): ScrubProgress {
    const db = this.#db
    const version = pragma(db, 'data_version')
    if (this.#cursor > 1) this.#readLog()
    if (this.#pin?.isTransaction) this.#pin.exec('ROLLBACK')
    const isEmptied = withShortWait(db, () => pragma(db, 'wal_checkpoint(TRUNCATE)') === 0)
    db.exec('BEGIN IMMEDIATE')
    try {
      this.#pin?.exec('BEGIN; SELECT count(*) FROM sqlite_schema')
      if (pragma(db, 'data_version') !== version) this.#restart()
      if (!isEmptied || statSync(`${this.#path}-wal`).size > 0) return 'blocked'
      return this.#scrub(forMs)
    } finally {
      // SQLite would otherwise write the old bytes back from its cache.
      db.exec('ROLLBACK; PRAGMA shrink_memory')
    }
  }

  close(): void {
    this.#pin?.close()
  }

  #scrub(forMs: number): ScrubProgress {
    const db = this.#db
    const size = { pages: pragma(db, 'page_count'), pageBytes: pragma(db, 'page_size') }
    const rows = size.pages < TYPED_PAGES_MAX ? undefined : db.prepare(ROOTS).all()
    const roots = rows?.map(({ root }) => Number(root))
    const factor = roots === undefined ? 1 : HUGE_STEP_FACTOR
    const pages = new LockedPages(this.#file, size, roots)
    this.#noteFreed(pages.free)
    for (const number of this.#changed) pages.scrub(number)
    this.#changed.clear()

    const endMs = performance.now() + factor * forMs
    const writesMax = pages.written + factor * WRITES_PER_STEP
    do pages.scrub(this.#cursor++)
    while (this.#cursor <= size.pages && pages.written < writesMax && performance.now() < endMs)
    const isDone = this.#cursor > size.pages
    if (isDone || pages.written > 0) fdatasyncSync(this.#file)
    return isDone ? 'done' : 'more'
  }

  /** SQLite frees a page without writing it, so the log does not name it. */
  #noteFreed(free: Uint8Array): void {
    for (let at = free.indexOf(1); at > 0 && at < this.#cursor; at = free.indexOf(1, at + 1))
      if (this.#free[at] !== 1) this.#changed.add(at)
    this.#free = free
  }

  /** Frames that were never committed are read too. They only cause a page to be checked again. */
  #readLog(): void {
    const frameBytes = FRAME_HEADER_BYTES + pragma(this.#db, 'page_size')
    const word = Buffer.alloc(WORD)
    const log = openSync(`${this.#path}-wal`, 'r')
    try {
      for (let at = HEADER_BYTES; readSync(log, word, 0, WORD, at) === WORD; at += frameBytes) {
        const number = word.readUInt32BE(0)
        if (number > 0 && number < this.#cursor) this.#changed.add(number)
      }
    } finally {
      closeSync(log)
    }
  }

  /** Another connection has committed after the log was read, so any page may have changed. */
  #restart(): void {
    if (this.#cursor > 1 && ++this.#restarts > RESTARTS_MAX)
      throw new StorageError(
        'storage_in_use',
        `${this.#path} keeps deleted rows while another program writes to it; close that program`,
      )
    this.#cursor = 1
    this.#changed.clear()
  }
}

/**
 * With `synchronous = NORMAL`, SQLite waits for the disk only at checkpoints, but all storage calls
 * wait with it. Checkpoints therefore run a quarter as often as by default, and the write-ahead log
 * is synced in the background between them. This keeps each checkpoint short, and a power failure
 * loses no more data than with the default setting.
 */
import { open } from 'node:fs/promises'
import type { DiskSpace } from '../disk-space.ts'

/**
 * The checkpoint interval, which is 16 MB of log. See
 * https://www.sqlite.org/pragma.html#pragma_wal_autocheckpoint
 */
const CHECKPOINT_PAGES = 4_000
const CHECKPOINT_PAGES_DEFAULT = 1_000
/**
 * The disk space that the longer log needs, both for itself and for the pages that its checkpoint
 * adds to the database.
 */
const ROOM_BYTES = 2 ** 25
/**
 * How much the log may grow between two background syncs. The growth is only estimated, so this is
 * half of SQLite's default checkpoint interval.
 */
const WRITE_BACK_BYTES = 2 ** 21
/**
 * The overhead that a transaction adds to the log on top of the strings in its calls: about three
 * pages.
 */
const TRANSACTION_BYTES = 3 * 4_096

export class WriteBack {
  readonly #sync: () => Promise<void>
  /** Estimated bytes committed since the latest background sync began. */
  #bytes = 0
  #isRunning = false

  /** @param sync Flushes the write-ahead log to disk. See {@link syncLog}. */
  constructor(sync: () => Promise<void>) {
    this.#sync = sync
  }

  /**
   * Accounts for a committed transaction, and starts a background sync once enough has been
   * written.
   */
  committed(calls: readonly unknown[]): void {
    this.#bytes += TRANSACTION_BYTES + textLength(calls)
    if (this.#bytes >= WRITE_BACK_BYTES && !this.#isRunning) void this.#run()
  }

  async #run(): Promise<void> {
    this.#isRunning = true
    while (this.#bytes >= WRITE_BACK_BYTES) {
      this.#bytes = 0
      // A failure can be ignored here. The next checkpoint syncs the log too, and will hit the same
      // error.
      await this.#sync().catch(() => {})
    }
    this.#isRunning = false
  }
}

/** Returns the total length of all strings in a value, including nested ones. */
function textLength(value: unknown): number {
  if (typeof value === 'string') return value.length
  if (typeof value !== 'object' || value === null) return 0
  let length = 0
  for (const member of Array.isArray(value) ? value : Object.values(value))
    length += textLength(member)
  return length
}

/**
 * Returns the checkpoint interval in log pages. A nearly full disk gets the shorter default,
 * because a long log would use space that is needed for messages and for the reserve.
 */
export function checkpointPages({
  freeBytes,
  keptFreeBytes,
}: Pick<DiskSpace, 'freeBytes' | 'keptFreeBytes'>): number {
  return freeBytes - keptFreeBytes < ROOM_BYTES ? CHECKPOINT_PAGES_DEFAULT : CHECKPOINT_PAGES
}

/**
 * Flushes a database's write-ahead log to disk.
 * @param path The path of the database, not of the log.
 */
export async function syncLog(path: string): Promise<void> {
  // Closing a file releases all of the process's locks on it. That is safe here, because SQLite
  // holds no locks on the log file.
  const log = await open(`${path}-wal`, 'r+')
  await log.datasync().finally(() => log.close())
}

/**
 * At `NORMAL`, SQLite waits for the disk at checkpoints only, and all calls of the storage wait
 * with it. So checkpoints are four times as rare as by default, and the write-ahead log goes to the
 * disk in the background between them. That keeps each one short, and a power cut loses no more
 * than with the default.
 */
import { open } from 'node:fs/promises'
import type { Call } from '../calls.ts'
import type { DiskSpace } from '../disk-space.ts'

/** 16 MB of the log. https://www.sqlite.org/pragma.html#pragma_wal_autocheckpoint */
const CHECKPOINT_PAGES = 4_000
const CHECKPOINT_PAGES_DEFAULT = 1_000
/**
 * Room that the longer log needs: for itself, and for the pages that its checkpoint adds to the
 * database.
 */
const ROOM_BYTES = 2 ** 25
/**
 * Growth of the log between two write-backs. It is an estimate, and therefore only half of what
 * SQLite leaves between its checkpoints by default.
 */
const WRITE_BACK_BYTES = 2 ** 21
/** What a transaction adds to the log besides the texts of its calls: about three pages. */
const TRANSACTION_BYTES = 3 * 4_096

export class WriteBack {
  readonly #sync: () => Promise<void>
  /** Committed since the latest write-back began. */
  #bytes = 0
  #isRunning = false

  /** @param sync brings the log to the disk: see {@link syncLog} */
  constructor(sync: () => Promise<void>) {
    this.#sync = sync
  }

  /** A transaction with these calls was committed. */
  committed(calls: readonly Call[]): void {
    this.#bytes += TRANSACTION_BYTES + textLength(calls)
    if (this.#bytes >= WRITE_BACK_BYTES && !this.#isRunning) void this.#run()
  }

  async #run(): Promise<void> {
    this.#isRunning = true
    while (this.#bytes >= WRITE_BACK_BYTES) {
      this.#bytes = 0
      // The next checkpoint waits for the disk itself, and meets the same failure.
      await this.#sync().catch(() => {})
    }
    this.#isRunning = false
  }
}

/** Characters of all texts in a value. */
function textLength(value: unknown): number {
  if (typeof value === 'string') return value.length
  if (typeof value !== 'object' || value === null) return 0
  let length = 0
  for (const member of Array.isArray(value) ? value : Object.values(value))
    length += textLength(member)
  return length
}

/**
 * Pages of the log between two checkpoints. On a nearly full disk, a long log would take the room
 * of messages, and of what must stay free.
 */
export function checkpointPages({
  freeBytes,
  keptFreeBytes,
}: Pick<DiskSpace, 'freeBytes' | 'keptFreeBytes'>): number {
  return freeBytes - keptFreeBytes < ROOM_BYTES ? CHECKPOINT_PAGES_DEFAULT : CHECKPOINT_PAGES
}

/** @param path of the database */
export async function syncLog(path: string): Promise<void> {
  // Closing a file ends all locks that the process has on it. SQLite has none on its log.
  const log = await open(`${path}-wal`, 'r+')
  await log.datasync().finally(() => log.close())
}

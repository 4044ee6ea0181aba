/**
 * At `NORMAL`, SQLite waits for the disk at checkpoints only, and all calls of the storage wait with it. So checkpoints are four times as rare as by
 * default, and the write-ahead log goes to the disk in the background between them. That keeps each one short, and a power cut loses no more than
 * with the default.
 */
import { open } from 'node:fs/promises'

/** 16 MB of the log. https://www.sqlite.org/pragma.html#pragma_wal_autocheckpoint */
const CHECKPOINT_PAGES = 4_000
const CHECKPOINT_PAGES_DEFAULT = 1_000
/** Free on the disk, for the longer log. */
const ROOM_BYTES = 2 ** 25
/** Of the log, between two write-backs: half of what SQLite leaves between its checkpoints by default, for the bytes are estimated. */
const WRITE_BACK_BYTES = 2 ** 21
/** What a transaction adds to the log besides the texts of its messages: about three pages. */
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

  /** A transaction was committed. @param bytes of its new messages */
  committed(bytes: number): void {
    this.#bytes += TRANSACTION_BYTES + bytes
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

/** Pages of the log between two checkpoints. A log that fills the disk before its checkpoint would stop the consumers that make room. */
export function checkpointPages(freeBytes: number): number {
  return freeBytes < ROOM_BYTES ? CHECKPOINT_PAGES_DEFAULT : CHECKPOINT_PAGES
}

/** @param path of the database */
export async function syncLog(path: string): Promise<void> {
  // Closing a file ends all locks that the process has on it. SQLite has none on its log.
  const log = await open(`${path}-wal`, 'r+')
  await log.datasync().finally(() => log.close())
}

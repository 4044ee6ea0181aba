/**
 * Limits the size of the database file. On a completely full disk, acknowledgements could not be
 * written either, so consumers could not drain the queues. New data is therefore rejected while
 * there is still space for all other writes.
 */
import { dirname } from 'node:path'
import type { DatabaseSync } from 'node:sqlite'
import { diskSpace } from '../disk-space.ts'
import type { StorageStatus } from '../storage.ts'
import { FULL } from './sqlite-error.ts'
import { checkpointPages } from './write-back.ts'

const INTERVAL_MS = 1_000

/**
 * Creates a size limit that tracks the free disk space.
 * @param writesBack Whether the write-ahead log is synced between checkpoints. If so, the log may
 *   grow longer while the disk has space.
 */
export function createSizeLimit(
  db: DatabaseSync,
  path: string,
  bytesMax: number,
  writesBack = false,
) {
  const folder = dirname(path)
  const pageCount = db.prepare('PRAGMA page_count')
  const freeCount = db.prepare('PRAGMA freelist_count')
  const { page_size: pageBytes } = db.prepare('PRAGMA page_size').get() as { page_size: number }
  let refreshedMs = Number.NEGATIVE_INFINITY
  let limitBytes = 0
  let disk = diskSpace(folder)
  /** Whether the file has grown beyond the limit. Its pages above the limit then stay free. */
  let hasBorrowed = false

  const bytes = (): number => (pageCount.get() as { page_count: number }).page_count * pageBytes

  const usedBytes = (): number =>
    bytes() - (freeCount.get() as { freelist_count: number }).freelist_count * pageBytes

  /**
   * The limit applies only to this connection. If it is below the current size, SQLite keeps the
   * file at its current size.
   */
  function allow(fileBytes: number): void {
    db.exec(`PRAGMA max_page_count = ${Math.max(1, Math.floor(fileBytes / pageBytes))}`)
  }

  /** Recomputes the limit from the free disk space, at most once per second. */
  function refresh(): void {
    const nowMs = performance.now()
    if (nowMs - refreshedMs < INTERVAL_MS) return
    refreshedMs = nowMs
    disk = diskSpace(folder)
    const [fileBytes, spareBytes] = [bytes(), disk.freeBytes - disk.keptFreeBytes]
    const floorBytes = hasBorrowed ? limitBytes : fileBytes
    limitBytes = Math.min(bytesMax, Math.max(floorBytes, fileBytes + spareBytes))
    hasBorrowed &&= fileBytes > limitBytes
    allow(limitBytes)
    if (writesBack) db.exec(`PRAGMA wal_autocheckpoint = ${checkpointPages(disk)}`)
  }

  return {
    refresh,
    /** Lets the file grow into half of the disk's reserve for the duration of one transaction. */
    borrowing<T>(transaction: () => T): T {
      const { freeBytes, keptFreeBytes } = diskSpace(folder)
      hasBorrowed = true
      allow(bytes() + Math.max(0, freeBytes - keptFreeBytes / 2))
      try {
        return transaction()
      } finally {
        allow(limitBytes)
      }
    },
    /**
     * Runs the work of a transaction, and fails as SQLite does on a full file if it has kept
     * borrowed space.
     */
    within<T>(work: () => T): T {
      if (!hasBorrowed) return work()
      const allowedBytes = Math.max(limitBytes, usedBytes())
      const result = work()
      if (usedBytes() <= allowedBytes) return result
      throw Object.assign(new Error('database or disk is full'), { errcode: FULL })
    },
    /**
     * Reports the bytes in use. The file may be larger, in which case the difference is free space
     * inside it.
     */
    read(): Pick<StorageStatus, 'bytes' | 'bytesMax' | 'disk'> {
      return { bytes: usedBytes(), bytesMax: Math.floor(limitBytes), disk }
    },
  }
}

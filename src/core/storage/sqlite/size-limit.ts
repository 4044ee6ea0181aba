/**
 * Limits the size of the database file. On a completely full disk, acknowledgements could not be
 * written either, so consumers could not drain the queues. New data is therefore rejected while
 * there is still space for all other writes.
 */
import { dirname } from 'node:path'
import type { DatabaseSync } from 'node:sqlite'
import { diskSpace } from '../disk-space.ts'
import type { StorageStatus } from '../storage.ts'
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

  const bytes = (): number => (pageCount.get() as { page_count: number }).page_count * pageBytes

  /** Recomputes the limit from the free disk space, at most once per second. */
  function refresh(): void {
    const nowMs = performance.now()
    if (nowMs - refreshedMs < INTERVAL_MS) return
    refreshedMs = nowMs
    disk = diskSpace(folder)
    limitBytes = Math.min(bytesMax, bytes() + Math.max(0, disk.freeBytes - disk.keptFreeBytes))
    // The limit applies only to this connection. If it is below the current size, SQLite keeps the
    // file at its current size.
    db.exec(`PRAGMA max_page_count = ${Math.max(1, Math.floor(limitBytes / pageBytes))}`)
    if (writesBack) db.exec(`PRAGMA wal_autocheckpoint = ${checkpointPages(disk)}`)
  }

  return {
    refresh,
    /**
     * Reports the bytes in use. The file may be larger, in which case the difference is free space
     * inside it.
     */
    read(): Pick<StorageStatus, 'bytes' | 'bytesMax' | 'disk'> {
      const { freelist_count: free } = freeCount.get() as { freelist_count: number }
      return { bytes: bytes() - free * pageBytes, bytesMax: Math.floor(limitBytes), disk }
    },
  }
}

/**
 * How large the file may become. On a full disk nothing can be acknowledged either, and nobody
 * could drain the queues; so what is new is refused while there is still room for everything else.
 */
import { dirname } from 'node:path'
import type { DatabaseSync } from 'node:sqlite'
import { diskSpace } from '../disk-space.ts'
import type { StorageStatus } from '../storage.ts'
import { checkpointPages } from './write-back.ts'

const INTERVAL_MS = 1_000

/**
 * @param writesBack the log is written back between checkpoints, and may be longer while the disk
 *   has room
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

  /** Follows the free space of the disk, at most once a second. */
  function refresh(): void {
    const nowMs = performance.now()
    if (nowMs - refreshedMs < INTERVAL_MS) return
    refreshedMs = nowMs
    disk = diskSpace(folder)
    limitBytes = Math.min(bytesMax, bytes() + Math.max(0, disk.freeBytes - disk.keptFreeBytes))
    // It holds for this connection only. A limit below the present size is none: SQLite then stays
    // at that size.
    db.exec(`PRAGMA max_page_count = ${Math.max(1, Math.floor(limitBytes / pageBytes))}`)
    if (writesBack) db.exec(`PRAGMA wal_autocheckpoint = ${checkpointPages(disk)}`)
  }

  return {
    refresh,
    /** Bytes in use: the file may be larger, and has that much room inside. */
    read(): Pick<StorageStatus, 'bytes' | 'bytesMax' | 'disk'> {
      const { freelist_count: free } = freeCount.get() as { freelist_count: number }
      return { bytes: bytes() - free * pageBytes, bytesMax: Math.floor(limitBytes), disk }
    },
  }
}

/** How much room a disk has, and how much of it a storage leaves free. */
import { statfsSync, statSync } from 'node:fs'
import { dirname } from 'node:path'

export interface DiskSpace {
  readonly bytes: number
  readonly freeBytes: number
  /** What a storage never uses: the write-ahead log needs it, and whoever else writes there. */
  readonly keptFreeBytes: number
}

const KEPT_FREE_BYTES = 64 * 2 ** 20
const KEPT_FREE_SHARE = 0.05

/** Of the disk that a folder is on. */
export function diskSpace(folder: string): DiskSpace {
  const { bavail, blocks, bsize } = statfsSync(folder)
  const freeBytes = bavail * bsize
  return {
    bytes: blocks * bsize,
    freeBytes,
    keptFreeBytes: Math.floor(Math.max(KEPT_FREE_BYTES, freeBytes * KEPT_FREE_SHARE)),
  }
}

/** A write-ahead log needs that much to begin. */
const BEGINNING_BYTES = 2 ** 20

/** Not even what makes room can be written. */
export function isDiskFull(folder: string): boolean {
  try {
    return diskSpace(folder).freeBytes < BEGINNING_BYTES
  } catch {
    return false
  }
}

/** By the numbers of statfs(2). */
const NETWORK_FILE_SYSTEMS: ReadonlyMap<number, string> = new Map([
  [0x6969, 'NFS'],
  [0x517b, 'SMB'],
  [0xfe534d42, 'SMB'],
  [0xff534d42, 'CIFS'],
  [0x5346414f, 'AFS'],
  [0x6b414653, 'AFS'],
  [0x00c36400, 'Ceph'],
  [0x01021997, '9P'],
  [0x0bd00bd0, 'Lustre'],
])

/**
 * The network file system that a folder is on, where that can be known. SQLite needs locks that
 * work, and a write-ahead log needs memory that its programs share. https://www.sqlite.org/wal.html
 */
export function networkOf(folder: string): string | undefined {
  // Other systems have other numbers. Some are signed.
  return process.platform === 'linux'
    ? NETWORK_FILE_SYSTEMS.get(statfsSync(folder).type >>> 0)
    : undefined
}

/** The uppermost folder of the disk that a folder is on. */
export function diskOf(folder: string): string {
  const above = dirname(folder)
  return above === folder || statSync(above).dev !== statSync(folder).dev ? folder : diskOf(above)
}

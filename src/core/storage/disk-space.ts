/** Measures the space on a disk, and how much of it the storage must leave free. */
import { statfsSync, statSync } from 'node:fs'
import { dirname } from 'node:path'

export interface DiskSpace {
  readonly bytes: number
  readonly freeBytes: number
  /**
   * Space that the storage never uses. It is reserved for the write-ahead log and for other
   * programs that write to the disk.
   */
  readonly keptFreeBytes: number
}

const KEPT_FREE_BYTES = 64 * 2 ** 20
const KEPT_FREE_SHARE = 0.05

/** Measures the disk that contains `folder`. */
export function diskSpace(folder: string): DiskSpace {
  const { bavail, blocks, bsize } = statfsSync(folder)
  const freeBytes = bavail * bsize
  return {
    bytes: blocks * bsize,
    freeBytes,
    keptFreeBytes: Math.floor(Math.max(KEPT_FREE_BYTES, freeBytes * KEPT_FREE_SHARE)),
  }
}

/** The free space needed to start a write-ahead log. */
const WAL_START_BYTES = 2 ** 20

/** Whether the disk is so full that even a write that would free space cannot be made. */
export function isDiskFull(folder: string): boolean {
  try {
    return diskSpace(folder).freeBytes < WAL_START_BYTES
  } catch {
    return false
  }
}

/** Network file systems, keyed by their type number in statfs(2). */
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
 * Returns the name of the network file system that contains a folder, if one can be detected. This
 * matters because SQLite needs reliable locks, and its write-ahead log needs memory shared between
 * processes. See https://www.sqlite.org/wal.html
 */
export function networkOf(folder: string): string | undefined {
  // The type numbers apply only to Linux. Some are reported as signed integers, hence the `>>> 0`.
  return process.platform === 'linux'
    ? NETWORK_FILE_SYSTEMS.get(statfsSync(folder).type >>> 0)
    : undefined
}

/** Returns the mount point of the disk that contains `folder`. */
export function diskOf(folder: string): string {
  const above = dirname(folder)
  return above === folder || statSync(above).dev !== statSync(folder).dev ? folder : diskOf(above)
}

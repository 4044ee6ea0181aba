/**
 * Detects damage in the middle of a write-ahead log. SQLite treats the first frame with a bad
 * checksum as the end of the log, and silently drops all later transactions. See
 * https://www.sqlite.org/fileformat2.html#the_write_ahead_log
 */

import { closeSync, copyFileSync, existsSync, openSync, readSync, rmSync } from 'node:fs'
import { datedPath } from '../dated-path.ts'

export const HEADER_BYTES = 32
export const FRAME_HEADER_BYTES = 24
/** SQLite's default page size, which is assumed if the log's header is damaged. */
const USUAL_PAGE_BYTES = 4096

/**
 * Checks a database's write-ahead log.
 * @returns A description of the damage, or undefined if the log is intact or does not exist.
 */
export function walDamage(database: string): string | undefined {
  const log = `${database}-wal`
  if (!existsSync(log)) return undefined
  const gap = gapIn(log)
  // Read the log twice. A running node may have been writing the gap during the first read, whereas
  // real damage stays at the same offset.
  if (gap === undefined || gapIn(log)?.offset !== gap.offset) return undefined
  return `${log} is damaged at byte ${gap.offset}: the transactions from there on (at least ${gap.transactions}) cannot be read, and the messages that they stored are lost`
}

/**
 * Saves a copy of the write-ahead log before SQLite overwrites it.
 * @returns The path of the copy, or undefined if it could not be made, for example on a full disk.
 */
export function keepWal(database: string): string | undefined {
  const kept = datedPath(`${database}-wal`, 'damaged')
  try {
    copyFileSync(`${database}-wal`, kept)
    return kept
  } catch {
    rmSync(kept, { force: true })
    return undefined
  }
}

interface Gap {
  /** Offset of the first frame with a bad checksum, or 0 if the header is damaged. */
  readonly offset: number
  /** The number of intact commits after the damage. */
  readonly transactions: number
}

/**
 * Finds a broken frame that is followed by intact commits. That indicates damage, because a killed
 * process leaves a broken frame only at the end of the log.
 */
function gapIn(log: string): Gap | undefined {
  const file = openSync(log, 'r')
  try {
    const header = Buffer.alloc(HEADER_BYTES)
    if (readSync(file, header, 0, HEADER_BYTES, 0) < HEADER_BYTES) return undefined
    const isBigEndian = (header.readUInt32BE(0) & 1) === 1
    const isSound =
      checksum([header.subarray(0, 24)], 0n, isBigEndian) === header.readBigUInt64BE(24)
    const frame = Buffer.alloc(
      FRAME_HEADER_BYTES + (isSound ? header.readUInt32BE(8) : USUAL_PAGE_BYTES),
    )
    const summed = [frame.subarray(0, 8), frame.subarray(FRAME_HEADER_BYTES)]
    // Frames with a different salt are left over from before the log was last restarted.
    let salt = isSound ? header.readBigUInt64BE(16) : undefined
    let offset = isSound ? undefined : 0
    let before = header.readBigUInt64BE(24)
    let transactions = 0
    for (let at = HEADER_BYTES; readSync(file, frame, 0, frame.length, at) === frame.length;) {
      salt ??= frame.readBigUInt64BE(8)
      const stored = frame.readBigUInt64BE(16)
      const isIntact =
        frame.readBigUInt64BE(8) === salt && checksum(summed, before, isBigEndian) === stored
      if (!isIntact) offset ??= at
      else if (offset !== undefined && frame.readUInt32BE(4) > 0) transactions++
      before = stored
      at += frame.length
    }
    return offset === undefined || transactions === 0 ? undefined : { offset, transactions }
  } finally {
    closeSync(file)
  }
}

/**
 * Computes both 32-bit words of the checksum, continuing from `before`. See
 * https://www.sqlite.org/fileformat2.html#checksum_algorithm
 */
function checksum(parts: readonly Buffer[], before: bigint, isBigEndian: boolean): bigint {
  let first = Number(before >> 32n)
  let second = Number(BigInt.asUintN(32, before))
  for (const part of parts) {
    const words = new DataView(part.buffer, part.byteOffset, part.length)
    for (let at = 0; at < part.length; at += 8) {
      first = (first + words.getUint32(at, !isBigEndian) + second) >>> 0
      second = (second + words.getUint32(at + 4, !isBigEndian) + first) >>> 0
    }
  }
  return (BigInt(first) << 32n) | BigInt(second)
}

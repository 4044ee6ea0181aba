/**
 * Finds damage in the middle of a write-ahead log. SQLite takes the first frame with a wrong
 * checksum for the end of the log, and drops all later transactions without an error.
 * https://www.sqlite.org/fileformat2.html#the_write_ahead_log
 */

import { closeSync, copyFileSync, existsSync, openSync, readSync, rmSync } from 'node:fs'
import { datedPath } from '../dated-path.ts'

const HEADER_BYTES = 32
const FRAME_HEADER_BYTES = 24
/** SQLite's default, for a log whose header is damaged. */
const USUAL_PAGE_BYTES = 4096

/** @returns what is wrong with the log of this database; undefined: nothing, or there is no log */
export function walDamage(database: string): string | undefined {
  const log = `${database}-wal`
  if (!existsSync(log)) return undefined
  const gap = gapIn(log)
  // A running node may have filled the gap while it was read. Damage stays where it is.
  if (gap === undefined || gapIn(log)?.offset !== gap.offset) return undefined
  return `${log} is damaged at byte ${gap.offset}: the transactions from there on (at least ${gap.transactions}) can not be read, and the messages that they stored are lost`
}

/**
 * Copies the log before SQLite writes over it.
 * @returns where; undefined: the disk has no room for it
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
  /** Of the first frame with a wrong checksum, or 0 for the header. */
  readonly offset: number
  /** Intact commits behind it. */
  readonly transactions: number
}

/** A killed process leaves a broken frame only at the end, with no intact commit behind it. */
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
    // Frames with another salt are left from before the log began anew.
    let salt = isSound ? header.readBigUInt64BE(16) : undefined
    let offset = isSound ? undefined : 0
    let before = header.readBigUInt64BE(24)
    let transactions = 0
    for (let at = HEADER_BYTES; readSync(file, frame, 0, frame.length, at) === frame.length; ) {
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
 * Both words of the checksum, continued from `before`.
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

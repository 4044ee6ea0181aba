/**
 * Records of a journal. Each is one write to the disk, and so the unit that a power cut can tear:
 * it counts as a whole, or not at all.
 *
 *     marker | bytes that follow | their CRC-32 | head: JSON in one line | entries in UTF-8,
 *       without anything between them
 */
import { crc32 } from 'node:zlib'

/** What a record changes in one log. */
export interface JournalChange {
  readonly log: string
  /** Where a log begins that is new in this file; default: 1. */
  readonly first?: number | undefined
  readonly from?: number | undefined
  readonly state?: string | undefined
  /** Entries before this position are given up. */
  readonly trim?: number | undefined
  /** Bytes of each entry that is added. */
  readonly lengths: readonly number[]
}

export interface JournalHead {
  /** All that was written before it was on the disk. */
  readonly isSynced: boolean
  readonly changes: readonly JournalChange[]
}

export interface JournalRecord extends JournalHead {
  readonly bytes: number
  /** From the beginning of the record to its entries. */
  readonly entriesAt: number
}

const PREFIX_BYTES = 12
/** No text in UTF-8 has these bytes. */
export const MARKER = Buffer.from([0xff, 0x4d, 0x50, 0xfe])
const NEWLINE = 10

export interface EncodedRecord extends JournalRecord {
  readonly data: Buffer
}

/** @param entries of all changes, in their order */
export function encodeRecord(
  head: JournalHead,
  entries: readonly (string | Uint8Array)[],
): EncodedRecord {
  const headText = `${JSON.stringify(head)}\n`
  const entriesAt = PREFIX_BYTES + Buffer.byteLength(headText)
  let bytes = entriesAt
  for (const { lengths } of head.changes) for (const length of lengths) bytes += length
  const data = Buffer.allocUnsafe(bytes)
  data.write(headText, PREFIX_BYTES)
  let at = entriesAt
  for (const entry of entries) {
    if (typeof entry === 'string') at += data.write(entry, at)
    else {
      data.set(entry, at)
      at += entry.length
    }
  }
  MARKER.copy(data)
  data.writeUInt32BE(bytes - PREFIX_BYTES, 4)
  data.writeUInt32BE(crc32(data.subarray(PREFIX_BYTES)), 8)
  return { ...head, bytes, entriesAt, data }
}

/**
 * @param bytesAt what a file has at a place, as far as it goes.
 * @returns undefined: there is no whole record at this place
 */
export function recordAt(
  place: number,
  bytesAt: (place: number, length: number) => Buffer,
): JournalRecord | undefined {
  const prefix = bytesAt(place, PREFIX_BYTES)
  if (prefix.length < PREFIX_BYTES || !prefix.subarray(0, MARKER.length).equals(MARKER))
    return undefined
  const length = prefix.readUInt32BE(4)
  const sum = prefix.readUInt32BE(8)
  const body = bytesAt(place + PREFIX_BYTES, length)
  // Of a torn one, only the marker may be there: the sum of nothing is 0.
  if (length === 0 || body.length < length || crc32(body) !== sum) return undefined
  const headEnd = body.indexOf(NEWLINE)
  const head = JSON.parse(body.toString('utf8', 0, headEnd)) as JournalHead
  return { ...head, bytes: PREFIX_BYTES + length, entriesAt: PREFIX_BYTES + headEnd + 1 }
}

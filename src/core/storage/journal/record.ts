/**
 * The format of journal records. Each record is one disk write, so it is the unit that a power
 * failure can tear. A record is either applied completely or ignored.
 *
 *     marker | bytes that follow | their CRC-32 | head: JSON in one line | entries in UTF-8,
 *       without separators
 */
import { crc32 } from 'node:zlib'

/** What a record changes in one log. */
export interface JournalChange {
  readonly log: string
  /** The first position of a log that is new in this file. Defaults to 1. */
  readonly first?: number | undefined
  readonly from?: number | undefined
  readonly state?: string | undefined
  /** Entries before this position are removed. */
  readonly trim?: number | undefined
  /** The length of each added entry, in bytes. */
  readonly lengths: readonly number[]
}

export interface JournalHead {
  /** Whether all earlier records had reached the disk before this one was written. */
  readonly isSynced: boolean
  readonly changes: readonly JournalChange[]
}

export interface JournalRecord extends JournalHead {
  readonly bytes: number
  /** Offset of the entries from the start of the record. */
  readonly entriesAt: number
}

const PREFIX_BYTES = 12
/** Marks the start of a record. These bytes never occur in UTF-8 text. */
export const MARKER = Buffer.from([0xff, 0x4d, 0x50, 0xfe])
const NEWLINE = 10

export interface EncodedRecord extends JournalRecord {
  readonly data: Buffer
}

/**
 * Encodes a record for writing.
 * @param entries The entries of all changes, in order.
 */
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
 * Decodes the record at the file offset `place`.
 * @param bytesAt Reads a range of the file, and returns fewer bytes if the file ends first.
 * @returns The record, or undefined if there is no complete record at that offset.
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
  // A torn record may consist of only the marker, followed by zeros. That would pass the checksum,
  // because the CRC of no bytes is 0.
  if (length === 0 || body.length < length || crc32(body) !== sum) return undefined
  const headEnd = body.indexOf(NEWLINE)
  const head = JSON.parse(body.toString('utf8', 0, headEnd)) as JournalHead
  return { ...head, bytes: PREFIX_BYTES + length, entriesAt: PREFIX_BYTES + headEnd + 1 }
}

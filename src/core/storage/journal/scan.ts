/** Reads the records of a journal, and finds where the next one goes. */
import { fstatSync } from 'node:fs'
import { StorageError } from '../errors.ts'
import { FileWindow, PART_BYTES } from './file-window.ts'
import { type JournalRecord, MARKER, recordAt } from './record.ts'

/** The first line of every journal, which states its format version. */
export const JOURNAL_HEADER = Buffer.from('mpreg journal 1\n')
const ANY_FORMAT = /^mpreg journal (\d+)\n/

export interface JournalEnd {
  /** Offset at which the next record is written. */
  readonly end: number
  readonly fileBytes: number
  /**
   * Whether data follows the last complete record. Such data is a torn write that was never
   * acknowledged.
   */
  readonly isTorn: boolean
}

/**
 * Calls `found` for each complete record in the file.
 * @throws {StorageError} If the file is damaged, is not a journal, or has another format version.
 */
export function scanJournal(
  file: number,
  path: string,
  found: (record: JournalRecord, place: number) => void,
): JournalEnd {
  const fileBytes = fstatSync(file).size
  const window = new FileWindow(file)
  const bytesAt = (place: number, length: number): Buffer =>
    window.bytesAt(place, Math.min(length, Math.max(0, fileBytes - place)), fileBytes)

  checkHeader(bytesAt(0, JOURNAL_HEADER.length), path)
  let end = JOURNAL_HEADER.length
  for (let record = recordAt(end, bytesAt); record !== undefined; record = recordAt(end, bytesAt)) {
    found(record, end)
    end += record.bytes
  }

  // Only the last write can be torn. If a synced record follows the unreadable one, then the
  // unreadable one had reached the disk and was damaged later.
  let isTorn = false
  for (let at = end; at < fileBytes;) {
    const rest = bytesAt(at, PART_BYTES)
    isTorn ||= rest.some((byte) => byte !== 0)
    const marker = rest.indexOf(MARKER)
    if (marker === -1) at += Math.max(1, rest.length - MARKER.length + 1)
    else {
      if (recordAt(at + marker, bytesAt)?.isSynced === true)
        throw damaged(path, `what was written at byte ${end} has changed since`)
      at += marker + 1
    }
  }
  return { end, fileBytes, isTorn }
}

function checkHeader(header: Buffer, path: string): void {
  if (header.equals(JOURNAL_HEADER)) return
  const format = ANY_FORMAT.exec(header.toString('latin1'))?.[1]
  if (format === undefined) throw damaged(path, 'its first line is not the expected header')
  throw new StorageError(
    'storage_newer',
    `${path} has format ${format}, and this release of MPREG reads format 1: run the newer release that wrote it`,
  )
}

function damaged(path: string, why: string): StorageError {
  return new StorageError('storage_damaged', `${path} is damaged: ${why}`)
}

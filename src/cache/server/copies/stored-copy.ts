/**
 * The text format of a stored copy: a header line, a line with the metadata, and the value. A large
 * value is stored in a separate row.
 *
 * Rows written by the Python implementation can be read too. They contain an entry in the format
 * that nodes send to each other.
 */
import type { VectorClock } from '../../../core/base/index.ts'
import { type JsonValue, RawJson } from '../../../core/wire/index.ts'
import { type CacheKey, cacheEntry, cacheMetadata } from '../../wire/index.ts'
import type { Copy } from './copy.ts'

export interface StoredCopy {
  /** The copy. It has no value if the value is stored in a separate row. */
  readonly copy: Copy
  /** When the copy arrived on this node, in seconds of storage time (see stored-copies.ts). */
  readonly receivedAt: number
  /** When the copy was written, in seconds of storage time. */
  readonly bornAt: number
  /** The length of the value if it is stored in a separate row, otherwise 0. */
  readonly apartLength: number
}

export interface Rows {
  readonly row: string
  /**
   * The separate row for a large value. It is undefined if the value is in `row` or the entry was
   * deleted.
   */
  readonly valueRow: string | undefined
}

type Head = readonly [
  CacheKey,
  writtenAt: number,
  receivedAt: number,
  writer: string,
  clock: VectorClock,
  apartLength: number,
  /** The first form of a stored row ends before this element. */
  bornAt?: number,
]

/**
 * Values of at least this length get a separate row, because a restart reads all values that are
 * stored inline.
 */
const SEPARATE_ROW_LENGTH_MIN = 1_000

export function rowsOf(
  { clock, key, metadata, value, writer, writtenAt }: Copy,
  receivedAt: number,
  bornAt: number,
): Rows {
  const length = value?.text.length ?? 0
  const isApart = length >= SEPARATE_ROW_LENGTH_MIN
  const head: Head = [key, writtenAt, receivedAt, writer, clock, isApart ? length : 0, bornAt]
  return {
    row: `${JSON.stringify(head)}\n${cacheMetadata.write(metadata)}\n${isApart || value === undefined ? '' : value.text}`,
    // The two rows may be written separately, so the timestamp shows whether they belong together.
    valueRow: isApart ? `${writtenAt}\n${value?.text}` : undefined,
  }
}

/**
 * Parses a stored row. Returns undefined if the row is malformed.
 * @param nodeId This node's id. It is used as the writer of rows that a Python node left in the
 *   storage.
 */
export function readRow(row: string, nodeId: string): StoredCopy | undefined {
  try {
    return row.startsWith('{') ? readEntry(row, nodeId) : readOwn(row)
  } catch {
    return undefined
  }
}

/**
 * Returns the value from its separate row, or undefined if that row is missing or belongs to a
 * different write.
 */
export function apartValue(
  { copy: { writtenAt } }: StoredCopy,
  valueRow: string | undefined,
): RawJson | undefined {
  const time = `${writtenAt}\n`
  return valueRow?.startsWith(time) ? new RawJson(valueRow.slice(time.length)) : undefined
}

function readOwn(row: string): StoredCopy {
  const headEnd = row.indexOf('\n')
  const metadataEnd = row.indexOf('\n', headEnd + 1)
  const head = JSON.parse(row.slice(0, headEnd)) as Head
  const [key, writtenAt, receivedAt, writer, clock, apartLength, bornAt] = head
  const text = row.slice(headEnd + 1, metadataEnd)
  const metadata = cacheMetadata.read(JSON.parse(text), { text, now: receivedAt, dropped: [] }, 0)
  const value = row.slice(metadataEnd + 1)
  return {
    copy: {
      key,
      value: value === '' ? undefined : new RawJson(value),
      metadata,
      writtenAt,
      clock,
      writer,
    },
    receivedAt,
    bornAt: bornAt ?? Math.min(writtenAt, receivedAt),
    apartLength,
  }
}

function readEntry(text: string, writer: string): StoredCopy {
  const entry = cacheEntry.read(JSON.parse(text) as JsonValue, { text, now: 0, dropped: [] }, 0)
  const { creation_time: writtenAt, key, metadata, value, vector_clock: clock } = entry
  return {
    copy: { key, value, metadata, writtenAt, clock, writer },
    receivedAt: writtenAt,
    bornAt: writtenAt,
    apartLength: 0,
  }
}

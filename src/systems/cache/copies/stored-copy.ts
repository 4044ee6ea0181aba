/**
 * A copy as text, for the storage: a line with what is known of it, its metadata, and the value. A
 * large value has a row of its own.
 *
 * Rows of the Python implementation are entries as nodes send them, and are read too.
 */
import type { VectorClock } from '../../../base/index.ts'
import {
  type CacheKey,
  cacheEntry,
  cacheMetadata,
  type JsonValue,
  RawJson,
} from '../../../wire/index.ts'
import type { Copy } from './copy.ts'

export interface StoredCopy {
  /** Without its value when that lies apart. */
  readonly copy: Copy
  /** When it came to this node, in the time of the storage: see stored-copies.ts. Seconds */
  readonly receivedAt: number
  /** When it was written, in the same time. */
  readonly bornAt: number
  /** Length of a value that lies apart; else 0. */
  readonly apartLength: number
}

export interface Rows {
  readonly row: string
  /** Undefined: it is in the other one, or the entry was deleted. */
  readonly valueRow: string | undefined
}

type Head = readonly [
  CacheKey,
  writtenAt: number,
  receivedAt: number,
  writer: string,
  clock: VectorClock,
  apartLength: number,
  /** Release 0.2 leaves it out, and skips it. */
  bornAt?: number,
]

/** A restart reads all that is not apart. */
const APART_LENGTH = 1_000

export function rowsOf(
  { clock, key, metadata, value, writer, writtenAt }: Copy,
  receivedAt: number,
  bornAt: number,
): Rows {
  const length = value?.text.length ?? 0
  const isApart = length >= APART_LENGTH
  const head: Head = [key, writtenAt, receivedAt, writer, clock, isApart ? length : 0, bornAt]
  return {
    row: `${JSON.stringify(head)}\n${cacheMetadata.write(metadata)}\n${isApart || value === undefined ? '' : value.text}`,
    // The two rows may be written apart: the time says whether they belong together.
    valueRow: isApart ? `${writtenAt}\n${value?.text}` : undefined,
  }
}

/**
 * Undefined: it is no such row.
 * @param nodeId of this node, which wrote what a Python node left here
 */
export function readRow(row: string, nodeId: string): StoredCopy | undefined {
  try {
    return row.startsWith('{') ? readEntry(row, nodeId) : readOwn(row)
  } catch {
    return undefined
  }
}

/** Undefined: the row is missing, or of another time. */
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

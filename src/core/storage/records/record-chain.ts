/**
 * Hash-chained records, which make it possible to prove that no record was changed, removed or
 * reordered. Each record has a sequence number and a hash that covers its content and the previous
 * record's hash.
 */
import crypto from 'node:crypto'

/** The current end of a chain, to which the next record links. An empty chain also has one. */
export interface ChainEnd {
  /** Number of the latest record, or 0 if there is none. */
  readonly no: number
  readonly hash: string
}

export const CHAIN_START: ChainEnd = { no: 0, hash: '' }

export interface ChainedRecord {
  readonly no: number
  /** Hash of the previous record. */
  readonly after: string
  readonly hash: string
  readonly [name: string]: unknown
}

/**
 * Serializes a record as the line that follows `end`, and returns the line and the new end of the
 * chain.
 */
export function sealed(
  record: object,
  end: ChainEnd,
): { readonly line: string; readonly end: ChainEnd } {
  const no = end.no + 1
  const text = JSON.stringify({ no, ...record, after: end.hash }).slice(0, -1)
  const hash = crypto.hash('sha256', text)
  return { line: `${text},"hash":"${hash}"}\n`, end: { no, hash } }
}

/**
 * Parses a line, given without its line ending. Returns undefined if the line was changed after it
 * was written.
 */
export function unsealed(line: Buffer): ChainedRecord | undefined {
  const text = line.subarray(0, -SEAL_BYTES)
  const hash = crypto.hash('sha256', text)
  if (line.subarray(-SEAL_BYTES).toString('latin1') !== `,"hash":"${hash}"}`) return undefined
  try {
    return JSON.parse(line.toString()) as ChainedRecord
  } catch {
    // The hash matches, but it was computed over something that is not a valid record.
    return undefined
  }
}

/** Like {@link unsealed}, but takes a string instead of bytes. */
export function recordOfLine(line: string): ChainedRecord | undefined {
  return unsealed(Buffer.from(line))
}

const HASH_DIGITS = 64
const SEAL_BYTES = ',"hash":""}'.length + HASH_DIGITS

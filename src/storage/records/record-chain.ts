/**
 * Records that prove that none of them was changed, removed or put elsewhere. Each has a number,
 * and a hash over itself and the hash of the one before.
 */
import crypto from 'node:crypto'

/** Before the first record, and after the latest. */
export interface ChainEnd {
  /** Of the latest record; 0: there is none. */
  readonly no: number
  readonly hash: string
}

export const CHAIN_START: ChainEnd = { no: 0, hash: '' }

export interface ChainedRecord {
  readonly no: number
  /** Hash of the record before. */
  readonly after: string
  readonly hash: string
  readonly [name: string]: unknown
}

/** The line of a record that follows `end`. */
export function sealed(
  record: object,
  end: ChainEnd,
): { readonly line: string; readonly end: ChainEnd } {
  const no = end.no + 1
  const text = JSON.stringify({ no, ...record, after: end.hash }).slice(0, -1)
  const hash = crypto.hash('sha256', text)
  return { line: `${text},"hash":"${hash}"}\n`, end: { no, hash } }
}

/** The record of a line without its line end; undefined: it is not as it was written. */
export function unsealed(line: Buffer): ChainedRecord | undefined {
  const text = line.subarray(0, -SEAL_BYTES)
  const hash = crypto.hash('sha256', text)
  if (line.subarray(-SEAL_BYTES).toString('latin1') !== `,"hash":"${hash}"}`) return undefined
  try {
    return JSON.parse(line.toString()) as ChainedRecord
  } catch {
    // Somebody has computed the hash of something else.
    return undefined
  }
}

/** The same for text, as {@link unsealed} for bytes. */
export function recordOfLine(line: string): ChainedRecord | undefined {
  return unsealed(Buffer.from(line))
}

const HASH_DIGITS = 64
const SEAL_BYTES = ',"hash":""}'.length + HASH_DIGITS

/**
 * The output of a job is a log of chunks, which its attempts write and its readers follow.
 * src/jobs/README.md describes the protocol.
 */
import type { JobReport } from './jobs.ts'

/** The most characters that one chunk has as JSON. */
export const OUTPUT_CHUNK_CHARACTERS_MAX = 100_000
/** The most that one job stores, including the chunks of its failed attempts. */
export const OUTPUT_BYTES_MAX = 16_000_000
/** A writer puts further chunks into a batch only up to this size. */
export const OUTPUT_BATCH_CHARACTERS = 32_000

/**
 * Consecutive chunks of one job, and the offset before the first of them. Each line has the id of
 * the attempt that wrote the chunk, a space, and the chunk as JSON.
 */
export type OutputBatch = readonly [jobId: string, after: number, lines: string]

/** What a writer tells the queue when one of its attempts begins or ends. */
export interface OutputChange {
  /** A repeated request has the same key, and changes nothing. */
  readonly key: string
  /** The offset up to which this delivery has stored its chunks, or 0 for its first change. */
  readonly offset: number
  /** An attempt begins. For a step, `steps` is the number of lists of records that the run has. */
  readonly begin?: { readonly steps?: number | undefined } | undefined
  /** The id of an attempt whose chunks are taken back. */
  readonly discard?: number | undefined
}

export type OutputPosition =
  | { readonly is_held: false }
  | {
      readonly is_held: true
      /** The id of the attempt that has begun. It is 0 if the output is too full for one. */
      readonly attempt: number
      /** The writer's next chunk follows this offset. */
      readonly offset: number
      /** The size of what the job has stored. */
      readonly bytes: number
    }

export interface OutputRequest {
  readonly after: number
  readonly revision: number
  readonly waitMs: number
  readonly charactersMax: number
}

export interface OutputPage {
  /** If it is set, the reader first drops the chunks that have a higher offset. */
  readonly rewind: number | null
  readonly chunks: readonly (readonly [offset: number, json: string])[]
  /** The reader passes these two to its next request. */
  readonly after: number
  readonly revision: number
  /** It is set once the job has ended and the reader has all chunks. */
  readonly end: Pick<JobReport, 'error' | 'state' | 'trace_id' | 'user_error'> | null
}

/** Returns the page for a job that does not exist, or that the reader may not know of. */
export function unknownOutput(error: string | null): OutputPage {
  return { rewind: null, chunks: [], after: 0, revision: 0, end: { state: 'unknown', error } }
}

/**
 * The types for the output of a job or a run. attempt-output.ts is what a handler writes to,
 * delivery-output.ts sends that to the queue, and read-output.ts reads it.
 */

import { MpregError } from '../../../core/wire/browser.ts'
import type { JobState } from '../../wire/browser.ts'

export interface OutputWriter<Chunk = unknown> {
  /**
   * Adds a JSON value to the output. It resolves at once, unless the storage has fallen behind. All
   * chunks are stored before their step or job completes.
   *
   * If it refuses a chunk, the attempt fails even if the error is caught, so that no output with a
   * gap counts.
   */
  write(chunk: Chunk): Promise<void>
}

/** Offsets are not consecutive. A reader can resume after the offset of any event. */
export type OutputEvent<Chunk = unknown> =
  | { readonly type: 'chunk'; readonly offset: number; readonly value: Chunk }
  /** An attempt has failed. Drop the chunks with a higher offset; those that count come again. */
  | { readonly type: 'rewind'; readonly offset: number }
  /** The job has ended, and this is the last event. */
  | {
      readonly type: 'end'
      readonly offset: number
      readonly state: JobState
      readonly error: string | undefined
    }

export interface OutputOptions {
  /** The offset of the last event that the reader has handled. By default it reads everything. */
  readonly after?: number | undefined
  /** Aborting this signal stops reading. It does not cancel the job. */
  readonly signal?: AbortSignal | undefined
}

/** A chunk cannot be written. Its step or job fails without a retry, which would fail too. */
export class JobOutputError extends MpregError {
  override readonly name = 'JobOutputError'
  readonly code = 'invalid_job_output'
}

/** What an erasure reports. */
import { MpregError } from '../../core/wire/browser.ts'

/** How much an erasure has deleted. */
export interface Erased {
  readonly runs: number
  readonly jobs: number
  /** Messages that are no jobs, whether they were waiting or in flight. */
  readonly messages: number
  /** The dead letter of a run or a job that is counted above is not counted again. */
  readonly deadLetters: number
  readonly schedules: number
  /** How many of the runs were deleted before their cleanup or their hook had ended. */
  readonly unfinishedCleanups: number
}

/** Some data may be left. The erasure goes on in the background, and the call can be repeated. */
export class ErasureIncompleteError extends MpregError {
  override readonly name = 'ErasureIncompleteError'
  readonly code = 'erasure_incomplete'
}

/** For this long, the id of an erased job is refused, because its submission may be repeated. */
export const ERASED_ID_SECONDS = 600
/** For this long, a worker that was frozen cannot submit the children of an erased run. */
export const ERASED_RELAY_SECONDS = 604_800
export const ERASED_REFUSAL =
  'the job or its parent was erased; choose another id, or wait ten minutes from the erasure'

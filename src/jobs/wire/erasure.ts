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
/** For this long, a process that was frozen cannot bring back erased data. */
export const FENCE_SECONDS = 604_800
export const ERASED_REFUSAL =
  'the job or its parent was erased; choose another id, or wait ten minutes from the erasure'
export const LATE_FORK_REFUSAL = 'it was erased, replaced or pruned while it was being copied'

/**
 * Each erased id gets a second tombstone with this prefix. It lasts for {@link FENCE_SECONDS}, so
 * its end gives the time of the erasure. The tab keeps it apart from all ids.
 */
export const PAST_TOMBSTONE = 'past\t'
/** An id's tombstone gets this prefix when a new event takes the id. Other starts stay refused. */
export const REUSED_TOMBSTONE = 'reused\t'
/** See {@link forkFence}. */
export const FORK_FENCE = 'forks\t'

/**
 * Names the tombstone that refuses the forks of one run, but not those of a later run with its id.
 */
export function forkFence({ beganMs, id }: { beganMs: number; id: string }): string {
  return `${FORK_FENCE}${id}\t${Math.floor(beganMs)}`
}

/**
 * Finds the start time of a step's record. A fork copies its first record from its original, so
 * this time tells the original from a later run with the same id.
 */
export const STEP_START = /"started_at":[0-9.]+/

/**
 * Matches the id of a relay. Reserved signals and the tickets of limits have the same prefix, but
 * they do not match as a whole, because a space or a hyphen follows it.
 */
export const RELAY_ID = /mpreg-relay[/][0-9A-Za-z_]+/

/** A local queue stores a tombstone among its fingerprints, with this prefix. */
export const TOMBSTONE_PREFIX = 'erased\n'

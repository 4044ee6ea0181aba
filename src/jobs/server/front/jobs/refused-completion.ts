/**
 * The write that completes a run is refused if the run's deadline has passed, or if the run was
 * cancelled during that delivery. Its worker may know of neither.
 *
 * The run is then delivered again, and that worker reads the cancellation before it replays the
 * function. Its decision stands, even if it completes the run.
 */
import { RUN_TIMED_OUT } from '../../../../core/wire/index.ts'
import {
  CANCEL_SIGNAL,
  type CancelRequest,
  JOB_PLACE_MAX,
  type SignalRecord,
} from '../../../wire/index.ts'
import type { JobStore } from './job-store.ts'
import type { StepClaim } from './step-store.ts'

/** Resolves with false if the run is not delivered again, because it or its attempt has ended. */
export async function redeliverRefused(jobs: JobStore, claim: StepClaim): Promise<boolean> {
  // This read also cancels a run that is overdue.
  const page = await jobs.steps.history(claim.id, 0, 0, claim)
  if (page.is_held !== true) return false
  if (page.steps.length > 0 || !page.is_complete)
    return (await jobs.steps.suspend(claim, JOB_PLACE_MAX, 0)) === 'suspended'
  // A job without steps has nothing to clean up, and another delivery would repeat all its work.
  const request = page.signals
    .map((text) => JSON.parse(text) as SignalRecord)
    .findLast(({ name }) => name === CANCEL_SIGNAL)?.value as CancelRequest | undefined
  await jobs.cancel(claim.id, request?.reason ?? RUN_TIMED_OUT, claim)
  return false
}

/** Stores what the history must say about the end of a run. */
import type { Verdict } from './execution.ts'
import type { RunEnd } from './execution-state.ts'
import type { RunDeps } from './open-step.ts'
import { NextGeneration } from './run.ts'
import { nextStart } from './run-input.ts'
import type { RunStore } from './run-store.ts'
import { causeOfKind, StepFailedError, WorkflowDefinitionError } from './workflow-errors.ts'

/** Returns the verdict for the consumer. A run that continues as a new one counts as suspended. */
export async function conclude(deps: RunDeps, store: RunStore, verdict: RunEnd): Promise<Verdict> {
  if ('error' in verdict) noteFailure(store, verdict.error)
  else if ('cancelled' in verdict) {
    // Release 0.4.0 refuses a retry if the last record has `followed_by`.
    if (deps.unwinds) store.note('unwound', { followed_by: 'cleanup' })
    await store.endAsCancelled(verdict.cancelled)
  } else if (verdict.result instanceof NextGeneration) {
    const [start] = await Promise.allSettled([nextStart(deps, store.history, verdict.result.input)])
    if (start.status === 'rejected') return conclude(deps, store, { error: start.reason })
    await store.restart(start.value)
    return 'suspended'
  }
  if (!('cancelled' in verdict)) await store.flush()
  return verdict
}

/**
 * Notes what a retry needs to know: that the function itself has thrown, or that the run has failed
 * with a step's error after later steps, so that a retry is unsafe.
 */
function noteFailure(store: RunStore, error: unknown): void {
  const { history } = store
  const step = causeOfKind(error, StepFailedError)?.step
  if (step === undefined && !(error instanceof WorkflowDefinitionError)) store.note('thrown')
  const failed = step === undefined ? undefined : history.latest(step)
  // Once a run is cancelled, a retry only continues its cleanup.
  if (history.note('cancellation') !== undefined) return
  const later = failed && history.steps().find(({ after }) => after > failed.place)
  if (failed !== undefined && later !== undefined)
    store.append({ ...failed.record, attempt: undefined, followed_by: later.name })
}

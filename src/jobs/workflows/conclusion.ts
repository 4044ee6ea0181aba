/** Stores what the history must say about the end of a run. */

import { backOff } from '../../core/base/index.ts'
import { HandledMessage } from '../client/queued-message.ts'
import { JOB_PLACE_MAX } from '../wire/browser.ts'
import type { Execution, Verdict } from './execution.ts'
import type { RunEnd } from './execution-state.ts'
import { NextGeneration } from './next-generation.ts'
import { declineAbandoned } from './request-step.ts'
import { type NextInput, nextStart } from './run-input.ts'
import type { RunStore } from './run-store.ts'
import { causeOfKind, StepFailedError, WorkflowDefinitionError } from './workflow-errors.ts'

/** A run waits this often for a transaction that has signalled it, before it frees its worker. */
const PENDING_TRIES = 3
const PENDING_PAUSE_SECONDS = 1

/** Returns the verdict for the consumer. A run that is going to be replayed counts as suspended. */
export async function conclude(execution: Execution, end: RunEnd): Promise<Verdict> {
  const { store } = execution
  if ('cancelled' in end) {
    // A node refuses to retry a run whose last record has `followed_by`.
    store.note('unwound', { followed_by: 'cleanup' })
    await store.endAsCancelled(end.cancelled)
    return end
  }
  if ('error' in end) noteFailure(store, end.error)
  else if (end.result instanceof NextGeneration) return restart(execution, end.result)
  else if (store.history.cancelRequest) {
    // The run is treated as if the request had come during its last step, so that it can clean up.
    const { place: signal, reason: result } = store.history.cancelRequest
    store.note('cancellation', { result, signal, before: execution.lastOutcome })
    return replayAt(store, 0)
  }
  await store.flush()
  return 'result' in end && execution.lastWaits.takesSignals ? close(execution, end) : end
}

/**
 * Lets the run complete once it refuses signals, unless one that it has accepted makes it go on.
 */
async function close(execution: Execution, end: RunEnd): Promise<Verdict> {
  const { deps, lastWaits, store } = execution
  for (let tries = 1; ;) {
    if (lastWaits.reopen()) return replayAt(store, 0)
    const start = lastWaits.startingSignal()?.start
    if (start !== undefined) return restart(execution, { json: start.input })
    const outcome = await store.close()
    // An open transaction holds up only a run that would use its signal.
    if (outcome === 'closed' || (outcome === 'pending' && !lastWaits.isDraining)) return end
    if (outcome === 'pending') {
      if (tries > PENDING_TRIES) return replayAt(store, store.now() + PENDING_PAUSE_SECONDS)
      await backOff(deps.env, tries++)
    }
    // Busy senders must not hold up a run that has no use for their signals. It closes first, and
    // then looks. A run that drains does that only after several useless looks.
    else if (!lastWaits.isDraining || tries++ > PENDING_TRIES) await store.close(JOB_PLACE_MAX)
    await store.readTime()
    await store.flush()
  }
}

async function replayAt(store: RunStore, wakeAt: number): Promise<Verdict> {
  await store.handBack(wakeAt)
  return 'suspended'
}

async function restart(execution: Execution, next: NextInput): Promise<Verdict> {
  const { deps, store } = execution
  const [start] = await Promise.allSettled([nextStart(deps, store.history, next)])
  if (start.status === 'rejected') return conclude(execution, { error: start.reason })
  declineAbandoned(store)
  await store.restart(start.value)
  HandledMessage.hooksOf(store.message)?.end({ status: 'continued' })
  return 'suspended'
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

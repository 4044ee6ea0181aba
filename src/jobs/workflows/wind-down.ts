/** Ends what an execution has begun, once it has halted. */
import { DeliveryEndedError } from '../../core/client/errors.ts'
import { JobCancelledError } from '../client/job-errors.ts'
import type { Halt } from './execution-state.ts'
import type { Idling } from './idling.ts'
import type { OpenStep, StepHost } from './open-step.ts'
import { CancelledError } from './workflow-errors.ts'

/**
 * Aborts the acting steps, and resolves when each has ended or has had its grace. If the worker
 * still has the run, the results of those that succeed in that time are stored. Code that goes on
 * stays among the worker's running attempts, so that the step is not begun a second time beside it.
 * @param acting The execution removes each step from it that ends, and wakes `idling`.
 */
export async function windDown(
  { deps, store }: StepHost,
  halt: Halt,
  acting: ReadonlySet<OpenStep>,
  idling: Idling,
): Promise<void> {
  const { clock } = deps.env
  const haltedMs = clock.monotonic()
  while (acting.size > 0) {
    const reason = store.failure?.error ?? reasonOf(halt)
    const isForced = reason instanceof JobCancelledError
    let graceMs = 0
    for (const step of acting) {
      step.abort(reason, isForced)
      graceMs = Math.max(graceMs, step.graceMs)
    }
    const leftMs = haltedMs + graceMs - clock.monotonic()
    if (leftMs <= 0) return
    await idling.changed(leftMs)
  }
}

function reasonOf(halt: Halt): unknown {
  if ('error' in halt) return halt.error
  if ('cancelled' in halt) return new CancelledError(halt.cancelled)
  return new DeliveryEndedError('the run is handed to another worker')
}

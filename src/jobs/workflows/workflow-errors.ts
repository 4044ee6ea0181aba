/** The errors of workflows. */

import { MpregError, restoredError } from '../../core/wire/browser.ts'
import { problemText } from '../client/problem-texts.ts'
import type { StepRecord } from '../wire/browser.ts'

/**
 * A step has failed for good. Its `cause` has the name, message, code, status, details, stack
 * trace and causes of the step's last error. It is not the original object, because a replay must
 * see the same as the first run.
 */
export class StepFailedError extends MpregError {
  override readonly name = 'StepFailedError'
  readonly code = 'step_failed'
  readonly step: string
  /** Assign it to a `RestoredError` to read its `status` and `details`. */
  declare readonly cause: Error & { readonly code?: string }

  constructor(step: string, error: NonNullable<StepRecord['error']>) {
    super(`step '${step}' failed: ${error.message}`, { cause: restoredError(error) })
    this.step = step
  }
}

/**
 * A step, a race or a shield was ended before its time, because its run was cancelled or its branch
 * has lost a race. The steps of `catch` and `finally` blocks still run. Code that catches this
 * error should throw it again.
 */
export class CancelledError extends MpregError {
  override readonly name = 'CancelledError'
  readonly code = 'cancelled'
}

/**
 * Returns whether an error is a {@link CancelledError}, or has one among its causes. The error of
 * `Promise.any` counts if one of its members does.
 */
export function isCancellation(error: unknown): boolean {
  const members: unknown[] = error instanceof AggregateError ? [error, ...error.errors] : [error]
  return members.some((one) => causeOfKind(one, CancelledError) !== undefined)
}

/** A chain of causes may be a circle. */
const CAUSES_MAX = 10

/** Returns the error itself or the first of its causes that has this class. */
export function causeOfKind<T>(error: unknown, kind: new (...args: never[]) => T): T | undefined {
  let cause = error
  for (let left = CAUSES_MAX; left > 0 && cause instanceof Error; left--) {
    if (cause instanceof kind) return cause
    cause = (cause as Error).cause
  }
  return undefined
}

/** The processes that worked on a run have ended again and again, even while it ran alone. */
export class WorkflowCrashError extends MpregError {
  override readonly name = 'WorkflowCrashError'
  readonly code = 'workflow_crashes'

  constructor(id: string, crashes: number) {
    super(problemText('run crashes its workers', id, crashes))
  }
}

/**
 * The code of a workflow has broken a rule. The workflow cannot catch this error. The run fails
 * with its stored steps, and a retry continues it on corrected code.
 */
export class WorkflowDefinitionError extends MpregError {
  override readonly name = 'WorkflowDefinitionError'
  readonly code = 'invalid_workflow'

  constructor(problem: string, options?: ErrorOptions) {
    super(problemText('workflow is invalid', problem), options)
  }
}

/** No worker has defined a workflow of this name. */
export class WorkflowNotFoundError extends MpregError {
  override readonly name = 'WorkflowNotFoundError'
  readonly code = 'workflow_not_found'

  constructor(workflow: string, options?: ErrorOptions) {
    super(
      `workflow ${workflow} does not exist; check the name, or start the application that calls workflow('${workflow}', …) first`,
      options,
    )
  }
}

/** A run has not answered a request. */
export class RunRequestError extends MpregError {
  override readonly name = 'RunRequestError'
  /**
   * - `request_refused`: the run has refused it, and has run no step for it.
   * - `request_failed`: its handler has thrown or was cancelled. It may have run some steps.
   * - `request_unanswered`: the run has ended first. A retry of the run may still answer.
   */
  readonly code: `request_${Unanswered}`
  /** For a refusal, it is the text that `refuse` has returned. */
  readonly reason: string

  constructor(request: string, outcome: Unanswered, reason: string) {
    super(`${request} ${outcome === 'failed' ? 'has' : 'is'} ${outcome}: ${reason}`)
    this.code = `request_${outcome}`
    this.reason = reason
  }
}

type Unanswered = 'refused' | 'failed' | 'unanswered'

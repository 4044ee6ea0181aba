/** The hook around jobs, runs and steps, as applications see it. */
import type { User } from '../../../core/base/index.ts'
import { MpregError } from '../../../core/wire/browser.ts'
import type { Tags } from '../../wire/browser.ts'

/**
 * Wraps one attempt of some work, and must call `next` once. The work runs in the async context of
 * that call. The promise of `next` rejects with the error of a failed attempt, and else resolves.
 *
 * An error that the hook throws before `next` fails the attempt. From the call of `next` on, only
 * the work decides how the attempt ends, whatever the hook returns or throws.
 */
export type WorkHook = (work: WorkInfo, next: () => Promise<WorkOutcome>) => unknown

export interface WorkInfo {
  /**
   * A `run` is one execution of a workflow's function, until it ends or has to wait. `onFailed` and
   * `onCancelled` are the calls of those options.
   */
  readonly kind: 'message' | 'job' | 'batch' | 'run' | 'step' | 'onFailed' | 'onCancelled'
  /** The name of the workflow, or else that of the queue. */
  readonly name: string
  readonly queue: string
  /** It is undefined if the work does not belong to a workflow. */
  readonly workflow: string | undefined
  /** The name of the step. It is set only for the kind `step`. */
  readonly step: string | undefined
  /** The id of the message, the job or the run. A batch has that of its first member. */
  readonly id: string
  /** It starts at 1. That of a run counts the deliveries since its latest wait. */
  readonly attempt: number
  /**
   * Whether the work has no retry left. When `next` has rejected, it says whether the work has
   * failed for good, which also depends on the error.
   */
  readonly isLastAttempt: boolean
  /**
   * When `next` has rejected, it says whether a run or an outer step has only passed on the failure
   * of a step, for which the hooks were called too. The failure of a child job or run is not one.
   */
  readonly isErrorOfStep: boolean
  /** Whether the function of a run will be given stored steps. It is false for all other kinds. */
  readonly isReplay: boolean
  /** A batch has the tags that all its members share. The same holds for `headers` and `user`. */
  readonly tags: Tags
  readonly headers: Readonly<Record<string, string>>
  /** The application's user to whom the job or the run belongs. It has no `data`. */
  readonly user: User | undefined
  /** The id that `mpreg trace` takes. */
  readonly traceId: string
  /** The messages and jobs of a batch. The list is empty for all other kinds. */
  readonly members: readonly WorkInfo[]
}

/** How an attempt has ended that has not failed. */
export interface WorkOutcome {
  /**
   * - `completed`: the work has returned.
   * - `suspended`: the run waits, and will be replayed.
   * - `continued`: the run begins again with a new input, as after `continueAsNew`.
   * - `cancelled`: the work was cancelled, or its branch has lost a race.
   * - `interrupted`: this worker has lost the work or has handed it back, so another may repeat it.
   */
  readonly status: 'completed' | 'suspended' | 'continued' | 'cancelled' | 'interrupted'
}

/** A hook of `aroundWork` has broken a rule. */
export class WorkHookError extends MpregError {
  override readonly name = 'WorkHookError'
  readonly code = 'invalid_work_hook'
}

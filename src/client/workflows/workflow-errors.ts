/** The errors of workflows. */
import { MpregError, type StepRecord } from '../../wire/browser.ts'

/**
 * A step has failed for good. Its `cause` has the name, message and code of the step's last error.
 * It is not the original object, because a replay must see the same as the first run.
 */
export class StepFailedError extends MpregError {
  override readonly name = 'StepFailedError'
  readonly code = 'step_failed'
  readonly step: string
  declare readonly cause: Error & { readonly code?: string }

  constructor(step: string, error: NonNullable<StepRecord['error']>) {
    const cause = Object.assign(new Error(error.message), error)
    super(`step '${step}' failed: ${error.message}`, { cause })
    this.step = step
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
    super(`${problem}, and then retry the run; its stored steps are kept`, options)
  }
}

/** No worker has defined a workflow of this name. */
export class WorkflowNotFoundError extends MpregError {
  override readonly name = 'WorkflowNotFoundError'
  readonly code = 'workflow_not_found'

  constructor(workflow: string) {
    super(
      `workflow ${workflow} does not exist, so no run was started; check the name, or start the application that calls workflow('${workflow}', …) first`,
    )
  }
}

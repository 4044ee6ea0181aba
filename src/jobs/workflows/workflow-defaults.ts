/** Applies the flags of the setting `defaults` to the definition of a workflow. */
import { type DefaultFlags, type DefaultsRelease, defaultFlagsOf } from '../../core/base/index.ts'
import type { WorkflowOptions } from './workflow-api.ts'

/**
 * An option of `workflow()` for the workflows that MPREG defines itself, which were written for
 * these defaults. Their flags apply in addition to the program's.
 */
export const WRITTEN_FOR: unique symbol = Symbol('written for')

export interface ResolvedWorkflow {
  readonly flags: DefaultFlags
  readonly options: WorkflowOptions
}

export function resolveWorkflow(given: WorkflowOptions, ofProgram: DefaultFlags): ResolvedWorkflow {
  const own = (given as { readonly [WRITTEN_FOR]?: DefaultsRelease })[WRITTEN_FOR]
  const flags = own === undefined ? ofProgram : unionOf(ofProgram, defaultFlagsOf(own))
  const { cancellation = 'unwind', exactTypes = true } = given
  // MPREG's own workflows rely on having one run for each id.
  const queue =
    flags.keepsFailedRuns && own === undefined
      ? { ...given.queue, keepFailedRuns: given.queue?.keepFailedRuns ?? true }
      : given.queue
  const options = {
    ...given,
    ...(queue && { queue }),
    ...(flags.unwindsRuns && { cancellation }),
    ...(flags.hasExactStepTypes && { exactTypes: exactTypes as false }),
    ...(flags.sharesRunsFairly && { queue: { ...queue, fairShare: queue?.fairShare ?? true } }),
  }
  return { flags, options }
}

function unionOf(a: DefaultFlags, b: DefaultFlags): DefaultFlags {
  return { ...a, ...Object.fromEntries(Object.entries(b).filter(([, isOn]) => isOn)) }
}

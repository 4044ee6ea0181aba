/** Counts the kind of an answer, and ties a negative one to the outcome of its caller. */
import type { WorkScope } from '../../core/base/index.ts'
import type { WorkMeter } from '../../core/telemetry/index.ts'

/** This leaves most of a caller's list to real failures. Further answers count as tolerated. */
const NOTED_MAX = 100

export function noteAnswer(meter: WorkMeter, scope: WorkScope | undefined, kind: string): void {
  if (!meter.answered(kind)) return
  // A caller that has ended has not waited for the answer, so it cannot have failed on it.
  const nested = scope?.site && scope.nested
  if (nested === undefined || (nested.failures?.length ?? 0) >= NOTED_MAX)
    meter.toleratedAnswer(kind)
  else {
    nested.failures ??= []
    nested.failures.push({ tolerated: () => meter.toleratedAnswer(kind) })
  }
}

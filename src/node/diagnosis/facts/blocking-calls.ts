/**
 * Identifies the functions that ran while the event loop was blocked. A synchronous function ends
 * at the same time as the stall that it caused.
 */
import type { Stall } from '../../../core/telemetry/index.ts'
import type { WorkSpan } from '../../../core/wire/index.ts'

/**
 * How far a call's start or end may be from the stall's, as a fraction of the stall's duration.
 * Stalls are measured by a timer, so their times are approximate.
 */
const TOLERANCE = 0.2
const TOLERANCE_MIN_SECONDS = 0.3
/**
 * Limits the functions named, because calls that were only waiting during the stall also end just
 * after it.
 */
const FUNCTIONS_MAX = 3

type NestedStep = WorkSpan['steps'][number]

/** @param calls Slow calls, newest first. */
export function withFunctions(
  stall: Stall,
  calls: readonly (Pick<WorkSpan, 'at' | 'ms' | 'name'> & Partial<Pick<WorkSpan, 'steps'>>)[],
): Stall {
  const seconds = stall.ms / 1000
  const tolerance = Math.max(TOLERANCE_MIN_SECONDS, TOLERANCE * seconds)
  const isDuring = (from: number, until: number): boolean =>
    from <= stall.at - seconds + tolerance && until >= stall.at - tolerance
  const ended = calls
    .filter(
      ({ at, ms }) =>
        at <= stall.at - seconds + tolerance && Math.abs(at + ms / 1000 - stall.at) <= tolerance,
    )
    .map(({ at, name, steps = [] }) => {
      const startOf = (step: NestedStep): number => at + step.offset_ms / 1000
      const step = steps.findLast(
        (one) =>
          one.ms !== null && !one.is_part && isDuring(startOf(one), startOf(one) + one.ms / 1000),
      )
      return { name, step, stepAt: step === undefined ? at : startOf(step) }
    })
  // A call that was waiting for nested work throughout the stall has only been delayed by it.
  const busy = ended.filter(({ step }) => step === undefined)
  // If the nested work has itself blocked the loop, no other work can have begun after it.
  const latest = ended.toSorted((a, b) => b.stepAt - a.stepAt).slice(0, 1)
  const ran = busy.length > 0 ? busy : latest.filter(({ step }) => step && mayBlock(step))
  const functions = [...new Set(ran.map((call) => call.name).reverse())].slice(0, FUNCTIONS_MAX)
  return functions.length === 0 ? stall : { ...stall, functions }
}

/**
 * A child process and the work of `measure` may be synchronous, unlike a query or a nested call.
 */
function mayBlock({ id, name, summary }: NestedStep): boolean {
  return name.startsWith('child process ') || (id === '' && summary === undefined)
}

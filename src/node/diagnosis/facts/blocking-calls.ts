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

/** @param calls Slow calls, newest first. */
export function withFunctions(
  stall: Stall,
  calls: readonly (Pick<WorkSpan, 'at' | 'ms' | 'name'> & Partial<Pick<WorkSpan, 'steps'>>)[],
): Stall {
  const seconds = stall.ms / 1000
  const tolerance = Math.max(TOLERANCE_MIN_SECONDS, TOLERANCE * seconds)
  const isDuring = (from: number, until: number): boolean =>
    from <= stall.at - seconds + tolerance && until >= stall.at - tolerance
  const ran = calls.filter(({ at, ms, steps = [] }) => {
    const endedAt = at + ms / 1000
    // A call that was waiting for nested work throughout the stall has only been delayed by it.
    const wasWaiting = steps.some(({ ms: stepMs, offset_ms }) => {
      const from = at + offset_ms / 1000
      return stepMs !== null && isDuring(from, from + stepMs / 1000)
    })
    return (
      !wasWaiting &&
      at <= stall.at - seconds + tolerance &&
      Math.abs(endedAt - stall.at) <= tolerance
    )
  })
  const functions = [...new Set(ran.map((call) => call.name).reverse())].slice(0, FUNCTIONS_MAX)
  return functions.length === 0 ? stall : { ...stall, functions }
}

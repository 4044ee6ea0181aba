/**
 * Which functions ran while the event loop was blocked: a synchronous one ends together with the
 * stall that it caused.
 */
import type { Stall } from '../../telemetry/index.ts'
import type { CallRow } from '../../wire/index.ts'

/**
 * Share of a stall by which a call may begin or end apart from it: stalls are measured by a timer.
 */
const TOLERANCE = 0.2
const TOLERANCE_MIN_SECONDS = 0.3
/** Others that waited meanwhile end a moment later. */
const FUNCTIONS_MAX = 3

/** @param calls slow ones, the latest first */
export function withFunctions(
  stall: Stall,
  calls: readonly Pick<CallRow, 'at' | 'duration_ms' | 'function'>[],
): Stall {
  const seconds = stall.ms / 1000
  const tolerance = Math.max(TOLERANCE_MIN_SECONDS, TOLERANCE * seconds)
  const ran = calls.filter(({ at, duration_ms: ms }) => {
    const endedAt = at + (ms ?? 0) / 1000
    return at <= stall.at - seconds + tolerance && Math.abs(endedAt - stall.at) <= tolerance
  })
  const functions = [...new Set(ran.map((call) => call.function).reverse())].slice(0, FUNCTIONS_MAX)
  return functions.length === 0 ? stall : { ...stall, functions }
}

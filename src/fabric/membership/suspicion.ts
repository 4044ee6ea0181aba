/**
 * How long a suspect has time to refute (Lifeguard, arXiv:1707.00788 §IV-B).
 *
 * A single accuser may itself be in trouble, so with only one the wait is long. Each further member
 * with the same suspicion makes it more likely, and shortens the wait, down to that of plain SWIM.
 */
import { SUSPECTERS_CERTAIN, SUSPECTERS_MAX } from './constants.ts'

/**
 * Milliseconds from the beginning of a suspicion to the verdict: `maxMs` without confirmation,
 * falling with the logarithm of their number to `minMs` at `expected` confirmations. With
 * `expected` 0 no other member could confirm, and it is `minMs`.
 */
function suspicionTimeoutMs(
  confirmations: number,
  expected: number,
  minMs: number,
  maxMs: number,
): number {
  if (expected < 1) return minMs
  const progress = Math.log(confirmations + 1) / Math.log(expected + 1)
  return Math.max(minMs, maxMs - progress * (maxMs - minMs))
}

/**
 * The two limits of the timeout in a group of `members`: alpha * log10(members) probe intervals, in
 * which news reaches every member and a refutation comes back, and `beta` times that.
 */
export function suspicionBoundsMs(
  members: number,
  probeIntervalMs: number,
  alpha: number,
  beta: number,
): { readonly minMs: number; readonly maxMs: number } {
  const minMs = alpha * Math.max(1, Math.log10(Math.max(1, members))) * probeIntervalMs
  return { minMs, maxMs: Math.max(1, beta) * minMs }
}

/** From 0 (no member suspects it) to 1 (three members do, or more). */
export function suspicionLevel(suspecters: number): number {
  return Math.min(1, suspecters / SUSPECTERS_CERTAIN)
}

export interface Suspicion {
  /** Monotonic. */
  readonly startedMs: number
  readonly expected: number
  readonly minMs: number
  readonly maxMs: number
  /** The accusers, with their events, in order of arrival. */
  readonly suspecters: Map<string, { readonly eventId: string; readonly at: number }>
  /**
   * How often this process was paused when the time was up, and waited a little longer for messages
   * that may have arrived meanwhile.
   */
  extensions: number
}

/** Whether `by` is a new accuser. `at`: Unix seconds. */
export function confirmSuspicion(
  suspicion: Suspicion,
  by: string,
  eventId: string,
  at: number,
): boolean {
  if (suspicion.suspecters.has(by) || suspicion.suspecters.size >= SUSPECTERS_MAX) return false
  suspicion.suspecters.set(by, { eventId, at })
  return true
}

/** When the suspicion becomes a verdict, by present knowledge; monotonic ms. */
export function suspicionDeadlineMs({
  startedMs,
  expected,
  minMs,
  maxMs,
  suspecters,
}: Suspicion): number {
  return startedMs + suspicionTimeoutMs(Math.max(0, suspecters.size - 1), expected, minMs, maxMs)
}

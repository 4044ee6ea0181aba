/**
 * Computes how long a suspect has to refute (Lifeguard, arXiv:1707.00788 §IV-B).
 *
 * A single accuser may itself be faulty, so the timeout is long while there is only one. Each
 * further member with the same suspicion makes a failure more likely and shortens the timeout, down
 * to that of plain SWIM.
 */
import { SUSPECTERS_CERTAIN, SUSPECTERS_MAX } from './constants.ts'

/**
 * Returns the time from the start of a suspicion to the verdict, in milliseconds. It is `maxMs`
 * without confirmations, and falls logarithmically to `minMs` at `expected` confirmations. If
 * `expected` is 0, no other member could confirm, so the result is `minMs`.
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
 * Returns the bounds of the suspicion timeout in a group of `members` nodes. The minimum is alpha *
 * log10(members) probe intervals, which is enough for the suspicion to reach every member and for a
 * refutation to come back. The maximum is `beta` times that.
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

/** Returns the suspicion level, from 0 (no accusers) to 1 (three or more accusers). */
export function suspicionLevel(suspecters: number): number {
  return Math.min(1, suspecters / SUSPECTERS_CERTAIN)
}

export interface Suspicion {
  /** When the suspicion started, in monotonic milliseconds. */
  readonly startedMs: number
  readonly expected: number
  readonly minMs: number
  readonly maxMs: number
  /** The accusers, with their events, in order of arrival. */
  readonly suspecters: Map<string, { readonly eventId: string; readonly at: number }>
  /**
   * The number of times that the timeout was extended because this process was paused when it
   * fired. An extension allows time to read the messages that arrived during the pause.
   */
  extensions: number
}

/**
 * Adds `by` as an accuser. Returns false if it already is one or the limit of accusers has been
 * reached.
 * @param at The time of the accusation, in Unix seconds.
 */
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

/**
 * Returns the time at which the suspect will be declared failed, given the confirmations so far, in
 * monotonic milliseconds.
 */
export function suspicionDeadlineMs({
  startedMs,
  expected,
  minMs,
  maxMs,
  suspecters,
}: Suspicion): number {
  return startedMs + suspicionTimeoutMs(Math.max(0, suspecters.size - 1), expected, minMs, maxMs)
}

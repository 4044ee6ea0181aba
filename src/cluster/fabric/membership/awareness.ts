/**
 * Local health (Lifeguard, arXiv:1707.00788 §IV-A). A node whose probes go unanswered should first
 * consider that it may be the faulty one itself.
 *
 * The score ranges from 0 (healthy) to `max`. Missing acks, missing nacks, refutations and late
 * timers raise it, and every answered probe lowers it. Probe intervals and timeouts are multiplied
 * by score + 1, so an unhealthy node is slow to accuse others. Late timers are not part of the
 * paper. They count here because everything in the process shares one event loop, whose delay is
 * the most direct sign of poor health.
 */
import { LATE_POINT_PART, LATE_POINTS_MAX } from './constants.ts'

export interface AwarenessOptions {
  /**
   * The highest possible score. A value of 0 disables local health, because the score then stays at
   * 0.
   */
  readonly max: number
  readonly probeTimeoutMs: number
}

export type Awareness = ReturnType<typeof createAwareness>

export function createAwareness({ max, probeTimeoutMs }: AwarenessOptions) {
  let score = 0
  /**
   * The points added or removed for each cause, including those that had no effect because the
   * score was at its limit.
   */
  const points = { probe_failed: 0, nack_missed: 0, refuted: 0, timer_late: 0, probe_answered: 0 }

  function raise(cause: keyof typeof points, by: number): void {
    points[cause] += by
    score = Math.min(max, score + by)
  }

  return {
    get score() {
      return score
    },
    /** Scales a duration by the current local health. */
    scaled: (ms: number) => ms * (score + 1),
    probeAnswered(): void {
      points.probe_answered++
      if (score > 0) score--
    },
    /**
     * Records a failed probe.
     * @param nacksMissing The number of relays that were asked but did not respond at all, or
     *   undefined if no relay was asked.
     */
    probeFailed(nacksMissing: number | undefined): void {
      // If all relays responded, this node itself is healthy, so no points are added.
      if (nacksMissing === undefined) raise('probe_failed', 1)
      else raise('nack_missed', nacksMissing)
    },
    /** Records that this node had to refute an accusation by another member. */
    refuted: () => raise('refuted', 1),
    timerLate: (latenessMs: number) =>
      raise('timer_late', latenessPoints(latenessMs, probeTimeoutMs, max)),
    snapshot: () => ({ local_health: score, local_health_max: max, points: { ...points } }),
  }
}

/**
 * Returns the number of points added to the local health score for a timer that fired `latenessMs`
 * late.
 */
function latenessPoints(latenessMs: number, probeTimeoutMs: number, max: number): number {
  return Math.min(
    max,
    LATE_POINTS_MAX,
    Math.floor(Math.max(0, latenessMs) / (LATE_POINT_PART * probeTimeoutMs)),
  )
}

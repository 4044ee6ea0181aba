/**
 * Local health (Lifeguard, arXiv:1707.00788 §IV-A): a node that gets no answers should first doubt
 * itself.
 *
 * The score runs from 0 (healthy) to `max`. Missing answers, missing nacks, refutations and late
 * timers raise it; every answered probe lowers it. Probe intervals and timeouts are multiplied by
 * score + 1, so that a node in poor health accuses others slowly. Late timers are not in the paper:
 * in one process everything waits for the same event loop, and its delay is the most direct sign of
 * poor health.
 */
import { LATE_POINT_PART, LATE_POINTS_MAX } from './constants.ts'

export interface AwarenessOptions {
  /** 0 switches local health off: the score stays 0. */
  readonly max: number
  readonly probeTimeoutMs: number
}

export type Awareness = ReturnType<typeof createAwareness>

export function createAwareness({ max, probeTimeoutMs }: AwarenessOptions) {
  let score = 0
  /** Added and removed, by cause; includes those that had no effect at the ends of the scale. */
  const points = { probe_failed: 0, nack_missed: 0, refuted: 0, timer_late: 0, probe_answered: 0 }

  function raise(cause: keyof typeof points, by: number): void {
    points[cause] += by
    score = Math.min(max, score + by)
  }

  return {
    get score() {
      return score
    },
    /** `ms` scaled by the present state of health. */
    scaled: (ms: number) => ms * (score + 1),
    probeAnswered(): void {
      points.probe_answered++
      if (score > 0) score--
    },
    /**
     * `nacksMissing`: how many of the relays that were asked did not answer at all; undefined when
     * none was asked.
     */
    probeFailed(nacksMissing: number | undefined): void {
      // If all relays answer, this node itself is healthy: no points.
      if (nacksMissing === undefined) raise('probe_failed', 1)
      else raise('nack_missed', nacksMissing)
    },
    /** Another member had taken this node for dead. */
    refuted: () => raise('refuted', 1),
    timerLate: (latenessMs: number) =>
      raise('timer_late', latenessPoints(latenessMs, probeTimeoutMs, max)),
    snapshot: () => ({ local_health: score, local_health_max: max, points: { ...points } }),
  }
}

/** Points of local health for a timer that fired `latenessMs` too late. */
function latenessPoints(latenessMs: number, probeTimeoutMs: number, max: number): number {
  return Math.min(
    max,
    LATE_POINTS_MAX,
    Math.floor(Math.max(0, latenessMs) / (LATE_POINT_PART * probeTimeoutMs)),
  )
}

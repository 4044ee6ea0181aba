/**
 * Why each candidate is dialed or not, and since when. Answers "which peers keep reconnecting" and
 * "why is X not dialed".
 */
import type { Clock } from '../../base/index.ts'
import { compareCodePoints } from '../../wire/index.ts'
import type { Candidate, CandidateSource, SkipReason } from './candidates.ts'
import type { DialState } from './dial-state.ts'

export type DialReason =
  | SkipReason
  /** This node's own dialed link is open. */
  | 'linked'
  /** The link the peer dialed serves both directions. */
  | 'linked_by_peer'
  | 'dialing'
  /** A dial failed; the next one comes at `next_attempt_at`. */
  | 'backing_off'
  /** Like `backing_off`, but longer: the peer, or a rule of this node, refuses the link. */
  | 'refused'
  /** It may be dialed, and will be after the candidates before it. */
  | 'awaiting_turn'
  /** It may be dialed, but there are enough links for the size of the fabric. */
  | 'enough_links'
  /** Vanished without a goodbye; dialed now and then. */
  | 'lost'

export interface DialExplanation {
  /** Node id; the url as configured while that is unknown. */
  readonly candidate: string
  readonly dial_url: string
  readonly source: CandidateSource
  readonly cluster_id: string | null
  readonly reason: DialReason
  /** What decided it, in words; the last error of a failed dial. May be empty. */
  readonly detail: string
  /** Unix seconds since which the reason holds. */
  readonly since: number
  /**
   * Of dials. Where none has succeeded, also of the attempts of the one under way: with a peer that
   * does not answer, the first dial takes minutes.
   */
  readonly consecutive_failures: number
  /** Unix seconds; null: never. */
  readonly last_attempt_at: number | null
  readonly last_success_at: number | null
  /** Unix seconds; null: at once, or it is not dialed at all. */
  readonly next_attempt_at: number | null
  readonly attempts_total: number
  /** More than one: it had to be dialed again. */
  readonly successes_total: number
}

interface Verdict {
  candidate: Candidate
  reason: DialReason
  detail: string
  sinceMs: number
  /** The round in which it was last set. */
  round: number
}

export type Verdicts = ReturnType<typeof createVerdicts>

export function createVerdicts(clock: Clock) {
  const verdicts = new Map<string, Verdict>()
  let round = 0
  /** Verdicts of this round. */
  let inRound = 0

  function judge(verdict: Verdict, reason: DialReason, detail: string): void {
    if (verdict.reason !== reason) verdict.sinceMs = clock.monotonic()
    verdict.reason = reason
    verdict.detail = detail
  }

  return {
    /** `since` changes only with the reason. */
    set(candidate: Candidate, reason: DialReason, detail = ''): void {
      const known = verdicts.get(candidate.nodeId)
      if (known === undefined) {
        inRound++
        verdicts.set(candidate.nodeId, {
          candidate,
          reason,
          detail,
          sinceMs: clock.monotonic(),
          round,
        })
        return
      }
      if (known.round !== round) inRound++
      known.round = round
      known.candidate = candidate
      judge(known, reason, detail)
    },
    /** Changes the reason of a node, if it is a candidate. */
    update(nodeId: string, reason: DialReason): void {
      const known = verdicts.get(nodeId)
      if (known !== undefined) judge(known, reason, '')
    },
    /** Drops those of candidates not set since the last call. */
    endRound(): void {
      if (inRound < verdicts.size)
        for (const [nodeId, verdict] of verdicts)
          if (verdict.round !== round) verdicts.delete(nodeId)
      round++
      inRound = 0
    },
    get: (nodeId: string) => verdicts.get(nodeId)?.reason,

    explain(stateOf: (nodeId: string) => DialState | undefined): DialExplanation[] {
      const now = clock.monotonic()
      const wall = clock.wall()
      const unix = (ms: number): number => wall + (ms - now) / 1000
      const unixOrNull = (ms: number | undefined): number | null =>
        ms === undefined || !Number.isFinite(ms) ? null : unix(ms)
      return [...verdicts.values()]
        .sort((a, b) => compareCodePoints(a.candidate.nodeId, b.candidate.nodeId))
        .map(({ candidate, reason, detail, sinceMs }) => {
          const state = stateOf(candidate.nodeId)
          const waits = state !== undefined && state.nextAttemptMs > now && WAITING.has(reason)
          return {
            candidate: candidate.nodeId,
            dial_url: candidate.dialUrl,
            source: candidate.source,
            cluster_id: candidate.clusterId ?? null,
            reason,
            detail: detail || state?.lastError || state?.attemptError || '',
            since: unix(sinceMs),
            consecutive_failures: failuresOf(state),
            last_attempt_at: unixOrNull(state?.lastAttemptMs),
            last_success_at: unixOrNull(state?.lastSuccessMs),
            next_attempt_at: waits ? unix(state.nextAttemptMs) : null,
            attempts_total: state?.attemptsTotal ?? 0,
            successes_total: state?.successesTotal ?? 0,
          }
        })
    },

    /** How many candidates have each reason; reasons without any are left out. */
    counts(): Partial<Record<DialReason, number>> {
      const counts: Partial<Record<DialReason, number>> = {}
      for (const { reason } of verdicts.values()) counts[reason] = (counts[reason] ?? 0) + 1
      return counts
    },
  }
}

function failuresOf(state: DialState | undefined): number {
  if (state === undefined) return 0
  return state.failures + (state.successesTotal === 0 ? state.attemptsFailed : 0)
}

/** Reasons with a next attempt. */
const WAITING: ReadonlySet<DialReason> = new Set<DialReason>(['backing_off', 'refused', 'lost'])

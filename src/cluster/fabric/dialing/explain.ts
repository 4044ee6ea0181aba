/**
 * Records why each candidate is or is not dialed, and since when. This answers questions such as
 * "which peers keep reconnecting?" and "why is X not dialed?".
 */

import type { Clock } from '../../../core/base/index.ts'
import type { DialFailure } from '../../../core/telemetry/index.ts'
import { compareCodePoints } from '../../../core/wire/index.ts'
import type { Candidate, CandidateSource, SkipReason } from './candidates.ts'
import type { DialState } from './dial-state.ts'

export type DialReason =
  | SkipReason
  /** The link that this node dialed is open. */
  | 'linked'
  /** The link that the peer dialed serves both directions. */
  | 'linked_by_peer'
  | 'dialing'
  /** A dial failed. The next one is due at `next_attempt_at`. */
  | 'backing_off'
  /**
   * The peer or one of this node's rules refuses the link. The back-off is longer than for
   * `backing_off`.
   */
  | 'refused'
  /** The candidate will be dialed after those ahead of it. */
  | 'awaiting_turn'
  /** The candidate could be dialed, but this node has enough links for the size of the fabric. */
  | 'enough_links'
  /** The node vanished without a goodbye and is dialed occasionally. */
  | 'lost'

export interface DialExplanation {
  /** The node id, or the configured URL while the id is unknown. */
  readonly candidate: string
  readonly dial_url: string
  readonly source: CandidateSource
  readonly cluster_id: string | null
  readonly reason: DialReason
  /** A readable explanation of the reason, or the last error of a failed dial. May be empty. */
  readonly detail: string
  /** The code of the error in `detail`, if it has one. */
  readonly failure?: DialFailure
  /** Set if either node refused the last dial, whatever the current `reason` is. */
  readonly refused?: boolean
  /** When the current reason began to apply, in Unix seconds. */
  readonly since: number
  /**
   * The number of consecutive failed dials. If no dial has ever succeeded, the failed attempts of
   * the current dial are included, because the first dial of an unresponsive peer takes minutes.
   */
  readonly consecutive_failures: number
  /** When the last dial started, in Unix seconds, or null if there was none. */
  readonly last_attempt_at: number | null
  readonly last_success_at: number | null
  /**
   * When the next dial is due, in Unix seconds. Null if the candidate can be dialed immediately or
   * is not dialed at all.
   */
  readonly next_attempt_at: number | null
  readonly attempts_total: number
  /** The number of successful dials. A value above 1 means that the peer had to be dialed again. */
  readonly successes_total: number
}

interface Verdict {
  candidate: Candidate
  reason: DialReason
  detail: string
  sinceMs: number
  /** The round in which the verdict was last set. */
  round: number
}

export type Verdicts = ReturnType<typeof createVerdicts>

export function createVerdicts(clock: Clock) {
  const verdicts = new Map<string, Verdict>()
  let round = 0
  /** The number of verdicts set in the current round. */
  let inRound = 0

  function judge(verdict: Verdict, reason: DialReason, detail: string): void {
    if (verdict.reason !== reason) verdict.sinceMs = clock.monotonic()
    verdict.reason = reason
    verdict.detail = detail
  }

  return {
    /** Sets a candidate's verdict. Its `since` time changes only when the reason does. */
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
    /** Ends a round and drops the verdicts that were not set during it. */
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
          const failure = state?.lastError ? state.lastCode : state?.attemptCode
          return {
            candidate: candidate.nodeId,
            dial_url: candidate.dialUrl,
            source: candidate.source,
            cluster_id: candidate.clusterId ?? null,
            reason,
            detail: detail || state?.lastError || state?.attemptError || '',
            ...(detail === '' && failure && { failure }),
            ...(detail === '' && state?.refusedBy !== undefined && { refused: true }),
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

    /** Returns the number of candidates for each reason, omitting reasons that have none. */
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

/** The reasons for which a next attempt is scheduled. */
const WAITING: ReadonlySet<DialReason> = new Set<DialReason>(['backing_off', 'refused', 'lost'])

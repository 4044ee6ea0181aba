/**
 * Maps the verdict of the problem list to the statuses and scores of the older health endpoints.
 * The problems determine the status. The measured score is scaled into that status's range, so that
 * a client that compares the score with a limit reaches the same verdict.
 */
import type { FabricHealth, HealthStatus, Problem } from '../../wire/index.ts'
import { SCORE_CRITICAL, SCORE_DEGRADED } from './constants.ts'

export type Verdict = FabricHealth['status']

interface Scored {
  readonly status: HealthStatus
  readonly health_score: number
}

/** Scores are shown with two decimals, so this keeps a score visibly below a limit. */
const SCORE_STEP = 0.01

const RANGES = {
  healthy: { status: 'healthy', min: SCORE_DEGRADED, max: 1 },
  warning: { status: 'degraded', min: SCORE_CRITICAL, max: SCORE_DEGRADED - SCORE_STEP },
  critical: { status: 'critical', min: 0, max: SCORE_CRITICAL - SCORE_STEP },
} as const

/** Returns the worst severity of the problems. Problems of severity `info` are not faults. */
export function verdictOf(problems: readonly Pick<Problem, 'severity'>[]): Verdict {
  if (problems.some(({ severity }) => severity === 'critical')) return 'critical'
  return problems.some(({ severity }) => severity === 'warning') ? 'warning' : 'healthy'
}

export function withVerdict<Health extends Scored>(measured: Health, verdict: Verdict): Health {
  const { max, min, status } = RANGES[verdict]

  return { ...measured, status, health_score: min + (max - min) * measured.health_score }
}

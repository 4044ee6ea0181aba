/** The formulas that turn error rates and latencies into a health score and status. */
import type { EventSystem, HealthStatus, OverallHealth, SystemMetrics } from '../../wire/index.ts'
import {
  ERROR_RATE_CRITICAL,
  ERROR_RATE_WARNING,
  LATENCY_CRITICAL_MS,
  SCORE_CRITICAL,
  SCORE_DEGRADED,
} from './constants.ts'

/** The inputs for a system's health score. */
export interface SystemFacts {
  readonly error_rate_percent: number
  /**
   * The 95th percentile if known, otherwise the mean. The mean is less useful, because a few very
   * slow calls either disappear in it or dominate it.
   */
  readonly latency_ms: number
}

/**
 * Computes a health score in which errors weigh 0.6 and latency 0.4. A latency of `latencyMaxMs` or
 * more loses the entire latency component.
 * @internal
 */
export function systemScore(
  { error_rate_percent, latency_ms }: SystemFacts,
  latencyMaxMs = LATENCY_CRITICAL_MS,
): number {
  return Math.max(
    0,
    1 - 0.6 * Math.min(error_rate_percent / 100, 1) - 0.4 * Math.min(latency_ms / latencyMaxMs, 1),
  )
}

function statusOfScore(score: number): HealthStatus {
  if (score >= SCORE_DEGRADED) return 'healthy'
  return score >= SCORE_CRITICAL ? 'degraded' : 'critical'
}

/**
 * Returns the result of one system's health check. It is stricter on latency than the overall
 * score, and a score of 0 means unavailable.
 */
export function systemCheck(facts: SystemFacts): {
  readonly score: number
  readonly status: HealthStatus
} {
  const score = systemScore(facts, 1000)
  return { score, status: score === 0 ? 'unavailable' : statusOfScore(score) }
}

/** Returns a system's health, based on its metrics. */
export function systemHealth(
  reading: Pick<SystemMetrics, 'error_rate_percent' | 'p95_latency_ms'>,
): ReturnType<typeof systemCheck> {
  return systemCheck({
    error_rate_percent: reading.error_rate_percent,
    latency_ms: reading.p95_latency_ms,
  })
}

/** Returns the status under which a system is counted in the overall health. */
function systemStatus(facts: SystemFacts | undefined): HealthStatus {
  if (facts === undefined) return 'unavailable'
  if (facts.error_rate_percent <= 100 * ERROR_RATE_WARNING) return 'healthy'
  return facts.error_rate_percent <= 100 * ERROR_RATE_CRITICAL ? 'degraded' : 'critical'
}

/**
 * Returns the mean score of the systems that are present, and counts each of the six systems under
 * its status.
 */
export function overallHealth(
  systems: Readonly<Record<EventSystem, SystemFacts | undefined>>,
): OverallHealth {
  const scores: number[] = []
  const counts = { healthy: 0, degraded: 0, critical: 0, unavailable: 0 }
  for (const facts of Object.values(systems)) {
    if (facts !== undefined) scores.push(systemScore(facts))
    counts[systemStatus(facts)]++
  }
  const score =
    scores.length === 0 ? 0 : scores.reduce((sum, each) => sum + each, 0) / scores.length
  return {
    health_score: score,
    status: scores.length === 0 ? 'unavailable' : statusOfScore(score),
    systems_healthy: counts.healthy,
    systems_degraded: counts.degraded,
    systems_critical: counts.critical,
    systems_unavailable: counts.unavailable,
  }
}

/**
 * Chooses the figures that threshold alerts judge. A mean over all systems would let idle or busy
 * ones hide the one that is slow or fails, so each figure is that of one kind of work.
 */

import type { ClusterMeasurements, UnifiedReading } from '../../../core/telemetry/index.ts'
import type { FunctionWindow } from '../../../observe/recording/index.ts'

/**
 * The minimum number of operations in five minutes for their latency and error rate to be
 * meaningful. One slow or mistyped call on a quiet node must not raise an alert.
 */
const JUDGED_OPERATIONS_MIN = 20

/**
 * The minimum number of failures for the error rate to be meaningful. Two failures in 22 operations
 * are about ten percent, but still only two failures.
 */
const JUDGED_FAILURES_MIN = 5

/** Federation is left out, because calls that fail over a link also count as failed requests. */
const JUDGED_SYSTEMS = ['rpc', 'pubsub', 'queue', 'cache'] as const

export interface FigureSources {
  readonly reading: UnifiedReading
  readonly callTimes: Pick<FunctionWindow, 'total'>
  /**
   * The number of failures due to unauthorized callers. They are not the node's fault, and any
   * visitor with a browser can cause them. The polls of runs for a missing queue count too.
   */
  readonly excused: number
}

/** A figure based on too few operations counts as healthy, so that its alert is resolved. */
export function alertFigures(
  measured: ClusterMeasurements,
  sources: FigureSources,
): ClusterMeasurements {
  const errorRate = worstErrorRate(sources)
  return {
    ...measured,
    avg_latency_ms: callLatencyMs(sources),
    error_rate_percent: errorRate,
    ...(errorRate === 0 && { health_score: 100 }),
  }
}

/**
 * A node that only forwards calls is judged by those, because the nodes that run them may be Python
 * nodes or have no alerts.
 */
function callLatencyMs({ callTimes, reading: { federation } }: FigureSources): number {
  const { calls, ms } = callTimes.total()
  if (calls >= JUDGED_OPERATIONS_MIN) return ms / calls
  const forwarded = federation?.operations_last_5_minutes ?? 0
  return forwarded < JUDGED_OPERATIONS_MIN ? 0 : (federation?.average_latency_ms ?? 0)
}

function worstErrorRate({ excused, reading }: FigureSources): number {
  const rates = JUDGED_SYSTEMS.map((system) => {
    const ignored = system === 'rpc' ? excused : 0
    const operations = (reading[system]?.outcomes_last_5_minutes ?? 0) - ignored
    const failures = (reading[system]?.failures_last_5_minutes ?? 0) - ignored
    const isJudged = operations >= JUDGED_OPERATIONS_MIN && failures >= JUDGED_FAILURES_MIN
    return isJudged ? (100 * failures) / operations : 0
  })
  return Math.max(...rates)
}

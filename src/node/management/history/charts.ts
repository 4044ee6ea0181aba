/**
 * Metric history of the last 24 hours, for charts. It covers this node, the fabric and each cluster
 * as far as their nodes report, and any other scope supplied (queues, systems). For other nodes the
 * last two hours are kept, in case they can no longer be queried. Memory is bounded by the number
 * of scopes.
 */
import type { Cancel, Env } from '../../../core/base/index.ts'
import {
  GaugeHistory,
  type Gauges,
  HOUR_AND_DAY,
  type ScopeHistory,
} from '../../../core/telemetry/index.ts'
import type { Timeline } from '../../../core/wire/index.ts'

export interface ChartQuestion {
  readonly scope: string
  readonly metrics: readonly string[]
  /** The start of the range, in Unix seconds. */
  readonly since: number
  readonly until: number
  readonly stepSeconds: number
}

export type Charts = ReturnType<typeof createCharts>

const COLLECTED_EVERY_MS = 5_000
const OWN = { ...HOUR_AND_DAY, scopesMax: 64, prefersNew: true } as const
const BY_MINUTE = { samples: 1_440, scopesMax: 256 } as const
const HOUR_SECONDS = 3_600
const MINUTE_SECONDS = 60

const COLLECTED_A_MINUTE = 12
/**
 * Two hours are kept, so that the hour before a node was lost stays available for the further hour
 * in which the node is remembered.
 */
const REPORTS = { samples: 120, scopesMax: 500 } as const
/** The metrics that nodes report to each other. */
export const REPORTED_METRICS = [
  'calls_per_second',
  'failed_percent',
  'p95_ms',
  'loop_delay_ms',
  'cpu_percent',
  'memory_bytes',
  'messages_waiting',
] as const

/**
 * @param read Returns the current values by scope, most important first.
 * @param readMinute Like `read`, for scopes that may be numerous. They are kept only per minute.
 * @param readReports Like `read`, for the other live nodes, nearest first.
 */
export function createCharts(
  { clock, timers }: Pick<Env, 'clock' | 'timers'>,
  read: () => Iterable<readonly [scope: string, Gauges]>,
  readMinute: () => Iterable<readonly [scope: string, Gauges]> = () => [],
  readReports: () => Iterable<readonly [scope: string, Gauges]> = () => [],
) {
  const own = new GaugeHistory(clock, OWN)
  const minutes = new GaugeHistory(clock, BY_MINUTE)
  const reports = new GaugeHistory(clock, REPORTS)
  let cancel: Cancel | undefined
  let collected = 0

  function collect(): void {
    // Skip the first collection, when the fabric is not known yet.
    if (collected++ % COLLECTED_A_MINUTE === 1) {
      minutes.add(readMinute())
      reports.add(readReports())
    }
    own.add(Iterator.from(read()).take(OWN.scopesMax))
  }

  function drawn(
    { metrics, scope, since, stepSeconds: step, until }: ChartQuestion,
    knownSince: number,
    pointsOf: (metric: string) => ScopePoints,
    covers: (at: number) => number,
  ): Timeline {
    const first = Math.ceil(since / step) * step
    const times = Array.from(
      { length: Math.max(0, Math.floor((until - first) / step) + 1) },
      (_, index) => first + index * step,
    )
    const values = (metric: string): (number | null)[] => {
      const points = pointsOf(metric)
      return points === undefined ? times.map(() => null) : spread(points, times, step, covers)
    }
    return {
      scope,
      known_since: knownSince,
      step_seconds: step,
      times,
      series: Object.fromEntries(metrics.map((metric) => [metric, values(metric)])),
    }
  }

  const aMinute = (): number => MINUTE_SECONDS

  return {
    /** Returns the timeline of a scope, or undefined if the scope is unknown. */
    timeline(question: ChartQuestion) {
      const known = own.of(question.scope)
      if (known === undefined) {
        const byMinute = minutes.of(question.scope)
        return byMinute && drawn(question, byMinute.since, byMinute.points, aMinute)
      }
      const ms = 1000 * Math.max(0, clock.wall() - question.since + MINUTE_SECONDS)
      // Points older than an hour each cover a minute. So may those in the minute at the boundary,
      // whose fine points may be gone.
      const covers = (at: number): number =>
        at >= clock.wall() - HOUR_SECONDS + MINUTE_SECONDS ? 0 : MINUTE_SECONDS
      return drawn(question, known.since, (metric) => known.points(metric, ms), covers)
    },
    /** Like `timeline`, but built from what another node has reported to this one. */
    reportedBy(question: ChartQuestion) {
      const known = reports.of(question.scope)
      return known && drawn(question, known.since, known.points, aMinute)
    },
    /** Returns the last values that another node reported, and their time. */
    lastReport(nodeId: string): { readonly at: number; readonly numbers: Gauges } | undefined {
      const known = reports.of(`node:${nodeId}`)
      const last = REPORTED_METRICS.flatMap((metric) => {
        const point = known?.points(metric)?.at(-1)
        return point === undefined ? [] : [{ metric, at: point[0], value: point[1] }]
      })
      const at = Math.max(...last.map((one) => one.at))
      if (last.length === 0) return undefined
      const latest = last.filter((one) => one.at === at)
      return { at, numbers: Object.fromEntries(latest.map(({ metric, value }) => [metric, value])) }
    },
    start() {
      collect()
      cancel ??= timers.every(COLLECTED_EVERY_MS, collect)
    },
    stop() {
      cancel?.()
      cancel = undefined
    },
  }
}

type ScopePoints = ReturnType<ScopeHistory['points']>

/**
 * Returns, for each time, the mean of the points in the step that ends there, or null if there are
 * none.
 * @param covers Returns how many seconds before its timestamp a point represents.
 */
function spread(
  points: readonly (readonly [number, number])[],
  times: readonly number[],
  step: number,
  covers: (at: number) => number,
): (number | null)[] {
  const [first = 0] = times
  const sums = times.map(() => 0)
  const counts = times.map(() => 0)
  for (const [at, value] of points) {
    const last = Math.ceil((at - first) / step)
    const earliest = Math.min(last, Math.ceil((at - covers(at) - first) / step) + 1)
    for (let slot = Math.max(0, earliest); slot <= last && slot < times.length; slot++) {
      sums[slot] = (sums[slot] as number) + value
      counts[slot] = (counts[slot] as number) + 1
    }
  }
  return sums.map((sum, slot) =>
    counts[slot] === 0 ? null : Number((sum / (counts[slot] as number)).toPrecision(4)),
  )
}

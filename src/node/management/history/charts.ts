/**
 * Numbers over the last 24 hours, for charts: of this node, of the fabric and of each of its
 * clusters as far as their nodes report them, and whatever else is given (queues, systems). Of
 * other nodes the last two hours are kept, for when they cannot be asked any more. Memory is
 * bounded by the number of scopes.
 */
import type { Cancel, Env } from '../../../base/index.ts'
import { createMetricHistory, type MetricHistory } from '../../../telemetry/index.ts'
import type { Timeline } from '../../../wire/index.ts'
import { createMinuteHistory, type Numbers, type SubjectHistory } from './minute-history.ts'

export interface ChartQuestion {
  readonly scope: string
  readonly metrics: readonly string[]
  /** Unix seconds. */
  readonly since: number
  readonly until: number
  readonly stepSeconds: number
}

export type Charts = ReturnType<typeof createCharts>

const COLLECTED_EVERY_MS = 5_000
const SCOPES_MAX = 64
const HOUR_SECONDS = 3_600
const MINUTE_SECONDS = 60

const COLLECTED_A_MINUTE = 12
/** An hour before a node was gone is there for as long as the node is remembered: another hour. */
const REPORTS = { minutes: 120, subjectsMax: 500 } as const
/** What nodes report. */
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
 * @param read what there is now, by scope: the most important first
 * @param readMinute the same of scopes that may be many: kept by the minute only
 * @param readReports the same of other nodes that are there: the nearest first
 */
export function createCharts(
  { clock, timers }: Pick<Env, 'clock' | 'timers'>,
  read: () => Iterable<readonly [scope: string, Numbers]>,
  readMinute: () => Iterable<readonly [scope: string, Numbers]> = () => [],
  readReports: () => Iterable<readonly [scope: string, Numbers]> = () => [],
) {
  /** The one without news for longest first. */
  const histories = new Map<string, { readonly since: number; readonly history: MetricHistory }>()
  const minutes = createMinuteHistory(clock)
  const reports = createMinuteHistory(clock, REPORTS)
  let cancel: Cancel | undefined
  let collected = 0

  function collect(): void {
    // Not at the start, when the fabric is not known yet.
    if (collected++ % COLLECTED_A_MINUTE === 1) {
      minutes.add(readMinute())
      reports.add(readReports())
    }
    let count = 0
    for (const [scope, numbers] of read()) {
      if (count++ === SCOPES_MAX) return
      const known = histories.get(scope) ?? {
        since: clock.wall(),
        history: createMetricHistory(clock),
      }
      histories.delete(scope)
      histories.set(scope, known)
      known.history.append(numbers)
      if (histories.size > SCOPES_MAX) histories.delete(histories.keys().next().value as string)
    }
  }

  function drawn(
    { metrics, scope, since, stepSeconds: step, until }: ChartQuestion,
    knownSince: number,
    pointsOf: (metric: string) => SubjectPoints,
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
    /** Undefined: nothing is known of the scope. */
    timeline(question: ChartQuestion) {
      const known = histories.get(question.scope)
      if (known === undefined) {
        const byMinute = minutes.of(question.scope)
        return byMinute && drawn(question, byMinute.since, byMinute.points, aMinute)
      }
      const { history, since } = known
      const hours = Math.max(0, clock.wall() - question.since + MINUTE_SECONDS) / HOUR_SECONDS
      // Of what is older than an hour a minute is kept as one point; the one in which they begin
      // may have lost its own.
      const covers = (at: number): number =>
        at >= clock.wall() - HOUR_SECONDS + MINUTE_SECONDS ? 0 : MINUTE_SECONDS
      const pointsOf = (metric: string): SubjectPoints => history.series(metric, hours)
      return drawn(question, since, pointsOf, covers)
    },
    /** The same of another node: what it reported here. */
    reportedBy(question: ChartQuestion) {
      const known = reports.of(question.scope)
      return known && drawn(question, known.since, known.points, aMinute)
    },
    /** The last numbers that another node reported, and when. */
    lastReport(nodeId: string): { readonly at: number; readonly numbers: Numbers } | undefined {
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

type SubjectPoints = ReturnType<SubjectHistory['points']>

/**
 * The mean of what lies in the step that ends at each time; null where nothing does.
 * @param covers how long before it a point of that time stands for, s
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

/**
 * The history of metrics: one point per collection for the last hour, and one point per minute for
 * the last day.
 *
 * Each series is a pair of numeric ring buffers, so a day of one metric takes 17 KB. A metric has
 * no point for times at which it had no value. Age is measured in monotonic time, so a jump of the
 * wall clock neither drops nor revives points.
 */
import type { Clock } from '../../base/index.ts'
import type { TimeseriesPoint } from '../../wire/index.ts'
import {
  COARSE_POINTS_MAX,
  COARSE_STEP_MS,
  FINE_POINTS_MAX,
  HOUR_MS,
  SERIES_MAX,
} from './constants.ts'

export type MetricHistory = ReturnType<typeof createMetricHistory>

interface Moment {
  readonly atMs: number
  readonly at: number
}

export function createMetricHistory(clock: Clock) {
  const fine = createTier(FINE_POINTS_MAX)
  const coarse = createTier(COARSE_POINTS_MAX)
  const names = new Set<string>()
  /** The running totals for the current minute. */
  const minute = new Map<string, { sum: number; count: number }>()
  let minuteNumber = Math.floor(clock.monotonic() / COARSE_STEP_MS)
  let last: Moment | undefined

  function endMinute(): void {
    if (last === undefined || minute.size === 0) return
    coarse.add(last, new Map([...minute].map(([name, { sum, count }]) => [name, sum / count])))
    minute.clear()
  }

  return {
    /**
     * Appends the current value of every metric. Pass null or undefined for a metric that has no
     * value now.
     */
    append(values: Readonly<Record<string, number | null | undefined>>) {
      const now = { atMs: clock.monotonic(), at: clock.wall() }
      const number = Math.floor(now.atMs / COARSE_STEP_MS)
      if (number !== minuteNumber) {
        endMinute()
        minuteNumber = number
      }
      last = now
      const row = new Map<string, number>()
      for (const [name, value] of Object.entries(values)) {
        if (!names.has(name)) {
          if (names.size >= SERIES_MAX) continue
          names.add(name)
        }
        if (value === null || value === undefined || !Number.isFinite(value)) continue
        row.set(name, value)
        const filling = minute.get(name)
        if (filling === undefined) minute.set(name, { sum: value, count: 1 })
        else {
          filling.sum += value
          filling.count++
        }
      }
      fine.add(now, row)
    },
    /**
     * Returns the points of the last `hours`, oldest first, or undefined for a metric that was
     * never appended.
     */
    series(metric: string, hours: number): readonly TimeseriesPoint[] | undefined {
      if (!names.has(metric)) return undefined
      const sinceMs = clock.monotonic() - hours * HOUR_MS
      // Use the fine points as far back as they reach, and the per-minute points before that.
      const recent = fine.points(metric, sinceMs, Number.POSITIVE_INFINITY)
      return [...coarse.points(metric, sinceMs, fine.oldestMs()), ...recent]
    },
    get points(): number {
      return fine.length() + coarse.length()
    },
  }
}

/**
 * Creates a ring buffer of timestamps with one column of values per metric. Missing values are NaN.
 */
function createTier(capacity: number) {
  const times = new Float64Array(capacity)
  const walls = new Float64Array(capacity)
  const columns = new Map<string, Float64Array>()
  let added = 0
  const oldest = (): number => Math.max(0, added - capacity)

  return {
    add({ atMs, at }: Moment, row: ReadonlyMap<string, number>): void {
      const slot = added++ % capacity
      times[slot] = atMs
      walls[slot] = at
      for (const name of row.keys())
        if (!columns.has(name)) columns.set(name, new Float64Array(capacity).fill(Number.NaN))
      for (const [name, column] of columns) column[slot] = row.get(name) ?? Number.NaN
    },
    /** Points of [sinceMs, beforeMs), oldest first. */
    points(name: string, sinceMs: number, beforeMs: number): TimeseriesPoint[] {
      const column = columns.get(name)
      const found: TimeseriesPoint[] = []
      if (column === undefined) return found
      for (let number = oldest(); number < added; number++) {
        const slot = number % capacity
        const atMs = times[slot] as number
        const value = column[slot] as number
        if (atMs >= sinceMs && atMs < beforeMs && !Number.isNaN(value))
          found.push([walls[slot] as number, value])
      }
      return found
    },
    oldestMs: (): number =>
      added === 0 ? Number.POSITIVE_INFINITY : (times[oldest() % capacity] as number),
    length: (): number => Math.min(added, capacity),
  }
}

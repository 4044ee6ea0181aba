/**
 * The history of metrics: a point every collection for the last hour, a point every minute for the
 * last day.
 *
 * Each series is a pair of rings of numbers, so a day of one metric takes 17 KB. A metric without a
 * source at some moment has no point there. Age is counted in monotonic time, so a step of the wall
 * clock neither loses nor revives points.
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
  /** The minute that is filling. */
  const minute = new Map<string, { sum: number; count: number }>()
  let minuteNumber = Math.floor(clock.monotonic() / COARSE_STEP_MS)
  let last: Moment | undefined

  function endMinute(): void {
    if (last === undefined || minute.size === 0) return
    coarse.add(last, new Map([...minute].map(([name, { sum, count }]) => [name, sum / count])))
    minute.clear()
  }

  return {
    /** One moment of every metric; null or undefined where a metric has no value now. */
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
    /** The points of the last `hours`, oldest first; undefined for what was never appended. */
    series(metric: string, hours: number): readonly TimeseriesPoint[] | undefined {
      if (!names.has(metric)) return undefined
      const sinceMs = clock.monotonic() - hours * HOUR_MS
      // Fine points as far as they reach, minutes before them.
      const recent = fine.points(metric, sinceMs, Number.POSITIVE_INFINITY)
      return [...coarse.points(metric, sinceMs, fine.oldestMs()), ...recent]
    },
    get points(): number {
      return fine.length() + coarse.length()
    },
  }
}

/** A ring of moments with a column of numbers for each metric; NaN where there is none. */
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

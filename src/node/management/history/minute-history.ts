/**
 * Per-minute metric history for many subjects. A day of four metrics takes 23 kB, so there is room
 * for all clusters of a large fabric.
 */
import type { Clock } from '../../../base/index.ts'
import type { TimeseriesPoint } from '../../../wire/index.ts'

export type Numbers = Readonly<Record<string, number | null | undefined>>

export interface SubjectHistory {
  /** The start of the history, in Unix seconds. */
  readonly since: number
  /** Returns the points of a metric, oldest first, or undefined if the metric is unknown. */
  points(metric: string): readonly TimeseriesPoint[] | undefined
}

export interface MinuteHistoryLimits {
  /** How long numbers are kept. */
  readonly minutes: number
  readonly subjectsMax: number
}

const A_DAY: MinuteHistoryLimits = { minutes: 1_440, subjectsMax: 256 }
const METRICS_MAX = 8

interface SubjectColumns {
  readonly since: number
  readonly columns: Map<string, Float32Array>
  /** The last minute for which values were added. */
  last: number
}

export function createMinuteHistory(
  clock: Pick<Clock, 'wall'>,
  { minutes: length, subjectsMax }: MinuteHistoryLimits = A_DAY,
) {
  const times = new Float64Array(length)
  const kept = new Map<string, SubjectColumns>()
  let minutes = 0

  function keptOf(subject: string): SubjectColumns | undefined {
    const known = kept.get(subject)
    if (known !== undefined || kept.size >= subjectsMax) return known
    const added: SubjectColumns = { since: clock.wall(), columns: new Map(), last: minutes }
    kept.set(subject, added)
    return added
  }

  /** Clears a ring slot for reuse, and drops subjects that have no newer data. */
  function clear(slot: number): void {
    for (const [subject, { columns, last }] of kept) {
      if (minutes - last >= length) kept.delete(subject)
      for (const column of columns.values()) column[slot] = Number.NaN
    }
  }

  /** Returns the column of a metric, or undefined if the limit on metrics has been reached. */
  function columnOf({ columns }: SubjectColumns, metric: string): Float32Array | undefined {
    const known = columns.get(metric)
    if (known !== undefined || columns.size >= METRICS_MAX) return known
    const added = new Float32Array(length).fill(Number.NaN)
    columns.set(metric, added)
    return added
  }

  return {
    /** Adds the values for the current minute. */
    add(rows: Iterable<readonly [subject: string, Numbers]>) {
      const slot = minutes % length
      times[slot] = clock.wall()
      clear(slot)
      for (const [subject, numbers] of rows) {
        const known = keptOf(subject)
        if (known === undefined) continue
        known.last = minutes
        for (const [metric, value] of Object.entries(numbers)) {
          const column = columnOf(known, metric)
          if (column !== undefined) column[slot] = value ?? Number.NaN
        }
      }
      minutes++
    },
    of(subject: string): SubjectHistory | undefined {
      const known = kept.get(subject)
      if (known === undefined) return undefined
      return {
        since: known.since,
        points(metric) {
          const column = known.columns.get(metric)
          if (column === undefined) return undefined
          const points: TimeseriesPoint[] = []
          for (let minute = Math.max(0, minutes - length); minute < minutes; minute++) {
            const value = column[minute % length] as number
            if (!Number.isNaN(value)) points.push([times[minute % length] as number, value])
          }
          return points
        },
      }
    },
  }
}

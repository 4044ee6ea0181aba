/**
 * The history of sampled values, such as memory, a backlog, or the numbers that another node
 * reports. Unlike work, such values cannot be added up over time or over nodes.
 *
 * Values belong to scopes, such as a node or a queue. Each series is a numeric ring buffer, so a
 * day of one metric takes 12 kB. A metric has no point for times at which it had no value. Age is
 * measured in monotonic time, so a jump of the wall clock neither drops nor revives points.
 */
import type { Clock } from '../../base/index.ts'
import type { TimeseriesPoint } from '../../wire/index.ts'
import { MINUTE_MS } from './constants.ts'

export type Gauges = Readonly<Record<string, number | null | undefined>>

export interface GaugeLimits {
  /** How many of the latest samples are kept as they are. */
  readonly samples: number
  /** For how many minutes the mean of each minute is kept as well. By default, none are. */
  readonly minutes?: number
  readonly scopesMax: number
  /**
   * Whether a new scope may take the place of one that is no longer sampled. Otherwise a scope
   * stays until its last point is too old.
   */
  readonly prefersNew?: boolean
}

export interface ScopeHistory {
  /** The start of the history, in Unix seconds. */
  readonly since: number
  /** Returns the points of the last `ms`, oldest first, or undefined if the metric is unknown. */
  points(metric: string, ms?: number): readonly TimeseriesPoint[] | undefined
}

interface Series {
  readonly samples: Float64Array
  readonly minutes: Float64Array
  /** The totals of the current minute. */
  sum: number
  count: number
}

interface Scope {
  readonly since: number
  readonly series: Map<string, Series>
  /** The numbers of the last sample and of the last minute that had this scope. */
  lastSample: number
  lastMinute: number
}

/** An hour of samples that are five seconds apart, and a day by the minute. */
export const HOUR_AND_DAY = { samples: 720, minutes: 1_440 } as const
const METRICS_MAX = 200

export class GaugeHistory {
  readonly #clock: Clock
  readonly #limits: GaugeLimits
  readonly #samples: TimeRing
  readonly #minutes: TimeRing
  /** The scopes, the least recently sampled first. */
  readonly #scopes = new Map<string, Scope>()
  #last: Moment | undefined

  constructor(clock: Clock, limits: GaugeLimits) {
    this.#clock = clock
    this.#limits = limits
    this.#samples = new TimeRing(limits.samples)
    this.#minutes = new TimeRing(limits.minutes ?? 0)
  }

  /** The number of times that are kept. */
  get size(): number {
    return this.#samples.size + this.#minutes.size
  }

  /** Adds the current values of each scope. The most important scopes come first. */
  add(sampled: Iterable<readonly [scope: string, Gauges]>): void {
    const now = { atMs: this.#clock.monotonic(), at: this.#clock.wall() }
    if (this.#last !== undefined && minuteOf(now) !== minuteOf(this.#last))
      this.#endMinute(this.#last)
    this.#last = now
    const slot = this.#samples.add(now)
    for (const [name, scope] of this.#scopes) {
      for (const { samples } of scope.series.values()) samples[slot] = Number.NaN
      if (!this.#samples.has(scope.lastSample) && !this.#minutes.has(scope.lastMinute))
        this.#scopes.delete(name)
    }
    for (const [name, gauges] of sampled) {
      const scope = this.#touch(name)
      if (scope === undefined) continue
      for (const [metric, value] of Object.entries(gauges)) {
        const series = this.#seriesOf(scope, metric)
        if (series === undefined || typeof value !== 'number' || !Number.isFinite(value)) continue
        series.samples[slot] = value
        series.sum += value
        series.count++
      }
    }
  }

  of(name: string): ScopeHistory | undefined {
    const scope = this.#scopes.get(name)
    if (scope === undefined) return undefined
    return {
      since: scope.since,
      points: (metric, ms = Number.POSITIVE_INFINITY) => {
        const series = scope.series.get(metric)
        if (series === undefined) return undefined
        const sinceMs = this.#clock.monotonic() - ms
        // The samples are used as far back as they reach, and the minutes before that.
        return [
          ...this.#minutes.points(series.minutes, sinceMs, this.#samples.oldestMs),
          ...this.#samples.points(series.samples, sinceMs, Number.POSITIVE_INFINITY),
        ]
      },
    }
  }

  #endMinute(last: Moment): void {
    if (this.#limits.minutes === undefined) return
    const slot = this.#minutes.add(last)
    for (const scope of this.#scopes.values()) {
      for (const series of scope.series.values()) {
        series.minutes[slot] = series.sum / series.count
        if (series.count > 0) scope.lastMinute = this.#minutes.latest
        series.sum = 0
        series.count = 0
      }
    }
  }

  /** Marks a scope as sampled, and returns it. Returns undefined if there is no room for it. */
  #touch(name: string): Scope | undefined {
    let scope = this.#scopes.get(name)
    if (scope === undefined && this.#scopes.size >= this.#limits.scopesMax) {
      const [oldest] = this.#scopes
      // A scope of the previous sample may still follow in this one.
      const isStale = oldest !== undefined && oldest[1].lastSample < this.#samples.latest - 1
      if (this.#limits.prefersNew !== true || !isStale) return undefined
      this.#scopes.delete(oldest[0])
    }
    scope ??= { since: this.#clock.wall(), series: new Map(), lastSample: 0, lastMinute: -1 }
    scope.lastSample = this.#samples.latest
    this.#scopes.delete(name)
    this.#scopes.set(name, scope)
    return scope
  }

  #seriesOf({ series }: Scope, metric: string): Series | undefined {
    if (!series.has(metric) && series.size < METRICS_MAX) {
      const [samples, minutes] = [this.#samples.column(), this.#minutes.column()]
      series.set(metric, { samples, minutes, sum: 0, count: 0 })
    }
    return series.get(metric)
  }
}

interface Moment {
  readonly atMs: number
  readonly at: number
}

function minuteOf({ atMs }: Moment): number {
  return Math.floor(atMs / MINUTE_MS)
}

/** The times of a ring buffer. Its columns have a value for each time, or NaN. */
class TimeRing {
  readonly #times: Float64Array
  readonly #walls: Float64Array
  /** Times are numbered from 0. This is the number of the last one. */
  latest = -1

  constructor(capacity: number) {
    this.#times = new Float64Array(capacity)
    this.#walls = new Float64Array(capacity)
  }

  get size(): number {
    return Math.min(this.latest + 1, this.#times.length)
  }

  get oldestMs(): number {
    return this.#times[(this.latest + 1 - this.size) % this.#times.length] as number
  }

  has(number: number): boolean {
    return number > this.latest - this.size
  }

  column(): Float64Array {
    return new Float64Array(this.#times.length).fill(Number.NaN)
  }

  /** Returns the slot of the new time. */
  add({ at, atMs }: Moment): number {
    const slot = ++this.latest % this.#times.length
    this.#times[slot] = atMs
    this.#walls[slot] = at
    return slot
  }

  /** Returns the points of [sinceMs, beforeMs), oldest first. */
  points(column: Float64Array, sinceMs: number, beforeMs: number): TimeseriesPoint[] {
    const found: TimeseriesPoint[] = []
    for (let number = this.latest + 1 - this.size; number <= this.latest; number++) {
      const slot = number % this.#times.length
      const [atMs, value] = [this.#times[slot] as number, column[slot] as number]
      if (atMs >= sinceMs && atMs < beforeMs && !Number.isNaN(value))
        found.push([this.#walls[slot] as number, value])
    }
    return found
  }
}

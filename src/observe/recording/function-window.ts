/**
 * The calls of each function in the last five minutes, read from the table of measurements. The
 * latency alert, the list of functions and the watch for hanging calls all use these numbers.
 */
import type { Clock } from '../../core/base/index.ts'
import {
  mergeCells,
  quantileMs,
  type RecentInterval,
  type RecentRows,
  WORK_INTERVAL_SECONDS,
} from '../../core/telemetry/index.ts'
import { OTHER_WORK, type WorkCell } from '../../core/wire/index.ts'

export interface SlowestFunction {
  readonly function: string
  readonly mean_ms: number
  /** Its share of the time that all calls took. */
  readonly share: number
  /** When its calls last averaged at least half of the mean, in Unix seconds. */
  readonly last_at: number
}

export interface FunctionRates {
  readonly name: string
  readonly calls_per_second: number
  readonly failed_per_second: number
}

interface Spent {
  readonly calls: number
  readonly ms: number
}

interface IntervalCalls {
  readonly endMs: number
  readonly functions: ReadonlyMap<string, WorkCell>
  readonly spent: Spent
}

const RATE_SECONDS = 60

export class FunctionWindow {
  readonly #clock: Clock
  readonly #calls: RecentRows
  /** An interval that has ended does not change, so it is grouped by function only once. */
  readonly #grouped = new WeakMap<RecentInterval, IntervalCalls>()

  constructor(clock: Clock, calls: RecentRows) {
    this.#clock = clock
    this.#calls = calls
  }

  get #intervals(): IntervalCalls[] {
    return this.#calls.ended().map((interval) => {
      const calls = this.#grouped.get(interval) ?? callsIn(interval)
      this.#grouped.set(interval, calls)
      return calls
    })
  }

  total(): Spent {
    const parts = this.#intervals.map(({ spent }) => spent)
    return {
      calls: parts.reduce((sum, { calls }) => sum + calls, 0),
      ms: parts.reduce((sum, { ms }) => sum + ms, 0),
    }
  }

  /** Returns the rates of the last minute, for each function that was called in the window. */
  rates(): FunctionRates[] {
    const latest = this.#intervals.slice(-RATE_SECONDS / WORK_INTERVAL_SECONDS)
    const seconds = latest.length * WORK_INTERVAL_SECONDS
    return this.#names().map((name) => {
      const cells = cellsOf(latest, name)
      return {
        name,
        calls_per_second: spentIn(cells).calls / seconds,
        failed_per_second: cells.reduce((sum, { failures = 0 }) => sum + failures, 0) / seconds,
      }
    })
  }

  /** Returns the 95th percentile of a function's durations in ms, or null if it was not called. */
  p95Of(name: string): number | null {
    const { total } = mergeCells(cellsOf(this.#intervals, name))
    return (total && quantileMs(total, 0.95)) ?? null
  }

  /** Returns the function that took the most time in total. */
  slowest(): SlowestFunction | undefined {
    const intervals = this.#intervals
    const [most] = this.#names()
      .map((name) => ({ name, ...spentIn(cellsOf(intervals, name)) }))
      .sort((a, b) => b.ms - a.ms)
    if (most === undefined || most.ms === 0) return undefined
    const meanMs = most.ms / most.calls
    const last = intervals.findLast((interval) => {
      const { calls, ms } = spentIn(cellsOf([interval], most.name))
      return calls > 0 && ms >= (calls * meanMs) / 2
    })
    const isOngoing = last === undefined || last === intervals.at(-1)
    return {
      function: most.name,
      mean_ms: meanMs,
      share: most.ms / this.total().ms,
      last_at: this.#clock.wall() - (isOngoing ? 0 : (this.#clock.monotonic() - last.endMs) / 1000),
    }
  }

  #names(): string[] {
    const names = new Set(this.#intervals.flatMap(({ functions }) => [...functions.keys()]))
    names.delete(OTHER_WORK)
    return [...names]
  }
}

function callsIn({ endMs, rows }: RecentInterval): IntervalCalls {
  const ran = rows.filter(({ labels }) => labels.operation !== 'request')
  const functions = new Map<string, WorkCell>()
  for (const [name, same] of Map.groupBy(ran, (row) => row.name))
    functions.set(name, mergeCells(same.map(({ cell }) => cell)))
  return { endMs, functions, spent: spentIn(functions.values()) }
}

function cellsOf(intervals: readonly IntervalCalls[], name: string): WorkCell[] {
  return intervals.flatMap(({ functions }) => functions.get(name) ?? [])
}

function spentIn(cells: Iterable<WorkCell>): Spent {
  let calls = 0
  let ms = 0
  for (const { count, total } of cells) {
    calls += count
    ms += total?.sum_ms ?? 0
  }
  return { calls, ms }
}

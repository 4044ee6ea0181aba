/**
 * The time that this node's functions took in the last five minutes, read from the table of
 * measurements. The latency alert is judged by it.
 */
import { BoundedQueue, type Clock } from '../../base/index.ts'
import { WORK_INTERVAL_SECONDS } from '../../telemetry/index.ts'
import type { WorkInterval } from '../../wire/index.ts'
import type { SlowestFunction } from '../management/calls/callers.ts'

interface Spent {
  readonly calls: number
  readonly ms: number
}

interface IntervalTimes extends Spent {
  /** Unix seconds. */
  readonly end: number
  readonly functions: readonly (Spent & { readonly name: string })[]
}

const WINDOW_SECONDS = 300
/** Only the functions that took the most time can explain an alert, so the rest is not kept. */
const FUNCTIONS_MAX = 10

export class CallTimes {
  readonly #clock: Pick<Clock, 'wall'>
  readonly #intervals = new BoundedQueue<IntervalTimes>(WINDOW_SECONDS / WORK_INTERVAL_SECONDS)

  constructor(clock: Pick<Clock, 'wall'>) {
    this.#clock = clock
  }

  add({ rows, seconds, start }: WorkInterval): void {
    const ran = rows
      .filter(({ kind, labels }) => kind === 'call' && labels.operation === undefined)
      .map(({ cell, name }) => ({ name, calls: cell.count, ms: cell.total?.sum_ms ?? 0 }))
    const functions = byFunction(ran).slice(0, FUNCTIONS_MAX)
    this.#intervals.push({ ...sumOf(ran), end: start + seconds, functions })
  }

  total(): Spent {
    return sumOf([...this.#intervals])
  }

  /**
   * Returns the function that took the most time in total. Its `last_at` is the latest time at
   * which its calls averaged at least half of `mean_ms`.
   */
  slowest(): SlowestFunction | undefined {
    const intervals = [...this.#intervals]
    const [most] = byFunction(intervals.flatMap(({ functions }) => functions))
    if (most === undefined || most.ms === 0) return undefined
    const meanMs = most.ms / most.calls
    const last = intervals.findLast(({ functions }) =>
      functions.some(({ calls, ms, name }) => name === most.name && ms >= (calls * meanMs) / 2),
    )
    const isOngoing = last === undefined || last === intervals.at(-1)
    return {
      function: most.name,
      mean_ms: meanMs,
      share: most.ms / this.total().ms,
      last_at: isOngoing ? this.#clock.wall() : last.end,
    }
  }
}

function sumOf(parts: readonly Spent[]): Spent {
  return {
    calls: parts.reduce((sum, { calls }) => sum + calls, 0),
    ms: parts.reduce((sum, { ms }) => sum + ms, 0),
  }
}

/** Adds up the parts of each function. The one that took the most time comes first. */
function byFunction(parts: IntervalTimes['functions']): IntervalTimes['functions'] {
  return [...Map.groupBy(parts, ({ name }) => name)]
    .map(([name, same]) => ({ name, ...sumOf(same) }))
    .sort((a, b) => b.ms - a.ms)
}

/** Remembers how long each kind of work usually takes on this node, so that "slow" is relative. */
import type { WorkRow, WorkSubject } from '../../wire/index.ts'
import { mergeDurations, quantileMs } from './durations.ts'
import { isSlow } from './span-filter.ts'

const TRACED_KINDS: ReadonlySet<string> = new Set(['call', 'route', 'message', 'step'])
/** The average covers about this many intervals with such work, which is an hour of a busy one. */
const INTERVALS_MAX = 360
/** The first intervals may be untypical, so they do not yet say what is slow. */
const SETTLING_INTERVALS = 6
const SUBJECTS_MAX = 5_000

export class UsualTimes {
  /** The geometric mean of the medians, which a slow minute hardly moves. */
  readonly #known = new Map<string, { logMs: number; intervals: number }>()

  add(rows: readonly WorkRow[]): void {
    for (const [key, some] of Map.groupBy(rows.filter(isHealthyWork), keyOf)) {
      const medianMs = quantileMs(mergeDurations(some.flatMap(({ cell }) => cell.total ?? [])), 0.5)
      if (!medianMs) continue
      if (this.#known.size >= SUBJECTS_MAX && !this.#known.has(key)) this.#known.clear()
      const known = this.#known.get(key) ?? { logMs: 0, intervals: 0 }
      known.intervals = Math.min(INTERVALS_MAX, known.intervals + 1)
      // A young node has few intervals, so a fault would soon become its usual duration.
      const isFault =
        known.intervals > SETTLING_INTERVALS && isSlow(medianMs, Math.exp(known.logMs))
      known.logMs +=
        (Math.log(medianMs) - known.logMs) / (isFault ? INTERVALS_MAX : known.intervals)
      this.#known.set(key, known)
    }
  }

  of(subject: WorkSubject): number | undefined {
    const known = this.#known.get(keyOf(subject))
    return known && Math.exp(known.logMs)
  }
}

function keyOf({ kind, name }: WorkSubject): string {
  return `${kind} ${name}`
}

/** Work that mostly fails is often quick, and would make its recovery look slow. */
function isHealthyWork({ cell, kind, labels: { operation = 'handle' } }: WorkRow): boolean {
  return TRACED_KINDS.has(kind) && operation === 'handle' && 2 * (cell.failures ?? 0) < cell.count
}

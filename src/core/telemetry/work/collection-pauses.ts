/**
 * Remembers when garbage collection has paused the process. The runtime reports a pause only
 * afterwards, when the work may have ended, so a span gets its pauses when it is read.
 */
import type { PauseTotals } from '../../wire/index.ts'

interface Pause {
  /** Unix seconds. */
  readonly at: number
  readonly ms: number
  /** Whether the code has asked for it, as with `gc()`. */
  readonly isForced: boolean
}

/** At this limit, the older half is forgotten. */
const PAUSES_MAX = 10_000
const SHOWN_MS_MIN = 10
const SHOWN_SHARE = 0.1

export class CollectionPauses {
  /** The oldest comes first. */
  readonly #pauses: Pause[] = []

  add(pause: Pause): void {
    // The search needs the order, which a clock that was set back would break.
    while ((this.#pauses.at(-1)?.at ?? 0) > pause.at) this.#pauses.pop()
    if (this.#pauses.push(pause) > PAUSES_MAX) this.#pauses.splice(0, PAUSES_MAX / 2)
  }

  /** Returns the parts of the pauses that lie in a time, which begins at `at` in Unix seconds. */
  within(at: number, ms: number): PauseTotals | undefined {
    const totals = { count: 0, total_ms: 0, longest_ms: 0, forced_ms: 0, offset_ms: 0, end_ms: 0 }
    for (let index = this.#firstEndingAfter(at); index < this.#pauses.length; index++) {
      const pause = this.#pauses[index] as Pause
      const offsetMs = 1000 * (pause.at - at)
      if (offsetMs >= ms) break
      const startMs = Math.max(0, offsetMs)
      totals.end_ms = Math.max(startMs, Math.min(ms, offsetMs + pause.ms))
      if (totals.count++ === 0) totals.offset_ms = startMs
      totals.total_ms += totals.end_ms - startMs
      totals.longest_ms = Math.max(totals.longest_ms, totals.end_ms - startMs)
      if (pause.isForced) totals.forced_ms += totals.end_ms - startMs
    }
    return totals.count === 0 ? undefined : totals
  }

  /** Like {@link within}, but only if the pauses explain a noticeable part of a span. */
  ofSpan({ at, ms }: { readonly at: number; readonly ms: number }): PauseTotals | undefined {
    const totals = ms < SHOWN_MS_MIN ? undefined : this.within(at, ms)
    return totals && totals.total_ms >= Math.max(SHOWN_MS_MIN, SHOWN_SHARE * ms)
      ? totals
      : undefined
  }

  #firstEndingAfter(at: number): number {
    let [low, high] = [0, this.#pauses.length]
    while (low < high) {
      const middle = (low + high) >>> 1
      const pause = this.#pauses[middle] as Pause
      if (pause.at + pause.ms / 1000 > at) high = middle
      else low = middle + 1
    }
    return low
  }
}

/** Returns what to call these pauses, and what to do about them. */
export function explainPauses({
  forced_ms,
  total_ms,
}: Pick<PauseTotals, 'forced_ms' | 'total_ms'>): {
  readonly text: string
  readonly remedy: string
} {
  return forced_ms > total_ms / 2
    ? {
        text: 'garbage collections that the code has forced',
        remedy: 'Remove the calls of gc() from the application, or start it without --expose-gc.',
      }
    : {
        text: 'garbage collection',
        remedy: 'Find out what allocates or keeps so much memory, or raise --max-old-space-size.',
      }
}

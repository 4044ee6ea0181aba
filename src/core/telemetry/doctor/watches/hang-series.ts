/**
 * Joins the hangs of one function that follow each other closely. From the second hang on, the
 * function counts as faulty between them too, so that its problem does not flap.
 */
import { HANGING_LONGER_TIMES } from '../thresholds.ts'

/** A period in which calls did not end. Its times are on the monotonic clock. */
export interface HangPeriod {
  readonly startedMs: number
  /** The last time at which the calls are known to have been open. */
  readonly untilMs: number
  readonly calls: number
}

/** A function that has worked for longer than this begins a new series with its next hang. */
const PAUSE_MS_MAX = 60_000
/** A series ends after two of its cycles without a hang, within these limits. */
const HELD_MS = { min: 30_000, max: 90_000 }

export class HangSeries {
  readonly startedMs: number
  #latest: HangPeriod
  /** When calls first succeeded after the latest hang. */
  #resumedMs: number | undefined
  #earlier = { times: 0, calls: 0, longestMs: 0, cycleMs: 0 }

  constructor(first: HangPeriod) {
    this.startedMs = first.startedMs
    this.#latest = first
  }

  get latest(): HangPeriod {
    return this.#latest
  }

  /** Whether a call that began at this time belongs to a hang that is already counted. */
  covers(startedMs: number): boolean {
    return this.#resumedMs === undefined || startedMs < this.#resumedMs
  }

  /** Notes that calls succeed again. Calls that only time out do not end a hang. */
  resume(nowMs: number): void {
    this.#resumedMs ??= nowMs
  }

  /** Notes that a call of the latest hang has succeeded, which shows how long that lasted. */
  release(nowMs: number): void {
    if (this.#resumedMs === undefined) this.#latest = { ...this.#latest, untilMs: nowMs }
    this.resume(nowMs)
  }

  /** Takes a new hang or a later view of the latest one, and returns the series that has it. */
  add(period: HangPeriod): HangSeries {
    const [latest, earlier] = [this.#latest, this.#earlier]
    if (period.startedMs - latest.untilMs > PAUSE_MS_MAX) return new HangSeries(period)
    if (this.#resumedMs !== undefined && period.startedMs >= latest.untilMs)
      this.#earlier = {
        times: earlier.times + 1,
        calls: earlier.calls + latest.calls,
        longestMs: Math.max(earlier.longestMs, latest.untilMs - latest.startedMs),
        cycleMs: Math.max(earlier.cycleMs, period.startedMs - latest.startedMs),
      }
    this.#latest = period
    this.#resumedMs = undefined
    return this
  }

  /** Returns the totals for as long as another hang is to be expected. */
  recurrence(nowMs: number): { times: number; calls: number; latest_ms: number } | undefined {
    const { calls, cycleMs, longestMs, times } = this.#earlier
    const { startedMs, untilMs } = this.#latest
    const heldMs = Math.min(HELD_MS.max, Math.max(HELD_MS.min, 2 * cycleMs))
    if (times === 0 || nowMs - untilMs > heldMs) return undefined
    const latestMs = untilMs - startedMs
    // A hang that far outlasts the earlier ones is reported as one that does not end.
    if (this.#resumedMs === undefined && latestMs > HANGING_LONGER_TIMES * longestMs)
      return undefined
    return { times: times + 1, calls: calls + this.#latest.calls, latest_ms: latestMs }
  }
}

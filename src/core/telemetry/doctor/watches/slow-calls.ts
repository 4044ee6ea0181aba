/** Sums up the slow calls of one function that have succeeded since the last check for hangs. */
import { ASKED_TIMES } from '../thresholds.ts'

/** Calls that begin or end within this time of each other do so together. */
const TOGETHER_MS = 1_000

/** All times are on the monotonic clock. */
export class SlowCalls {
  count = 0
  longestMs = 0
  firstStartMs = Number.POSITIVE_INFINITY
  firstEndMs = Number.POSITIVE_INFINITY
  lastEndMs = Number.NEGATIVE_INFINITY
  #lastStartMs = Number.NEGATIVE_INFINITY

  add(startMs: number, endMs: number): void {
    this.count++
    this.longestMs = Math.max(this.longestMs, endMs - startMs)
    this.firstStartMs = Math.min(this.firstStartMs, startMs)
    this.#lastStartMs = Math.max(this.#lastStartMs, startMs)
    this.firstEndMs = Math.min(this.firstEndMs, endMs)
    this.lastEndMs = endMs
  }

  /** Calls that began one after another and ended together were blocked, and not merely slow. */
  get wereBlocked(): boolean {
    return (
      this.count >= ASKED_TIMES &&
      this.#lastStartMs - this.firstStartMs > 2 * TOGETHER_MS &&
      this.lastEndMs - this.firstEndMs <= TOGETHER_MS
    )
  }
}

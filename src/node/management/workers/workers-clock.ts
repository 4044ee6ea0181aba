/**
 * Estimates the time on the workers' clocks, because that of a judge may be ahead of them. A record
 * that is new in one read was written after the previous read, and has the workers' time of that.
 * All times are Unix seconds.
 */
import type { CallRecord } from './call-record.ts'

/** A worker's write may be this late, or its clock this far behind. */
const LATE_SECONDS = 60
/** A node reads this often, so it cannot tell a smaller difference between the clocks. */
const PRECISION_SECONDS = 5

export class WorkersClock {
  #readAt: number | undefined
  #seenAt = 0
  /** By how much the judge's clock may be ahead. That shows only when a new record appears. */
  #leadSeconds = 0

  /** Records that were written before this time have been read. Undefined before the first read. */
  get readUntil(): number | undefined {
    if (this.#readAt === undefined) return undefined
    return Math.min(this.#readAt, this.#seenAt || this.#readAt) - LATE_SECONDS
  }

  /** Takes the result of a read that began at `now`. */
  observe(calls: readonly CallRecord[], now: number): void {
    const seenAt = Math.max(0, ...calls.map(({ seen_at }) => seen_at))
    if (this.#readAt !== undefined && seenAt > this.#seenAt)
      this.#leadSeconds = Math.max(0, Math.min(now, this.#readAt + PRECISION_SECONDS) - seenAt)
    this.#seenAt = Math.max(this.#seenAt, seenAt)
    this.#readAt = now
  }

  /** Corrects the judge's time by no more than is certain, so that no fault is found later. */
  likely(now: number): number {
    return now - Math.min(LATE_SECONDS, Math.max(0, this.#leadSeconds - PRECISION_SECONDS))
  }

  /** Returns a time that the workers have reached. */
  reached(now: number): number {
    return now - this.#leadSeconds
  }
}

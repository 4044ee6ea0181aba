/**
 * Keeps a sum over a sliding window of time.
 *
 * The window is a ring of equally long buckets. The current bucket is still filling, and the oldest
 * one is dropped as a whole when a new one begins. Memory is therefore fixed, recording costs one
 * addition, and the total covers between (buckets - 1) / buckets of the window and all of it.
 */
import type { Clock } from '../env.ts'

export interface SlidingWindowOptions {
  /** Length of the window in milliseconds. */
  readonly windowMs: number
  /** The number of buckets. More buckets give a smoother result. */
  readonly buckets: number
}

/** Sums amounts (events, bytes) over the latest `windowMs` of the clock's monotonic time. */
export class SlidingWindow {
  readonly #clock: Pick<Clock, 'monotonic'>
  readonly #bucketMs: number
  readonly #sums: Float64Array
  /** The sequence number of the current bucket, counted from time 0 of the clock. */
  #latest: number
  /**
   * The current bucket's index in the ring and its end time. They are stored so that recording
   * needs no division.
   */
  #slot: number
  #endMs: number
  #total = 0

  constructor(clock: Pick<Clock, 'monotonic'>, options: SlidingWindowOptions) {
    this.#clock = clock
    this.#bucketMs = options.windowMs / options.buckets
    this.#sums = new Float64Array(options.buckets)
    this.#latest = Math.floor(clock.monotonic() / this.#bucketMs)
    this.#slot = this.#latest % options.buckets
    this.#endMs = (this.#latest + 1) * this.#bucketMs
  }

  /**
   * Adds `amount` to the current bucket. A caller that has just read the clock should pass `nowMs`,
   * because reading it again would cost more than the rest of this method.
   */
  record(amount = 1, nowMs = this.#clock.monotonic()): void {
    if (nowMs >= this.#endMs) this.#moveTo(nowMs)
    this.#sums[this.#slot] = (this.#sums[this.#slot] as number) + amount
    this.#total += amount
  }

  /** The sum of all amounts in the window. */
  total(): number {
    this.#moveTo(this.#clock.monotonic())
    return this.#total
  }

  #moveTo(nowMs: number): void {
    const bucket = Math.floor(nowMs / this.#bucketMs)
    if (bucket <= this.#latest) return
    if (bucket - this.#latest >= this.#sums.length) {
      this.#sums.fill(0)
    } else {
      for (let passed = this.#latest + 1; passed <= bucket; passed++)
        this.#sums[passed % this.#sums.length] = 0
    }
    this.#latest = bucket
    this.#slot = bucket % this.#sums.length
    this.#endMs = (bucket + 1) * this.#bucketMs
    // Recompute the total instead of subtracting the dropped buckets. With fractional amounts,
    // subtraction would leave a permanent rounding error.
    let total = 0
    for (const sum of this.#sums) total += sum
    this.#total = total
  }
}

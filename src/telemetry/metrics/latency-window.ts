/**
 * Records each latency once, and provides both recent and lifetime histograms.
 *
 * A lifetime mean never forgets one bad minute and hides the next. The recent window therefore has
 * its own ring of histograms, one per slot, and each finished slot is also merged into the lifetime
 * histogram. Values are appended to a buffer and added to the histogram a few hundred at a time,
 * because adding them one by one would cause CPU cache misses on a busy node.
 */
import { Histogram } from '../../base/index.ts'
import { RECENT_MS } from './constants.ts'

export interface LatencyWindowOptions {
  /** The number of slots in the window, each with its own histogram. Defaults to 10. */
  readonly slots?: number
}

/** Number of latencies buffered before they are added to the histogram. */
const WAITING_MAX = 256

export class LatencyWindow {
  readonly #slots: Histogram[]
  readonly #slotMs: number
  /** The merged histogram of all finished slots. */
  readonly #ended = new Histogram()
  /** The buffered latencies of the current slot. */
  readonly #waiting = new Float64Array(WAITING_MAX)
  #waitingCount = 0
  #latest: number
  #endMs: number
  #current: Histogram

  constructor(nowMs: number, { slots = 10 }: LatencyWindowOptions = {}) {
    this.#slots = Array.from({ length: slots }, () => new Histogram())
    this.#slotMs = RECENT_MS / slots
    this.#latest = Math.floor(nowMs / this.#slotMs)
    this.#endMs = (this.#latest + 1) * this.#slotMs
    this.#current = this.#slots[this.#latest % slots] as Histogram
  }

  record(latencyMs: number, nowMs: number, times = 1): void {
    if (nowMs >= this.#endMs) this.#moveTo(nowMs)
    if (times > 1) {
      this.#current.record(latencyMs, times)
      return
    }
    this.#waiting[this.#waitingCount++] = latencyMs
    if (this.#waitingCount === WAITING_MAX) this.#flush()
  }

  /** @param nowMs The time of the last latency in the batch. */
  recordAll(latenciesMs: Float64Array, nowMs: number): void {
    if (nowMs >= this.#endMs) this.#moveTo(nowMs)
    for (let i = 0; i < latenciesMs.length; i++) this.#current.record(latenciesMs[i] as number)
  }

  /** Returns a new histogram of the last five minutes, minus at most one slot. */
  recent(nowMs: number): Histogram {
    this.#moveTo(nowMs)
    this.#flush()
    const merged = new Histogram()
    for (const slot of this.#slots) if (slot.count > 0) merged.merge(slot)
    return merged
  }

  /** Returns a new histogram of all latencies since startup. */
  lifetime(): Histogram {
    this.#flush()
    const merged = new Histogram()
    merged.merge(this.#ended)
    merged.merge(this.#current)
    return merged
  }

  #moveTo(nowMs: number): void {
    const slot = Math.floor(nowMs / this.#slotMs)
    if (slot <= this.#latest) return
    this.#flush()
    this.#ended.merge(this.#current)
    for (
      let passed = Math.max(this.#latest + 1, slot - this.#slots.length + 1);
      passed <= slot;
      passed++
    ) {
      ;(this.#slots[passed % this.#slots.length] as Histogram).reset()
    }
    this.#latest = slot
    this.#endMs = (slot + 1) * this.#slotMs
    this.#current = this.#slots[slot % this.#slots.length] as Histogram
  }

  #flush(): void {
    for (let i = 0; i < this.#waitingCount; i++) this.#current.record(this.#waiting[i] as number)
    this.#waitingCount = 0
  }
}

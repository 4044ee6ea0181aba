/** How much of the heap was in use after a full garbage collection. */
interface Sample {
  readonly atMs: number
  readonly bytes: number
}

/** Older samples say nothing of what goes on now. */
const WINDOW_MS = 30_000
/** Growth over less time is a single piece of work. */
const SPAN_MIN_MS = 8_000
/** Of the limit. A process that starts fills its heap as fast as one that leaks, but not as far. */
const SHARE_MIN = 0.5
const SAMPLES_MAX = 100

/**
 * Foresees when a process that leaks has no memory left. A leak of some MB a second ends a small
 * process within half a minute.
 */
export class HeapGrowth {
  #samples: Sample[] = []

  note(atMs: number, bytes: number): void {
    this.#samples = this.#samples
      .filter((sample) => sample.atMs >= atMs - WINDOW_MS)
      .slice(1 - SAMPLES_MAX)
    this.#samples.push({ atMs, bytes })
  }

  /** @returns null: it does not grow, or there is room */
  secondsUntil(limitBytes: number, nowMs: number): number | null {
    const first = this.#samples[0]
    const last = this.#samples.at(-1)
    if (first === undefined || last === undefined) return null
    const spanMs = last.atMs - first.atMs
    const grown = last.bytes - first.bytes
    if (spanMs < SPAN_MIN_MS || nowMs - last.atMs > WINDOW_MS) return null
    if (grown <= 0 || last.bytes < limitBytes * SHARE_MIN) return null
    const leftMs = ((limitBytes - last.bytes) * spanMs) / grown
    return Math.max(0, leftMs - (nowMs - last.atMs)) / 1_000
  }
}

/** How much of the heap was in use after a full garbage collection. */
interface Sample {
  readonly atMs: number
  readonly bytes: number
}

/** Older samples do not reflect the current growth. */
const WINDOW_MS = 30_000
/** Growth over a shorter time may come from a single piece of work. */
const SPAN_MIN_MS = 8_000
/**
 * The fraction of the limit that must be in use before a prediction is made. A starting process
 * fills its heap as fast as a leaking one, but not as far.
 */
const SHARE_MIN = 0.5
const SAMPLES_MAX = 100

/**
 * Predicts when a leaking process will run out of memory. A leak of a few MB per second crashes a
 * small process within half a minute.
 */
export class HeapGrowth {
  #samples: Sample[] = []

  note(atMs: number, bytes: number): void {
    this.#samples = this.#samples
      .filter((sample) => sample.atMs >= atMs - WINDOW_MS)
      .slice(1 - SAMPLES_MAX)
    this.#samples.push({ atMs, bytes })
  }

  /**
   * @returns The seconds until the limit is reached, or null if the heap is not growing or still
   *   has plenty of room.
   */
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

/** Garbage may collect this much faster than in the previous cycle without counting as growth. */
const RATE_TOLERANCE = 1.5

/**
 * Estimates how much of the heap a major collection would keep now. Minutes can pass between two of
 * them, and a leak must show earlier. So the estimate follows the old generation, less the garbage
 * that the previous cycle leads one to expect. If garbage suddenly collects faster, the estimate is
 * too high until the next major collection.
 */
export class HeapLevel {
  #kept = { atMs: 0, bytes: 0 }
  /** The latest reading, if there has been one since the last major collection. */
  #read: { readonly atMs: number; readonly bytes: number } | undefined
  #garbage = { bytes: 0, bytesPerMs: 0 }

  /** @param bytes The size of the old generation after a major collection. */
  collected(atMs: number, bytes: number): void {
    if (this.#read !== undefined) {
      const freed = Math.max(0, this.#read.bytes - bytes)
      const bytesPerMs = freed / Math.max(1, this.#read.atMs - this.#kept.atMs)
      this.#garbage = { bytes: freed, bytesPerMs }
    }
    this.#kept = { atMs, bytes }
    this.#read = undefined
  }

  /** @param bytes The size of the old generation now. */
  read(atMs: number, bytes: number): number {
    const isFresh = this.#read === undefined && this.#kept.bytes > 0
    this.#read = { atMs, bytes }
    if (isFresh) return this.#kept.bytes
    const expected = RATE_TOLERANCE * this.#garbage.bytesPerMs * (atMs - this.#kept.atMs)
    return Math.max(this.#kept.bytes, Math.round(bytes - Math.min(this.#garbage.bytes, expected)))
  }
}

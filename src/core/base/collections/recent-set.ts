/**
 * A set whose keys expire. A key is remembered for at least `windowMs`, unless more than half of
 * `keysMax` other keys are added in that time.
 *
 * Keys are kept in two generations, and new keys go into the younger one. When the younger
 * generation is full or old enough, it replaces the older one, whose keys are all dropped at once.
 * Expiry therefore has no cost per key.
 */
import type { Clock } from '../env.ts'

export interface RecentSetOptions {
  /** The minimum time for which a key is remembered, in ms, as long as `keysMax` is not reached. */
  readonly windowMs: number
  /** The maximum number of keys in both generations together. */
  readonly keysMax: number
}

export class RecentSet {
  readonly #clock: Pick<Clock, 'monotonic'>
  readonly #windowMs: number
  readonly #generationMax: number
  #younger = new Set<string>()
  #elder = new Set<string>()
  #bornMs: number

  constructor(clock: Pick<Clock, 'monotonic'>, { keysMax, windowMs }: RecentSetOptions) {
    this.#clock = clock
    this.#windowMs = windowMs
    this.#generationMax = Math.max(1, keysMax >> 1)
    this.#bornMs = clock.monotonic()
  }

  get size(): number {
    return this.#younger.size + this.#elder.size
  }

  has(key: string): boolean {
    return this.#younger.has(key) || this.#elder.has(key)
  }

  /** Adds a key. Returns true if the key is new, and false if the set already contains it. */
  add(key: string): boolean {
    if (this.has(key)) return false
    const nowMs = this.#clock.monotonic()
    if (this.#younger.size >= this.#generationMax || nowMs - this.#bornMs >= this.#windowMs) {
      // After a long idle period the younger generation has expired too, so both generations are
      // dropped.
      this.#elder = nowMs - this.#bornMs >= 2 * this.#windowMs ? new Set() : this.#younger
      this.#younger = new Set()
      this.#bornMs = nowMs
    }
    this.#younger.add(key)
    return true
  }
}

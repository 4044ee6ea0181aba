/** The random parts of healthy traffic. */
import type { Random } from '../../../src/core/base/index.ts'
import { bucketOf } from '../../../src/core/telemetry/work/durations.ts'
import type { Durations } from '../../../src/core/wire/index.ts'

/** Durations are drawn from a table of this many, which is much faster than computing each. */
const TABLE_SIZE = 8_192

/**
 * Draws from the usual distributions. It is fast, because the full measure needs a billion draws.
 */
export class Dice {
  #state: number

  constructor(random: Random) {
    this.#state = 1 + random.int(2 ** 30)
  }

  /** Marsaglia's xorshift. */
  bits(): number {
    let state = this.#state
    state ^= state << 13
    state ^= state >>> 17
    state ^= state << 5
    this.#state = state
    return state >>> 0
  }

  uniform(): number {
    return (this.bits() + 0.5) / 2 ** 32
  }

  /** Uniform on a logarithmic scale. */
  between(low: number, high: number): number {
    return low * (high / low) ** this.uniform()
  }

  normal(): number {
    return Math.sqrt(-2 * Math.log(this.uniform())) * Math.cos(2 * Math.PI * this.uniform())
  }

  poisson(mean: number): number {
    if (mean > 30) return Math.max(0, Math.round(mean + Math.sqrt(mean) * this.normal()))
    const limit = Math.exp(-mean)
    let count = 0
    for (let product = this.uniform(); product > limit; product *= this.uniform()) count++
    return count
  }

  /**
   * Returns a source of durations with a lognormal body, and a Pareto tail of infinite variance
   * for up to one in twenty.
   */
  durationsAround(medianMs: number): () => number {
    const spread = this.between(0.2, 1.2)
    const tailShare = this.between(0.002, 0.05)
    const times = Float64Array.from({ length: TABLE_SIZE }, () => {
      const ms = medianMs * Math.exp(spread * this.normal())
      return this.uniform() < tailShare ? (3 * ms) / this.uniform() ** (1 / 1.2) : ms
    })
    return () => times[this.bits() % TABLE_SIZE] as number
  }
}

/** Bursts come about once an hour, and last from ten seconds to five minutes. */
export class Bursts {
  readonly #dice: Dice
  #latest = { until: 0, factor: 1 }

  constructor(dice: Dice) {
    this.#dice = dice
  }

  factorAt(at: number): number {
    const dice = this.#dice
    if (at >= this.#latest.until && dice.uniform() < 1 / 360)
      this.#latest = { until: at + dice.between(10, 300), factor: dice.between(2, 10) }
    return at < this.#latest.until ? this.#latest.factor : 1
  }
}

export class Histogram {
  readonly #counts = new Uint32Array(160)
  #sum = 0
  #lowest = this.#counts.length
  #highest = 0

  add(ms: number): void {
    const bucket = bucketOf(ms)
    this.#counts[bucket] = (this.#counts[bucket] as number) + 1
    this.#sum += ms
    this.#lowest = Math.min(this.#lowest, bucket)
    this.#highest = Math.max(this.#highest, bucket)
  }

  /** Returns what was added, and starts again. */
  take(): Durations {
    const counts = this.#counts
    const durations = { sum_ms: this.#sum, buckets: [] as [number, number][] }
    for (let bucket = this.#lowest; bucket <= this.#highest; bucket++) {
      if (counts[bucket] !== 0) durations.buckets.push([bucket, counts[bucket] as number])
      counts[bucket] = 0
    }
    this.#sum = 0
    this.#lowest = counts.length
    this.#highest = 0
    return durations
  }
}

/**
 * A histogram of non-negative numbers with logarithmic buckets. It gives quantiles to within 1.6 %
 * for values of any magnitude, from nanoseconds to terabytes.
 *
 * As in HdrHistogram, each power of two is divided into 32 equal buckets. The bucket number is read
 * directly from the bits of the double (the exponent and the top five bits of the fraction).
 * Recording a value therefore needs no logarithm, only a shift and an increment, and takes a few
 * nanoseconds. Memory grows with the range of the recorded values, by 256 bytes for each power of
 * two.
 */

/**
 * The number of buckets for each power of two. Half a bucket is at most 1/64 of the bucket's lower
 * edge, which is the error bound.
 */
const PER_OCTAVE = 32
const FRACTION_BITS = 5
/**
 * These two arrays share memory, so that the upper 32 bits of a double can be read as an integer.
 * The code assumes little-endian byte order, which every machine that runs JavaScript today uses.
 */
const double = new Float64Array(1)
const words = new Uint32Array(double.buffer)
/** Values below 2^-30 are counted as 0. Values above 2^60 go into the last bucket. */
const LOWEST = bucketNumber(2 ** -30)
const HIGHEST = bucketNumber(2 ** 60) - 1

export class Histogram {
  count = 0
  sum = 0
  /** The number of values that were rejected because they were negative or not finite. */
  dropped = 0
  #min = Number.POSITIVE_INFINITY
  #max = Number.NEGATIVE_INFINITY
  #zeros = 0
  /** The number of the bucket stored at `#counts[0]`. It is always a multiple of PER_OCTAVE. */
  #first = 0
  #counts = new Float64Array(0)

  /**
   * Records `value` as many times as `times` says. Zero is a valid value. A negative, infinite or
   * NaN value is not recorded and is counted in `dropped` instead.
   */
  record(value: number, times = 1): void {
    if (!(value >= 0 && value < Number.POSITIVE_INFINITY)) {
      this.dropped += times
      return
    }
    this.count += times
    this.sum += value * times
    if (value < this.#min) this.#min = value
    if (value > this.#max) this.#max = value
    const at = bucketNumber(value) - this.#first
    if (at >= 0 && at < this.#counts.length) this.#counts[at] = (this.#counts[at] as number) + times
    else this.#add(bucketNumber(value), times)
  }

  /** The exact mean, or undefined if the histogram is empty. */
  get mean(): number | undefined {
    return this.count === 0 ? undefined : this.sum / this.count
  }

  /**
   * Returns the value below which the fraction `q` (0 to 1) of all values lies, or undefined if the
   * histogram is empty. The result is accurate to within 1.6 %, and exact when `q` is 0 or 1.
   */
  quantile(q: number): number | undefined {
    if (this.count === 0) return undefined
    if (q <= 0) return this.#min
    if (q >= 1) return this.#max
    let rest = Math.ceil(q * this.count) - this.#zeros
    if (rest <= 0) return this.#min
    for (let at = 0; at < this.#counts.length; at++) {
      rest -= this.#counts[at] as number
      if (rest <= 0) {
        const number = this.#first + at
        const middle = (bucketLower(number) + bucketLower(number + 1)) / 2
        return Math.min(this.#max, Math.max(this.#min, middle))
      }
    }
    return this.#max
  }

  /**
   * Returns, for each of the ascending `bounds`, the number of values less than or equal to it.
   * This is the cumulative `le` series of the Prometheus text format. A value that exceeds a bound
   * by less than one bucket width (3.1 %) may be counted as within the bound. The counts never
   * decrease, because they depend only on the recorded values.
   */
  cumulative(bounds: readonly number[]): number[] {
    let at = 0
    let total = this.#zeros
    return bounds.map((bound) => {
      while (at < this.#counts.length && bucketLower(this.#first + at) <= bound)
        total += this.#counts[at++] as number
      return total
    })
  }

  /** Adds all values of `other`; the result is as if they had been recorded here. */
  merge(other: Histogram): void {
    this.count += other.count
    this.sum += other.sum
    this.dropped += other.dropped
    this.#zeros += other.#zeros
    this.#min = Math.min(this.#min, other.#min)
    this.#max = Math.max(this.#max, other.#max)
    for (let at = 0; at < other.#counts.length; at++) {
      const count = other.#counts[at] as number
      if (count > 0) this.#add(other.#first + at, count)
    }
  }

  /** Removes all recorded values and resets the counters. */
  reset(): void {
    this.count = 0
    this.sum = 0
    this.dropped = 0
    this.#min = Number.POSITIVE_INFINITY
    this.#max = Number.NEGATIVE_INFINITY
    this.#zeros = 0
    this.#counts.fill(0)
  }

  #add(number: number, count: number): void {
    if (number < LOWEST) {
      this.#zeros += count
      return
    }
    const target = Math.min(number, HIGHEST)
    this.#cover(target)
    this.#counts[target - this.#first] = (this.#counts[target - this.#first] as number) + count
  }

  /** Grows `#counts` to include bucket `number`, by whole powers of two. */
  #cover(number: number): void {
    const low = number - (number % PER_OCTAVE)
    const first = this.#counts.length === 0 ? low : Math.min(this.#first, low)
    const end = Math.max(
      this.#counts.length === 0 ? 0 : this.#first + this.#counts.length,
      low + PER_OCTAVE,
    )
    if (first === this.#first && end === this.#first + this.#counts.length) return
    const wider = new Float64Array(end - first)
    wider.set(this.#counts, this.#counts.length === 0 ? 0 : this.#first - first)
    this.#counts = wider
    this.#first = first
  }
}

function bucketNumber(value: number): number {
  double[0] = value
  return (words[1] as number) >>> (20 - FRACTION_BITS)
}

function bucketLower(number: number): number {
  words[1] = number << (20 - FRACTION_BITS)
  words[0] = 0
  return double[0] as number
}

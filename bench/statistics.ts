/**
 * Summarizes a few dozen measurements. Medians are used so that a run disturbed by another process
 * does not change the result.
 */

type Interval = readonly [lower: number, upper: number]

export interface Summary {
  readonly median: number
  readonly min: number
  readonly max: number
  /** The bounds of the interquartile range, which contains the middle half of the measurements. */
  readonly lower: number
  readonly upper: number
  /** A confidence interval of at least 95 % for the true median. It takes six measurements. */
  readonly medianInterval: Interval | undefined
  readonly count: number
}

export function summarize(values: readonly number[]): Summary {
  const sorted = [...values].sort((a, b) => a - b)
  return {
    median: quantile(sorted, 0.5),
    min: quantile(sorted, 0),
    max: quantile(sorted, 1),
    lower: quantile(sorted, 0.25),
    upper: quantile(sorted, 0.75),
    medianInterval: medianInterval(sorted),
    count: sorted.length,
  }
}

/**
 * Returns a distribution-free confidence interval for the median. It picks the order statistics for
 * which the binomial distribution (p = 0.5) leaves at most 2.5 % in each tail. With fewer than six
 * values, even their full range is less certain than that, so there is no interval.
 */
function medianInterval(sorted: readonly number[]): Interval | undefined {
  const count = sorted.length
  let leftOut = 0
  let probability = 0.5 ** count
  for (let tail = probability; tail <= 0.025; tail += probability) {
    leftOut++
    probability *= (count - leftOut + 1) / leftOut
  }
  if (leftOut === 0) return undefined
  const rank = leftOut - 1
  return [sorted[rank] ?? Number.NaN, sorted[count - 1 - rank] ?? Number.NaN]
}

/** Interpolates linearly between the two nearest ranks. Returns NaN for an empty input. */
export function quantile(sorted: ArrayLike<number>, fraction: number): number {
  const at = (sorted.length - 1) * fraction
  const below = sorted[Math.floor(at)] ?? Number.NaN
  const above = sorted[Math.ceil(at)] ?? Number.NaN
  return below + (above - below) * (at - Math.floor(at))
}

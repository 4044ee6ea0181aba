/**
 * What is usual for one measure. Old observations fade exponentially, so a baseline follows daily
 * waves. Fading stops at a minimum weight, so rare work keeps its baseline for as long as needed.
 */
import { bucketOf, bucketStartMs } from '../../../core/telemetry/index.ts'
import { type Proportion, shareOf } from '../accounts/significance.ts'
import {
  type Criterion,
  isSized,
  type JudgedRow,
  type Measure,
  proportionIn,
  type ShareMeasure,
  type Shift,
  type SizeMeasure,
} from './measures.ts'

export interface Baseline {
  /** @param wasSuspected Whether the interval may meet one of the criteria. */
  learn(rows: readonly JudgedRow[], wasSuspected?: boolean): void
  /** Returns no criteria until enough is known. */
  criteria(): readonly Criterion[]
  /** Says which operations count as severe harm, if the measure has any and enough is known. */
  severeCriterion(): Criterion | undefined
  /** The usual share, or the median of a distribution. */
  readonly typical: number
  /** The usual share, or the mean of a distribution. */
  readonly mean: number
  /** The operations that have been learned. Only those of a share can be bad. */
  readonly seen: Proportion
  /** Returns the state as numbers, from which {@link createBaseline} restores it. */
  save(): number[]
}

/** A baseline is used once it has seen this many operations, in this many intervals. */
export const BASELINE_OPERATIONS_MIN = 15
const INTERVALS_MIN = 3
/** Every five minutes of work, weights fade by this factor. That gives a half-life of an hour. */
const FADE_INTERVALS = 30
const FADE_FACTOR = 2 ** (-1 / 12)
const WEIGHT_KEPT = 500
/** Criteria are recomputed after each of the first intervals, and later only when weights fade. */
const YOUNG_INTERVALS = 60
/** The share of noisy intervals is averaged over four hours of work. */
const NOISE_INTERVALS = 1_440
const NO_CRITERIA: readonly Criterion[] = []
/** Failures of this share are an outage, which needs no baseline and is never learned. */
const OUTAGE_SHARE = 0.5
/** Stands for the past of a measure that should always be zero. */
const SPOTLESS = { fromBucket: 0, usual: { bad: 0, total: 10_000 }, isAssumed: true }

export function createBaseline(measure: Measure, saved: readonly number[] = []): Baseline {
  return isSized(measure) ? new SizeBaseline(measure, saved) : new ShareBaseline(measure, saved)
}

/**
 * Returns the criteria for a comparison with exactly these rows, whichever intervals they are from.
 * Unlike a baseline, it accepts an outage and a handful of operations as usual.
 */
export function criteriaAgainst(
  measure: Measure,
  rows: readonly JudgedRow[],
): readonly Criterion[] {
  const usual = proportionIn(rows, measure, 0)
  if (usual.total === 0) return []
  if (!isSized(measure)) return [shareCriterion(measure, usual)]
  const baseline = new SizeBaseline(measure, [])
  baseline.learn(rows)
  return baseline.presentCriteria()
}

function shareCriterion({ riseMin }: ShareMeasure, usual: Proportion): Criterion {
  const share = shareOf(usual)
  // A share above a third cannot usefully double. Then the good share must halve instead.
  const shareMin = Math.max(share + riseMin, Math.min(2 * share, (1 + share) / 2))
  return { fromBucket: 0, usual, shareMin }
}

/** Returns the saved form of a share that has been zero so far. */
export function spotlessPast(intervals: number, operations: number): number[] {
  return [intervals, operations, 0]
}

/** Returns the first bucket that lies beyond a quantile by the required shift. */
export function shiftedBucket(value: number, { factor, riseMin }: Omit<Shift, 'quantile'>): number {
  // The half step rounds to the nearest boundary between buckets.
  return bucketOf(Math.max(value * factor, value + riseMin) * 2 ** (1 / 8))
}

function isFading(intervals: number, weight: number): boolean {
  return intervals % FADE_INTERVALS === 0 && weight > WEIGHT_KEPT
}

class ShareBaseline implements Baseline {
  readonly #measure: ShareMeasure
  #intervals: number
  #total: number
  #bad: number

  constructor(measure: ShareMeasure, [intervals = 0, total = 0, bad = 0]: readonly number[]) {
    this.#measure = measure
    this.#intervals = intervals
    this.#total = total
    this.#bad = bad
  }

  get typical(): number {
    return this.#measure.isNeverUsual ? 0 : shareOf({ bad: this.#bad, total: this.#total })
  }

  get mean(): number {
    return this.typical
  }

  get seen(): Proportion {
    return { bad: this.#bad, total: this.#total }
  }

  learn(rows: readonly JudgedRow[]): void {
    const { bad, total } = proportionIn(rows, this.#measure, 0)
    if (this.#measure.name === 'failures' && bad >= Math.max(5, total * OUTAGE_SHARE)) return
    const kept = isFading(++this.#intervals, this.#total) ? FADE_FACTOR : 1
    this.#bad = this.#bad * kept + bad
    this.#total = this.#total * kept + total
  }

  criteria(): readonly Criterion[] {
    const { isNeverUsual, riseMin } = this.#measure
    if (isNeverUsual) return [{ ...SPOTLESS, shareMin: riseMin }]
    if (this.#total < BASELINE_OPERATIONS_MIN || this.#intervals < INTERVALS_MIN)
      return this.#measure.name === 'failures' ? [{ ...SPOTLESS, shareMin: OUTAGE_SHARE }] : []
    return [shareCriterion(this.#measure, { bad: this.#bad, total: this.#total })]
  }

  severeCriterion(): Criterion | undefined {
    const [criterion] = this.#measure.badSeconds ? this.criteria() : NO_CRITERIA
    return criterion?.isAssumed ? undefined : criterion
  }

  save(): number[] {
    return [this.#intervals, this.#total, this.#bad]
  }
}

class SizeBaseline implements Baseline {
  readonly #measure: SizeMeasure
  #intervals: number
  #sum: number
  /** The weights of the range of buckets that has been seen. */
  #weights: number[]
  #firstBucket: number
  #total: number
  /** For each criterion, the moving share of intervals that met it although nothing was wrong. */
  readonly #noise: number[]
  #criteria: readonly Criterion[] | undefined
  #severeCriterion: Criterion | undefined
  #median: number | undefined

  constructor(measure: SizeMeasure, saved: readonly number[]) {
    const [intervals = 0, sum = 0, firstBucket = 0, ...rest] = saved
    const weights = rest.slice(measure.shifts.length)
    this.#noise = measure.shifts.map((_, index) => rest[index] ?? 0)
    this.#measure = measure
    this.#intervals = intervals
    this.#sum = sum
    this.#firstBucket = Math.min(Math.floor(firstBucket), bucketOf(Number.POSITIVE_INFINITY))
    this.#weights = weights
    this.#total = weights.reduce((total, weight) => total + weight, 0)
  }

  get typical(): number {
    this.#median ??= this.#quantile(0.5)
    return this.#median
  }

  get mean(): number {
    return this.#total === 0 ? 0 : this.#sum / this.#total
  }

  get seen(): Proportion {
    return { bad: 0, total: this.#total }
  }

  learn(rows: readonly JudgedRow[], wasSuspected = false): void {
    this.#learnNoise(rows, wasSuspected ? this.criteria() : NO_CRITERIA)
    for (const { cell } of rows) {
      const histogram = this.#measure.histogram(cell)
      if (histogram === undefined) continue
      this.#sum += histogram.sum_ms
      for (const bucket of histogram.buckets) this.#add(bucket[0], bucket[1])
    }
    if (isFading(++this.#intervals, this.#total)) {
      this.#weights = this.#weights.map((weight) => weight * FADE_FACTOR)
      this.#total *= FADE_FACTOR
      this.#sum *= FADE_FACTOR
    }
    if (
      wasSuspected ||
      this.#intervals < YOUNG_INTERVALS ||
      this.#intervals % FADE_INTERVALS === 0
    ) {
      this.#criteria = undefined
      this.#severeCriterion = undefined
      this.#median = undefined
    }
  }

  criteria(): readonly Criterion[] {
    if (this.#total < BASELINE_OPERATIONS_MIN || this.#intervals < INTERVALS_MIN) return []
    this.#criteria ??= this.presentCriteria()
    return this.#criteria
  }

  severeCriterion(): Criterion | undefined {
    const { severeShift } = this.#measure
    if (severeShift === undefined || this.criteria().length === 0) return undefined
    this.#severeCriterion ??= this.#criterionOf(severeShift, this.#noise[0])
    return this.#severeCriterion
  }

  /** Returns the criteria for what has been learned, however little that is. */
  presentCriteria(): readonly Criterion[] {
    return this.#measure.shifts.map((shift, index) => this.#criterionOf(shift, this.#noise[index]))
  }

  save(): number[] {
    const weights = this.#weights.map((weight) => Math.round(weight * 100) / 100)
    return [this.#intervals, this.#sum, this.#firstBucket, ...this.#noise, ...weights]
  }

  #criterionOf(shift: Shift, noisyShare = 0): Criterion {
    const fromBucket = shiftedBucket(this.#quantile(shift.quantile), shift)
    const beyond = this.#weights.slice(Math.max(0, fromBucket - this.#firstBucket))
    const bad = beyond.reduce((sum, weight) => sum + weight, 0)
    const usual = { bad, total: this.#total }
    // A distribution with two peaks may have nearly half of its weight beyond the threshold.
    const shareMin = Math.max(1 - shift.quantile, Math.min(2 * shareOf(usual), 0.8))
    return { fromBucket, usual, shareMin, noisyShare }
  }

  #learnNoise(rows: readonly JudgedRow[], criteria: readonly Criterion[]): void {
    const weight = 1 / Math.min(this.#intervals + 1, NOISE_INTERVALS)
    for (let index = 0; index < this.#noise.length; index++) {
      const criterion = criteria[index]
      const isMet =
        criterion !== undefined &&
        shareOf(proportionIn(rows, this.#measure, criterion.fromBucket)) >= criterion.shareMin
      const share = this.#noise[index] as number
      this.#noise[index] = share + (Number(isMet) - share) * weight
    }
  }

  #add(bucket: number, count: number): void {
    const weights = this.#weights
    if (weights.length === 0) this.#firstBucket = bucket
    for (; this.#firstBucket > bucket; this.#firstBucket--) weights.unshift(0)
    const index = bucket - this.#firstBucket
    while (weights.length <= index) weights.push(0)
    weights[index] = (weights[index] as number) + count
    this.#total += count
  }

  #quantile(quantile: number): number {
    let rank = quantile * this.#total
    for (const [index, weight] of this.#weights.entries()) {
      if (weight > 0 && rank <= weight) {
        const start = bucketStartMs(this.#firstBucket + index)
        return start + (bucketStartMs(this.#firstBucket + index + 1) - start) * (rank / weight)
      }
      rank -= weight
    }
    return 0
  }
}

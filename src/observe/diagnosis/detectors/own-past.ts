/**
 * Detects that one measure of one series is worse than its own past.
 *
 * An interval that exceeds the minimum effect begins a run, which the baseline does not learn yet.
 * Every suffix of the run is tested against the baseline, and the best one gives the onset. This is
 * the window-limited generalised likelihood ratio test (Willsky and Jones 1976, Lai 1995). It
 * counts operations rather than seconds, so rare work is judged by the same rule as frequent work.
 * A run that ends without a deviation was noise, and is learned.
 *
 * Severe harm (severe-harm.ts) is an *early* deviation until it has passed that test too.
 */
import { WORK_INTERVAL_SECONDS } from '../../../core/telemetry/index.ts'
import {
  added,
  evidenceAbove,
  evidenceOfRise,
  type Proportion,
  shareOf,
} from '../accounts/significance.ts'
import { type Baseline, createBaseline } from './baselines.ts'
import { type Streak, streakIn } from './failure-streak.ts'
import {
  badSecondsIn,
  type Criterion,
  FAILURES,
  isSized,
  type JudgedRow,
  type Measure,
  meanBucketIn,
  proportionIn,
} from './measures.ts'
import { isHit, severeHarmIn, type Volume } from './severe-harm.ts'

/** The rows of one series in one interval. */
export interface IntervalRows {
  /** The start of the interval, in Unix seconds. */
  readonly at: number
  readonly rows: readonly JudgedRow[]
}

export interface Conditions {
  readonly evidenceNeeded: number
  /** When a node that does this work last started or got new code, in Unix seconds. */
  readonly startedAt: number
  /** Whether a few failures in a row are a deviation. */
  readonly judgesStreaks?: boolean
  /** Whether the operations end in short batches, and each has failed only after its retries. */
  readonly isInBatches?: boolean
}

export interface Deviation {
  readonly criterion: Criterion
  readonly evidence: number
  /** The start of the first affected interval, in Unix seconds. */
  readonly since: number
  /** The share of bad operations when the deviation was found. */
  readonly share: number
  /** Set while the only evidence is a streak of failures. */
  readonly isStreak?: boolean
  /** Set while it is known only for its severity, so that milder causes may still be unknown. */
  readonly isEarly?: boolean
}

/** A run keeps this many intervals with work. */
const RUN_MAX = 30
/** Operations of one interval are not independent, so they count as this many at most. */
const OPERATIONS_PER_INTERVAL_MAX = 1_000
/**
 * A deviation ends after this many calm intervals, and a run without a deviation after one more.
 */
const CALM_INTERVALS = 2
/** Calm intervals prove a recovery if this many bad operations were to be expected in them. */
const MISSING_BAD_MIN = 5
/** A deviation ends if its work has paused for this many of its usual pauses. */
const PAUSES_MAX = 5
/** A run that spans more time than this belongs to rare work. */
const RARE_SECONDS = 600
const RARE_EXCESS_MIN = 15
/** A run that begins within this time of a start may be a warm-up. */
const COLD_SECONDS = 40
const BUCKETS_PER_DOUBLING = 4
const NOTHING: Proportion = { bad: 0, total: 0 }

export class OwnPastDetector {
  readonly measure: Measure
  #baseline: Baseline
  #run: IntervalRows[] = []
  #deviation: Deviation | undefined
  #streak: Streak | undefined
  #beforeRun: Volume | undefined

  constructor(measure: Measure, saved?: readonly number[]) {
    this.measure = measure
    this.#baseline = createBaseline(measure, saved)
  }

  get baseline(): Baseline {
    return this.#baseline
  }

  get deviation(): Deviation | undefined {
    return this.#deviation
  }

  /** The failures since the latest success, if streaks are judged. */
  get streak(): Streak | undefined {
    return this.#streak
  }

  /** The intervals that are kept as evidence. */
  get run(): readonly IntervalRows[] {
    return this.#run
  }

  /** Whether a deviation has been found, or evidence for one is being collected. */
  get isSuspicious(): boolean {
    return this.#run.length > 0
  }

  /**
   * @param mayLearn False while this measure is a problem anywhere in the subject.
   * @param previous The slice's previous interval with work.
   */
  observe(
    interval: IntervalRows,
    conditions: Conditions,
    mayLearn: boolean,
    previous?: Volume,
  ): void {
    const criteria = this.#baseline.criteria()
    const { total } = proportionIn(interval.rows, this.measure, 0)
    if (total === 0) return
    const isRaised = this.#isRaised(interval, criteria) || this.#isHit(interval)
    if (!isRaised && this.#run.length === 0) {
      if (mayLearn) this.#baseline.learn(interval.rows)
      return
    }
    if (this.#run.push(interval) === 1) this.#beforeRun = previous
    const oldest = this.#run.length > RUN_MAX ? this.#run.shift() : undefined
    if (conditions.judgesStreaks && this.measure === FAILURES)
      this.#streak = this.#latestStreak(conditions)
    if (this.#deviation !== undefined) {
      this.#review(this.#deviation, criteria, conditions)
      return
    }
    if (oldest !== undefined && mayLearn) this.#baseline.learn(oldest.rows, true)
    if (isRaised)
      this.#deviation =
        this.#strongestDeviation(criteria, conditions) ??
        this.#earlyDeviation(criteria, conditions) ??
        this.#deviationOfStreak(criteria)
    else if (criteria.every((criterion) => this.#wasNoise(criterion))) {
      if (mayLearn) this.#learnAsNoise()
      this.#end()
    }
  }

  /**
   * Ends a deviation about work that no longer happens, such as that of a withdrawn version.
   * @param silenceSeconds A streak of failures outlasts a pause of this length.
   */
  expire(now: number, silenceSeconds: number): void {
    const first = this.#run[0]
    const last = this.#run.at(-1)
    if (this.#deviation === undefined || first === undefined || last === undefined) return
    if (this.#streak !== undefined && now - last.at < silenceSeconds) return
    const pause = Math.max(
      WORK_INTERVAL_SECONDS,
      (last.at - first.at) / Math.max(1, this.#run.length - 1),
    )
    if (now - last.at >= PAUSES_MAX * pause) this.#end()
  }

  /** Ends the deviation, and keeps the intervals from this time on as evidence of the next. */
  restartAt(since: number): void {
    const run = this.#run.filter(({ at }) => at >= since)
    this.#end()
    this.#run = run
    this.#beforeRun &&= { ...this.#beforeRun, at: since - WORK_INTERVAL_SECONDS }
  }

  /** Takes the present level as the usual one. */
  accept(): void {
    if (this.#run.length === 0) return
    this.#baseline = createBaseline(this.measure)
    for (const { rows } of this.#run) this.#baseline.learn(rows)
    this.#end()
  }

  #isRaised({ rows }: IntervalRows, criteria: readonly Criterion[]): boolean {
    for (const { fromBucket, shareMin } of criteria) {
      const seen = proportionIn(rows, this.measure, fromBucket)
      // Criteria are ordered by threshold, so the others would find nothing either.
      if (seen.bad === 0) return false
      if (shareOf(seen) >= shareMin) return true
    }
    return false
  }

  #isHit({ rows }: IntervalRows): boolean {
    const severe = this.#baseline.severeCriterion()
    return (
      severe !== undefined && isHit(proportionIn(rows, this.measure, severe.fromBucket), severe)
    )
  }

  #learnAsNoise(): void {
    for (const { rows } of this.#run) this.#baseline.learn(rows, true)
  }

  #end(): void {
    this.#run = []
    this.#deviation = undefined
    this.#streak = undefined
  }

  /** Ends the deviation if the work has recovered, or continues it on better evidence. */
  #review(deviation: Deviation, criteria: readonly Criterion[], conditions: Conditions): void {
    const { criterion, isEarly, isStreak, share, since } = deviation
    const counts = this.#counted(criterion)
    // A streak rests on few failures, so a few successes end it.
    const isCalm = isStreak && counts.slice(0, CALM_INTERVALS).every(({ bad }) => bad === 0)
    const isOver = isCalm || this.#hasRecovered(counts, criterion, share, CALM_INTERVALS)
    if (!isOver && !isStreak && !isEarly) return
    // Work that has become less slow may still meet a criterion with a lower threshold.
    const latest = this.#run.slice(-CALM_INTERVALS)
    const met = criteria.filter((one) => latest.every((each) => this.#isRaised(each, [one])))
    const successor = this.#strongestDeviation(met, conditions)
    if (successor !== undefined) this.#deviation = { ...successor, since }
    else if (isOver) {
      // Work that has such hiccups now and then must not raise an alarm with each of them.
      if (isEarly) this.#learnAsNoise()
      this.#end()
    }
  }

  #earlyDeviation(
    [criterion]: readonly Criterion[],
    conditions: Conditions,
  ): Deviation | undefined {
    const severe = this.#baseline.severeCriterion()
    const calm = this.#beforeRun
    if (criterion === undefined || severe === undefined || calm === undefined) return undefined
    if (isSized(this.measure) && this.#isCold(conditions)) return undefined
    const run = this.#run.map(({ at, rows }) => ({
      at,
      ...proportionIn(rows, this.measure, severe.fromBucket),
      badSeconds: badSecondsIn(rows, this.measure),
    }))
    const harm = severeHarmIn(run, calm, severe, conditions.evidenceNeeded)
    return harm && { ...harm, criterion, isEarly: true }
  }

  #isCold({ startedAt }: Conditions): boolean {
    return (this.#run[0]?.at ?? 0) <= startedAt + COLD_SECONDS
  }

  #latestStreak({ isInBatches }: Conditions): Streak | undefined {
    const latest = this.#run.map(({ at, rows }) => ({ at, ...proportionIn(rows, FAILURES, 0) }))
    return streakIn(latest, this.#baseline.seen, { isInBatches })
  }

  #deviationOfStreak([criterion]: readonly Criterion[]): Deviation | undefined {
    if (criterion === undefined || !this.#streak?.isFault) return undefined
    return { criterion, evidence: 0, share: 1, since: this.#streak.since, isStreak: true }
  }

  /** Returns the counts of the run's intervals, the latest first. */
  #counted({ fromBucket }: Criterion): Proportion[] {
    return this.#run
      .map(({ rows }) => {
        const { bad, total } = proportionIn(rows, this.measure, fromBucket)
        const scale = Math.min(1, OPERATIONS_PER_INTERVAL_MAX / total)
        return { bad: bad * scale, total: total * scale }
      })
      .reverse()
  }

  #strongestDeviation(
    criteria: readonly Criterion[],
    conditions: Conditions,
  ): Deviation | undefined {
    const { intervalsMin, intervalsMinWhenCold } = this.measure
    const isCold = this.#isCold(conditions)
    const needed = isCold ? intervalsMinWhenCold : intervalsMin
    if (this.#run.length < needed || (isCold && this.#isWarmingUp())) return undefined
    return criteria
      .flatMap((criterion) => this.#candidates(criterion, needed, conditions.evidenceNeeded))
      .sort((a, b) => a.evidence - b.evidence)
      .at(-1)
  }

  /** Returns a deviation for each suffix of the run that passes all tests. */
  #candidates(criterion: Criterion, intervalsMin: number, evidenceNeeded: number): Deviation[] {
    const { noisyShare = 0, shareMin, usual } = criterion
    const excessMin = this.#excessNeeded()
    const deviations: Deviation[] = []
    let seen = NOTHING
    let raised = 0
    for (const [age, counts] of this.#counted(criterion).entries()) {
      seen = added(seen, counts)
      if (shareOf(counts) < shareMin) continue
      const share = shareOf(seen)
      const excess = seen.bad - seen.total * shareOf(usual)
      if (++raised < intervalsMin || share < shareMin || excess < excessMin) continue
      // Slow operations come in clumps, so the intervals must be as unusual as the operations.
      const clumps = evidenceAbove({ bad: raised, total: age + 1 }, noisyShare)
      const evidence = evidenceOfRise(seen, usual)
      if (Math.min(clumps, evidence) < evidenceNeeded) continue
      deviations.push({
        criterion,
        evidence,
        share,
        since: (this.#run.at(-1 - age) as IntervalRows).at,
      })
    }
    return deviations
  }

  /** Rare work is often slow because it starts cold, so a few slow operations prove nothing. */
  #excessNeeded(): number {
    const seconds = (this.#run.at(-1)?.at ?? 0) - (this.#run[0]?.at ?? 0)
    return isSized(this.measure) && seconds > RARE_SECONDS
      ? RARE_EXCESS_MIN
      : this.measure.excessMin
  }

  /** Whether times have already halved again, as they do while a cold process warms up. */
  #isWarmingUp(): boolean {
    const { measure } = this
    if (!isSized(measure)) return false
    const levels = this.#run.map(({ rows }) => meanBucketIn(rows, measure))
    return Math.max(...levels) - Math.min(...levels.slice(-2)) >= BUCKETS_PER_DOUBLING
  }

  #wasNoise(criterion: Criterion): boolean {
    const counts = this.#counted(criterion)
    const share = shareOf(counts.reduce(added))
    return (
      share < criterion.shareMin || this.#hasRecovered(counts, criterion, share, CALM_INTERVALS + 1)
    )
  }

  /** A recovery must get halfway back to the usual share, so that a deviation does not flap. */
  #hasRecovered(
    latestFirst: readonly Proportion[],
    { shareMin, usual }: Criterion,
    share: number,
    intervals: number,
  ): boolean {
    const calmShare = (shareMin + shareOf(usual)) / 2
    let seen = NOTHING
    for (const [age, counts] of latestFirst.entries()) {
      seen = added(seen, counts)
      if (age + 1 >= intervals && seen.total * share >= MISSING_BAD_MIN) break
    }
    return (
      latestFirst.length > intervals &&
      seen.total * share >= MISSING_BAD_MIN &&
      shareOf(seen) < calmShare
    )
  }
}

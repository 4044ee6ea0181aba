/**
 * Detects that steady traffic has stopped or multiplied.
 *
 * Arrivals are modelled as a Poisson process whose rate is a moving average. Real traffic also has
 * pauses and bursts. The detector remembers the longest pause that was no deviation, and a new
 * one must last several times as long. It also remembers the longest burst that passed by itself.
 */
import { WORK_INTERVAL_SECONDS } from '../../../core/telemetry/index.ts'

export interface TrafficDeviation {
  readonly direction: 'stopped' | 'surged'
  /** Unix seconds. */
  readonly since: number
  /** Operations per second. */
  readonly rate: number
  readonly usualRate: number
  /** Set for a surge that is too young to be reported, unless it explains severe harm. */
  readonly isEarly: boolean
}

export interface Coverage {
  /** False if rows may be missing, so that there may be more traffic than was counted. */
  readonly isComplete: boolean
  /** For how long the fabric has been watched. */
  readonly watchedIntervals: number
}

interface Streak {
  readonly direction: TrafficDeviation['direction']
  readonly since: number
  intervals: number
  operations: number
  latest: number
  isEarly: boolean
  isDeviation: boolean
  isAccepted: boolean
}

const INTERVALS_MIN = 4
const EARLY_INTERVALS_MIN = 2
/** The moving average spans five minutes, or for rare work the time that 100 operations take. */
const AVERAGE_INTERVALS = 30
const AVERAGE_OPERATIONS = 100
/** Traffic has stopped if it is below this share of the usual. */
const STOPPED_SHARE = 0.1
const SURGE_FACTOR = 2.2
/** Slower traffic than this, in operations per interval, may multiply without meaning anything. */
const SURGE_USUAL_MIN = 3
/** Work that normally does not occur is judged as if it had this many operations per interval. */
const IDLE_USUAL = 0.15
/** This many operations must be missing or in excess. Chance loses as many once in e^20 times. */
const DIFFERENCE_MIN = 20
const PAUSE_MARGIN = 3
const UNCONFIRMED_MAX = 3
/** A surge that ends within this many intervals was a burst. */
export const BURST_INTERVALS_MAX = 60
/** The longest pause and burst fade by this factor per interval, which halves them in a week. */
const FADE_FACTOR = 2 ** (-WORK_INTERVAL_SECONDS / (7 * 86_400))
/**
 * Traffic is established after six hours, or after half of the time that the fabric has been
 * watched beyond its first ten minutes. Anything shorter may be a batch job, which is meant to end.
 */
const ESTABLISHED_INTERVALS = 2_160
const FIRST_INTERVALS = 60

/** Returns the saved form of traffic that has been absent for some intervals. */
export function idlePast(intervals: number): number[] {
  return [Math.min(intervals, ESTABLISHED_INTERVALS)]
}

export class TrafficDetector {
  /** The number of intervals that the average has learned. */
  #intervals: number
  /** Operations per interval. */
  #usual: number
  #longestPause: number
  #longestBurst: number
  #isEstablished = false
  #run: Streak | undefined
  /** The number of incomplete intervals in a row that have not shown the present surge. */
  #unconfirmed = 0
  /**
   * Since when the traffic has looked stopped or multiplied, in Unix seconds, or 0. Unlike a run,
   * this includes incomplete intervals and outlasts a handover, so a deploy does not move the
   * onset.
   */
  readonly #onsets: Record<Streak['direction'], number>

  readonly #isNormallyIdle: boolean

  /** @param isNormallyIdle Whether the work may stop at any time, and surge from nothing. */
  constructor(saved: readonly number[] = [], isNormallyIdle = false) {
    const [intervals = 0, usual = 0, pause = 0, burst = 0, stopped = 0, surged = 0] = saved
    this.#onsets = { stopped, surged }
    this.#isNormallyIdle = isNormallyIdle
    this.#intervals = intervals
    this.#usual = usual
    this.#longestPause = pause
    this.#longestBurst = burst
  }

  get deviation(): TrafficDeviation | undefined {
    const run = this.#run
    if (run === undefined || !(run.isDeviation || run.isEarly)) return undefined
    const { direction, latest, since } = run
    const usualRate = this.#usual / WORK_INTERVAL_SECONDS
    return {
      direction,
      since,
      rate: latest / WORK_INTERVAL_SECONDS,
      usualRate,
      isEarly: !run.isDeviation,
    }
  }

  /** Operations per interval. */
  get usual(): number {
    return this.#usual
  }

  /** Whether a burst of more than one interval has passed by itself in the last weeks. */
  get hasBursts(): boolean {
    return this.#longestBurst > 1
  }

  /** Whether the traffic is known to arrive evenly, rather than in batches. */
  get isEven(): boolean {
    return this.isSteady && !this.hasBursts
  }

  /** Whether the traffic is known to have no long pauses. */
  get isSteady(): boolean {
    return (
      this.#isEstablished &&
      (this.#longestPause < 2 || this.#longestPause * this.#usual < DIFFERENCE_MIN)
    )
  }

  /**
   * @param isServed False if most of the work was turned away. Such traffic does not become the
   *   usual one, because it is meant to end when the mistake behind it is corrected.
   */
  observe(
    at: number,
    count: number,
    { isComplete, watchedIntervals }: Coverage,
    isServed = true,
  ): void {
    const needed = Math.min(ESTABLISHED_INTERVALS, (watchedIntervals - FIRST_INTERVALS) / 2)
    this.#isEstablished = this.#intervals >= Math.max(INTERVALS_MIN, needed)
    this.#longestPause *= FADE_FACTOR
    this.#longestBurst *= FADE_FACTOR
    const direction = this.#directionOf(count)
    const onsets = this.#onsets
    onsets.stopped = direction === 'stopped' ? onsets.stopped || at : 0
    // Missing rows can hide a surge, but cannot feign one.
    if (!isComplete && direction !== 'surged') {
      if (this.#run?.direction === 'surged' && ++this.#unconfirmed > UNCONFIRMED_MAX) {
        this.#run = undefined
        onsets.surged = 0
      }
      return
    }
    this.#unconfirmed = 0
    onsets.surged = direction === 'surged' ? onsets.surged || at : 0
    if (this.#run !== undefined && this.#run.direction !== direction) this.#endRun(this.#run)
    if (direction === undefined) {
      if (isServed) this.#learn(count, 1)
      return
    }
    this.#run ??= {
      direction,
      since: onsets[direction],
      intervals: 0,
      operations: 0,
      latest: 0,
      isEarly: false,
      isDeviation: false,
      isAccepted: false,
    }
    const run = this.#run
    run.intervals++
    run.operations += count
    run.latest = count
    // An early surge must be confirmed like any other.
    if (run.intervals >= INTERVALS_MIN) run.isEarly = false
    if (run.isAccepted || !this.#isEstablished || !this.#isSignificant(run)) return
    run.isDeviation ||= run.intervals >= INTERVALS_MIN
    run.isEarly ||= direction === 'surged' && run.intervals >= EARLY_INTERVALS_MIN
  }

  /** Takes the present level as the usual one. An accepted stop is remembered as a pause. */
  accept(): void {
    const run = this.#run
    if (run === undefined) return
    run.isEarly = false
    run.isDeviation = false
    run.isAccepted = true
    if (run.latest === 0) return
    this.#usual = run.operations / run.intervals
    this.#run = undefined
  }

  save(): number[] {
    const run = this.#run
    const pause = run?.direction === 'stopped' && !run.isDeviation ? run.intervals : 0
    // A pause that is already known to be harmless must not surprise the next owner.
    const longestPause = Math.max(this.#longestPause, pause > AVERAGE_INTERVALS ? pause : 0)
    const { stopped, surged } = this.#onsets
    return [this.#intervals, this.#usual, longestPause, this.#longestBurst, stopped, surged]
  }

  #directionOf(count: number): Streak['direction'] | undefined {
    const isIdle = this.#isNormallyIdle
    const usual = isIdle ? Math.max(this.#usual, IDLE_USUAL) : this.#usual
    if (!isIdle && count <= usual * STOPPED_SHARE) return 'stopped'
    if (!this.#isEstablished || (!isIdle && usual < SURGE_USUAL_MIN)) return undefined
    // A surge that has begun continues at a lower level, so that noise does not interrupt it.
    if (this.#run?.direction === 'surged' && count >= usual * (1 + SURGE_FACTOR) * 0.5)
      return 'surged'
    return count >= usual * SURGE_FACTOR && count >= usual + 4 * Math.sqrt(usual)
      ? 'surged'
      : undefined
  }

  #isSignificant({ direction, intervals, operations }: Streak): boolean {
    const expected = this.#usual * intervals
    if (Math.abs(operations - expected) < DIFFERENCE_MIN) return false
    if (direction === 'stopped') return intervals > PAUSE_MARGIN * this.#longestPause
    return operations >= expected * SURGE_FACTOR
  }

  #endRun({ direction, intervals, isDeviation, operations }: Streak): void {
    this.#run = undefined
    if (direction === 'surged' && intervals <= BURST_INTERVALS_MAX)
      this.#longestBurst = Math.max(this.#longestBurst, intervals)
    if (isDeviation || direction === 'surged') return
    this.#longestPause = Math.max(this.#longestPause, intervals)
    // The pauses of rare work are part of its rate. Those between batches are not.
    if (this.#usual * intervals < DIFFERENCE_MIN) this.#learn(operations / intervals, intervals)
  }

  #learn(count: number, intervals: number): void {
    this.#intervals += intervals
    const span = Math.max(AVERAGE_INTERVALS, AVERAGE_OPERATIONS / Math.max(this.#usual, 0.01))
    // The first interval is usually incomplete, so the second one replaces it.
    const weight = intervals / Math.max(intervals, Math.min(this.#intervals - 1, span))
    this.#usual += (count - this.#usual) * weight
  }
}

/**
 * The history of one node's measurements. Its resolution falls with age, as in a round-robin
 * database: each period that has ended is rolled up from the periods of the next finer tier. A
 * period without work takes no room.
 */
import { groupRows, ROW_LABELS, WORK_INTERVAL_SECONDS } from '../../../core/telemetry/index.ts'
import type { WorkInterval, WorkRow } from '../../../core/wire/index.ts'
import { type Encoding, packRows, unpackRows } from './packed-rows.ts'

export interface Period {
  /** Unix seconds. */
  readonly start: number
  readonly seconds: number
  /** The rows, as `packRows` returns them. */
  readonly packed: string
}

export interface Tier {
  readonly seconds: number
  /** How many periods are kept. */
  readonly periods: number
  readonly charactersMax: number
}

/**
 * The tiers keep an hour, a day and 30 days, and at most 21 MB together. Each has a few spare
 * periods, so that "the last hour" still has the finest resolution at its start.
 */
export const TIERS: readonly [Tier, Tier, Tier] = [
  { seconds: WORK_INTERVAL_SECONDS, periods: 372, charactersMax: 8_000 },
  { seconds: 60, periods: 1_460, charactersMax: 6_000 },
  { seconds: 3_600, periods: 726, charactersMax: 12_000 },
]

/** Returns the finest resolution, in seconds, that the history has of a time this long ago. */
export function resolutionAt(ageSeconds: number): number {
  return (TIERS.find(({ periods, seconds }) => ageSeconds < (periods - 2) * seconds) ?? TIERS[2])
    .seconds
}

export class WorkHistory {
  /** The periods of each tier by their start. */
  readonly #tiers = TIERS.map((tier) => ({ ...tier, kept: new Map<number, Period>() }))
  readonly #onPeriod: (period: Period) => void
  readonly #encoding: Encoding
  #rolledMinute = 0

  /** @param onPeriod Called for each period that is added or replaced, except by `restore`. */
  constructor(onPeriod: (period: Period) => void = () => {}, encoding: Encoding = 'deflate') {
    this.#encoding = encoding
    this.#onPeriod = onPeriod
  }

  add(interval: Omit<WorkInterval, 'resources'>): void {
    const { callerEnds = [], seconds, start, statements = [] } = interval
    const rows = [...interval.rows, ...statements, ...callerEnds]
    if (rows.length > 0) {
      // The interval exists already after a quick restart, or when the clock was set back.
      const earlier = this.#tiers[0]?.kept.get(start)
      const all = earlier === undefined ? rows : merged([...unpackRows(earlier.packed), ...rows])
      this.#put(0, start, all)
    }
    const minute = Math.floor((start + seconds) / 60)
    if (minute === this.#rolledMinute) return
    this.#rolledMinute = minute
    this.#rollUp(start + seconds)
    this.forgetOld(start + seconds)
  }

  restore(period: Period): void {
    this.#tiers.find(({ seconds }) => seconds === period.seconds)?.kept.set(period.start, period)
  }

  /** Returns this history's period for the same time as another history's. */
  periodAt({ seconds, start }: Period): Period | undefined {
    return this.#tiers.find((tier) => tier.seconds === seconds)?.kept.get(start)
  }

  /** Returns another history's period with this history's work of the same time added. */
  sumWith(period: Period): Period {
    const own = this.periodAt(period)
    if (own === undefined) return period
    const { charactersMax } = TIERS.find(({ seconds }) => seconds === period.seconds) as Tier
    const rows = merged([...unpackRows(own.packed), ...unpackRows(period.packed)])
    return { ...period, packed: packRows(rows, charactersMax, this.#encoding) }
  }

  /** Adds the minute and the hour that have not ended, for a history that gets no more work. */
  rollUpAll(): void {
    this.#rollUp(Number.POSITIVE_INFINITY)
  }

  clear(): void {
    for (const { kept } of this.#tiers) kept.clear()
  }

  /** Returns all periods, the finest tier first. */
  periods(): Period[] {
    return this.#tiers.flatMap(({ kept }) => [...kept.values()])
  }

  /** The start of the oldest period, or undefined if there is none. */
  get oldest(): number | undefined {
    const all = this.periods()
    const first = all.reduce<Period | undefined>(
      (a, b) => (a === undefined || b.start + b.seconds < a.start + a.seconds ? b : a),
      undefined,
    )
    return first?.start
  }

  /**
   * Returns the fewest periods that cover a range without overlap, and of which none crosses the
   * border of a step.
   * @param step Steps begin at multiples of it. Without it, the range is a single step.
   */
  cover(since: number, until: number, step?: number): Period[] {
    const chosen: Period[] = []
    const taken = new Set<string>()
    for (const { kept, seconds } of this.#tiers.toReversed()) {
      if (step !== undefined && step % seconds !== 0) continue
      for (const period of kept.values()) {
        const { start } = period
        if (start < since || start + seconds > until) continue
        if (TIERS.some((tier) => taken.has(keyOf(tier.seconds, start)))) continue
        taken.add(keyOf(seconds, start))
        chosen.push(period)
      }
    }
    return chosen
  }

  forgetOld(now: number): void {
    for (const { kept, periods, seconds } of this.#tiers) {
      for (const start of kept.keys()) {
        // A period from the far future was recorded by a wrong clock, and would never expire.
        if (Math.abs(now - start) > periods * seconds) kept.delete(start)
      }
    }
  }

  /** Adds each missing period that has ended, which includes those that a restart interrupted. */
  #rollUp(now: number): void {
    for (const [index, { kept, seconds }] of this.#tiers.entries()) {
      const finer = this.#tiers[index - 1]?.kept.values() ?? []
      for (const [start, parts] of Map.groupBy(finer, (part) => floorTo(part.start, seconds))) {
        if (kept.has(start) || start + seconds > now) continue
        this.#put(index, start, merged(parts.flatMap(({ packed }) => unpackRows(packed))))
      }
    }
  }

  #put(tier: number, start: number, rows: readonly WorkRow[]): void {
    const { charactersMax, seconds } = TIERS[tier] as Tier
    const period = { start, seconds, packed: packRows(rows, charactersMax, this.#encoding) }
    this.restore(period)
    this.#onPeriod(period)
  }
}

export function floorTo(time: number, step: number): number {
  return Math.floor(time / step) * step
}

function keyOf(seconds: number, time: number): string {
  return `${seconds}/${floorTo(time, seconds)}`
}

function merged(rows: readonly WorkRow[]): WorkRow[] {
  return groupRows(rows, ROW_LABELS)
}

const HISTORY_SECONDS = 30 * 86_400
/** Other nodes end their intervals by their own timers, so the latest one needs time to arrive. */
const SETTLING_SECONDS = 1

/** Widens a range to whole periods of the history, and limits it to what the history can hold. */
export function alignedRange(range: { since: number; until: number }, now: number): typeof range {
  const latest = floorTo(now - SETTLING_SECONDS, WORK_INTERVAL_SECONDS)
  const first = Math.min(Math.max(range.since, now - HISTORY_SECONDS), latest - 1)
  const since = floorTo(first, resolutionAt(now - first))
  const last = Math.max(range.until, since + 1)
  const resolution = resolutionAt(now - last)
  return { since, until: Math.min(latest, Math.ceil(last / resolution) * resolution) }
}

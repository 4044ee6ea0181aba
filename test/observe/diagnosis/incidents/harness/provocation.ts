/** Checks, from the users' side alone, that a fault has really happened. */
import type { Period } from './samples.ts'

export interface Periods {
  /** The second half of the warm-up. */
  readonly before: Period
  /** The time since the fault began. */
  readonly after: Period
  /** The last ten seconds of `after`. */
  readonly lately: Period
}

export interface Effect {
  readonly happened: boolean
  /** The numbers behind the answer. */
  readonly seen: string
}

export type Provocation = (periods: Periods) => Effect

/** An effect must be this many times the usual level. */
const FACTOR = 3
const SAMPLES_MIN = 5

/** The median, usually of milliseconds, has at least tripled and reached `atLeast`. */
export function medianRose(series: string, atLeast: number): Provocation {
  return ({ before, lately }) => {
    const [usual, now] = [before(series), lately(series)]
    return {
      happened:
        Math.min(usual.count, now.count) >= SAMPLES_MIN &&
        now.median >= Math.max(atLeast, FACTOR * usual.median),
      seen: `${series}: median ${Math.round(usual.median)} → ${Math.round(now.median)}`,
    }
  }
}

/** Several operations took `ms` or longer, and at least three times as many as before. */
export function someTook(series: string, ms: number): Provocation {
  return ({ after, before }) => {
    const slowIn = (period: Period) => period(series).values.filter((value) => value >= ms).length
    return {
      happened: slowIn(after) >= FACTOR * Math.max(1, slowIn(before)),
      seen: `${series}: ${slowIn(before)} → ${slowIn(after)} took ${ms} ms or more`,
    }
  }
}

/** At least this share of the recent operations failed. */
export function failing(series: string, share: number): Provocation {
  return ({ before, lately }) => {
    const { count, failures, firstError } = lately(series)
    return {
      happened: before(series).count > 0 && failures >= Math.max(SAMPLES_MIN, share * count),
      seen: `${series}: ${failures} of ${count} failed${firstError ? ` (${firstError})` : ''}`,
    }
  }
}

/** At least so many operations have failed since the fault began. */
export function someFailed(series: string, atLeast: number): Provocation {
  return ({ after }) => {
    const { count, failures } = after(series)
    return { happened: failures >= atLeast, seen: `${series}: ${failures} of ${count} failed` }
  }
}

/** At least so many events were counted, at three times the earlier rate or more. */
export function counted(series: string, atLeast: number): Provocation {
  return ({ after, before }) => {
    const [usual, now] = [before(series), after(series)]
    return {
      happened: now.sum >= atLeast && now.sum / now.seconds >= (FACTOR * usual.sum) / usual.seconds,
      seen: `${series}: ${usual.sum} in ${Math.round(usual.seconds)} s → ${now.sum} in ${Math.round(now.seconds)} s`,
    }
  }
}

/** A series that had samples has none any more. */
export function stopped(series: string): Provocation {
  return ({ before, lately }) => ({
    happened: before(series).count >= SAMPLES_MIN && lately(series).count === 0,
    seen: `${series}: ${before(series).count} before, ${lately(series).count} lately`,
  })
}

/** A series still has successful samples. This shows that another one did not stop by accident. */
export function continues(series: string): Provocation {
  return ({ lately }) => {
    const successes = lately(series).count - lately(series).failures
    return { happened: successes >= SAMPLES_MIN, seen: `${series}: ${successes} lately` }
  }
}

export function allOf(...provocations: readonly Provocation[]): Provocation {
  return (periods) => {
    const effects = provocations.map((provocation) => provocation(periods))
    return {
      happened: effects.every(({ happened }) => happened),
      seen: effects.map(({ seen }) => seen).join('; '),
    }
  }
}

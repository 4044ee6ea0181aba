/** Recognises the steps that are only long, and are neither stuck nor slower than they were. */
import { LONG_STEP_SECONDS } from '../../../core/telemetry/index.ts'
import { WAIT_FOR_STEP } from '../../../core/wire/index.ts'
import { rateOf } from '../accounts/load.ts'
import { openIn, per } from '../accounts/sheet.ts'
import type { Degradation } from './degradation.ts'

/** Rates and shares of a few intervals are estimates, so this much of an amount counts as all. */
const NEARLY_ALL = 0.8

/** Whether some runs are in a long step, but no more join them, and the others end as usual. */
export function isInLongStep({ books, reading }: Degradation): boolean {
  if (books === undefined || reading?.labels.reason !== WAIT_FOR_STEP) return false
  const { age_ms: ageMs = 0, level = 0 } = reading.cell
  const ended = rateOf(books, undefined)
  return (
    ageMs < 1000 * LONG_STEP_SECONDS &&
    level <= 1 + openIn(books.now, (reason) => reason === WAIT_FOR_STEP) &&
    ended.now > NEARLY_ALL * ended.before
  )
}

/**
 * Whether the slow attempts take as long as the work had been watched when the first of them ended.
 * They were then there from the start, and its past could not show them.
 */
export function outlastsPast(
  { books, levels, series, symptom }: Degradation,
  pastSeconds: number,
): boolean {
  const isJob = ['message', 'run', 'step'].includes(series.kind)
  if (!isJob || symptom !== 'time' || !books || levels.beyond === undefined) return false
  const { count, ms } = books.now.own(series.operation)
  const usual = books.before.own(series.operation)
  const addedMs = per(ms, count) - per(usual.ms, usual.count)
  return pastSeconds > 0 && per(addedMs / 1000, levels.now) >= NEARLY_ALL * pastSeconds
}

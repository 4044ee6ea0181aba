/** Decides whether users lose most of a route, a function or a workflow, whatever the cause. */
import { rateOf } from '../accounts/load.ts'
import { per } from '../accounts/sheet.ts'
import { changeOf } from '../accounts/time.ts'
import type { Degradation } from './degradation.ts'
import { isRequester } from './slices.ts'

/** All other work matters to users only through these kinds. */
const USER_FACING: ReadonlySet<string> = new Set(['route', 'call', 'run'])
const OUTAGE_SHARE = 0.5
/** An outage lasts down to this share, because each return to `critical` pages again. */
const LASTING_SHARE = 0.35
/** Fewer successes than this can be missing by chance. */
const EXPECTED_MIN = 5

/** @param wasOutage What this function returned for the previous interval. */
export function losesMostWork(degradation: Degradation, wasOutage: boolean): boolean {
  const { isStanding, scope, series } = degradation
  // A caller that has always failed more than others may simply send invalid requests.
  const isHabit = isStanding && scope && isRequester(scope.label, series)
  if (isHabit || !USER_FACING.has(series.kind)) return false
  return lostShareOf(degradation) > (wasOutage ? LASTING_SHARE : OUTAGE_SHARE)
}

function lostShareOf(degradation: Degradation): number {
  const { overallShare = 0, series, symptom } = degradation
  switch (symptom) {
    case 'failures':
      return overallShare
    case 'refused':
    case 'abandoned':
      // A flood may be refused while all the usual work gets done.
      return Math.min(overallShare, missingShareOf(degradation))
    case 'age':
      return missingShareOf(degradation)
    case 'stopped':
      // Only runs have their starts counted, which tell a standstill from a lack of demand.
      return series.kind === 'run' ? missingShareOf(degradation) : 0
    default:
      return 0
  }
}

/** Returns the share of the usual successes that no longer happen. */
function missingShareOf({ books, series }: Degradation): number {
  if (books === undefined) return 0
  const { before, now } = changeOf(books, (sheet) => {
    const { count, failures } = sheet.own(undefined)
    return per(Math.max(0, count - failures), sheet.seconds)
  })
  const expected = series.kind === 'run' ? Math.min(before, rateOf(books, 'start').now) : before
  return expected * books.now.seconds < EXPECTED_MIN ? 0 : 1 - now / expected
}

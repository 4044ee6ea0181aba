/** Says what has become worse about a subject, beyond what chance would do. */
import { identityOf } from '../../../core/base/index.ts'
import { mergeCells } from '../../../core/telemetry/index.ts'
import {
  OPEN_WORK,
  REFUSED_REQUEST,
  WAIT_FOR_TIMER,
  type WorkSubject,
} from '../../../core/wire/index.ts'
import { isRunning } from './children.ts'
import type { AccountMeasure, Comparison, Lead, Work } from './comparison.ts'
import { isRefusedInstead, rateOf, refusalsIn, stagesOf } from './load.ts'
import { type Books, openIn, per, type Sheet, unitsOf } from './sheet.ts'
import { evidenceOfRise } from './significance.ts'
import { type Change, changeOf, growthOf } from './time.ts'

/** The onset is chosen among thousands of periods, so that one test needs this much evidence. */
const EVIDENCE_MIN = 12
const RATIO_MIN = 1.5
const DELAY_MS_MIN = 2
const FAILURES_GROWTH_MIN = 0.005
const OPEN_GROWTH_MIN = 2

/** Returns the effects, beginning with what harms users most. */
export function effectsOn(comparison: Comparison, subject: WorkSubject): Lead[] {
  return leadsOf(comparison, subject).filter((lead) => hasWorsened(comparison, lead))
}

/** Returns everything that could become worse about a subject, in the order of its harm. */
export function leadsOf(comparison: Comparison, work: WorkSubject): Lead[] {
  const subject = identityOf(work)
  const { kind } = subject
  const { arrival, service } = stagesOf(kind, undefined)
  const operations = kind === 'dependency' ? ['acquire', undefined] : [service, arrival]
  const of = (measure: AccountMeasure): Lead[] =>
    [...new Set(operations)].map((operation) => ({ work: { ...subject, operation }, measure }))
  const open: Lead = { work: { ...subject, operation: OPEN_WORK }, measure: 'open' }
  // Work that is slow is also open for longer, but a backlog is worse than the slowness behind it.
  const books = comparison.booksOf(subject)
  const growth = (isWanted: (reason: string | undefined) => boolean) =>
    growthOf(changeOf(books, (sheet) => openIn(sheet, isWanted)))
  const isBacklog = growth((reason) => !isRunning(reason)) > growth(isRunning)
  const delays = isBacklog && kind !== 'dependency' ? [open, ...of('time')] : [...of('time'), open]
  const refusals: Lead[] =
    kind === 'route' ? [{ work: { ...subject, operation: REFUSED_REQUEST }, measure: 'rate' }] : []
  return [...of('failures'), ...delays, ...refusals, ...of('rate'), ...of('size')]
}

export function hasWorsened(comparison: Comparison, lead: Lead): boolean {
  const { measure, work } = lead
  const books = comparison.booksOf(work)
  const [before, now] = [books.before.own(work.operation), books.now.own(work.operation)]
  const amount = amountOf(comparison, lead)
  const hasRisen = amount.now >= RATIO_MIN * amount.before
  switch (measure) {
    case 'failures': {
      const failed = (sums: typeof now) => ({ bad: sums.failures, total: unitsOf(sums) })
      const isSure = evidenceOfRise(failed(now), failed(before)) >= EVIDENCE_MIN
      return hasRisen && growthOf(amount) >= FAILURES_GROWTH_MIN && before.count > 0 && isSure
    }
    case 'time':
      return hasRisen && growthOf(amount) >= DELAY_MS_MIN && isSurelySlower(comparison, work)
    case 'rate': {
      const all = { bad: now.count, total: now.count + before.count }
      const expected = per(books.now.seconds, books.now.seconds + books.before.seconds)
      const even = { bad: 1e6 * expected, total: 1e6 }
      const evidence = Math.max(evidenceOfRise(all, even), evidenceOfRise(even, all))
      const hasMoved = amount.now >= 2 * amount.before || amount.now <= amount.before / 2
      const isComparable =
        work.operation === REFUSED_REQUEST ? isReplacing(books) : before.count > 0
      return isComparable && hasMoved && evidence >= EVIDENCE_MIN
    }
    case 'size':
      return amount.before > 0 && amount.now >= 2 * amount.before && now.count >= EVIDENCE_MIN
    default: {
      // More arrivals leave more work open, although each unit waits no longer than before.
      const arrivals = rateOf(books, stagesOf(work.kind, undefined).arrival)
      const expected = amount.before * Math.max(1, per(arrivals.now, arrivals.before))
      return books.before.lines.length > 0 && amount.now >= 2 * expected + OPEN_GROWTH_MIN
    }
  }
}

/** A few refusals do not account for many requests that are missing. */
function isReplacing(books: Books): boolean {
  const { added, missing } = refusalsIn(books)
  return added > missing / 2 && isRefusedInstead(books)
}

export function amountOf(comparison: Comparison, { measure, work }: Lead): Change {
  return changeOf(comparison.booksOf(work), (sheet) => amountIn(sheet, measure, work.operation))
}

export function amountIn(
  sheet: Sheet,
  measure: AccountMeasure,
  operation: string | undefined,
): number {
  const sums = sheet.own(operation)
  const { bytes, count, failures, ms } = sums
  switch (measure) {
    case 'time':
      return per(ms, count)
    case 'failures':
      return per(failures, unitsOf(sums))
    case 'size':
      return per(bytes, count)
    case 'rate':
      return per(count, sheet.seconds)
    default:
      return openIn(sheet, (reason) => reason !== WAIT_FOR_TIMER)
  }
}

/** A few outliers move a mean, so the operations beyond some duration must be more frequent too. */
function isSurelySlower(comparison: Comparison, work: Work): boolean {
  const [before = [], now = []] = (['before', 'now'] as const).map((time) => {
    const { total, wait } = mergeCells(comparison.rowsOf(time, work).map(({ cell }) => cell))
    return (total ?? wait)?.buckets ?? []
  })
  const beyond = (buckets: typeof now, first: number) => ({
    bad: buckets.reduce((sum, [index, count]) => sum + (index >= first ? count : 0), 0),
    total: buckets.reduce((sum, [, count]) => sum + count, 0),
  })
  return (
    before.length > 0 &&
    now.some(([first]) => evidenceOfRise(beyond(now, first), beyond(before, first)) >= EVIDENCE_MIN)
  )
}

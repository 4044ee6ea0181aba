/**
 * Accounts for the time of one unit of work, before and now:
 *
 *     time = the sum of count × duration over its children + its waits + a rest
 *
 * Children that overlap count once: they share the time for which the unit has waited for any.
 */
import { OPEN_WORK, WAIT_FOR_STEP } from '../../../core/wire/index.ts'
import { endedLineOf, type Line, lineKey } from './entries.ts'
import { type Books, linesIn, per, type Sheet } from './sheet.ts'

export interface Change {
  readonly before: number
  readonly now: number
}

export interface TimeAccount {
  /** The mean time of one unit. */
  readonly ms: Change
  /** They add up to `ms`. The one that has grown most comes first. */
  readonly terms: readonly TimeTerm[]
}

export type TimeTerm = {
  /** Its part of the time of one unit. */
  readonly ms: Change
  /** Its part of the added time. It is negative for a term that has shrunk. */
  readonly share: number
} & (
  | ChildTerm
  /** What a suspended run has waited for, or a request before its server could work on it. */
  | { readonly is: 'wait'; readonly reason: string }
  /** The wait for children beyond their own times, such as the way to them and back. */
  | { readonly is: 'transit' }
  /** Children that used to overlap, and now run one after another. */
  | { readonly is: 'sequence' }
  /** The code of the work itself, and whatever it waits for that is not measured. */
  | { readonly is: 'rest' }
)

export interface ChildTerm {
  readonly is: 'child'
  readonly line: Line
  /** How many of them one unit has, how long each takes, and how many of them fail in one unit. */
  readonly count: Change
  readonly eachMs: Change
  readonly failures: Change
  /**
   * Which factor accounts for more of the change. `retries` are more children that follow failed
   * ones. Children are `unfinished` if most of their time is that of those which have not ended.
   */
  readonly grewBy: 'count' | 'duration' | 'retries' | 'unfinished'
}

/** Returns an amount for one unit of the work, before and now. */
type Each = (amount: (sheet: Sheet) => number) => Change

/** Children count as running one after another if they overlap by less than this factor. */
const OVERLAP_MIN = 1.15
/** Fewer additional failures of a child in each unit are not taken for retries. */
export const RETRIES_MIN = 0.05

/** Returns undefined unless work has ended in both periods. */
export function accountOfTime(
  books: Books,
  operation: string | undefined,
): TimeAccount | undefined {
  const units = (sheet: Sheet) => sheet.own(operation).count
  if (units(books.before) === 0 || units(books.now) === 0) return undefined
  const each = (amount: (sheet: Sheet) => number) =>
    changeOf(books, (sheet) => per(amount(sheet), units(sheet)))
  const ms = each((sheet) => sheet.own(operation).ms)
  const spent = spentIn(books, operation, each)
  // The nested time of a run's delivery is that of the children of its steps.
  const hasSteps = spent.some(({ line }) => line.kind === 'step')
  const nested =
    hasSteps || spent.length === 0 ? NO_CHANGE : each((sheet) => sheet.own(operation).nestedMs)
  const waited = { before: nested.before || ms.before, now: nested.now || ms.now }
  const allEnded = sumOf(spent.map(({ ended }) => ended))

  // What is open may belong to units that have not ended, or to none. So it gets only the time that
  // the ended children leave, if these overlap as much as they used to. No overlap makes them
  // shorter than the longest of them.
  const overlap = fitted(waited.before, allEnded.before)
  const room = spent.some(({ isWait }) => isWait) ? waited : nested
  const longest = changeOf(books, (sheet) => longestIn(sheet, spent, units(sheet)))
  const taken = combined(allEnded, longest, (all, one) => Math.max(overlap * all, one))
  const left = combined(room, taken, (time, ended) => Math.max(0, time - ended))
  const openScale = combined(left, sumOf(spent.map(({ open }) => open)), fitted)
  const inOpen = sumOf(spent.map(({ open }) => scaled(open, openScale)))
  const scale = { before: overlap, now: fitted(waited.now - inOpen.now, allEnded.now) }

  // The parts that have not changed leave some time unclaimed. The longest child gets it first,
  // because the common scale may have made that child shorter than one of its own requests.
  const claimed = sumOf(spent.map(({ ended }) => scaled(ended, scale)))
  const unclaimed = scale.now * allEnded.now - claimed.now
  const slowest = spent.find((one) => longestIn(books.now, [one], units(books.now)) === longest.now)
  const raised = (ms: number) => per(Math.min(longest.now, scale.now * ms + unclaimed), ms)
  const parts = spent.map(({ isWait, line, ...raw }) => {
    const now = Math.max(scale.now, line === slowest?.line ? raised(raw.ended.now) : 0)
    const [ended, open] = [scaled(raw.ended, { ...scale, now }), scaled(raw.open, openScale)]
    const term = isWait ? waitTerm(line) : childTerm(books, line, each, open.now > ended.now)
    return { ...term, ms: plus(ended, open) }
  })
  const inParts = sumOf(parts.map((part) => part.ms))
  const hasUntangled = scale.before * OVERLAP_MIN < 1 && scale.now * OVERLAP_MIN >= 1
  const untangled = scale.now * allEnded.now + inOpen.now - inParts.now
  const sequence = { before: 0, now: hasUntangled ? untangled : 0 }
  const transit = combined(nested, plus(allEnded, inOpen), (time, all) => Math.max(0, time - all))
  const rest = combined(ms, plus(plus(inParts, sequence), transit), (all, known) => all - known)
  const others = [
    { is: 'sequence', ms: sequence } as const,
    { is: 'transit', ms: transit } as const,
  ].filter((term) => term.ms.before + term.ms.now > 0)
  const terms = [...parts, ...others, { is: 'rest', ms: rest } as const]
    .map((term) => ({ ...term, share: per(growthOf(term.ms), growthOf(ms)) }))
    .sort((a, b) => growthOf(b.ms) - growthOf(a.ms))
  return { ms, terms }
}

/** Returns the share of the added time that nothing has measured. */
export function restOf(terms: readonly TimeTerm[]): number {
  return terms.find(({ is }) => is === 'rest')?.share ?? 0
}

export function isDelayedByChild(books: Books, operation: string | undefined): boolean {
  const [largest] = accountOfTime(books, operation)?.terms ?? []
  return largest?.is === 'child' && largest.line.operation !== 'acquire' && largest.share >= 0.5
}

export function changeOf({ before, now }: Books, of: (sheet: Sheet) => number): Change {
  return { before: of(before), now: of(now) }
}

export function growthOf({ before, now }: Change): number {
  return now - before
}

const NO_CHANGE: Change = { before: 0, now: 0 }

function combined(a: Change, b: Change, by: (a: number, b: number) => number): Change {
  return { before: by(a.before, b.before), now: by(a.now, b.now) }
}

function plus(a: Change, b: Change): Change {
  return combined(a, b, (one, other) => one + other)
}

function sumOf(changes: readonly Change[]): Change {
  return changes.reduce(plus, NO_CHANGE)
}

/** Returns the factor by which overlapping parts fit into a time. */
function fitted(time: number, parts: number): number {
  return parts > 0 ? Math.min(1, Math.max(0, time) / parts) : 1
}

/** A part that has not changed gets none of the added time, even if it now overlaps less. */
function scaled(raw: Change, factor: Change): Change {
  const before = factor.before * raw.before
  return { before, now: Math.min(factor.now * raw.now, before + Math.max(0, growthOf(raw))) }
}

/** The time that one unit has in a child or a wait, before overlaps are taken out. */
interface Spent {
  readonly line: Line
  readonly isWait: boolean
  /** The time of the children that have ended. */
  readonly ended: Change
  /** The time of a wait, or of the children that are still open. */
  readonly open: Change
}

function spentIn(books: Books, operation: string | undefined, each: Each): Spent[] {
  const ended = linesIn(books, (line) => isPartOf(line, operation))
  // What a step has open is left to the account of that step.
  const hasOpen = hasChildren(operation) && !ended.some(({ kind }) => kind === 'step')
  const open = linesIn(
    books,
    (one) => hasOpen && one.isChild === true && one.operation === OPEN_WORK,
  )
  const openOf = Map.groupBy(open, (line) => lineKey(endedLineOf(line)))
  const lines = new Map([...ended, ...open.map(endedLineOf)].map((line) => [lineKey(line), line]))
  return [...lines].map(([key, line]) => {
    if (!line.isChild && [OPEN_WORK, operation].includes(line.operation))
      return { line, isWait: true, ended: NO_CHANGE, open: each((sheet) => waitMsOf(sheet, line)) }
    // A child that was seen open is counted again when it ends.
    const openMs = (sheet: Sheet) =>
      (openOf.get(key) ?? []).reduce((sum, one) => sum + sheet.sumsOf(one).openMs, 0)
    return {
      line,
      isWait: false,
      ended: each((sheet) => sheet.sumsOf(line).ms),
      open: each((sheet) => Math.max(0, openMs(sheet) - sheet.sumsOf(line).ms)),
    }
  })
}

/** Returns the time of the longest child of a unit. A child that few units have counts for less. */
function longestIn(sheet: Sheet, spent: readonly Spent[], units: number): number {
  const eachMs = ({ line }: Spent) =>
    per(sheet.sumsOf(line).ms, Math.max(sheet.sumsOf(line).count, units))
  return Math.max(0, ...spent.filter(({ isWait }) => !isWait).map(eachMs))
}

function isPartOf({ isChild, kind, operation: own, part }: Line, operation?: string): boolean {
  // A connection is held for its queries.
  if (operation === 'hold') return !isChild && kind === 'dependency' && own === undefined
  if (!isChild && kind === 'dependency') return own === operation && part !== undefined
  if (!hasChildren(operation)) return false
  if (own !== OPEN_WORK) return isChild === true
  return !isChild && kind === 'run' && part !== WAIT_FOR_STEP
}

/** Whether the operation runs the application's code. A send, for example, does not. */
export function hasChildren(operation: string | undefined): boolean {
  return operation === undefined || operation === 'handle' || operation === 'deliver'
}

function waitMsOf(sheet: Sheet, line: Line): number {
  const { count, ms, openMs } = sheet.sumsOf(line)
  // A request that has waited for something has also taken as long as those that have not.
  const others = sheet.sumsOf({ ...line, part: undefined })
  return openMs + Math.max(0, ms - count * per(others.ms, others.count))
}

function waitTerm({ part = 'something' }: Line) {
  return { is: 'wait', reason: part } as const
}

function childTerm(books: Books, line: Line, each: Each, isUnfinished: boolean): ChildTerm {
  const count = each((sheet) => sheet.sumsOf(line).count)
  const failures = each((sheet) => sheet.sumsOf(line).failures)
  const eachMs = changeOf(books, (sheet) => per(sheet.sumsOf(line).ms, sheet.sumsOf(line).count))
  // Factors multiply, so they are compared by their ratios. A new child has grown by its count.
  const isByCount = count.before === 0 || count.now * eachMs.before > count.before * eachMs.now
  const retries = Math.min(growthOf(count), growthOf(failures))
  const isRetried = count.before > 0 && retries >= Math.max(RETRIES_MIN, growthOf(count) / 2)
  const more = isRetried ? 'retries' : 'count'
  const ofEnded = isByCount ? more : 'duration'
  const grewBy = isUnfinished ? 'unfinished' : ofEnded
  return { is: 'child', line, count, eachMs, failures, grewBy }
}

/**
 * Accounts for the time of one unit of work, before and now:
 *
 *     time = the sum of count × duration over its children + its waits + a rest
 *
 * Children that overlap count once: they share the time for which the unit has waited for any.
 */
import { OPEN_WORK, WAIT_FOR_STEP } from '../../wire/index.ts'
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

/** Children count as running one after another if they overlap by less than this factor. */
const OVERLAP_MIN = 1.15
/** Fewer additional failures of a child in each unit are not taken for retries. */
const RETRIES_MIN = 0.05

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
  const lines = partsOf(books, operation)
  const spent = (line: Line) => each((sheet) => spentOn(sheet, line, operation))
  const isWait = (line: Line) => !line.isChild && [OPEN_WORK, operation].includes(line.operation)
  const sumOf = (some: readonly Line[]) => some.map(spent).reduce(plus, NO_CHANGE)
  const [ofChildren, ofWaits] = [
    sumOf(lines.filter((one) => !isWait(one))),
    sumOf(lines.filter(isWait)),
  ]
  // The nested time of a run's delivery is that of the children of its steps.
  const hasSteps = lines.some(({ kind }) => kind === 'step')
  const nested =
    hasSteps || lines.length === 0 ? NO_CHANGE : each((sheet) => sheet.own(operation).nestedMs)
  const waited = { before: nested.before || ms.before, now: nested.now || ms.now }
  const fitted = (time: number, all: number) => (all > 0 ? Math.min(1, time / all) : 1)
  const scale = combined(waited, ofChildren, fitted)
  // Open work also counts the waits of units that have not ended, so waits get only what is left.
  const left = combined(waited, ofChildren, (time, all) => Math.max(0, time - all))
  const waitScale = combined(left, ofWaits, fitted)
  const parts = lines.map((line) => {
    const [raw, factor] = [spent(line), isWait(line) ? waitScale : scale]
    const before = factor.before * raw.before
    // A child that has not changed gets none of the added time, even if it now overlaps less.
    const now = Math.min(factor.now * raw.now, before + Math.max(0, raw.now - raw.before))
    const term = isWait(line) ? waitTerm(line) : childTerm(books, line, each)
    return { ...term, ms: { before, now } }
  })
  const inParts = parts.map((part) => part.ms).reduce(plus, NO_CHANGE)
  const inChildren = parts.reduce((all, part) => all + (part.is === 'child' ? part.ms.now : 0), 0)
  const hasUntangled = scale.before * OVERLAP_MIN < 1 && scale.now * OVERLAP_MIN >= 1
  const sequence = { before: 0, now: hasUntangled ? scale.now * ofChildren.now - inChildren : 0 }
  const transit = combined(nested, plus(ofChildren, ofWaits), (time, all) =>
    Math.max(0, time - all),
  )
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

/** A child may only ever be open. That of a step is left to the step. */
function partsOf(books: Books, operation: string | undefined): Line[] {
  const ended = linesIn(books, (line) => isPartOf(line, operation))
  if (!hasChildren(operation) || ended.some(({ kind }) => kind === 'step')) return ended
  const open = linesIn(books, isOpenChild).map(endedLineOf)
  return [...new Map([...ended, ...open].map((line) => [lineKey(line), line])).values()]
}

function isOpenChild({ isChild, operation }: Line): boolean {
  return isChild === true && operation === OPEN_WORK
}

/** Returns the time for which a child was seen open, whether or not it has ended since. */
function openMsOf(sheet: Sheet, child: Line): number {
  return sheet.lines
    .filter(({ line }) => isOpenChild(line) && lineKey(endedLineOf(line)) === lineKey(child))
    .reduce((sum, { sums }) => sum + sums.openMs, 0)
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

function spentOn(sheet: Sheet, line: Line, operation: string | undefined): number {
  const { count, ms, openMs } = sheet.sumsOf(line)
  if (line.isChild) return Math.max(ms, openMsOf(sheet, line))
  if (line.operation !== operation) return ms + openMs
  // A request that has waited for something has also taken as long as those that have not.
  const others = sheet.sumsOf({ ...line, part: undefined })
  return Math.max(0, ms - count * per(others.ms, others.count))
}

function waitTerm({ part = 'something' }: Line) {
  return { is: 'wait', reason: part } as const
}

function childTerm(
  books: Books,
  line: Line,
  each: (amount: (sheet: Sheet) => number) => Change,
): ChildTerm {
  const count = each((sheet) => sheet.sumsOf(line).count)
  const failures = each((sheet) => sheet.sumsOf(line).failures)
  const eachMs = changeOf(books, (sheet) => per(sheet.sumsOf(line).ms, sheet.sumsOf(line).count))
  // Factors multiply, so they are compared by their ratios. A new child has grown by its count.
  const isByCount = count.before === 0 || count.now * eachMs.before > count.before * eachMs.now
  const retries = Math.min(growthOf(count), growthOf(failures))
  const isRetried = count.before > 0 && retries >= Math.max(RETRIES_MIN, growthOf(count) / 2)
  const more = isRetried ? 'retries' : 'count'
  const isUnfinished = openMsOf(books.now, line) > 2 * books.now.sumsOf(line).ms
  const ofEnded = isByCount ? more : 'duration'
  const grewBy = isUnfinished ? 'unfinished' : ofEnded
  return { is: 'child', line, count, eachMs, failures, grewBy }
}

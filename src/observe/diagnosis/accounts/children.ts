/** Accounts for failures, sizes and unfinished work by the children of that work. */
import { OPEN_WORK, WAIT_FOR_HANDLER, WAIT_FOR_STEP } from '../../../core/wire/index.ts'
import { endedLineOf, type Line, lineKey, type Sums } from './entries.ts'
import { type Books, linesIn, per, type Sheet, unitsOf } from './sheet.ts'
import { type Change, changeOf, growthOf, hasChildren } from './time.ts'

export interface ChildAccount {
  /** The amount in one unit of the work. */
  readonly amount: Change
  /**
   * The largest comes first. Their shares add up to at most 1, and the work itself has the rest.
   */
  readonly terms: readonly {
    readonly line: Line
    readonly amount: Change
    readonly share: number
  }[]
}

/** Matches the errors of work that has run out of time. */
export const TIMED_OUT = /time.?out|timed out|deadline/i

/** These reasons say that open work is being executed. Work without a reason is too. */
const RUNNING: ReadonlySet<string | undefined> = new Set([
  undefined,
  WAIT_FOR_HANDLER,
  WAIT_FOR_STEP,
])

export function isRunning(reason: string | undefined): boolean {
  return RUNNING.has(reason)
}

/** Fewer units that succeed do not show which failures of a child they can bear. */
const GOOD_UNITS_MIN = 5
/** Fewer added uses of a child, for each usual one or for each unit, may be chance. */
const ADDED_USES_MIN = 0.3

/**
 * The amount is the share of the units that fail. A child counts for the failures that it has in
 * those units, beyond the ones that it also has in the units that succeed.
 *
 * @param hasTimedOut Whether the units fail by a timeout. Work that fails for another reason gives
 *   up its other calls, which are then not to blame.
 */
export function accountOfFailures(
  books: Books,
  operation: string | undefined,
  hasTimedOut = false,
): ChildAccount {
  const givenUp = ({ abandoned = 0 }: Sums, line: Line) =>
    hasTimedOut || line.kind !== 'call' ? 0 : abandoned
  return byChildren(books, operation, 'failures', (sheet, line) =>
    fatalIn(books, sheet, operation, (one) => ({
      count: one.sumsOf(line).failures - givenUp(one.sumsOf(line), line),
      tolerated: toleratedIn(one, line, operation),
    })),
  )
}

/** Counts some events in the units that fail, beyond those that as many good units would have. */
export function fatalIn(
  books: Books,
  sheet: Sheet,
  operation: string | undefined,
  eventsIn: (sheet: Sheet) => Pick<Sums, 'count' | 'tolerated'>,
): number {
  const goodUnits = (one: Sheet) => ownOf(one, operation).count - ownOf(one, operation).failures
  const witness = goodUnits(sheet) < GOOD_UNITS_MIN ? (books.lately ?? books.before) : sheet
  const harmless = per(eventsIn(witness).tolerated, goodUnits(witness))
  const { count, tolerated } = eventsIn(sheet)
  return Math.max(0, count - tolerated - harmless * ownOf(sheet, operation).failures)
}

/** A call goes on after its caller has given up, and counts only once if it then fails too. */
function ownOf(sheet: Sheet, operation: string | undefined): Sums {
  const own = sheet.own(operation)
  const { abandoned = 0, failures } = own
  const isCall = sheet.lines.some(
    ({ line }) => line.kind === 'call' && !line.isChild && !line.operation,
  )
  return isCall ? { ...own, failures: Math.max(abandoned, failures - abandoned) } : own
}

/**
 * The callee's end of a call does not count the failures that its callers have survived. These are
 * at least the failures for which the failing units have no room. Those units also have the
 * retries.
 */
function toleratedIn(sheet: Sheet, line: Line, operation: string | undefined): number {
  const [child, own] = [sheet.sumsOf(line), ownOf(sheet, operation)]
  if (line.kind !== 'call') return child.tolerated
  const { count, failures, repeats = 0, tolerated } = child
  const room = own.failures * Math.max(1, per(count - repeats, own.count)) + repeats
  return Math.max(tolerated, failures - room)
}

/**
 * Returns how often each unit uses a child, if the work has multiplied that by itself. Retries do
 * not count. Those that are not recognised as such lead to no more successes in one unit.
 */
export function multipliedUseOf(
  books: Books,
  operation: string | undefined,
  line: Line,
): Change | undefined {
  const each = (amount: (sums: Sums) => number) =>
    changeOf(books, (sheet) => per(amount(sheet.sumsOf(line)), unitsOf(sheet.own(operation))))
  const [uses, successes] = [
    each(({ count }) => count),
    each(({ count, failures }) => count - failures),
  ]
  const firstAttempts = each(({ count, repeats = 0 }) => count - repeats)
  const usual = uses.before
  if (usual === 0 || uses.now < 2) return undefined
  // A flooded child fails often, so fewer successes than uses must be enough.
  const hasMoreSuccesses = successes.now >= usual + ADDED_USES_MIN * Math.max(1, usual)
  // Retries of a whole batch repeat its successes too, but seldom in more than three attempts.
  if (uses.now <= 3 * usual)
    return hasMoreSuccesses && firstAttempts.now >= 2 * usual ? uses : undefined
  const { failures, repeats = 0 } = books.now.sumsOf(line)
  const areRetriesKnown = repeats >= failures / 2
  const hasMoreAttempts =
    areRetriesKnown && firstAttempts.now >= (1 + ADDED_USES_MIN) * Math.max(1, usual)
  return hasMoreSuccesses || hasMoreAttempts ? uses : undefined
}

export function accountOfSize(books: Books, operation: string | undefined): ChildAccount {
  return byChildren(books, operation, 'bytes', (sheet, line) => sheet.sumsOf(line).bytes)
}

/**
 * Says where the running work is now, which also counts the work that never ends. The amount is how
 * many units are running on average. It exceeds `own` if a child goes on after its unit has ended.
 */
export function accountOfRunning(
  books: Books,
  operation: string | undefined,
): ChildAccount & { readonly own: Change } {
  const running = (sheet: Sheet, ended: Sums, isOpen: (line: Line) => boolean): number => {
    const open = sheet.lines.filter(({ line }) => line.operation === OPEN_WORK && isOpen(line))
    const openMs = open.reduce((sum, { sums }) => sum + sums.openMs, 0)
    // Work that has been seen open is counted again when it ends.
    return per(Math.max(ended.ms, openMs), 1000 * sheet.seconds)
  }
  const own = changeOf(books, (sheet) =>
    running(sheet, sheet.own(operation), ({ isChild, part }) => !isChild && RUNNING.has(part)),
  )
  const all = hasChildren(operation) ? linesIn(books, ({ isChild }) => isChild === true) : []
  const children = [...new Map(all.map(endedLineOf).map((line) => [lineKey(line), line]))].map(
    ([key, line]) => {
      const isOpen = (other: Line) => lineKey(endedLineOf(other)) === key
      return {
        line,
        amount: changeOf(books, (sheet) => running(sheet, sheet.sumsOf(line), isOpen)),
      }
    },
  )
  // Steps and subscribers have no open rows, but an open child shows that they are running.
  const most = (time: keyof Change) =>
    Math.max(own[time], ...children.map((one) => one.amount[time]))
  const amount = { before: most('before'), now: most('now') }
  const terms = children.map((child) => ({ ...child, share: per(child.amount.now, amount.now) }))
  return { amount, own, terms: bounded(terms) }
}

function byChildren(
  books: Books,
  operation: string | undefined,
  field: 'bytes' | 'failures',
  inChild: (sheet: Sheet, line: Line) => number,
): ChildAccount {
  const each = (amount: (sheet: Sheet) => number) =>
    changeOf(books, (sheet) => per(amount(sheet), unitsOf(ownOf(sheet, operation))))
  const amount = each((sheet) => ownOf(sheet, operation)[field])
  const isChild = (line: Line) => line.isChild === true && hasChildren(operation)
  const terms = linesIn(books, isChild).map((line) => {
    const part = each((sheet) => inChild(sheet, line))
    return { line, amount: part, share: per(Math.max(0, growthOf(part)), growthOf(amount)) }
  })
  return { amount, terms: bounded(terms) }
}

/** Several children can fail in one unit, or run in it at the same time. */
function bounded(terms: ChildAccount['terms']): ChildAccount['terms'] {
  const sum = terms.reduce((all, { share }) => all + share, 0)
  return terms
    .filter(({ share }) => share > 0)
    .map((term) => ({ ...term, share: term.share / Math.max(1, sum) }))
    .sort((a, b) => b.share - a.share)
}

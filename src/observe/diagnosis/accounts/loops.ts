/**
 * Finds work that never ends although it waits for nothing, because it keeps repeating a child. A
 * poll for an orphaned lock does that, and so does a reader whose cursor no longer advances.
 */
import { callerLabel } from '../../../core/base/index.ts'
import { OPEN_WORK, WAIT_FOR_RESUME } from '../../../core/wire/index.ts'
import { isRunning } from './children.ts'
import { isEdgeEnd } from './edge-ends.ts'
import { type Entry, type Line, NOTHING } from './entries.ts'
import type { Ledger } from './ledger.ts'
import { rateOf } from './load.ts'
import { type Books, linesIn, openIn, per, unitsOf } from './sheet.ts'
import { accountOfTime, changeOf, hasChildren } from './time.ts'

export interface Loop {
  /** The child that is repeated. */
  readonly line: Line
  readonly perSecond: number
  /** How many of them one unit used to need. */
  readonly usualCount: number
  /** The share of the repetitions that fail. */
  readonly failedShare: number
}

/** Each unit that may have begun lately must have had this many times its usual children. */
const REPEATS_FACTOR = 4
/** The operation of the entries of `idleSteps`. */
const IDLE = 'idle'

export function loopIn(books: Books, operation: string | undefined): Loop | undefined {
  const { before, now } = books
  const ended = rateOf(books, operation)
  const eachMs = changeOf(books, (sheet) =>
    per(sheet.own(operation).ms, sheet.own(operation).count),
  )
  // A loop that ends is in the account of time.
  const ends = ended.now >= ended.before / 2 || eachMs.now > 2 * eachMs.before
  if (!hasChildren(operation) || (ends && !pausesUntilDeadline(books))) return undefined
  const isIdle = now.lines.some(({ line }) => line.operation === IDLE)
  if (isIdle || getsNoWork(books, 'send', (reason) => !isRunning(reason))) return undefined
  // A pile that grows evenly ends at twice its mean. Steps are not counted while they run.
  const running = 2 * openIn(now, isRunning) || ended.before * now.seconds
  const begun = unitsOf(now.own(operation)) + running
  // A wait for a pool or a lock comes with each repetition, but is not its purpose.
  const isRequest = (line: Line) => ![OPEN_WORK, 'acquire'].includes(line.operation ?? '')
  const loops = linesIn(books, (line) => line.isChild === true && isRequest(line)).flatMap(
    (line) => {
      const { count, failures } = now.sumsOf(line)
      const usualCount = per(before.sumsOf(line).count, unitsOf(before.own(operation)))
      if (count < REPEATS_FACTOR * Math.max(1, usualCount) * Math.max(1, begun)) return []
      return { line, usualCount, perSecond: per(count, now.seconds), failedShare: failures / count }
    },
  )
  return loops.sort((a, b) => b.perSecond - a.perSecond)[0]
}

/**
 * A call that polls counts as ended at its deadline. The account of its time then names no child,
 * because the pauses have most of that time.
 */
function pausesUntilDeadline(books: Books): boolean {
  const isCall = books.now.lines.some(
    ({ line }) => !line.isChild && line.kind === 'call' && !isEdgeEnd(line),
  )
  const { count, failures } = books.now.own(undefined)
  if (!isCall || failures < count) return false
  return accountOfTime(books, undefined)?.terms[0]?.is === 'rest'
}

/**
 * Tells the judges of a workflow's steps that it gets no runs, which their own rows do not show.
 * @param ledger That of the workflow.
 */
export function idleSteps(ledger: Ledger): Entry[] {
  const now = ledger.latestWith(0)
  if (openIn(now, isRunning) === 0) return []
  const books = { before: ledger.whole(), now }
  if (!getsNoWork(books, 'start', (reason) => reason === 'a worker')) return []
  return linesIn(books, ({ kind }) => kind === 'step').map(({ kind, name }) => ({
    of: callerLabel({ kind, name }),
    line: { kind, name, operation: IDLE },
    sums: NOTHING,
  }))
}

/** A long job holds nothing up if its queue is paused, or is empty and gets no more sends. */
function getsNoWork(
  books: Books,
  arrival: string,
  isQueued: (reason?: string) => boolean,
): boolean {
  if (openIn(books.now, (reason) => reason === WAIT_FOR_RESUME) > 0) return true
  const sends = rateOf(books, arrival)
  return sends.now < sends.before / 2 && openIn(books.now, isQueued) === 0
}

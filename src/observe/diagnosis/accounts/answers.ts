/**
 * Accounts for time and failures by a change in the mix of answers that dependencies and functions
 * give. Only the answers to the affected work count, so the misses of another caller explain
 * nothing.
 */
import { ANSWERS, isNegativeAnswer, isShape, OTHER_SHAPE } from '../../../core/telemetry/index.ts'
import type { AnswerCounts } from '../../../core/wire/index.ts'
import { accountOfFailures, fatalIn } from './children.ts'
import type { Line, Sums } from './entries.ts'
import { type Books, linesIn, per, type Sheet, unitsOf } from './sheet.ts'
import { evidenceOfRise, type Proportion, shareOf } from './significance.ts'
import {
  accountOfTime,
  type Change,
  type ChildTerm,
  changeOf,
  growthOf,
  hasChildren,
} from './time.ts'

/** A negative answer, or a shape, that has become more frequent. */
export interface AnswerShift {
  readonly kind: string
  /** Its share of the requests that could have got it. */
  readonly frequency: Change
}

export interface AnswerTerm extends AnswerShift {
  /** The dependency or function that gives the answer. */
  readonly line: Line
  /** For a shape, the one that has lost most of its share. */
  readonly replaced?: string | undefined
  /** Its part of the added time or failures, which is at least half. */
  readonly share: number
  /** The children that it has multiplied, and the time that this adds to one unit. */
  readonly ledTo: readonly { readonly line: Line; readonly ms: number }[]
}

interface ChildShift extends AnswerShift {
  readonly line: Line
  /** How many such answers one unit gets. */
  readonly each: Change
  /** The part of their growth that comes of the mix, and not of more or fewer requests. */
  readonly added: number
}

type Answered = Pick<Sums, 'answers' | 'shapes'>

const CAUSE_SHARE_MIN = 0.5
/** The mix is tested only for work that is under suspicion, so this is the level of one test. */
const EVIDENCE_MIN = 6
/** Fewer answers of a kind do not show what the work usually does after one. */
const KNOWN_ANSWERS_MIN = 5
/** Work also has children that follow no miss, so its past gives only an upper bound. */
const CHILDREN_PER_ANSWER_MAX = 4
/** A miss is compared with the hits alone, because each miss may be followed by a write. */
const HITS: ReadonlyMap<string, string> = new Map([
  [ANSWERS.nil, ANSWERS.value],
  [ANSWERS.noRow, ANSWERS.rows],
])

/** Returns the answer that makes the work do more of something else, as a cache miss does. */
export function answerBehindTime(
  books: Books,
  operation: string | undefined,
): AnswerTerm | undefined {
  const shifts = shiftsOfChildren(books, operation)
  const account = shifts.length === 0 ? undefined : accountOfTime(books, operation)
  if (account === undefined) return undefined
  const children = account.terms.filter((term) => term.is === 'child')
  // More queries also wait longer for their pool. But a server that has itself become slow can be
  // the reason why a cache is not refilled.
  const isMultiplied = ({ grewBy, line }: ChildTerm) =>
    line.operation === 'acquire' && line.kind === 'dependency'
      ? children.some((one) => one.line.name === line.name && one.grewBy === 'count')
      : grewBy === 'count'
  const multiplied = children.filter((term) => term.share > 0 && isMultiplied(term))
  return largest(
    shifts.map(({ added, each, ...shift }) => {
      const earlier = countsIn(books.before, shift).count
      const ledTo = multiplied
        // The requests of a new loop must not explain themselves by their own answers.
        .filter(({ line }) => line.name !== shift.line.name)
        .map(({ count, line, ms }) => {
          const usual =
            earlier < KNOWN_ANSWERS_MIN ? Number.POSITIVE_INFINITY : per(count.before, each.before)
          const explained = added * Math.min(CHILDREN_PER_ANSWER_MAX, usual)
          return { line, ms: growthOf(ms) * Math.min(1, per(explained, growthOf(count))) }
        })
        .filter(({ ms }) => ms > 0)
      const ms = ledTo.reduce((sum, one) => sum + one.ms, 0)
      return { ...shift, ledTo, share: per(ms, growthOf(account.ms)) }
    }),
  )
}

/** Returns the answer that the failing units get, beyond what those that succeed get too. */
export function answerBehindFailures(
  books: Books,
  operation: string | undefined,
): AnswerTerm | undefined {
  const { amount, terms } = accountOfFailures(books, operation)
  const unexplained = terms.reduce((left, { share }) => left - share, 1)
  return largest(
    shiftsOfChildren(books, operation, fatalKinds).map(({ added, each, ...shift }) => {
      const fatal = changeOf(books, (sheet) =>
        per(
          fatalIn(books, sheet, operation, (one) => countsIn(one, shift)),
          unitsOf(sheet.own(operation)),
        ),
      )
      // Work that fails before it fills its cache misses more often, which is then an effect. So
      // the answers that a unit is known to survive do not count.
      const isSurvived = countsIn(books.before, shift).tolerated >= KNOWN_ANSWERS_MIN
      const excess = each.now - (isSurvived ? Math.max(1, each.before) : 0)
      const share = per(Math.min(added, excess, growthOf(fatal)), growthOf(amount))
      const replaced = isShape(shift.kind) && { replaced: replacedShape(books, shift.line) }
      return { ...shift, ...replaced, ledTo: [], share: Math.min(unexplained, share) }
    }),
  )
}

/** Returns the shifts that chance does not explain, the largest first. */
export function shiftsIn(
  books: Books,
  sumsIn: (sheet: Sheet) => Sums,
  kindsIn = negativeKinds,
): AnswerShift[] {
  const [earlier, answers] = [sumsIn(books.before), sumsIn(books.now)]
  return kindsIn(answers)
    .flatMap((kind) => {
      const [before, now] = [proportionOf(kind, earlier), proportionOf(kind, answers)]
      // A past without recorded kinds yields no evidence.
      if (evidenceOfRise(now, before) < EVIDENCE_MIN) return []
      return { kind, frequency: { before: shareOf(before), now: shareOf(now) } }
    })
    .sort((a, b) => growthOf(b.frequency) - growthOf(a.frequency))
}

export function negativeKinds({ answers = {} }: Answered): string[] {
  return Object.keys(answers).filter(isNegativeAnswer)
}

/** Work can also fail on an ordinary answer whose content it does not expect. */
function fatalKinds(answered: Answered): string[] {
  return [...negativeKinds(answered), ...shapesIn(answered)]
}

function shapesIn({ shapes = {} }: Answered): string[] {
  return Object.keys(shapes).filter((kind) => kind !== OTHER_SHAPE)
}

/** Returns the counts that a kind belongs to. */
function countsWith(kind: string, { answers = {}, shapes = {} }: Answered): AnswerCounts {
  return isShape(kind) ? shapes : answers
}

function replacedShape(books: Books, line: Line): string | undefined {
  const growth = (kind: string) =>
    growthOf(changeOf(books, (sheet) => shareOf(proportionOf(kind, sheet.sumsOf(line)))))
  return shapesIn(books.before.sumsOf(line)).sort((a, b) => growth(a) - growth(b))[0]
}

export function isMiss(kind: string): boolean {
  return HITS.has(kind)
}

/** Counts the answers of a kind, and all answers that could have been of that kind. */
export function proportionOf(kind: string, answered: Answered): Proportion {
  const answers = countsWith(kind, answered)
  const hit = HITS.get(kind)
  const rivals = hit === undefined ? Object.keys(answers) : [kind, hit]
  const total = rivals.reduce((sum, one) => sum + (answers[one]?.count ?? 0), 0)
  return { bad: answers[kind]?.count ?? 0, total }
}

export function shiftsOfChildren(
  books: Books,
  operation: string | undefined,
  kindsIn = negativeKinds,
): ChildShift[] {
  if (!hasChildren(operation)) return []
  return linesIn(books, ({ isChild }) => isChild === true).flatMap((line) =>
    shiftsIn(books, (sheet) => sheet.sumsOf(line), kindsIn).map((shift) => {
      const inUnit = (field: keyof Proportion) =>
        changeOf(books, (sheet) =>
          per(proportionOf(shift.kind, sheet.sumsOf(line))[field], unitsOf(sheet.own(operation))),
        )
      const [each, asked] = [inUnit('bad'), inUnit('total')]
      const ofMix = growthOf(shift.frequency) * Math.min(asked.before, asked.now)
      return { ...shift, line, each, added: Math.min(ofMix, growthOf(each)) }
    }),
  )
}

function countsIn(sheet: Sheet, { kind, line }: Pick<ChildShift, 'kind' | 'line'>) {
  const { count = 0, tolerated = 0 } = countsWith(kind, sheet.sumsOf(line))[kind] ?? {}
  return { count, tolerated }
}

function largest(terms: readonly AnswerTerm[]): AnswerTerm | undefined {
  return terms.filter(({ share }) => share >= CAUSE_SHARE_MIN).sort((a, b) => b.share - a.share)[0]
}

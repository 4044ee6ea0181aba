/** States the account of a degradation: where the time has gone, or which child has failed. */
import { FIRST_LOOK, isShape, remedyForError, shellCommand } from '../../../core/telemetry/index.ts'
import {
  isSignalWait,
  OPEN_WORK,
  rounded,
  WAIT_FOR_RESUME,
  type WorkKind,
  workflowQueue,
} from '../../../core/wire/index.ts'
import { answerBehindFailures, answerBehindTime } from '../accounts/answers.ts'
import { accountOfFailures, accountOfRunning } from '../accounts/children.ts'
import type { Line } from '../accounts/entries.ts'
import { accountOfLoad, type Holder, rateOf, stagesOf } from '../accounts/load.ts'
import type { Loop } from '../accounts/loops.ts'
import { refusedAsFailed } from '../accounts/refusals.ts'
import { type Books, openIn, per } from '../accounts/sheet.ts'
import { accountOfTime, type Change, growthOf, type TimeTerm } from '../accounts/time.ts'
import { listed, timeText } from './amounts.ts'
import { remedyForAnswer, shiftText } from './answer-wording.ts'
import {
  type Degradation,
  effectOf,
  endedWorkOf,
  hasTimedOut,
  isRouteRefusal,
  isTurnedAway,
  loopOf,
} from './degradation.ts'
import { ACCEPT, remedyForWait } from './next-steps.ts'
import { callerText, isHandler, operationsOf } from './wording.ts'

export interface AccountWords {
  /** A sentence for the summary, if one term has most of the effect. */
  readonly cause?: string | undefined
  /** A sentence that says more about the symptom, if there is no `cause`. */
  readonly note?: string
  /** A sentence for a summary that names no cause. */
  readonly ruledOut?: string | undefined
  /** Whether `remedy` says how to undo the change, so that it is the whole advice. */
  readonly undoes?: boolean
  /** Replaces the advice for the symptom. */
  readonly remedy?: string | undefined
  readonly evidence: readonly string[]
  /** The dependency or function whose changed answers `cause` reports. */
  readonly answering?: Line
  /** Set if the callee has changed, so that the code of this work is not under suspicion. */
  readonly blamesCallee?: boolean
  /** What `cause` adds to the member `work` of the problem. */
  readonly work?: { readonly is_loop: true }
}

/** Returns a child under the name by which the cause mentions it. */
type Shown = (line: Line) => Line

const LISTED_SHARE_MIN = 0.05
const TERMS_LISTED = 3
const REPEATED = `Find the loop or the list that now repeats that work. ${ACCEPT}`
const NO_WORDS: AccountWords = { evidence: [] }

export function accountWords(
  degradation: Degradation,
  { hasLosses }: { readonly hasLosses: boolean },
  shown: Shown,
): AccountWords {
  const { books, isStanding, symptom } = degradation
  if (books === undefined || isStanding || symptom === 'own_time') return NO_WORDS
  const { kind, operation } = endedWorkOf(degradation)
  const effect = effectOf(degradation)
  if (operation === 'acquire' && effect !== 'stopped' && effect !== 'surged')
    return isTurnedAway(degradation) ? NO_WORDS : holderWords(books, kind, shown)
  if (isRouteRefusal(degradation)) return refusalWords(books, shown)
  const loop = loopOf(degradation)
  if (loop !== undefined) return loopWords({ ...loop, line: shown(loop.line) })
  if (effect === 'slow') return slownessWords(books, operation, shown)
  if (effect === 'stopped') return stopWords(degradation, books, hasLosses)
  // Runs that wait for a signal are not running, so the time of those that are says nothing.
  if (isSignalWait(degradation.reading?.labels.reason ?? '')) return NO_WORDS
  if (effect !== 'failing' && effect !== 'waiting') return NO_WORDS
  const isFailing = effect === 'failing'
  const { terms } = (isFailing ? accountOfFailures : accountOfRunning)(books, operation)
  const evidence = terms
    .filter(({ share }) => share >= LISTED_SHARE_MIN)
    .slice(0, TERMS_LISTED)
    .map(({ line, share }) =>
      isFailing
        ? `${percent(share)} of the added failures come with failed ${childText(line)}`
        : `${percent(share)} of the running time is spent in ${childText(line)}`,
    )
  return { evidence, ...(isFailing && fatalAnswerWords(degradation, books, shown)) }
}

/**
 * Says that work which its callers give up is itself the one that does not finish. Otherwise the
 * reader could not tell a hang from a timeout that is too short.
 */
export function unfinishedWords(degradation: Degradation): Pick<AccountWords, 'note' | 'remedy'> {
  const { books, series, symptom } = degradation
  const isOfSymptom = symptom === 'abandoned' || symptom === 'time' || hasTimedOut(degradation)
  if (books === undefined || !isOfSymptom || !['call', 'route'].includes(series.kind)) return {}
  const { abandoned = 0, count } = books.now.own(series.operation)
  const { amount, terms } = accountOfRunning(books, series.operation)
  const rate = rateOf(books, series.operation)
  // More arrivals raise the number of running operations too.
  const usual = amount.before * Math.max(1, per(rate.now, rate.before))
  const inChildren = terms.reduce((sum, { share }) => sum + share, 0)
  if (abandoned <= LISTED_SHARE_MIN * count || amount.now < 2 * usual || inChildren >= 0.5)
    return {}
  return {
    note: `They do not finish in time: on average ${rounded(amount.now)} are running, up from ${rounded(amount.before)}, and no nested work accounts for that.`,
    remedy: `Find what they wait for, and give that wait a time limit. ${FIRST_LOOK}`,
  }
}

function holderWords(books: Books, kind: WorkKind, shown: Shown): AccountWords {
  const { cause, remedy: ofTime } = timeWords(accountOfTime(books, 'acquire')?.terms ?? [], shown)
  const { holder } = accountOfLoad(books, stagesOf(kind, 'acquire'))
  if (cause !== undefined || holder === undefined) return { cause, remedy: ofTime, evidence: [] }
  const isLock = kind === 'lock'
  const remedy = `Limit the rate of the additional work that reaches ${callerText(holder.name)}${isLock ? '' : ', or give it a separate pool'}. ${ACCEPT}`
  return {
    cause: holderText(holder, isLock),
    ...(!holdsLonger(holder) && { remedy }),
    evidence: [],
  }
}

function refusalWords(books: Books, shown: Shown): AccountWords {
  const answer = answerBehindFailures(refusedAsFailed(books), undefined)
  if (answer === undefined) return NO_WORDS
  return {
    cause: `Behind the refusals, ${shiftText(shown(answer.line).name, answer)}.`,
    remedy: `${remedyForAnswer(answer.kind)} If all is well there, check what the clients ask for.`,
    answering: answer.line,
    evidence: [],
  }
}

function loopWords({ line, perSecond, usualCount }: Loop): AccountWords {
  return {
    cause: `The running ones do not end, but repeat ${childText(line)}: ${rounded(perSecond)} a second, although each used to need ${rounded(usualCount)}.`,
    remedy:
      'Find the loop around that work, and what keeps it from ending, such as a lock that is never released or a cursor that does not advance. Give the loop a deadline.',
    work: { is_loop: true },
    evidence: [],
  }
}

function stopWords(degradation: Degradation, books: Books, hasLosses: boolean): AccountWords {
  const { kind, name, operation } = degradation.series
  if (operation !== 'send' && openIn(books.now, (reason) => reason === WAIT_FOR_RESUME) > 0) {
    const resume = shellCommand('mpreg queue resume', kind === 'run' ? workflowQueue(name) : name)
    return {
      cause: 'The queue is paused.',
      remedy: `If the pause is over, run ${resume}`,
      undoes: true,
      evidence: [],
    }
  }
  if (hasLosses || !isNeverDue(degradation, books)) return NO_WORDS
  const cause = 'Sends continue, and no waiting message has been seen, so check their delay.'
  return { cause, evidence: [] }
}

function fatalAnswerWords({ error, series }: Degradation, books: Books, shown: Shown) {
  const answer = answerBehindFailures(books, series.operation)
  return (
    answer && {
      cause: `Behind the failures, ${shiftText(shown(answer.line).name, answer)}.`,
      remedy: remedyForError(error) ?? remedyForAnswer(answer.kind),
      answering: answer.line,
      blamesCallee: isShape(answer.kind),
    }
  )
}

function slownessWords(books: Books, operation: string | undefined, shown: Shown): AccountWords {
  const terms = accountOfTime(books, operation)?.terms ?? []
  const answer = answerBehindTime(books, operation)
  if (answer === undefined) return timeWords(terms, shown)
  const more = multipliedText(answer.ledTo.map(({ line }) => shown(line)))
  return {
    cause: `Most of the added time is ${more}, because ${shiftText(shown(answer.line).name, answer)}.`,
    remedy: `${remedyForAnswer(answer.kind)} ${ACCEPT}`,
    evidence: termLines(terms),
    answering: answer.line,
  }
}

/** Names the children that an answer has multiplied. A pool counts as a part of its server. */
export function multipliedText(lines: readonly Line[]): string {
  const texts = lines.map((line) =>
    childText(line.kind === 'dependency' ? { ...line, operation: undefined } : line),
  )
  return `in more ${listed([...new Set(texts)])}`
}

function termLines(terms: readonly TimeTerm[]): string[] {
  return terms
    .filter(({ share }) => share >= LISTED_SHARE_MIN)
    .slice(0, TERMS_LISTED)
    .map((term) => `${timeText(growthOf(term.ms))} of the added time is ${termText(term)}`)
}

/** Whether a queue gets as many messages as before, but neither delivers them nor has any due. */
function isNeverDue({ reason, series }: Degradation, books: Books): boolean {
  const sent = rateOf(books, 'send')
  const isSent = sent.now > sent.before / 2 && books.now.own('send').failures === 0
  return (
    isHandler(series) && reason === undefined && isSent && books.now.own(OPEN_WORK).openMs === 0
  )
}

function timeWords(terms: readonly TimeTerm[], shown: Shown): AccountWords {
  const [largest] = terms
  if (largest === undefined || largest.share <= 0 || terms.length === 1) return NO_WORDS
  const evidence = termLines(terms)
  if (largest.share >= 0.5 && largest.is !== 'rest') {
    const term = largest.is === 'child' ? { ...largest, line: shown(largest.line) } : largest
    const cause = `Most of the added time is ${termText(term)}.`
    const ofWait = largest.is === 'wait' ? remedyForWait(largest.reason) : undefined
    const remedy = largest.is === 'child' && largest.grewBy === 'count' ? REPEATED : ofWait
    return { cause, remedy, evidence: evidence.slice(1) }
  }
  const innocent = terms.flatMap((term) =>
    term.is === 'child' && term.share < LISTED_SHARE_MIN && term.count.now > 0
      ? childText(term.line)
      : [],
  )
  const ruledOut = innocent.length === 0 ? undefined : `It is not in ${listed(innocent)}.`
  return { ruledOut, evidence }
}

/** Returns the words that follow "the added time is". */
export function termText(term: TimeTerm): string {
  switch (term.is) {
    case 'child': {
      if (term.grewBy === 'unfinished') return `in ${childText(term.line)} that have not ended`
      const each = fromText(term.eachMs, timeText)
      if (term.grewBy === 'duration') return `in ${childText(term.line)}, which take ${each}`
      const count = fromText(term.count, (amount) => String(rounded(amount)))
      const why = term.grewBy === 'retries' ? ', because failed ones are repeated' : ''
      return `in more ${childText(term.line)}: each has ${count}${why}`
    }
    case 'wait':
      return `in waiting for ${term.reason}`
    case 'transit':
      return 'on the way to its nested calls and back, or in nested work that has no measurements'
    case 'sequence':
      return 'in nested work that used to overlap, and now runs in sequence'
    case 'rest':
      return 'in its own code, or in a wait that is not measured'
  }
}

/** Whether the time of each hold has grown more than their number. */
function holdsLonger({ eachMs, perSecond }: Holder): boolean {
  return eachMs.now * perSecond.before >= eachMs.before * perSecond.now
}

export function holderText(holder: Holder, isLock: boolean): string {
  const { eachMs, name, perSecond, share } = holder
  const what = `${callerText(name)} accounts for ${percent(share)} of the time for which ${isLock ? 'it is' : 'they are'} held`
  const how = holdsLonger(holder)
    ? `${isLock ? 'it' : 'one'} for ${fromText(eachMs, timeText)}`
    : `${isLock ? 'it' : 'one'} more often: ${fromText(perSecond, (rate) => `${rounded(rate)} times a second`)}`
  return `${what.charAt(0).toUpperCase()}${what.slice(1)}, and keeps ${how}.`
}

function childText({ kind, name, operation }: Line): string {
  return operationsOf({ kind, name, operation })
}

function fromText({ before, now }: Change, text: (amount: number) => string): string {
  return before === 0 ? text(now) : `${text(now)}, up from ${text(before)}`
}

export function percent(share: number): string {
  return `${Math.round(100 * share)} %`
}

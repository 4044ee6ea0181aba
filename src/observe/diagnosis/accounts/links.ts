/** Puts each kind of account into the one shape that the document has for all of them. */
import { mergeCells } from '../../../core/telemetry/index.ts'
import {
  REFUSED_REQUEST,
  WAIT_FOR_TIMER,
  type WorkRow,
  type WorkSubject,
} from '../../../core/wire/index.ts'
import { type AnswerTerm, answerBehindFailures, answerBehindTime } from './answers.ts'
import {
  accountOfFailures,
  accountOfRunning,
  accountOfSize,
  type ChildAccount,
  TIMED_OUT,
} from './children.ts'
import { type Comparison, type Lead, type Link, shownWork, type Term } from './comparison.ts'
import { amountOf } from './effects.ts'
import { lineKey } from './entries.ts'
import { heldIn, holdersIn } from './load.ts'
import { openWaitsIn } from './open-waits.ts'
import { type Books, per } from './sheet.ts'
import { accountOfTime, type Change, growthOf } from './time.ts'

type Part = Omit<Term, 'is_cause' | 'share'>

/** A rarer exception is not mentioned for a route that has not become worse. */
const REFUSED_SHARE_MIN = 0.01

/** Returns undefined if the work has nothing to divide. No term is marked as a cause yet. */
export function linkOf(comparison: Comparison, lead: Lead): Link | undefined {
  const { measure, work } = lead
  const books = comparison.booksOf(work)
  switch (measure) {
    case 'time':
      return timeLink(books, lead)
    case 'failures': {
      const error = newError(comparison, lead, 'errors')?.example
      const link = childLink(
        lead,
        accountOfFailures(books, work.operation, TIMED_OUT.test(error ?? 'timeout')),
        answerBehindFailures(books, work.operation),
      )
      return { ...link, ...(error !== undefined && { error }) }
    }
    case 'size':
      return childLink(lead, accountOfSize(books, work.operation))
    case 'running':
      return childLink(lead, accountOfRunning(books, work.operation))
    case 'open': {
      const rows = comparison.rowsOf('now', work)
      const ages = rows.map(({ cell, labels }) =>
        labels.reason === WAIT_FOR_TIMER ? 0 : (cell.oldest_ms ?? 0),
      )
      const link = linked(lead, amountOf(comparison, lead), waitsIn(books))
      return { ...link, oldest_ms: Math.max(0, ...ages) }
    }
    case 'held': {
      const parts = holdersIn(books).map(
        ({ eachMs, held, name, perSecond }): Part => ({
          ...{ is: 'holder', name, amount: held },
          ...{ count: perSecond, each_ms: eachMs },
        }),
      )
      const all = heldIn(books)
      return linked(lead, all, withRest(all, parts))
    }
    case 'rate': {
      const all = amountOf(comparison, lead)
      const link = linked(lead, all, withRest(all, sendersOf(comparison, lead)))
      const thrown = newError(comparison, lead, 'exceptions')
      return thrown && thrown.growth >= growthOf(all) / 2
        ? { ...link, error: thrown.example }
        : link
    }
  }
}

/** Returns the account of a route's refusals, if one exception is behind half of them now. */
export function thrownRefusalsOf(comparison: Comparison, subject: WorkSubject): Link | undefined {
  const lead: Lead = { work: { ...subject, operation: REFUSED_REQUEST }, measure: 'rate' }
  const cell = mergeCells(comparison.rowsOf('now', lead.work).map((row) => row.cell))
  const [thrown] = Object.values(cell.exceptions ?? {})
  const served = comparison.booksOf(subject).now.own(undefined).count
  const least = Math.max(REFUSED_SHARE_MIN * served, (cell.losses?.refused ?? 0) / 2)
  if (thrown === undefined || thrown.count < least) return undefined
  return { ...(linkOf(comparison, lead) as Link), error: thrown.example }
}

export function timeLink(books: Books, lead: Lead): Link | undefined {
  const account = accountOfTime(books, lead.work.operation)
  if (account === undefined) return undefined
  const answer = answerBehindTime(books, lead.work.operation)
  const parts = account.terms.map((term): Part => {
    const part = { is: term.is, amount: term.ms }
    if (term.is === 'wait') return { ...part, name: term.reason }
    if (term.is !== 'child') return part
    const { count, eachMs, grewBy, line } = term
    const moved = answer?.ledTo.find((one) => lineKey(one.line) === lineKey(line))?.ms ?? 0
    const amount = { ...term.ms, now: term.ms.now - moved }
    return { ...part, amount, work: shownWork(line), count, each_ms: eachMs, grew_by: grewBy }
  })
  return linked(lead, account.ms, [...parts, ...answerParts(answer, account.ms)])
}

function answerParts(term: AnswerTerm | undefined, all: Change): Part[] {
  if (term === undefined) return []
  const { frequency, kind, ledTo, line, share } = term
  const amount = { before: 0, now: share * growthOf(all) }
  const led_to = ledTo.map((one) => shownWork(one.line))
  return [{ is: 'child', work: shownWork(line), amount, answer: { kind, frequency }, led_to }]
}

function childLink(lead: Lead, { amount, terms }: ChildAccount, answer?: AnswerTerm): Link {
  // Children can fail or run together, so each gets no more than its bounded share of the growth.
  const parts = terms.map(({ amount: own, line, share }): Part => {
    const before = Math.min(own.before, amount.before)
    const now = lead.measure === 'running' ? share * amount.now : before + share * growthOf(amount)
    return { is: 'child', work: shownWork(line), amount: { before, now } }
  })
  return linked(lead, amount, withRest(amount, [...parts, ...answerParts(answer, amount)]))
}

function waitsIn(books: Books): Part[] {
  return openWaitsIn(books).map(({ amount, reason }) => ({
    ...(reason === undefined ? { is: 'rest' } : { is: 'wait', name: reason }),
    amount,
  }))
}

function sendersOf(comparison: Comparison, { work }: Lead): Part[] {
  // The program of a handler receives the work, and so does that of a run which ends.
  if (['handle', 'deliver'].includes(work.operation ?? '')) return []
  if (work.kind === 'run' && work.operation === undefined) return []
  const senderOf = ({ labels }: WorkRow) => labels.caller ?? labels.program
  const [before, now] = [comparison.rowsOf('before', work), comparison.rowsOf('now', work)]
  const rate = (rows: WorkRow[], name: string, seconds: number) =>
    per(
      rows.reduce((sum, row) => sum + (senderOf(row) === name ? row.cell.count : 0), 0),
      seconds,
    )
  return [...new Set([...before, ...now].flatMap((row) => senderOf(row) ?? []))].map((name) => ({
    is: 'sender',
    name,
    amount: {
      before: rate(before, name, comparison.before.seconds),
      now: rate(now, name, comparison.now.seconds),
    },
  }))
}

function withRest(all: Change, parts: readonly Part[]): Part[] {
  const left = (time: keyof Change) =>
    Math.max(0, all[time] - parts.reduce((sum, { amount }) => sum + amount[time], 0))
  return [...parts, { is: 'rest', amount: { before: left('before'), now: left('now') } }]
}

function linked({ measure, work }: Lead, amount: Change, parts: readonly Part[]): Link {
  const growth = growthOf(amount)
  const least = 1e-9 * (amount.before + amount.now)
  const terms = parts
    .filter((part) => part.amount.before + part.amount.now > least)
    .map((part) => ({ ...part, share: growth && growthOf(part.amount) / growth, is_cause: false }))
    .sort((a, b) => b.share - a.share)
  return { work: shownWork(work), measure, amount, terms }
}

/** Returns an example of the error whose rate has grown most. */
function newError(
  comparison: Comparison,
  { work }: Lead,
  field: 'errors' | 'exceptions',
): { readonly example: string; readonly growth: number } | undefined {
  const errors = new Map<string, { example: string; growth: number }>()
  for (const time of ['before', 'now'] as const)
    for (const { cell } of comparison.rowsOf(time, work))
      for (const [fingerprint, { count, example }] of Object.entries(cell[field] ?? {})) {
        const rate = per(time === 'now' ? count : -count, comparison[time].seconds)
        errors.set(fingerprint, { example, growth: (errors.get(fingerprint)?.growth ?? 0) + rate })
      }
  const [first] = [...errors.values()].sort((a, b) => b.growth - a.growth)
  return first !== undefined && first.growth > 0 ? first : undefined
}

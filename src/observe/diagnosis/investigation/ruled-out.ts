/** Lists what has not changed enough to matter. */
import { type RuledOut, UNKNOWN_OUTCOME, type WorkSubject } from '../../../core/wire/index.ts'
import { shiftsOfChildren } from '../accounts/answers.ts'
import { accountOfRunning } from '../accounts/children.ts'
import { type Comparison, type Link, shownWork, workOf } from '../accounts/comparison.ts'
import { amountOf } from '../accounts/effects.ts'
import type { Line } from '../accounts/entries.ts'
import { stagesOf } from '../accounts/load.ts'
import { linesIn, per } from '../accounts/sheet.ts'
import { type Change, changeOf, growthOf, hasChildren } from '../accounts/time.ts'
import type { ProcessUse } from './rest.ts'

export type Innocent = Omit<RuledOut, 'summary'>

/** A term with less than this part of an effect is ruled out. */
const SHARE_MAX = 0.1
const CHILDREN_MAX = 6

export function innocentChildren(comparison: Comparison, chain: readonly Link[]): Innocent[] {
  const isInChain = ({ work: child }: Innocent) =>
    chain.some(({ terms, work }) =>
      [work, ...terms.flatMap((term) => (term.is_cause && term.work) || [])].some(
        (one) => one.name === child?.name && one.operation === child.operation,
      ),
    )
  // A dependency whose answers have changed is a clue, even if they do not account for the effect.
  const suspects = new Set(
    chain.flatMap(({ terms, work }) => [
      ...shiftsOfChildren(comparison.booksOf(workOf(work)), workOf(work).operation).map(
        ({ line }) => line.name,
      ),
      ...terms.flatMap(({ led_to = [] }) => led_to.map(({ name }) => name)),
    ]),
  )
  const all = chain
    .flatMap((link) => childrenOf(comparison, link))
    .filter((one) => !isInChain(one) && !suspects.has(one.work?.name ?? ''))
  const distinct = new Map(all.map((one) => [JSON.stringify(one.work), one]))
  return [...distinct.values()].slice(0, CHILDREN_MAX)
}

/** Returns the subject's own measures that are as before. */
export function steadyMeasures(comparison: Comparison, effect: Link): Innocent[] {
  const subject = workOf(effect.work)
  const { arrival, service } = stagesOf(subject.kind, effect.work.operation || undefined)
  return (['rate', 'failures', 'time'] as const).flatMap((measure) => {
    const operation = measure === 'rate' ? arrival : service
    const work = { ...subject, operation: operation === 'open' ? undefined : operation }
    const { before, now } = comparison.booksOf(work)
    const isKnown = before.own(work.operation).count > 0 && now.own(work.operation).count > 0
    const amount = amountOf(comparison, { work, measure })
    if (measure === 'failures' && hasUnknownOutcomes(comparison, work)) return []
    if (!isKnown || !isSteady(amount) || measure === effect.measure) return []
    return [{ what: measure, work: shownWork(work), measure, amount }]
  })
}

/** Whether some requests of a route may have failed unnoticed. */
export function hasUnknownOutcomes(comparison: Comparison, subject: WorkSubject): boolean {
  return comparison.booksOf(subject).now.own(undefined).answers?.[UNKNOWN_OUTCOME] !== undefined
}

export function innocentProcess({ amount, terms, work }: Link, use: ProcessUse): Innocent[] {
  const waits = terms.reduce((sum, { count }) => sum + (count?.now ?? 0), 1)
  const most = SHARE_MAX * growthOf(amount)
  const isLoopFree = waits * growthOf(use.loopDelayMs) < most
  // Other work may have ceased, so only all processor time bounds what this work has added.
  const isIdle = use.processorMs.now < most && work.kind !== 'dependency'
  return [
    ...(isLoopFree ? [{ what: 'event_loop', amount: use.loopDelayMs } as const] : []),
    ...(isIdle ? [{ what: 'processor', amount: use.processorMs } as const] : []),
  ].map((one) => ({ ...one, measure: 'time' }))
}

/** A child that has multiplied is a clue, even if it has little of the effect. */
function isSteady({ before, now }: Change): boolean {
  return now <= 1.25 * before
}

function childrenOf(comparison: Comparison, link: Link): Innocent[] {
  const { measure, terms } = link
  if (measure === 'time')
    return terms.flatMap(({ amount, count, share, work }) =>
      work !== undefined && count?.now !== 0 && share < SHARE_MAX && isSteady(amount)
        ? { what: 'child', work, measure, amount }
        : [],
    )
  const work = workOf(link.work)
  if (measure !== 'failures' || !hasChildren(work.operation)) return []
  const books = comparison.booksOf(work)
  // Work can fail by giving up on a child that has not failed yet.
  const { terms: running } = accountOfRunning(books, work.operation)
  const isHanging = ({ name }: Line) =>
    running.some(({ amount, line }) => line.name === name && amount.now > 2 * amount.before)
  // Work can also fail on an answer that counts as a success, such as a 404 or no row. So a
  // dependency is cleared only if another child accounts for the failures.
  const isAccounted = terms.some(({ is_cause }) => is_cause)
  return linesIn(books, ({ isChild, operation }) => isChild === true && operation !== 'open')
    .filter((line) => books.now.sumsOf(line).count > 0 && !isHanging(line))
    .filter((line) => isAccounted || line.kind !== 'dependency')
    .map((line) => {
      const amount = changeOf(books, (sheet) =>
        per(sheet.sumsOf(line).failures, sheet.sumsOf(line).count),
      )
      return { what: 'child', work: shownWork(line), measure, amount } as const
    })
    .filter(({ amount }) => amount.now <= amount.before)
}

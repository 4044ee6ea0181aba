/**
 * Follows an effect down to its deepest cause. The shares multiply on the way, and the chain ends
 * where no term has half of the first effect.
 */

import { callerLabel, callingWork } from '../../../core/base/index.ts'
import {
  isWaitForPool,
  jobWaitReason,
  OPEN_WORK,
  WAIT_FOR_RETRY,
  WORK_KINDS,
  type WorkSubject,
  workflowOfQueue,
  workflowQueue,
} from '../../../core/wire/index.ts'
import { isRunning } from '../accounts/children.ts'
import { childEntries, endedLineOf } from '../accounts/entries.ts'
import { accountOfLoad, isBehindRetry, isHeldMore, rateOf, stagesOf } from '../accounts/load.ts'
import { per } from '../accounts/sheet.ts'
import { accountOfTime, growthOf } from '../accounts/time.ts'
import { TIMED_OUT } from '../detectors/degradation.ts'
import { FAILURE_SECONDS } from '../detectors/harm.ts'
import { type Comparison, type Lead, type Link, type Term, workOf } from './comparison.ts'
import { amountOf, effectsOn, hasWorsened } from './effects.ts'
import { linkOf } from './links.ts'

const CAUSE_SHARE_MIN = 0.5
const LINKS_MAX = 8
const CALLERS_MAX = 30
/** A failure harms users as much as a wait of this length. */
const FAILURE_MS = 1000 * FAILURE_SECONDS

/** Where the chain goes on. */
interface Next extends Lead {
  /** The part of the term that it stands for. The default is all of it. */
  readonly share?: number
}

export function chainFrom(comparison: Comparison, first: Lead): Link[] {
  const chain: Link[] = []
  const seen = new Set<string>()
  let [lead, whole]: [Next | undefined, number] = [first, 1]
  while (lead !== undefined && chain.length < LINKS_MAX && !seen.has(keyOf(lead))) {
    seen.add(keyOf(lead))
    whole *= lead.share ?? 1
    const plain = whole >= CAUSE_SHARE_MIN ? linkOf(comparison, lead) : undefined
    if (plain === undefined) break
    const link = withCauses(plain, whole)
    chain.push(link)
    const [largest] = link.terms
    if (largest === undefined) break
    whole *= Math.min(1, largest.share)
    lead = nextLead(comparison, lead, link, largest)
  }
  return chain
}

/** Returns the chain of the most harmed work that users meet, of those that lead to this effect. */
export function chainThrough(comparison: Comparison, lead: Lead): Link[] {
  const own = chainFrom(comparison, lead)
  // Traffic changes with its senders, so its chain already leads to the callers.
  if (own.length === 0 || lead.measure === 'rate') return own
  // A chain that ends earlier than the effect's own would lose the cause.
  const leadsHere = (chain: readonly Link[]) =>
    own.every((link) => chain.some(({ work }) => isSameWork(work, link.work)))
  const chains = callersOf(comparison, lead.work).flatMap((caller) =>
    effectsOn(comparison, caller)
      .filter(({ measure }) => measure !== 'rate' && measure !== 'size')
      .map((effect) => chainFrom(comparison, effect))
      .filter(leadsHere)
      .slice(0, 1),
  )
  const isInner = ([head]: Link[]) =>
    chains.some(
      ([top, ...below]) =>
        top?.work.name !== head?.work.name &&
        below.some(({ work }) => work.kind === head?.work.kind && work.name === head.work.name),
    )
  const harm = ([head]: Link[]) => (head === undefined ? 0 : harmOf(comparison, head))
  return chains.filter((chain) => !isInner(chain)).sort((a, b) => harm(b) - harm(a))[0] ?? own
}

/** @param whole The part of the first effect that this account stands for. */
export function withCauses(link: Link, whole: number): Link {
  const isRepeated = ({ grew_by, share }: Term) => grew_by === 'count' && share >= 0.05
  const repeated = link.terms.filter(isRepeated).reduce((sum, { share }) => sum + share, 0)
  const isCause = (term: Term, at: number) =>
    isRepeated(term)
      ? whole * repeated >= CAUSE_SHARE_MIN
      : at === 0 && term.is !== 'rest' && whole * term.share >= CAUSE_SHARE_MIN
  return {
    ...link,
    terms: link.terms.map((term, at) => ({ ...term, is_cause: isCause(term, at) })),
  }
}

/** A workflow and its queue count as the same work. */
function isSameWork(a: Named, b: Named): boolean {
  const labelOf = ({ kind, name }: Named) =>
    callerLabel(kind === 'run' ? { kind: 'message', name: workflowQueue(name) } : { kind, name })
  return labelOf(a) === labelOf(b)
}

type Named = Pick<Link['work'], 'kind' | 'name'>

function nextLead(comparison: Comparison, lead: Lead, link: Link, term: Term): Next | undefined {
  const { measure, work } = lead
  if (work.operation === 'acquire' && measure !== 'rate')
    return term.is_cause ? undefined : heldLead(comparison, work)
  if (term.is === 'rest') return behindRest(comparison, lead, link)
  if (!term.is_cause) return undefined
  if (term.is === 'wait') return behindWait(comparison, work, term.name ?? '')
  if (term.is === 'holder') return behindHolder(comparison, work, term)
  if (term.is === 'sender') return behindSender(comparison, link, term)
  if (term.work === undefined || term.grew_by === 'count' || term.answer) return undefined
  const child = workOf(term.work)
  if (term.grew_by === 'retries') return { work: child, measure: 'failures' }
  if (term.grew_by === 'unfinished') return openLead(comparison, child)
  if (measure === 'running') {
    const slow: Lead = { work: child, measure: 'time' }
    return hasWorsened(comparison, slow) ? slow : openLead(comparison, child)
  }
  const next = { work: child, measure }
  return isRepresentative(comparison, lead, term, next) ? next : undefined
}

/**
 * The account of a child covers all its callers. It speaks for one caller if the child has changed
 * alike for all of them, or if that caller has most of the change.
 */
function isRepresentative(comparison: Comparison, parent: Lead, term: Term, child: Lead): boolean {
  const units = ({ work }: Lead) => comparison.booksOf(work).now.own(work.operation).count
  const growth = growthOf(amountOf(comparison, child))
  const uses = comparison.booksOf(parent.work).now.sumsOf({ ...child.work, isChild: true }).count
  const added = growthOf(term.amount) * units(parent)
  return growth > 0 && (growth * uses <= 4 * added || growth * units(child) <= 2 * added)
}

function behindRest(comparison: Comparison, { measure, work }: Lead, link: Link): Next | undefined {
  const books = comparison.booksOf(work)
  if (measure === 'open')
    return { work: endedLineOf({ ...work, operation: OPEN_WORK }), measure: 'running' }
  if (measure === 'rate') {
    const { arrival } = stagesOf(work.kind, work.operation)
    const share = per(
      Math.sign(growthOf(link.amount)) * growthOf(rateOf(books, arrival)),
      Math.abs(growthOf(link.amount)),
    )
    return { work: { ...work, operation: arrival }, measure, share: Math.min(1, share) }
  }
  // Work runs out of time where it spends that time.
  const slow: Lead = { work, measure: 'time' }
  if (measure !== 'failures' || !TIMED_OUT.test(link.error ?? 'timeout')) return undefined
  return hasWorsened(comparison, slow) ? slow : openLead(comparison, work)
}

function behindWait(comparison: Comparison, work: WorkSubject, reason: string): Next | undefined {
  const { kind, name } = work
  if (isWaitForPool(reason) || kind === 'lock') return heldLead(comparison, work)
  const queue = kind === 'run' ? ({ kind: 'message', name: workflowQueue(name) } as const) : work
  const handling = { kind: queue.kind, name: queue.name, operation: 'handle' }
  const failing: Lead = { work: handling, measure: 'failures' }
  if (isRunning(reason)) return { work: handling, measure: 'running' }
  if (reason.startsWith(WAIT_FOR_RETRY) || isBehindRetry(comparison.booksOf(work), kind, reason))
    return hasWorsened(comparison, failing) ? failing : undefined
  if (reason === 'a consumer' || reason === 'a worker') return loadLead(comparison, handling)
  const awaited = comparison.now.rows.find(
    (row) => row.kind === 'message' && jobWaitReason(row.name) === reason,
  )
  return awaited && effectsOn(comparison, asWorkflow(awaited)).find(isDelay)
}

function loadLead(comparison: Comparison, handling: Lead['work']): Next | undefined {
  const books = comparison.booksOf(handling)
  const { amount: busy } = linkOf(comparison, { work: handling, measure: 'running' }) as Link
  // Consumers that do less than before are missing, and not overloaded.
  if (busy.now <= busy.before) return undefined
  const stages = stagesOf(handling.kind, handling.operation)
  const [factor] = accountOfLoad(books, stages).factors
  if (factor === undefined)
    return busy.now >= 2 * busy.before ? { work: handling, measure: 'running' } : undefined
  const arriving = { ...handling, operation: stages.arrival }
  const leads = {
    arrivals: { work: arriving, measure: 'rate' },
    size: { work: arriving, measure: 'size' },
    attempts: { work: handling, measure: 'failures' },
    duration: { work: handling, measure: 'time' },
  } as const
  return { ...leads[factor.is], share: factor.share }
}

/** A wait for a connection has another cause unless the connections are held more than before. */
function heldLead(comparison: Comparison, { kind, name }: WorkSubject): Lead | undefined {
  const work = { kind, name, operation: 'hold' }
  return isHeldMore(comparison.booksOf({ kind, name })) ? { work, measure: 'held' } : undefined
}

/** A connection is held for longer if its queries are slow, or other work of its holder is. */
function behindHolder(comparison: Comparison, work: Lead['work'], term: Term): Next | undefined {
  const [queries] = accountOfTime(comparison.booksOf(work), 'hold')?.terms ?? []
  if (queries?.is === 'child' && queries.grewBy === 'duration' && queries.share >= CAUSE_SHARE_MIN)
    return { work: queries.line, measure: 'time', share: Math.min(1, queries.share) }
  const holder = executionOf(term.name)
  const slow = holder && ({ work: holder, measure: 'time' } as const)
  const [largest] = (slow && linkOf(comparison, slow)?.terms) ?? []
  // The holder waits for the pool too, which is an effect of its holding.
  if (largest?.work === undefined || largest.work.operation === 'acquire') return undefined
  const longer = term.each_ms === undefined ? 0 : growthOf(term.each_ms)
  return longer > 0 && growthOf(largest.amount) >= longer / 2 ? slow : undefined
}

/** A sender sends less if it runs less often, or if it fails before it sends. */
function behindSender(comparison: Comparison, link: Link, term: Term): Next | undefined {
  const work = executionOf(term.name)
  if (work === undefined) return undefined
  const relative = per(Math.abs(growthOf(term.amount)), term.amount.before)
  const rate = amountOf(comparison, { work, measure: 'rate' })
  const direction = Math.sign(growthOf(link.amount))
  if (relative > 0 && per(direction * growthOf(rate), rate.before) >= relative / 2)
    return { work, measure: 'rate' }
  const failing: Lead = { work, measure: 'failures' }
  return direction < 0 && growthOf(amountOf(comparison, failing)) >= relative / 2
    ? failing
    : undefined
}

function openLead(comparison: Comparison, { kind, name }: WorkSubject): Lead | undefined {
  const open: Lead = { work: { kind, name, operation: OPEN_WORK }, measure: 'open' }
  return hasWorsened(comparison, open) ? open : undefined
}

/** Returns the operation that runs the code of a `caller`, or undefined for a program. */
function executionOf(label = ''): Lead['work'] | undefined {
  const { kind: given, name } = callingWork(label)
  const kind = WORK_KINDS.find((one) => one === given)
  return kind && { kind, name, operation: stagesOf(kind, undefined).service }
}

/** Returns the subject itself and all work that waits for it, the nearest first. */
function callersOf(comparison: Comparison, subject: WorkSubject): WorkSubject[] {
  const parents = Map.groupBy(childEntries(comparison.now.rows), ({ line }) => callerLabel(line))
  const found = new Set([callerLabel(subject), callerLabel(asWorkflow(subject))])
  for (const label of found)
    for (const { of } of parents.get(label) ?? []) if (found.size < CALLERS_MAX) found.add(of)
  // Users meet the runs of a workflow, and not the deliveries of its queue.
  return [...found]
    .flatMap((label) => executionOf(label) ?? [])
    .filter((work) => asWorkflow(work).kind === work.kind)
}

function asWorkflow({ kind, name }: WorkSubject): WorkSubject {
  const workflow = kind === 'message' ? workflowOfQueue(name) : undefined
  return workflow === undefined ? { kind, name } : { kind: 'run', name: workflow }
}

/** Returns the milliseconds that users lose in a second. */
function harmOf(comparison: Comparison, { amount, measure, work }: Link): number {
  if (measure === 'open') return 1000 * growthOf(amount)
  const rate = amountOf(comparison, { work: workOf(work), measure: 'rate' }).now
  return rate * growthOf(amount) * (measure === 'failures' ? FAILURE_MS : 1)
}

function isDelay({ measure }: Lead): boolean {
  return measure === 'open' || measure === 'time'
}

function keyOf({ measure, work }: Lead): string {
  return `${measure} ${work.operation} ${callerLabel(work)}`
}

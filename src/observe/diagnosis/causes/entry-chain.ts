/**
 * Finds the work that users meet above an effect, so that its chain begins where they are harmed.
 */
import { callerLabel, callingWork } from '../../../core/base/index.ts'
import { type PathStep, type WorkSubject, workflowQueue } from '../../../core/wire/index.ts'
import { type Comparison, type Lead, type Link, workOf } from '../accounts/comparison.ts'
import { amountOf, effectsOn } from '../accounts/effects.ts'
import { childEntries } from '../accounts/entries.ts'
import { executionOf } from '../accounts/load.ts'
import { growthOf } from '../accounts/time.ts'
import { FAILURE_SECONDS } from '../detectors/harm.ts'
import { chainFrom } from './chain.ts'
import { asWorkflow } from './history-leads.ts'

const CALLERS_MAX = 30
/** A failure harms users as much as a wait of this length. */
const FAILURE_MS = 1000 * FAILURE_SECONDS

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
    head !== undefined &&
    chains.some(
      ([top, ...below]) =>
        (top?.work.name !== head.work.name || top.work.service !== head.work.service) &&
        below.some(({ work }) => callerLabel(work) === callerLabel(head.work)),
    )
  const harm = ([head]: Link[]) => (head === undefined ? 0 : harmOf(comparison, head))
  return chains.filter((chain) => !isInner(chain)).sort((a, b) => harm(b) - harm(a))[0] ?? own
}

/** A workflow and its queue count as the same work. */
export function isSameWork(a: PathStep, b: PathStep): boolean {
  const labelOf = (work: PathStep) =>
    callerLabel(work.kind === 'run' ? { kind: 'message', name: workflowQueue(work.name) } : work)
  return labelOf(a) === labelOf(b)
}

/** Returns the subject itself and all work that waits for it, the nearest first. */
function callersOf(comparison: Comparison, subject: WorkSubject): WorkSubject[] {
  const parents = Map.groupBy(childEntries(comparison.now.rows), ({ line }) => callerLabel(line))
  const found = new Set([callerLabel(subject), callerLabel(asWorkflow(subject))])
  // Users do not meet the address through which a route is reached.
  for (const label of found)
    for (const { of } of parents.get(label) ?? [])
      if (found.size < CALLERS_MAX && callingWork(of).kind !== 'dependency') found.add(of)
  // Users meet the runs of a workflow, and not the deliveries of its queue.
  return [...found]
    .flatMap((label) => executionOf(label) ?? [])
    .filter((work) => asWorkflow(work).kind === work.kind)
}

/** Returns the milliseconds that users lose in a second. */
function harmOf(comparison: Comparison, { amount, measure, work }: Link): number {
  if (measure === 'open') return 1000 * growthOf(amount)
  const rate = amountOf(comparison, { work: workOf(work), measure: 'rate' }).now
  return rate * growthOf(amount) * (measure === 'failures' ? FAILURE_MS : 1)
}

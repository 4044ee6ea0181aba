/**
 * Makes the chain of a problem among several services follow that problem's path. The accounts of
 * the history may not find that way by themselves: a service that has restarted has lost its past,
 * and the account of an address mixes all routes behind it.
 */
import { callerLabel, identityOf } from '../../../core/base/index.ts'
import {
  hasServices,
  type PathStep,
  type Problem,
  WORK_KINDS,
  type WorkSubject,
} from '../../../core/wire/index.ts'
import type { Comparison, Lead, Link } from '../accounts/comparison.ts'
import { effectsOn } from '../accounts/effects.ts'
import { linkOf } from '../accounts/links.ts'
import { chainFrom, withCauses } from '../causes/chain.ts'
import { chainThrough, isSameWork } from '../causes/entry-chain.ts'
import { leadOf } from './problem-lead.ts'

/** @param lead What is wrong with the problem's own work. */
export function chainOfProblem(comparison: Comparison, problem: Problem, lead: Lead): Link[] {
  const { path = [] } = problem
  const found = chainThrough(comparison, lead)
  // The chain of a change in traffic leads to its senders, against the direction of the path.
  if (found.length === 0 || lead.measure === 'rate' || !hasServices(path)) return found
  const own = chainFrom(comparison, lead)
  const isBehindOwn = (step: PathStep) =>
    comparison.now.rows.some(
      (row) => row.labels.via === lead.work.name && callerLabel(row) === callerLabel(step),
    )
  const end = path.findIndex((step) => has(own, step) || isBehindOwn(step))
  const above = linksAlong(comparison, problem, end < 0 ? path : path.slice(0, end))
  const isOnPath =
    above.every(({ work }) => has(found, work)) && has(found.slice(0, 1), above[0]?.work)
  const chain = isOnPath ? found : [...above, ...own]
  // The address through which a route is reached is no step of its own.
  return chain.filter(
    ({ work }, at) =>
      at === 0 || work.kind !== 'dependency' || chain[at + 1]?.work.kind !== 'route',
  )
}

/** Returns the work at which the path begins, if that passes several services. */
export function entryOf({ path = [] }: Problem): WorkSubject | undefined {
  return hasServices(path) ? subjectAt(path[0] as PathStep) : undefined
}

/** Returns a link for each of these steps whose work has become worse. */
export function linksAlong(
  comparison: Comparison,
  problem: Problem,
  steps: readonly PathStep[],
): Link[] {
  return steps.flatMap((step) => linkAt(comparison, problem, step) ?? [])
}

function subjectAt(step: PathStep): WorkSubject | undefined {
  const kind = WORK_KINDS.find((one) => one === step.kind)
  return kind && identityOf({ ...step, kind })
}

function has(chain: readonly Link[], step: PathStep | undefined): boolean {
  return step !== undefined && chain.some(({ work }) => isSameWork(work, step))
}

function linkAt(comparison: Comparison, problem: Problem, step: PathStep): Link | undefined {
  const subject = subjectAt(step)
  if (subject === undefined) return undefined
  const isReported = problem.consequences.some(
    ({ work }) => work !== undefined && callerLabel(work) === callerLabel(subject),
  )
  const reported = isReported ? leadOf(comparison, problem, subject) : undefined
  const lead = [reported ?? [], effectsOn(comparison, subject)]
    .flat()
    .find(({ measure }) => measure !== 'rate' && measure !== 'size')
  const link = lead && linkOf(comparison, lead)
  return link && withCauses(link, 1)
}

/** Translates between the accounts of the history and the terms in which steps.ts divides harm. */
import { callerLabel, identityOf } from '../../../core/base/index.ts'
import { type FindingPart, workAt } from '../../../core/telemetry/index.ts'
import {
  jobWaitReason,
  OPEN_WORK,
  type WorkSubject,
  workflowOfQueue,
} from '../../../core/wire/index.ts'
import { type Comparison, type Lead, type Link, type Work, workOf } from '../accounts/comparison.ts'
import { effectsOn, hasWorsened } from '../accounts/effects.ts'
import { endedLineOf } from '../accounts/entries.ts'
import { executionOf, rateOf } from '../accounts/load.ts'
import { growthOf, isDelayedByChild } from '../accounts/time.ts'
import type { Degradation, Symptom } from '../detectors/degradation.ts'

/** Returns what a detector would report about the work of an account. */
export function degradationIn(comparison: Comparison, link: Link): Degradation {
  const { amount, error, measure, terms } = link
  const series = workOf(link.work)
  const [largest] = terms
  const reason = measure === 'open' && largest?.is === 'wait' ? largest.name : undefined
  const isOpen = measure === 'open' || measure === 'running'
  return {
    series: isOpen ? { ...series, operation: OPEN_WORK } : series,
    symptom: symptomOf(link),
    ...{ since: 0, seenAt: [], scope: undefined, spared: [], affected: 0, operations: 0, error },
    contributions: terms.flatMap(({ is, name = '', share: weight }) =>
      is === 'sender' && executionOf(name) ? { labels: { caller: name }, weight } : [],
    ),
    levels: { now: amount.now, usual: amount.before },
    books: comparison.booksOf(series),
    ...(isOpen && { reading: { labels: { reason }, cell: { count: 0, level: amount.now } } }),
  }
}

function symptomOf({ amount, error, measure }: Link): Symptom {
  switch (measure) {
    case 'time':
    case 'held':
      return 'time'
    case 'failures':
      return error === undefined ? 'abandoned' : 'failures'
    case 'open':
    case 'running':
      return 'age'
    case 'rate':
      return growthOf(amount) > 0 ? 'surged' : 'stopped'
    case 'size':
      return 'bytes'
  }
}

/** Returns the accounts at the end of a step, as far as they have become worse. */
export function leadsAt(comparison: Comparison, step: FindingPart, from: Lead): Lead[] {
  const { effect: fault } = step
  // The account of open work has only its waits, and that of the running work has its children.
  if (from.measure === 'open' && step.of === 'children')
    return [{ work: endedLineOf(from.work), measure: 'running' }]
  if (fault.fault === 'awaited') {
    const awaited = comparison.now.rows.find(
      ({ kind, name }) => kind === 'message' && jobWaitReason(name) === fault.subject,
    )
    return awaited ? effectsOn(comparison, asWorkflow(awaited)).filter(isDelay) : []
  }
  const work = workAt(fault) as Work | undefined
  if (work === undefined) return []
  const worsened = (...leads: Lead[]) => leads.filter((lead) => hasWorsened(comparison, lead))
  const executed = executionOf(callerLabel(work)) ?? work
  const moved = (sign: number, one: Work) =>
    sign * growthOf(rateOf(comparison.booksOf(one), one.operation)) > 0
      ? worsened({ work: one, measure: 'rate' })
      : []
  switch (fault.fault) {
    case 'delayed':
      return delaysOf(comparison, work)
    case 'delayed-by-child':
      return isDelayedByChild(comparison.booksOf(work), work.operation)
        ? worsened({ work, measure: 'time' })
        : []
    case 'failed':
      return worsened({ work, measure: 'failures' })
    case 'grown':
      return worsened({ work, measure: 'size' })
    case 'traffic-surged':
      return moved(1, work)
    case 'traffic-stopped':
      return moved(-1, work)
    case 'output-surged':
      return moved(1, executed)
    // A sender sends less if it runs less often, or if it fails before it sends.
    case 'output-stopped':
      return [...moved(-1, executed), ...worsened({ work: executed, measure: 'failures' })]
    default:
      return []
  }
}

function delaysOf(comparison: Comparison, work: Work): Lead[] {
  if (work.operation === 'hold') return [{ work, measure: 'held' }]
  const leads: Lead[] = [
    { work, measure: 'time' },
    { work: { ...identityOf(work), operation: OPEN_WORK }, measure: 'open' },
  ]
  return leads.filter((lead) => hasWorsened(comparison, lead))
}

function isDelay({ measure }: Lead): boolean {
  return measure === 'open' || measure === 'time'
}

export function asWorkflow(subject: WorkSubject): WorkSubject {
  const { kind, name } = subject
  const workflow = kind === 'message' ? workflowOfQueue(name) : undefined
  return workflow === undefined ? identityOf(subject) : { kind: 'run', name: workflow }
}

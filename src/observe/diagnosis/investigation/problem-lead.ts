/** Reads from a problem which work it is about, what is wrong with it, and after which change. */
import { callerLabel, identityOf } from '../../../core/base/index.ts'
import {
  OPEN_WORK,
  type Problem,
  REFUSED_REQUEST,
  WORK_KINDS,
  type WorkChange,
  type WorkSubject,
} from '../../../core/wire/index.ts'
import type { AccountMeasure, Comparison, Lead } from '../accounts/comparison.ts'
import { amountOf, effectsOn } from '../accounts/effects.ts'
import { changeText } from '../detectors/wording.ts'

/** A problem may concern one node of many. The whole must show this much of it to be divided. */
const VISIBLE_RATIO_MIN = 1.2

const MEASURE_OF_CODE: Readonly<Record<string, AccountMeasure>> = {
  work_failing: 'failures',
  work_lost: 'failures',
  work_slower: 'time',
  work_stuck: 'open',
  work_waiting: 'open',
  work_stopped: 'rate',
  work_surged: 'rate',
  work_larger: 'size',
  slot_held: 'open',
}

/** Returns the work of a detector's problem, or the function or queue that a rule finds failing. */
export function subjectOf({ code, subject, work }: Problem): WorkSubject | undefined {
  const kind = WORK_KINDS.find((one) => one === work?.kind)
  if (work !== undefined && kind !== undefined) return identityOf({ ...work, kind })
  if (subject === undefined) return undefined
  if (code === 'function_failing' || code === 'function_timed_out')
    return { kind: 'call', name: subject }
  return code === 'queue_failing' ? { kind: 'message', name: subject } : undefined
}

/** @param subject That of the problem, or of one of its consequences. */
export function leadOf(
  comparison: Comparison,
  root: Problem,
  subject: WorkSubject,
): Lead | undefined {
  const problem =
    [root, ...root.consequences].find(
      ({ work }) => work !== undefined && callerLabel(work) === callerLabel(subject),
    ) ?? root
  const effects = effectsOn(comparison, subject)
  if (problem.work === undefined) return effects.find(({ measure }) => measure === 'failures')
  // Work that piles up has not stopped for a lack of demand.
  const backlog = effects.find(({ measure }) => measure === 'open')
  if (problem.code === 'work_stopped' && backlog !== undefined) return backlog
  const refusals = effects.find(({ work }) => work.operation === REFUSED_REQUEST)
  if (problem.code === 'work_lost' && refusals !== undefined) return refusals
  const named = MEASURE_OF_CODE[problem.code]
  const { operation } = problem.work
  if (named === undefined) return undefined
  const isAcquiring = operation === 'acquire' && named === 'open'
  const plain = isAcquiring ? 'time' : named
  const measure = operation === 'hold' && plain === 'time' ? 'held' : plain
  const lead = {
    work: { ...subject, operation: measure === 'open' ? OPEN_WORK : operation },
    measure,
  }
  const { before, now } = amountOf(comparison, { ...lead, measure: plain })
  const [low, high] = problem.code === 'work_stopped' ? [now, before] : [before, now]
  const hasPast = comparison.booksOf(subject).before.lines.length > 0
  return hasPast && high > VISIBLE_RATIO_MIN * low ? lead : undefined
}

/** The detectors have seen each interval, so the change that they name is not chosen again. */
export function namedIn(
  { summary }: Problem,
  changes: readonly WorkChange[],
): WorkChange | undefined {
  return changes.find((change) => summary.includes(changeText(change)))
}

/**
 * Keeps an investigation from denying what the list of problems says. An investigation compares the
 * means of two periods. The detectors also see single nodes, callers and intervals, and the rules
 * see work that never ran, so a steady mean does not refute them.
 */
import { callerLabel } from '../../../core/base/index.ts'
import { isDegradation, type Problem, REFUSED_REQUEST } from '../../../core/wire/index.ts'
import { queueOf } from '../causes/stated-faults.ts'
import { UNKNOWN_CAUSE } from '../detectors/wording.ts'
import type { Innocent } from './ruled-out.ts'
import type { Facts } from './wording.ts'

type Statement = Problem['consequences'][number]
type Named = Pick<NonNullable<Statement['work']>, 'kind' | 'name' | 'service'>

/** The codes of the findings which say that a measure has grown. */
const CODES_OF_MEASURE: Readonly<Record<string, readonly string[]>> = {
  failures: [
    'work_failing',
    'work_lost',
    'function_failing',
    'queue_failing',
    'queue_dead_letters',
  ],
  time: ['work_slower', 'work_stuck', 'function_timed_out', 'queue_unacknowledged'],
  rate: ['work_surged'],
}
const STALLS = ['event_loop_stalled', 'cpu_starved']
const OF_PROCESS = [...STALLS, 'event_loop_delayed']

/** @param present The ongoing problems, the most severe first. */
export function inAgreement(facts: Facts, present: readonly Problem[]): Facts {
  const { problem, run, subject, verdict } = facts
  const own = problem === null ? [] : statementsOf(problem)
  // Today's problems say nothing about the time of one that has ended.
  const hasEnded = problem?.until != null
  const all = hasEnded ? own : present.flatMap(statementsOf)
  const agreed = { ...facts, ruled_out: facts.ruled_out.filter((one) => !isAccused(one, own, all)) }
  if (problem && subject && STALLS.includes(problem.code) && involves(problem, subject))
    return behindStall(agreed)
  if (problem !== null && knowsMore(problem, facts)) return { ...agreed, verdict: 'finding' }
  if (verdict === 'explained' && problem !== null) {
    const summary = problem.summary.replace(` ${UNKNOWN_CAUSE}`, '')
    return { ...agreed, problem: { ...problem, summary } }
  }
  const isUnexplained = verdict === 'unchanged' || verdict === 'unknown'
  if (hasEnded || !isUnexplained || subject === null || run !== null) return agreed
  const known = present.find((one) => involves(one, subject))
  return known === undefined ? agreed : { ...agreed, verdict: 'finding', problem: known }
}

/** The accounts see a stall only as slower children and own time, which are not its cause. */
function behindStall(facts: Facts): Facts {
  return {
    ...facts,
    verdict: 'finding',
    chain: facts.chain
      .slice(0, 1)
      .map((link) => ({ ...link, terms: link.terms.map((one) => ({ ...one, is_cause: false })) })),
    // The measured delay of the event loop leaves out the wait for a processor.
    rest: null,
    not_measured: facts.not_measured.filter(({ what }) => what !== 'remote' && what !== 'time'),
  }
}

function statementsOf(problem: Problem): Statement[] {
  return [problem, ...problem.consequences]
}

function isAccused(
  { measure = 'time', what, work }: Innocent,
  own: readonly Statement[],
  all: readonly Statement[],
): boolean {
  if (what === 'event_loop' || what === 'processor')
    return own.some(({ code }) => OF_PROCESS.includes(code))
  if (work === undefined) return false
  const codes = CODES_OF_MEASURE[measure] ?? []
  return all.some((one) => codes.includes(one.code) && isAbout(one, work))
}

function isAbout({ subjects, work }: Statement, named: Named): boolean {
  if (work !== undefined) return isSame(work, named)
  const { kind, name } = named
  const queue = kind === 'step' ? undefined : queueOf({ kind, name })
  return subjects.some((one) =>
    kind === 'call'
      ? one.kind === 'function' && one.id === name
      : one.kind === 'queue' && queue !== undefined && one.id.endsWith(`/${queue}`),
  )
}

/** A workflow includes its queue and its steps. */
function involves(problem: Problem, subject: Named): boolean {
  if (isSame(problem.related_work, subject)) return true
  return statementsOf(problem).some((one) => {
    // A mere note of a rule, such as one about old failed runs, reports no change.
    if (problem.severity === 'info' && !isDegradation(one)) return false
    if (isSame(one.related_work, subject)) return true
    const isPart = subject.kind === 'run' && one.work && queueOf(one.work) === queueOf(subject)
    return isPart || isAbout(one, subject)
  })
}

function isSame(work: Named | undefined, other: Named): boolean {
  return work !== undefined && callerLabel(work) === callerLabel(other)
}

/** Whether the problem names a cause of this work's trouble that no account of work contains. */
function knowsMore(problem: Problem, { chain, subject, verdict }: Facts): boolean {
  // The accounts follow a circle only part of the way round, and see only the loops that end.
  if (problem.work?.is_circle || problem.work?.is_loop) return true
  // An investigation divides refusals by their senders, and not by the children of the route.
  const refused = chain.find(({ work }) => work.operation === REFUSED_REQUEST)
  if (refused !== undefined && explainsRefusals(problem, refused.work)) return true
  return (
    verdict === 'unexplained' &&
    subject !== null &&
    !isDegradation(problem) &&
    !isAbout(problem, subject)
  )
}

function explainsRefusals(problem: Problem, route: Named): boolean {
  const isRefusal = ({ code, work }: Statement) => code === 'work_lost' && isSame(work, route)
  return isRefusal(problem)
    ? problem.related_work?.kind === 'dependency'
    : problem.consequences.some(isRefusal)
}

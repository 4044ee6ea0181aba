/** Chooses what a reader sees first of a problem. The dashboard imports this file too. */
import type { Problem } from './management.ts'
import { hasServices } from './work-kinds.ts'

type Statement = Problem['consequences'][number]

/** These codes are different measurements of the same trouble. */
const TROUBLES: ReadonlyMap<string, string> = new Map([
  ['function_failing', 'failure'],
  ['queue_failing', 'failure'],
  ['work_failing', 'failure'],
  // The number of dead letters is news, because they remain after the repair.
  ['queue_dead_letters', 'dead letters'],
  ['runs_failed', 'dead letters'],
  ['function_timed_out', 'delay'],
  ['queue_unacknowledged', 'delay'],
  ['queue_unattended', 'delay'],
  ['work_slower', 'delay'],
  ['work_stopped', 'delay'],
  ['work_stuck', 'delay'],
  ['work_waiting', 'delay'],
  ['work_surged', 'surge'],
])

/** Returns what users lose, followed by its cause. */
export function headlineOf({ impact, summary }: Pick<Problem, 'impact' | 'summary'>): string {
  return impact ? `${impact} ${summary}` : summary
}

/**
 * Returns the path as a line of text, or no line if it has only the work that the summary names.
 */
export function pathLines({ path = [] }: Pick<Problem, 'path'>): string[] {
  const namesServices = hasServices(path)
  const steps = path.map(({ name, service }) =>
    namesServices && service ? `${service} ${name}` : name,
  )
  return steps.length < 2 ? [] : [steps.join(' → ')]
}

export function firstSentence(text: string): string {
  return text.split(/(?<=\.) (?=[A-Z\d])/, 1)[0] ?? ''
}

/**
 * Returns one consequence for each trouble of each piece of work, unless the headline has it. Each
 * keeps only its first sentence, because the others give the cause again.
 */
export function distinctConsequences(problem: Problem): Statement[] {
  const { consequences } = problem
  const told = new Set(
    [problem, ...consequences.filter((one) => isInHeadline(one, problem))].map(topicOf),
  )
  return consequences.flatMap((one) => {
    const topic = topicOf(one)
    if (told.has(topic)) return []
    told.add(topic)
    return TROUBLES.has(one.code) ? { ...one, summary: firstSentence(one.summary) } : one
  })
}

function isInHeadline({ code, summary, work }: Statement, problem: Problem): boolean {
  // Only the impact of an outage says how much of the work fails.
  const isOutage = problem.severity === 'critical' && code === 'work_failing'
  if (isOutage && problem.impact?.includes(`'${work?.name}'`)) return true
  return problem.summary.includes(firstSentence(summary))
}

/** The runs, attempts and steps of a workflow have its queue in common. */
function topicOf({ code, subjects: [first], summary, work }: Statement): string {
  const trouble = TROUBLES.get(code)
  const name =
    first?.kind === 'queue'
      ? `queue ${first.id}`
      : work && `${work.kind} ${work.name} ${work.service}`
  return trouble === undefined || name === undefined ? summary : `${trouble} ${name}`
}

/**
 * The next step of a problem for which the doctor has no lead. It does not guess, but sends the
 * operator to the evidence. A finding does not know the traces that its problem will keep, so its
 * remedy names the investigation, and the problem replaces that sentence once it has a bad trace.
 */
import type { Problem } from '../../wire/index.ts'
import { commands } from './commands.ts'

export const FIRST_LOOK = 'Start with the investigation of this problem.'
export const UNKNOWN_WHY = 'The doctor does not know why.'
export const NO_LEAD = `${UNKNOWN_WHY} ${FIRST_LOOK}`
export const UNKNOWN_ERROR = `Fix this error where it arises. ${FIRST_LOOK}`

/** Use it if there is a lead after all, or if the summary already calls the cause unknown. */
export function withoutDoubt(remedy: string): string {
  return remedy.replace(`${UNKNOWN_WHY} `, '')
}

export function withTraces(problem: Problem, traces: NonNullable<Problem['traces']>): Problem {
  const { bad, good } = traces
  if (bad === undefined || !problem.remedy.includes(FIRST_LOOK)) return { ...problem, traces }
  const command = commands.traceCompare(bad, good)
  const step = `Run ${command} to open a bad trace${good === undefined ? '' : ' beside a good one'}.`
  return { ...problem, traces, remedy: problem.remedy.replace(FIRST_LOOK, () => step) }
}

/** Actions on a problem as a whole. They change no node, and all nodes show their effect. */
import { Type } from 'typebox'
import { actionsOn } from '../../../cluster/contract/index.ts'
import { type Problem, SILENCE_MINUTES_MAX } from '../../../core/wire/index.ts'
import type { NodeProblems } from '../../diagnosis/index.ts'
import type { SharedAcknowledgements } from '../common/shared-acknowledgements.ts'
import { minutesText } from './duration-text.ts'

export interface ProblemControl {
  readonly problems: Pick<NodeProblems, 'find'>
  readonly acknowledgements: Pick<SharedAcknowledgements, 'acknowledge' | 'withdraw'>
}

const action = actionsOn<ProblemControl>('problem')

export const problemActions = [
  action({
    name: 'acknowledge',
    title: 'Acknowledge',
    description:
      'Mark a problem as known. Its alerts send no notifications until it is resolved or gets worse',
    done: 'acknowledged',
    permission: 'acknowledge',
    isShared: true,
    offeredWhen: { member: 'acknowledged', values: [false] },
    undoneBy: 'unacknowledge',
    input: {
      minutes: Type.Optional(
        Type.Integer({
          minimum: 1,
          maximum: SILENCE_MINUTES_MAX,
          description:
            'Time after which the problem counts as new again. Default: acknowledged for as long as it lasts',
        }),
      ),
    },
    preview({ problems }, { input: { minutes }, name }) {
      presentProblem(problems.find(name), name)
      const end = minutes === undefined ? 'until it is over' : `for ${minutesText(minutes)}`
      return `Others see that you know of it, and its alerts notify nobody, ${end}`
    },
    run({ acknowledgements, problems }, { actor, address, at, input: { minutes }, name, reason }) {
      const before = presentProblem(problems.find(name), name)
      const by = {
        actor,
        address,
        ...(reason !== null && { note: reason }),
        ...(minutes !== undefined && { until: at + minutes * 60 }),
      }
      const { acknowledged, subjects, summary } = presentProblem(
        acknowledgements.acknowledge(name, by),
        name,
      )
      const end = minutes === undefined ? '' : ` It counts as new again in ${minutesText(minutes)}`
      if (acknowledged === before.acknowledged)
        return { status: 'unchanged', summary: `${acknowledged?.by} has acknowledged it before` }
      return { summary: `Acknowledged: ${summary}${end}`, subjects, details: { acknowledged } }
    },
  }),
  action({
    name: 'unacknowledge',
    title: 'Withdraw',
    description: 'Remove an acknowledgement, so that the problem and its alerts count as new again',
    done: 'counted as new again',
    permission: 'acknowledge',
    isShared: true,
    offeredWhen: { member: 'acknowledged', values: [true] },
    undoneBy: 'acknowledge',
    preview({ problems }, { name }) {
      const { acknowledged } = presentProblem(problems.find(name), name)
      return acknowledged === null ? UNACKNOWLEDGED : 'It counts as new again, and so do its alerts'
    },
    run({ acknowledgements, problems }, { at, name }) {
      const { acknowledged } = presentProblem(problems.find(name), name)
      if (acknowledged === null) return { status: 'unchanged', summary: UNACKNOWLEDGED }
      const { subjects, summary } = presentProblem(acknowledgements.withdraw(name), name)
      const { note: reason, until } = acknowledged
      const input = {
        ...(until !== undefined && { minutes: Math.max(1, Math.ceil((until - at) / 60)) }),
        ...(reason !== undefined && { reason }),
      }
      const undo = { action: 'acknowledge', input }
      return { summary: `Acknowledgement withdrawn: ${summary}`, subjects, undo }
    },
  }),
]

const UNACKNOWLEDGED = 'It has not been acknowledged'

/** @throws {Error} If the problem is unknown or has ended. */
function presentProblem(problem: Problem | undefined, id: string): Problem {
  if (problem === undefined)
    throw new Error(`there is no problem ${JSON.stringify(id)}, and was none in the last 30 days`)
  if (problem.until !== null) throw new Error(`problem ${JSON.stringify(id)} is over`)
  return problem
}

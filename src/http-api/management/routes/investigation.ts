/** `/investigation` says why a problem, some work or one run is slow, failing or stuck. */
import { managementAnswers, WORK_KINDS } from '../../../wire/index.ts'
import { RequestRefusal } from '../../errors.ts'
import { queryText } from '../../route.ts'
import type { InvestigationQuestion } from '../investigation-views.ts'
import {
  type ManagementContext,
  type ManagementRequest,
  type ManagementRoute,
  queryNumber,
  queryWords,
} from '../route.ts'
import { askerOf } from './node-log.ts'

const KEPT_SECONDS = 30 * 86_400

export function investigationRoutes(
  { views }: ManagementContext,
  now: () => number,
): ManagementRoute[] {
  return [
    {
      method: 'GET',
      path: '/investigation',
      description:
        'The effect, the chain of causes, the change, a bad and a good case, what is ruled out and what is not measured; by default of the first problem',
      permission: 'read',
      query: {
        problem: 'The id of a problem',
        name: 'A route, function, queue, workflow or dependency. Without a kind, also the id of a problem or a run',
        kind: `The kind of that work, if its name is ambiguous: ${WORK_KINDS.join(', ')}`,
        id: 'One run of that workflow, or one job of that queue',
        since: 'When that work changed, in Unix seconds; by default the node finds that time',
      },
      answer: managementAnswers['/investigation'],
      reply(request) {
        const { actor } = request
        const changes = actor?.permissions.includes('read_changes') === true
        return views.investigations.investigate(questionOf(request, now()), {
          changes,
          payloads: actor?.permissions.includes('operate') === true,
          profiles: changes && askerOf(actor) !== 'anybody',
        })
      },
    },
  ]
}

/** @throws {RequestRefusal} With status 400 if the parameters do not fit together. */
function questionOf(request: ManagementRequest, now: number): InvestigationQuestion {
  const [problem, name, id] = ['problem', 'name', 'id'].map((one) => queryText(request, one))
  const [kind] = queryWords(request, 'kind', WORK_KINDS)
  const since = queryNumber(request, 'since')
  if (problem !== undefined && name !== undefined)
    throw new RequestRefusal(400, 'give either a problem or a name, and not both')
  if (name === undefined && (kind ?? id ?? since) !== undefined)
    throw new RequestRefusal(400, 'kind, id and since need the name of some work')
  if (since !== undefined && id !== undefined)
    throw new RequestRefusal(400, 'a run is compared with the usual runs, so it takes no since')
  if (since !== undefined && (since > now || since < now - KEPT_SECONDS))
    throw new RequestRefusal(400, `since is ${since}: give Unix seconds within the last 30 days`)
  return { problem, name, kind, id, since }
}

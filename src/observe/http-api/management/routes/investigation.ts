/**
 * `/investigation` says why a problem, some work or one run is slow, failing or stuck. `/release`
 * says whether a release has made anything worse. `/work/open` lists the unfinished work.
 */
import {
  managementAnswers,
  RELEASE_CHECK_DEFAULTS,
  type ReleaseQuestion,
  WORK_KINDS,
} from '../../../../core/wire/index.ts'
import { RequestRefusal } from '../../errors.ts'
import { queryText } from '../../route.ts'
import type { InvestigationQuestion, ReaderRights } from '../investigation-views.ts'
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
        service: 'The service of that route, if several services have it',
        id: 'One run of that workflow, or one job of that queue',
        since: 'When that work changed, in Unix seconds; by default the node finds that time',
      },
      answer: managementAnswers['/investigation'],
      reply: (request) =>
        views.investigations.investigate(questionOf(request, now()), rightsOf(request)),
    },
    {
      method: 'GET',
      path: '/work/open',
      description:
        "The unfinished work of this node's cluster, the oldest first, with what it waits for and who holds that",
      permission: 'read',
      query: {
        kind: `Only work of this kind: ${WORK_KINDS.join(', ')}`,
        name: 'Only work with this name',
        node: 'Only work on the node with this name',
      },
      answer: managementAnswers['/work/open'],
      reply: (request) =>
        views.investigations.openWork({
          kind: queryWords(request, 'kind', WORK_KINDS)[0],
          name: queryText(request, 'name'),
          node: queryText(request, 'node'),
        }),
    },
    {
      method: 'GET',
      path: '/release',
      description:
        'Whether a release of the application is good or bad in comparison with the previous one, or what that verdict still needs',
      permission: 'read',
      query: {
        name: 'The name of the release',
        service: 'Only the release of this service, if several use that name',
        warm_up: `For how many seconds a new process may be slow; by default ${RELEASE_CHECK_DEFAULTS.warmUpSeconds}`,
        operations: `How many operations a good release must have handled; by default ${RELEASE_CHECK_DEFAULTS.operationsMin}`,
      },
      answer: managementAnswers['/release'],
      reply: (request) =>
        views.investigations.checkRelease(releaseQuestionOf(request), rightsOf(request)),
    },
  ]
}

function rightsOf({ actor }: ManagementRequest): ReaderRights {
  const changes = actor?.permissions.includes('read_changes') === true
  return {
    changes,
    payloads: actor?.permissions.includes('operate') === true,
    profiles: changes && askerOf(actor) !== 'anybody',
  }
}

/** @throws {RequestRefusal} With status 400 if the name is missing or a number is negative. */
function releaseQuestionOf(request: ManagementRequest): ReleaseQuestion {
  const release = queryText(request, 'name')
  const warmUpSeconds = queryNumber(request, 'warm_up') ?? RELEASE_CHECK_DEFAULTS.warmUpSeconds
  const operationsMin = queryNumber(request, 'operations') ?? RELEASE_CHECK_DEFAULTS.operationsMin
  if (!release) throw new RequestRefusal(400, 'give the name of the release')
  return { release, service: queryText(request, 'service'), warmUpSeconds, operationsMin }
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
  return { problem, name, kind, service: queryText(request, 'service'), id, since }
}

/**
 * `/queues/…/jobs` finds and describes the jobs of a queue. Every reader may use these routes, but
 * only operators get payloads and results.
 */

import { managementAnswers } from '../../../../core/wire/index.ts'
import { eventName, JOB_STATES, type JobPage, type JobQuery } from '../../../../jobs/wire/index.ts'
import { RequestRefusal } from '../../errors.ts'
import { pathParameter, queryText } from '../../route.ts'
import { askedPage, PAGE_QUERY, pageAfter } from '../pages.ts'
import {
  type ManagementContext,
  type ManagementRequest,
  type ManagementRoute,
  queryNumber,
  queryWords,
} from '../route.ts'
import { askedTags, TAGS_QUERY } from './tags-query.ts'

const PROGRESS_REMEDY = 'For progress alone, the setting mgmt_show_progress is enough.'
const LIMIT_MAX = 500
const LIST_QUERY = {
  state: `Only jobs in this state: ${JOB_STATES.join(', ')}`,
  id: 'Only the job with this id',
  key: 'Only jobs with this order key, fair key or replace key',
  error: 'Only jobs that ended with an error that contains this text, in any case',
  last: 'Only jobs that were submitted within this many seconds',
  from: 'Only jobs that were submitted at this time or later, in Unix seconds; an alternative to last',
  to: 'Only jobs that were submitted at this time or earlier, in Unix seconds',
  ...TAGS_QUERY,
  ...PAGE_QUERY,
}

export function jobRoutes(
  { changesEnabled, views }: ManagementContext,
  now: () => number,
): ManagementRoute[] {
  const queueOf = (request: ManagementRequest) => ({
    cluster: pathParameter(request, 'cluster'),
    name: pathParameter(request, 'name'),
  })

  function withheldFrom({ actor }: ManagementRequest, what: string): string | null {
    if (actor?.permissions.includes('operate') === true) return null
    return changesEnabled
      ? `${what} are shown only to operators. Use a token with the role operator or admin.`
      : `${what} are shown only to operators, and only by a node that has the setting mgmt_enabled.`
  }

  async function page(request: ManagementRequest, list: (query: JobQuery) => Promise<JobPage>) {
    const { after, limit } = askedPage(request, LIMIT_MAX)
    const { cursor, ...found } = await list({
      ...filtersOf(request, now()),
      limit,
      cursor: after || undefined,
    })
    return { ...found, page: { limit, next_cursor: pageAfter(limit, 0, cursor).next_cursor } }
  }

  return [
    {
      method: 'GET',
      path: '/queues/{cluster}/{name}/jobs',
      description: 'The jobs of a queue without their payloads and results, the newest first',
      permission: 'read',
      query: LIST_QUERY,
      answer: managementAnswers['/queues/{cluster}/{name}/jobs'],
      reply: (request) =>
        page(request, (query) =>
          views.jobs.list(queueOf(request), query, withheldFrom(request, 'Whole errors') === null),
        ),
    },
    {
      method: 'GET',
      path: '/jobs',
      description: "The runs and jobs of all queues of the node's cluster, the newest first",
      permission: 'read',
      query: LIST_QUERY,
      answer: managementAnswers['/jobs'],
      reply: (request) =>
        page(request, (query) =>
          views.jobs.search(query, withheldFrom(request, 'Whole errors') === null),
        ),
    },
    {
      method: 'GET',
      path: '/queues/{cluster}/{name}/jobs/{id}',
      description:
        'A job with its attempts, parents and children. Operators also get its payload, result, progress and whole errors',
      permission: 'read',
      answer: managementAnswers['/queues/{cluster}/{name}/jobs/{id}'],
      async reply(request) {
        const id = pathParameter(request, 'id')
        const withProgress = request.actor?.permissions.includes('read_progress') === true
        const parts = `Payloads, results${withProgress ? '' : ', progress'} and whole errors`
        const reason = withheldFrom(request, parts)
        const remedy = changesEnabled || withProgress ? '' : ` ${PROGRESS_REMEDY}`
        const withheld = reason && reason + remedy
        return { job: await views.jobs.detail(queueOf(request), id, withheld, { withProgress }) }
      },
    },
    {
      method: 'GET',
      path: '/queues/{cluster}/{name}/jobs/{id}/output',
      description: 'A page of the output of a job. Only operators get it',
      permission: 'read',
      query: {
        after: 'The offset of a chunk, or after of the previous page',
        revision: 'The revision of the previous page',
      },
      answer: managementAnswers['/queues/{cluster}/{name}/jobs/{id}/output'],
      reply(request) {
        const withheld = withheldFrom(request, 'The chunks of output')
        if (withheld !== null) throw new RequestRefusal(403, withheld)
        const from = {
          after: wholeNumber(request, 'after'),
          revision: wholeNumber(request, 'revision'),
        }
        return views.jobs.output(queueOf(request), pathParameter(request, 'id'), from)
      },
    },
    {
      method: 'GET',
      path: '/queues/{cluster}/{name}/job-counts',
      description: 'The number of jobs of a queue by state, by what they wait for, and by error',
      permission: 'read',
      answer: managementAnswers['/queues/{cluster}/{name}/job-counts'],
      reply: (request) => views.jobs.counts(queueOf(request)),
    },
    eventsRoute(views),
  ]
}

function eventsRoute({ jobs }: ManagementContext['views']): ManagementRoute {
  return {
    method: 'GET',
    path: '/workflow-events',
    description:
      "What each event triggers in the node's cluster, and what the latest events have done",
    permission: 'read',
    query: { name: 'Only events with this name', id: 'Only the event with that name and this id' },
    answer: managementAnswers['/workflow-events'],
    reply(request) {
      const [name, id] = [queryText(request, 'name'), queryText(request, 'id')]
      if ((name ?? id) !== undefined && !eventName.holds(name))
        throw new RequestRefusal(400, `name must be ${eventName.wanted}`)
      return jobs.events({ name, id })
    },
  }
}

function wholeNumber(request: ManagementRequest, name: string): number {
  const number = queryNumber(request, name) ?? 0
  if (Number.isSafeInteger(number)) return number
  throw new RequestRefusal(400, `${name} must be a whole number from an earlier page`)
}

/** @throws {RequestRefusal} With status 400 if a filter is invalid. */
function filtersOf(request: ManagementRequest, now: number): JobQuery {
  const [state, ...others] = queryWords(request, 'state', JOB_STATES)
  if (others.length > 0) throw new RequestRefusal(400, 'state can be given only once')
  const last = queryNumber(request, 'last')
  const since = queryNumber(request, 'from') ?? (last === undefined ? 0 : Math.max(0, now - last))
  const until = queryNumber(request, 'to')
  if (until !== undefined && since > until)
    throw new RequestRefusal(
      400,
      `the range begins at ${since}, which is after its end at ${until}`,
    )
  const [id, key, error] = ['id', 'key', 'error'].map((name) => {
    const text = queryText(request, name)
    if (text?.includes('\0')) throw new RequestRefusal(400, `${name} cannot contain U+0000`)
    return text
  })
  return { state, id, key, error, since, until, tags: askedTags(request) }
}

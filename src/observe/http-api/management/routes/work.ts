/** The paths under `/work`: what the fabric did, how well, and what changed at that time. */
import {
  isBasicWork,
  managementAnswers,
  WORK_KINDS,
  WORK_SPLITS,
} from '../../../../core/wire/index.ts'
import { RequestRefusal } from '../../errors.ts'
import { queryText } from '../../route.ts'
import {
  type ManagementContext,
  type ManagementRequest,
  type ManagementRoute,
  queryNumber,
  queryWords,
} from '../route.ts'
import type { FurtherWork, TimeRange, WorkFilter } from '../work-views.ts'
import { RANGE_QUERY, rangeOf } from './range.ts'

const RECENT_SECONDS = 300
const CHART_SECONDS = 3_600
const DAY_SECONDS = 86_400
const AROUND_SECONDS = 120

const ALL_QUERY = {
  all: 'With true, also open work, runs, dependencies, admissions, the database and resources',
  routes: "With true, also the application's HTTP routes",
}

const WORK_QUERY = {
  kind: `Only work of this kind: ${WORK_KINDS.join(', ')}`,
  name: 'Only the function, queue, topic, lock or namespace with this name',
  cluster: 'Only work that ran in this cluster',
  service: 'Only work that ran on the nodes of this service',
  node: 'Only work that ran on the node with this name',
  program: 'Only work that this application did or requested',
  by: `Split the work by one of ${WORK_SPLITS.join(', ')}`,
  ...ALL_QUERY,
  ...RANGE_QUERY,
}

export function workRoutes({ views }: ManagementContext, now: () => number): ManagementRoute[] {
  const get = (
    path: Extract<keyof typeof managementAnswers, `/work${string}`>,
    description: string,
    query: Readonly<Record<string, string>>,
    reply: ManagementRoute['reply'],
  ): ManagementRoute => {
    const answer = managementAnswers[path]
    return { method: 'GET', path, description, permission: 'read', query, answer, reply }
  }
  return [
    get(
      '/work',
      'Rate, failures, latency and losses of each function, queue, topic and other work, the busiest first; by default of the last five minutes',
      WORK_QUERY,
      (request) =>
        views.work.summaries(
          filterOf(request),
          rangeOf(request, RECENT_SECONDS, now),
          queryWords(request, 'by', WORK_SPLITS)[0],
        ),
    ),
    get(
      '/work/series',
      'The same numbers over time, with their usual range; by default of the last hour. It needs a kind',
      WORK_QUERY,
      (request) => {
        const filter = filterOf(request)
        if (filter.kind === undefined)
          throw new RequestRefusal(400, `kind is missing: use one of ${WORK_KINDS.join(', ')}`)
        const [by] = queryWords(request, 'by', WORK_SPLITS)
        return views.work.series(filter, rangeOf(request, CHART_SECONDS, now), by)
      },
    ),
    get(
      '/work/graph',
      'Who calls, sends to and publishes on what; by default in the last five minutes',
      {
        map: 'With true, also the map of the services, and of the stores and hosts that they use',
        ...ALL_QUERY,
        ...RANGE_QUERY,
      },
      (request) =>
        views.work.graph(rangeOf(request, RECENT_SECONDS, now), furtherWork(request), {
          withMap: isSet(request, 'map'),
        }),
    ),
    get(
      '/work/changes',
      'Versions, releases and starts, the latest first; with the permission read_changes also settings and actions. By default of the last 24 hours',
      RANGE_QUERY,
      (request) => views.work.changes(rangeOf(request, DAY_SECONDS, now), mayReadChanges(request)),
    ),
    get('/work/resources', 'How full the bounded resources are, the fullest first', {}, () =>
      views.work.resources(),
    ),
    get(
      '/work/moment',
      'What happened at a time: the problems, the changes, and the measures that differed from the hour before',
      {
        at: 'The time, in Unix seconds; default now',
        around: `Seconds before and after that time; default ${AROUND_SECONDS}`,
        ...ALL_QUERY,
      },
      (request) =>
        views.work.moment(momentOf(request, now()), mayReadChanges(request), furtherWork(request)),
    ),
  ]
}

function filterOf(request: ManagementRequest): WorkFilter {
  const [kind] = queryWords(request, 'kind', WORK_KINDS)
  const { all, routes } = furtherWork(request)
  return {
    kind,
    all: all || (kind !== undefined && !isBasicWork(kind, undefined)),
    routes: routes || kind === 'route',
    name: queryText(request, 'name'),
    cluster: queryText(request, 'cluster'),
    service: queryText(request, 'service'),
    node: queryText(request, 'node'),
    program: queryText(request, 'program'),
  }
}

function furtherWork(request: ManagementRequest): FurtherWork {
  return { all: isSet(request, 'all'), routes: isSet(request, 'routes') }
}

function isSet(request: ManagementRequest, name: string): boolean {
  return queryWords(request, name, ['true', 'false'])[0] === 'true'
}

function momentOf(request: ManagementRequest, now: number): TimeRange {
  const at = queryNumber(request, 'at') ?? now
  const around = queryNumber(request, 'around') ?? AROUND_SECONDS
  if (at - around > now)
    throw new RequestRefusal(400, `at is ${at}, which is in the future: give it in Unix seconds`)
  if (at + around < now - 30 * DAY_SECONDS)
    throw new RequestRefusal(400, `at is ${at}, but the history keeps only the last 30 days`)
  return { since: at - around, until: at + around }
}

function mayReadChanges({ actor }: ManagementRequest): boolean {
  return actor?.permissions.includes('read_changes') === true
}

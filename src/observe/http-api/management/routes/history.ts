/** The history routes: `/calls`, `/events/history` and `/metrics/timeline`. */
import { CALL_OUTCOMES, managementAnswers, TIMELINE_METRICS } from '../../../../core/wire/index.ts'
import { RequestRefusal } from '../../errors.ts'
import { namesIn, queryText } from '../../route.ts'
import { latestFirst, PAGE_QUERY, pageOf } from '../pages.ts'
import {
  type ManagementContext,
  type ManagementRequest,
  type ManagementRoute,
  queryNumber,
  queryWords,
} from '../route.ts'
import type { TimelineQuestion } from '../views.ts'
import { RANGE_QUERY, rangeOf } from './range.ts'

const DAY_SECONDS = 86_400
const CHART_SECONDS = 10_800
/** The default number of points, which is roughly as many as a chart can show. */
const POINTS = 180
const POINTS_MAX = 2_000
/** The default step sizes in seconds, chosen to align with whole minutes and hours. */
const STEPS = [5, 10, 20, 30, 60, 120, 300, 600, 900, 1_800, 3_600]

const METRICS_MAX = 20
const SYSTEM_METRIC_NAME = /^[a-z][a-z0-9_-]*\.\w+$/

export function historyRoutes({ views }: ManagementContext, now: () => number): ManagementRoute[] {
  return [
    {
      method: 'GET',
      path: '/calls',
      description: 'Calls that were refused, failed or were slow, newest first',
      permission: 'read',
      query: { outcome: `${CALL_OUTCOMES.join(', ')}; default all`, ...PAGE_QUERY },
      answer: managementAnswers['/calls'],
      async reply(request) {
        const [outcome] = queryWords(request, 'outcome', CALL_OUTCOMES)
        const { calls, ...coverage } = await views.calls(outcome)
        const { page, rows } = pageOf(request, calls, ({ at, id }) => latestFirst(at, id))
        return { calls: rows, ...coverage, page }
      },
    },
    {
      method: 'GET',
      path: '/events/history',
      description: 'Events of the fabric and operator actions in the last 24 hours, newest first',
      permission: 'read_changes',
      query: { ...RANGE_QUERY, ...PAGE_QUERY },
      answer: managementAnswers['/events/history'],
      reply(request) {
        const { since, until } = rangeOf(request, DAY_SECONDS, now)
        const { changes, known_since } = views.changes(since, until)
        const { page, rows } = pageOf(request, changes, ({ at, event_id }) =>
          latestFirst(at, event_id),
        )
        return { changes: rows, known_since, page }
      },
    },
    {
      method: 'GET',
      path: '/metrics/timeline',
      description: 'Time series for a chart. A null value is a gap',
      permission: 'read',
      query: {
        scope: 'fabric, cluster:ID, node:ID, queue:CLUSTER/NAME or system:NAME; default fabric',
        metric: `Comma-separated metric names: ${TIMELINE_METRICS.join(', ')}`,
        step: `Seconds between points; the default gives about ${POINTS} points`,
        ...RANGE_QUERY,
      },
      answer: managementAnswers['/metrics/timeline'],
      async reply(request) {
        const question = timelineQuestion(request, rangeOf(request, CHART_SECONDS, now))
        const timeline = await views.timeline(question)
        if (timeline === undefined)
          throw new RequestRefusal(404, `there is no data for ${question.scope}`)
        return { timeline }
      },
    },
  ]
}

function timelineQuestion(
  request: ManagementRequest,
  { since, until }: { since: number; until: number },
): TimelineQuestion {
  const scope = queryText(request, 'scope') ?? 'fabric'
  if (!/^(?:fabric$|(?:cluster|node|queue|system):.)/.test(scope)) {
    throw new RequestRefusal(
      400,
      `scope cannot be ${JSON.stringify(scope)}: use fabric, cluster:ID, node:ID, queue:CLUSTER/NAME or system:NAME`,
    )
  }
  const metrics = namesIn(queryText(request, 'metric') ?? 'calls_per_second')
  const unknown = metrics.find(
    (name) =>
      !(TIMELINE_METRICS as readonly string[]).includes(name) && !SYSTEM_METRIC_NAME.test(name),
  )
  if (metrics.length === 0 || metrics.length > METRICS_MAX || unknown !== undefined) {
    throw new RequestRefusal(
      400,
      `metric must be 1 to ${METRICS_MAX} of ${TIMELINE_METRICS.join(', ')}, or SYSTEM.NAME for a metric of a system`,
      TIMELINE_METRICS,
    )
  }
  const length = until - since
  const stepSeconds =
    queryNumber(request, 'step') ?? STEPS.find((step) => length / step <= POINTS) ?? length / POINTS
  if (stepSeconds === 0 || length / stepSeconds > POINTS_MAX) {
    throw new RequestRefusal(400, `that would be more than ${POINTS_MAX} points: make step larger`)
  }
  return { scope, metrics, since, until, stepSeconds }
}

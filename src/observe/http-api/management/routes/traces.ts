/** `/traces` searches and watches the work of all nodes, and `/timelines/{id}` shows one trace. */
import { memberAt, TRACE_ID_PREFIX } from '../../../../core/base/index.ts'
import {
  gapSentences,
  managementAnswers,
  missingSentences,
  type TapCursor,
  TRACE_OUTCOMES,
  type TraceFilter,
  tapRequest,
} from '../../../../core/wire/index.ts'
import { RequestRefusal } from '../../errors.ts'
import { pathParameter, queryCount } from '../../route.ts'
import {
  type ManagementContext,
  type ManagementRequest,
  type ManagementRoute,
  queryNumber,
  queryTexts,
  queryWords,
} from '../route.ts'
import type { UnknownTrace } from '../trace-views.ts'
import { callerOf, namesOf } from './logs.ts'
import { RANGE_QUERY, rangeOf } from './range.ts'

const HOUR_SECONDS = 3_600
const LISTED = 20
const LISTED_MAX = 1_000
const FILTER_QUERY = {
  name: 'A function, route, queue, workflow or step, in which * stands for any text; repeatable',
  node: 'Only work on the node with this name or URL; repeatable',
  cluster: 'Only work in this cluster; repeatable',
  release: 'Only work of this release; repeatable',
  outcome: `${TRACE_OUTCOMES.join(', ')}; repeatable`,
  error: 'Only work whose error contains this text, in any case',
  slower_than_ms: 'Only work that took longer than this',
  attribute: 'NAME=VALUE, as the application has set it; repeatable, and only for operators',
} as const

/** @param host The address that the service listens on. */
export function traceRoutes(
  context: ManagementContext,
  now: () => number,
  host: string,
): ManagementRoute[] {
  const { traces } = context.views
  if (traces === undefined) return [timelineRoute(context, host)]
  return [
    timelineRoute(context, host),
    {
      method: 'GET',
      path: '/traces',
      description:
        'The work whose traces the nodes keep, newest first; by default of the last hour',
      permission: 'read',
      query: {
        ...FILTER_QUERY,
        ...RANGE_QUERY,
        limit: `Maximum number of rows, up to ${LISTED_MAX}; default ${LISTED}`,
      },
      answer: managementAnswers['/traces'],
      reply(request) {
        const { since, until } = rangeOf(request, HOUR_SECONDS, now)
        // Without an end, a node whose clock is ahead still lists its latest work.
        const range = { since, until: queryNumber(request, 'to') && until }
        const limit = queryCount(request, 'limit', LISTED, LISTED_MAX)
        return traces.list({ ...filterOf(request), ...range }, limit, callerOf(request, host))
      },
    },
    {
      // The cursors of a large fabric would not fit into a URL.
      method: 'POST',
      path: '/traces/tap',
      description:
        'The work that has ended since the given cursors. Repeat the request within 10 seconds',
      permission: 'read',
      isPolled: true,
      query: FILTER_QUERY,
      body: tapRequest,
      answer: managementAnswers['/traces/tap'],
      reply: (request) =>
        traces.tap(filterOf(request), cursorsOf(request), callerOf(request, host)),
    },
  ]
}

function timelineRoute({ views }: ManagementContext, host: string): ManagementRoute {
  return {
    method: 'GET',
    path: '/timelines/{id}',
    description: 'The timeline of one call, by its request id or trace id',
    permission: 'read',
    query: {
      whole:
        'true returns the whole trace that the id belongs to, with its details and log lines. A trace id always does',
    },
    answer: managementAnswers['/timelines/{id}'],
    async reply(request) {
      const id = pathParameter(request, 'id')
      const isWhole = queryWords(request, 'whole', ['true', 'false']).includes('true')
      const whole = () => views.traces?.whole(id, callerOf(request, host))
      // The id of a request or a job may look like a trace id.
      const mayBeTrace = TRACE_ID_PREFIX.test(id)
      const part = () =>
        views.call(id).catch((error: unknown) => {
          if (error instanceof RequestRefusal && (isWhole || mayBeTrace)) return undefined
          throw error
        })
      const story = isWhole ? undefined : await part()
      if (story !== undefined) return { id, ...story }
      const trace = isWhole || mayBeTrace ? await whole() : undefined
      if (trace !== undefined && 'spans' in trace) return { id, call: null, ...trace }
      // A request whose spans are not kept may still have a timeline.
      const timeline = isWhole ? await part() : undefined
      if (timeline === undefined) throw unknownCall(id, trace)
      return { id, ...timeline, ...trace }
    },
  }
}

function unknownCall(id: string, trace: UnknownTrace = {}): RequestRefusal {
  const timeText = (at: number): string => new Date(at * 1000).toISOString()
  const sentences = [...gapSentences(trace, timeText), ...missingSentences(trace.missing, timeText)]
  return new RequestRefusal(
    404,
    [
      `no node that was asked knows of a call ${id}.`,
      ...sentences,
      'Nodes keep only recent calls',
    ].join(' '),
  )
}

function filterOf(request: ManagementRequest): TraceFilter {
  return {
    names: namesOf(request, 'name'),
    nodes: namesOf(request, 'node'),
    clusters: namesOf(request, 'cluster'),
    releases: namesOf(request, 'release'),
    outcomes: queryWords(request, 'outcome', TRACE_OUTCOMES),
    error: queryTexts(request, 'error')[0],
    slowerThanMs: queryNumber(request, 'slower_than_ms'),
    attributes: namesOf(request, 'attribute').map(attributeOf),
  }
}

function attributeOf(pair: string): readonly [name: string, value: string] {
  const at = pair.indexOf('=')
  if (at > 0) return [pair.slice(0, at), pair.slice(at + 1)]
  throw new RequestRefusal(400, `attribute must be NAME=VALUE, not ${JSON.stringify(pair)}`)
}

function cursorsOf({ body }: ManagementRequest): Readonly<Record<string, TapCursor>> {
  const after = memberAt(body, 'after') ?? {}
  const isCursor = (cursor: unknown): boolean =>
    typeof memberAt(cursor, 'process') === 'string' &&
    ['position', 'skipped'].every((name) => Number.isSafeInteger(memberAt(cursor, name)))
  if (typeof after === 'object' && !Array.isArray(after) && Object.values(after).every(isCursor))
    return after as Record<string, TapCursor>
  throw new RequestRefusal(400, 'after must map node ids to the cursors of an earlier answer')
}

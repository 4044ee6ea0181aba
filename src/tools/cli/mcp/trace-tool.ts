/** The tool that searches the kept traces, and opens one. */

import { setTimeout as sleep } from 'node:timers/promises'
import * as z from 'zod/v4'
import {
  type CallSpan,
  type MissingEvidence,
  missingSentences,
  type TappedWork,
  TRACE_OUTCOMES,
  type TracedWork,
  traceRows,
} from '../../../core/wire/index.ts'
import { statusOf } from '../logs/ask-logs.ts'
import type { JsonAnswer, MonitorClient } from '../monitoring/client.ts'
import { listAt, numberAt } from '../output/json-value.ts'
import { askTap } from '../traces/ask-trace.ts'
import { filterQuery } from '../traces/filter-options.ts'
import type { Reply } from './bounded-text.ts'
import { ToolFailure } from './failure-text.ts'
import { cursor, paged, ROWS, read } from './management-reads.ts'
import { readingTool, textInput } from './tool.ts'

type Body = JsonAnswer['body']
type Filter = z.output<z.ZodObject<typeof FILTER>>

const ROWS_MAX = 200
/** Clients of MCP give up on a tool after a minute. */
const WATCH_SECONDS_MAX = 30

const texts = (description: string) => z.array(z.string().min(1)).optional().describe(description)

const FILTER = {
  names: texts('Functions, routes, queues, workflows or steps; * stands for any text'),
  outcomes: z
    .array(z.enum(TRACE_OUTCOMES))
    .optional()
    .describe('slow took three times as long as that work usually does'),
  error: textInput('Only work whose error contains this text, in any case').optional(),
  slower_than_ms: z.number().min(0).optional(),
  nodes: texts('Names or URLs'),
  clusters: texts('Ids of clusters'),
  releases: texts('Names of releases'),
  attributes: texts("NAME=VALUE, as the application has set it; needs an operator's token"),
  last_seconds: z.int().min(1).optional().describe('The period of a search; default 3600'),
  since: z.number().optional().describe('In place of last_seconds, in Unix seconds'),
  until: z.number().optional().describe('In Unix seconds'),
  limit: z.int().min(1).max(ROWS_MAX).optional().describe(`Rows of a search; default ${ROWS}`),
}

export const trace = readingTool({
  name: 'trace',
  title: 'Search or show traces',
  description:
    "With an id, shows a whole trace: its nested calls, messages and queries on all nodes, its routing decisions, errors and log lines, and a good trace of the same work. An operator's token adds stacks, calling lines and attributes. With any filter instead, searches the kept traces of all nodes, newest first, or with watch_seconds watches their work live. Without arguments, lists the latest calls that failed, were refused or were slow. Nodes keep only a sample of the work that is fast and succeeds.",
  input: {
    id: textInput(
      'The id of a trace, its first eight digits, or the id of any request, job or run in it',
    ).optional(),
    cursor,
    watch_seconds: z
      .int()
      .min(1)
      .max(WATCH_SECONDS_MAX)
      .optional()
      .describe(
        'Wait this long, and list the matching work that ends meanwhile, even if it is fast',
      ),
    ...FILTER,
  },
  async ask(client, { cursor, id, watch_seconds: seconds, ...filter }) {
    const query = queryOfFilter(filter)
    if ((query.size > 0 || seconds !== undefined) && (id ?? cursor) !== undefined)
      throw new ToolFailure('Pass a filter without id and cursor.')
    if (seconds !== undefined) return watch(client, filter, seconds)
    if (id !== undefined) return open(client, id)
    if (query.size > 0) return search(client, query)
    return paged(await read(client, '/calls', { cursor, limit: ROWS }))
  },
})

function queryOfFilter(filter: Filter): URLSearchParams {
  const { last_seconds: last, limit, names = [], since: from, until: to } = filter
  const query = filterQuery(names, {
    outcome: filter.outcomes,
    error: filter.error,
    slowerThan: filter.slower_than_ms,
    node: filter.nodes,
    cluster: filter.clusters,
    release: filter.releases,
    attribute: filter.attributes,
  })
  for (const [name, value] of Object.entries({ last, from, to, limit }))
    if (value !== undefined) query.set(name, String(value))
  return query
}

async function search(client: MonitorClient, query: URLSearchParams): Promise<Reply> {
  const found = await read(client, '/traces', query)
  return replyOf(
    found,
    found,
    (numberAt(found, 'omitted') ?? 0) > 0 && 'More match. Raise "limit", or narrow the search.',
    listAt(found, 'traces').length > 0
      ? 'To open one, pass its trace_id as "id".'
      : 'No kept trace matches, but nodes keep only a sample of the work that is fast and succeeds.',
  )
}

async function watch(client: MonitorClient, given: Filter, seconds: number): Promise<Reply> {
  const { last_seconds, limit = ROWS, since, until, ...filter } = given
  if ((last_seconds ?? since ?? until) !== undefined)
    throw new ToolFailure('Pass watch_seconds without last_seconds, since and until.')
  const query = queryOfFilter(filter)
  const traces: TracedWork[] = []
  const lost: Record<string, number> = {}
  const missing = new Map<string, MissingEvidence>()
  let omitted = 0
  let cursors: TappedWork['cursors'] = {}
  const poll = async (): Promise<void> => {
    const tapped = await askTap(client, query, cursors)
    cursors = tapped.cursors
    traces.push(...tapped.traces)
    omitted += traces.splice(0, traces.length - limit).length
    for (const [node, count] of Object.entries(tapped.lost)) lost[node] = (lost[node] ?? 0) + count
    for (const one of tapped.missing ?? []) missing.set(JSON.stringify(one), one)
  }
  await poll()
  for (const endMs = performance.now() + 1_000 * seconds; performance.now() < endMs;) {
    await sleep(1_000)
    await poll()
  }
  const found = { traces: traces.reverse(), omitted, lost, missing: [...missing.values()] }
  return replyOf(
    found,
    found,
    omitted > 0 && 'More has ended. Raise "limit", or narrow the filter.',
    Object.keys(lost).length > 0 && 'The nodes in "lost" have left out work. Name less of it.',
    traces.length > 0 ? 'To open one, pass its trace_id as "id".' : 'No such work has ended.',
  )
}

/** `call` and `spans` describe the work that the id names, even if that is only a part. */
async function open(client: MonitorClient, id: string): Promise<Reply> {
  const path = `/timelines/${encodeURIComponent(id)}`
  const part = await read(client, path).catch((error: unknown) => {
    if (statusOf(error) !== 404) throw error
    return undefined
  })
  const whole = part?.work === undefined ? await read(client, path, { whole: 'true' }) : part
  if (part === undefined || whole.work === undefined) return replyOf(folded(whole), whole)
  if (part === whole || spansOf(whole)[0]?.id === id)
    return replyOf({ ...folded(whole), call: part.call }, whole)
  const note = 'The id names a part of a trace. "whole" has all of it, with the stacks and lines.'
  return replyOf({ ...folded(part), whole: folded(whole) }, whole, note)
}

function spansOf(body: Body): CallSpan[] {
  return listAt(body, 'spans') as CallSpan[]
}

function folded(body: Body): Body {
  return { ...body, spans: traceRows(spansOf(body)) }
}

/** The sentences about what is missing quote the names of nodes, so they are part of the data. */
function replyOf(data: Body, source: Body, ...notes: (string | false)[]): Reply {
  const missing = listAt(source, 'missing') as MissingEvidence[]
  const lacks = missingSentences(missing, (at) => String(Math.round(at)))
  const { gaps, more_gaps } = source
  return {
    data: { ...(lacks.length > 0 && { lacks }), ...data, ...(gaps ? { gaps, more_gaps } : {}) },
    notes: [
      ...notes,
      lacks.length > 0 &&
        'The answer is incomplete, as "lacks" says. Do not conclude that nothing happened there.',
    ],
  }
}

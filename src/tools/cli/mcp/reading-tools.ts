/** The tools that read from the management API, with the rights of the server's token. */
import * as z from 'zod/v4'
import { LOG_LINES_MAX, logLevels } from '../../../core/telemetry/index.ts'
import { WORK_KINDS, WORK_SPLITS, workflowQueue } from '../../../core/wire/index.ts'
import { JOB_STATES } from '../../../jobs/wire/index.ts'
import { jobsPath } from '../job.ts'
import { askLogs, idsOfTrace, type LogsQuery } from '../logs/ask-logs.ts'
import { lackNotices } from '../logs/log-notices.ts'
import { bodyIfAny } from '../monitoring/answers.ts'
import type { MonitorClient } from '../monitoring/client.ts'
import { listAt, numberAt, objectAt, textAt } from '../output/json-value.ts'
import { WorkQuestions } from '../work/work-questions.ts'
import type { Reply } from './bounded-text.ts'
import { ToolFailure } from './failure-text.ts'
import { cursor, paged, ROWS, read, withoutEnvelope } from './management-reads.ts'
import { readingTool, type Tool, textInput } from './tool.ts'
import { trace } from './trace-tool.ts'

const LOG_LINES = 50
const CHANGES_SECONDS = 3_600

const kind = z.enum(WORK_KINDS).optional()
const KINDS =
  'call is a function, route an HTTP route, message a queue, run a workflow, step WORKFLOW/STEP, and dependency a host:port that the application uses'
const QUEUE = {
  queue: textInput('The name of a queue; CLUSTER/NAME if it is in another cluster').optional(),
  workflow: textInput('The name of a workflow, in place of queue').optional(),
}

const problems = readingTool({
  name: 'problems',
  title: 'List problems',
  description:
    'Start here when something is slow, stuck or failing. Lists the problems of the whole fabric, worst first, each with its impact, its cause, its chain of waits and its remedy. Then pass the id of a problem to investigate.',
  input: {
    state: z
      .enum(['now', 'over'])
      .optional()
      .describe('over lists the problems that ended in the last 24 hours; default now'),
    cursor,
  },
  async ask(client, { cursor, state }) {
    const data = await read(client, '/problems', { state, cursor, limit: ROWS })
    const isPending = (numberAt(data, 'health', 'nodes_pending') ?? 0) > 0
    return paged(
      data,
      isPending && 'Some nodes have not reported yet. Call again in ten seconds.',
      listAt(data, 'problems').length === 0 &&
        'No problem is listed. If users see one, find the affected name with work, and pass it to investigate.',
    )
  },
})

const investigate = readingTool({
  name: 'investigate',
  title: 'Investigate',
  description:
    'Finds out why something is slow, stuck or failing, in one call: the numbers before and now, where the time and the failures go, what changed, what separates bad cases from good ones, and what is not measured. Pass the id of a problem, or the name of any work, even if no problem is listed. Without arguments, it takes the worst problem. If the answer points to other work, investigate that next.',
  input: {
    problem: textInput('The id of a problem').optional(),
    name: textInput('In place of problem, a name as the tool work lists it').optional(),
    kind: kind.describe(`Needed only if the name is ambiguous. ${KINDS}`),
    service: textInput('Needed only if several services have that route').optional(),
    id: textInput('With name, the id of one run or job').optional(),
    since: z.number().optional().describe('With name, when it got worse, in Unix seconds'),
  },
  async ask(client, { id, kind, name, problem, service, since }) {
    const found = await read(client, '/investigation', { problem, name, kind, service, id, since })
    // The conclusion comes first, and the chain of waits stands only once.
    const { summary, verdict, waits } = found
    const { waits: _, ...ofProblem } = objectAt(found, 'problem')
    const shown = found.problem === null ? {} : { problem: ofProblem }
    return { data: { verdict, summary, waits, ...found, ...shown } }
  },
})

const work = readingTool({
  name: 'work',
  title: 'List measured work',
  description:
    'Lists the routes, functions, queues, workflows and dependencies with their rate, failures and latency, the busiest first, and the latest releases and other changes. Use it to find the kind and name to investigate, or to compare nodes, releases or callers.',
  input: {
    kind: kind.describe(`Only this kind. ${KINDS}`),
    name: textInput('Only the work with this name').optional(),
    by: z.enum(WORK_SPLITS).optional().describe('Split each row by this label'),
    last_seconds: z.int().min(1).optional().describe('The period; default 300'),
    open: z
      .boolean()
      .optional()
      .describe('List the work that is unfinished now instead, with what it waits for'),
  },
  async ask(client, { by, kind, last_seconds: last, name, open }) {
    if (open && (by ?? last) !== undefined)
      throw new ToolFailure('With open, pass only kind and name.')
    if (open) return { data: await read(client, '/work/open', { kind, name }) }
    const found = await new WorkQuestions(client, {}).answer('/work', { kind, name, by, last })
    const { changes } = await read(client, '/work/changes', {
      last: Math.max(last ?? 0, CHANGES_SECONDS),
    })
    const { answered, asked, gaps, more_gaps, since, until } = found
    const coverage = { asked, answered, ...(gaps && { gaps }), ...(more_gaps && { more_gaps }) }
    return {
      data: { since, until, ...coverage, work: found.work.map(withoutBlanks), changes },
      notes: [answered < asked && 'Some nodes did not answer, so their work is missing.'],
    }
  },
})

const jobs = readingTool({
  name: 'jobs',
  title: 'List runs and jobs',
  description:
    'Lists the runs of a workflow or the jobs of a queue, newest first, and counts them by state, by what they wait for and by error. Use it to find a failed or stuck one, and then pass its id to job. Plain messages are counted, but not listed. Without arguments, it lists the queues; a workflow has the queue workflow.NAME.',
  input: {
    ...QUEUE,
    state: z.enum(JOB_STATES).optional(),
    key: textInput('Only those with this order key, fair key or replace key').optional(),
    tags: textInput(
      'Only those with these tags, as in tenant=acme,customer=c-17. Without queue and workflow, all queues are searched',
    ).optional(),
    error: textInput('Only those whose error contains this text').optional(),
    last_seconds: z.int().min(1).optional().describe('Only those submitted in this period'),
    cursor,
  },
  async ask(client, { cursor, error, key, last_seconds: last, queue, state, tags, workflow }) {
    const query = { state, key, tags, error, last, cursor, limit: ROWS }
    if (tags !== undefined && (queue ?? workflow) === undefined)
      return paged(await read(client, '/jobs', query))
    if (queue === undefined && workflow === undefined)
      return paged(await read(client, '/catalog', { type: 'queues', cursor, limit: ROWS }))
    const path = await pathOfJobs(client, queue, workflow)
    const found = await read(client, path, query)
    // The counts are those of the whole queue.
    if ((cursor ?? tags) !== undefined) return paged(found)
    const counts = await bodyIfAny(client, `/mgmt/v1${path.replace(/jobs$/, 'job-counts')}`)
    return paged({ ...found, counts: counts && withoutEnvelope(counts) })
  },
})

const events = readingTool({
  name: 'events',
  title: 'Explain events',
  description:
    'Shows which workflows each event triggers, and what the latest events did. Use it when an event has started no run.',
  input: {
    name: textInput('Only events with this name').optional(),
    id: textInput('Only the one with that name and this id').optional(),
  },
  ask: async (client, query) => ({ data: await read(client, '/workflow-events', query) }),
})

const job = readingTool({
  name: 'job',
  title: 'Show a run or job',
  description:
    'Shows one run of a workflow or one job of a queue: its state, what it waits for, its steps (newest first), attempts, errors and releases. With the token of an operator, it also shows the payload, the result and stack traces.',
  input: { ...QUEUE, id: textInput('The id of the run or job') },
  async ask(client, { id, queue, workflow }) {
    const path = `${await pathOfJobs(client, queue, workflow)}/${encodeURIComponent(id)}`
    const data = await read(client, path)
    const steps = listAt(data, 'job', 'steps').toReversed()
    return {
      data: { ...data, job: { ...objectAt(data, 'job'), steps } },
      notes: [
        (numberAt(data, 'job', 'step_count') ?? 0) > steps.length &&
          'The node shows only the latest steps of a run.',
      ],
    }
  },
})

const logs = readingTool({
  name: 'logs',
  title: 'Read a log',
  description:
    "Reads the latest lines of one node's log, or with all_nodes of the whole cluster, newest first. It switches no scope on. It has what MPREG logged, but not the application's console output. Use it after investigate, to look for a warning or an error text.",
  input: {
    node: textInput('The name or URL of a node; default: the node that is asked').optional(),
    all_nodes: z.boolean().optional().describe('Read all nodes, and name those that are missing'),
    id: textInput(
      'Only the lines of the trace with this id, or with this request, job or run in it. Without node, it reads all nodes',
    ).optional(),
    scope: textInput('Only lines of this component, such as fabric.router').optional(),
    level: z.enum(logLevels).optional().describe('Only lines of at least this level'),
    contains: textInput('Only lines that contain this text, in any case').optional(),
    limit: z.int().min(1).max(LOG_LINES_MAX).optional().describe(`Default ${LOG_LINES}`),
  },
  async ask(
    client,
    { all_nodes, contains = '', id: workId, level, limit = LOG_LINES, node, scope },
  ) {
    if (all_nodes && node !== undefined) throw new ToolFailure('Pass either node or all_nodes.')
    if (all_nodes || workId !== undefined) {
      const ids = workId === undefined ? undefined : await idsOfTrace(workId, async () => client)
      const lists = { ids, nodes: node ? [node] : [], scopes: scope ? [scope] : [] }
      return logsOfAll(client, { ...lists, level, limit, text: contains })
    }
    const nodes = listAt(await read(client, '/nodes', { limit: 1_000 }), 'nodes')
    const id =
      node === undefined
        ? (textAt(await read(client, '/whoami'), 'node', 'node_id') ?? '')
        : (textAt(
            nodes.find((one) => textAt(one, 'name') === node),
            'node_id',
          ) ?? node)
    const path = `/nodes/${encodeURIComponent(id)}/log`
    const log = objectAt(await read(client, path, { level, scope, limit: LOG_LINES_MAX }), 'log')
    const lines = listAt(log, 'lines').filter((line) => mentions(line, contains))
    const names = nodes.map((one) => textAt(one, 'name') ?? textAt(one, 'node_id'))
    return {
      data: { node: id, ...log, lines: lines.slice(-limit).reverse(), nodes: names },
      notes: [
        lines.length > limit &&
          `${lines.length - limit} older lines also match. To read them, raise "limit".`,
      ],
    }
  },
})

export const READING_TOOLS: readonly Tool[] = [
  problems,
  investigate,
  work,
  jobs,
  job,
  events,
  trace,
  logs,
]

async function logsOfAll(client: MonitorClient, query: LogsQuery): Promise<Reply> {
  const log = await askLogs(client, query)
  const { lines, missing, nodes, omitted, unknown } = log
  if (unknown.length > 0) throw new ToolFailure('No node has this name. Call again without node.')
  const lacks = lackNotices(log, query)
  return {
    data: {
      ...(lacks.length > 0 && { lacks }),
      missing,
      nodes: nodes.map(({ name }) => name),
      omitted,
      lines: lines.toReversed(),
    },
    notes: [
      lacks.length > 0 && 'Some lines are missing, as "lacks" says.',
      missing.length > 0 && 'The logs of the nodes in "missing" could not be read.',
      omitted > 0 && 'Older lines also match. To read them, raise "limit".',
      nodes.some(({ scopes_on }) => !scopes_on) &&
        'DEBUG lines of this scope are off on some nodes. The user can switch them on with mpreg logs --follow --scope.',
    ],
  }
}

function mentions(line: unknown, text: string): boolean {
  return ['scope', 'message', 'error'].some((name) =>
    (textAt(line, name) ?? '').toLowerCase().includes(text.toLowerCase()),
  )
}

/** Most rows lack most measures, and would be twice as long with them. */
function withoutBlanks(row: object): object {
  const isBlank = (value: unknown) => ['null', '""', '[]', '{}'].includes(JSON.stringify(value))
  return Object.fromEntries(Object.entries(row).filter(([, value]) => !isBlank(value)))
}

async function pathOfJobs(
  client: MonitorClient,
  queue: string | undefined,
  workflow: string | undefined,
): Promise<string> {
  if ((queue === undefined) === (workflow === undefined))
    throw new ToolFailure('Pass either queue or workflow.')
  const path = await jobsPath(client, queue ?? workflowQueue(workflow ?? ''))
  return path.slice('/mgmt/v1'.length)
}

/**
 * The sentences about a kept trace, for the command line, MCP and the dashboard. They quote the
 * names of nodes and of work, so the caller must escape them.
 */
import type { FabricLog } from './management-logs.ts'
import type { MissingEvidence, TracedWork } from './management-traces.ts'
import type { TraceRow } from './trace-rows.ts'

export interface TraceDetail {
  readonly kind: 'sentence' | 'statement' | 'error' | 'frame'
  readonly text: string
}

type TimeText = (seconds: number) => string

const NAMES_MAX = 20
const STATEMENTS_SHOWN = 3
const MINOR_SHARE = 0.1
const SUBJECTS: Readonly<Record<string, string>> = {
  traces: 'The traces of',
  details: 'The stacks, calling lines and attributes of',
  lines: 'The log lines of',
}
const REASONS: Readonly<Record<string, string>> = {
  down: 'down or unreachable',
  unknown: 'no running node has that name',
  no_answer: 'no answer in time',
  no_reports: 'a Python node, or one without monitoring',
  other_cluster: 'another cluster; ask one of its nodes',
  not_stored: 'attributes end with their process',
}
const NEEDS_READER = 'pass a token of at least 32 characters that is valid there'
const NEEDS_OPERATOR = "pass an operator's token of at least 32 characters that is valid there"
const ENDS: Readonly<Record<string, string>> = {
  no_reports: 'The view ends here, because that is a Python node, or one without monitoring.',
  no_answer: 'The view ends here, because that node did not answer.',
  not_kept: 'That node has not kept its part of the trace.',
}
const VERBS: Readonly<Record<TracedWork['outcome'], string>> = {
  failed: 'failed after',
  refused: 'was refused after',
  abandoned: 'was abandoned by its client after',
  slow: 'was slow and took',
  ok: 'succeeded after',
}

export function traceHeadline(work: TracedWork, timeText: TimeText): string {
  const { at, duration_ms, node, outcome, release, usual_ms } = work
  const usual = usual_ms === undefined ? '' : ` It usually takes ${traceDuration(usual_ms)}.`
  const where = `on ${node}${release === null ? '' : ` (release ${release})`}`
  return `${tracedName(work)} ${VERBS[outcome]} ${traceDuration(duration_ms)}, at ${timeText(at)} ${where}.${usual}`
}

export function tracedName({ name, service }: Pick<TracedWork, 'name' | 'service'>): string {
  return service === undefined ? name : `${name} of ${service}`
}

export function traceDuration(ms: number): string {
  if (ms >= 10_000) return `${(ms / 1000).toFixed(1)} s`
  return `${ms.toFixed(ms < 10 ? 1 : 0)} ms`
}

/** Returns the lines that explain a row. An error that the row has only passed on is left out. */
export function traceDetails(rows: readonly TraceRow[], index: number): TraceDetail[] {
  const row = rows[index] as TraceRow
  const { attributes = {}, depth, error, line, stack = [], statement, usual_ms } = row
  const later = rows.slice(index + 1)
  const end = later.findIndex((one) => one.depth <= depth)
  const nested = end < 0 ? later : later.slice(0, end)
  const isPassedOn = nested.some((one) => one.error !== '' && error.includes(one.error))
  const values = Object.entries(attributes).map(([name, value]) => `${name}=${value}`)
  const of = (kind: TraceDetail['kind'], texts: readonly (string | false | undefined)[]) =>
    texts.flatMap((text) => (text ? { kind, text } : []))
  return [
    ...of('sentence', [
      ...routingSentences(row),
      usual_ms !== undefined && depth > 0 && `It usually takes ${traceDuration(usual_ms)}.`,
      values.length > 0 && `Attributes: ${values.join(', ')}`,
    ]),
    ...of('statement', [!isMinor(row, rows) && statement]),
    ...of('sentence', [line && `Called at ${line}`]),
    ...of('error', [(!isPassedOn || stack.length > 0) && error]),
    ...of(
      'frame',
      stack.map((frame) => `at ${frame}`),
    ),
  ]
}

/** The texts of many fast queries would bury that of a slow or failed one. */
function isMinor(row: TraceRow, rows: readonly TraceRow[]): boolean {
  if (row.statement === undefined || row.error !== '') return false
  const msOf = (one: TraceRow): number => one.repeats?.total_ms ?? one.duration_ms
  const others = rows.filter(({ statement }) => statement !== undefined)
  const longestMs = Math.max(...others.map(msOf))
  return others.length > STATEMENTS_SHOWN && msOf(row) < longestMs * MINOR_SHARE
}

/** Says how a call has reached its node, and why the view does not go on from there. */
function routingSentences(span: TraceRow): string[] {
  const { end_of_view: end, other_cluster: cluster, passed_over = [], through = [] } = span
  const way = [
    cluster !== undefined && `in cluster ${cluster}`,
    through.length > 0 && `through ${through.join(', ')}`,
  ].filter(Boolean)
  return [
    ...(way.length > 0 ? [`It was sent to ${span.node_name} ${way.join(', ')}.`] : []),
    ...passed_over.map(({ node, why }) => `${node} was passed over, because it ${why}.`),
    ...(span.refused_by ? [`${span.refused_by.node} refused it: ${span.refused_by.why}.`] : []),
    ...(end === undefined ? [] : [ENDS[end] ?? 'The view ends here.']),
  ]
}

export function missingSentences(
  missing: readonly MissingEvidence[] | undefined,
  timeText: TimeText,
): string[] {
  const groups = new Map<string, MissingEvidence[]>()
  for (const one of missing ?? []) {
    const key = `${one.what} ${one.reason}`
    groups.set(key, [...(groups.get(key) ?? []), one])
  }
  return [...groups.values()].map((some) => {
    const { reason, what } = some[0] as MissingEvidence
    const subject = `${SUBJECTS[what] ?? 'Some data of'} ${namesOf(some)}`
    if (reason === 'dropped') {
      const until = Math.max(...some.map((one) => one.until ?? 0))
      return `${subject} are incomplete up to ${timeText(until)}, because a node keeps only a limited number.`
    }
    if (reason === 'unsaved') {
      const since = Math.min(...some.map((one) => one.since ?? 0))
      return `${subject} after ${timeText(since)} may be missing, because a process has ended or is out of reach, and has stored none since then.`
    }
    if (reason === 'no_storage')
      return `The stored evidence of ended processes is missing, because ${namesOf(some)} could not read the storage.`
    const remedy = what === 'details' ? NEEDS_OPERATOR : NEEDS_READER
    return `${subject} are missing (${reason === 'forbidden' ? remedy : (REASONS[reason] ?? reason)}).`
  })
}

/** Returns the nodes that no longer have some of their log lines from this time on. */
export function droppedLines({ nodes }: FabricLog, since: number): MissingEvidence[] {
  return nodes.flatMap(({ dropped_until: until, name: node, node_id }) =>
    until === undefined || until < since
      ? []
      : { node, node_id, until, what: 'lines', reason: 'dropped' },
  )
}

/**
 * Returns what the past lines of a log lack, within the time that they cover.
 * @param isById A search by id must not suggest that some work has logged nothing else.
 */
export function lacksOfLog(
  log: FabricLog,
  { isById }: { readonly isById: boolean },
): MissingEvidence[] {
  const { lines, omitted, stored } = log
  const since = lines[0]?.timestamp ?? 0
  const unsaved = stored?.missing.filter(({ until = since }) => omitted === 0 || until >= since)
  return [...(isById ? droppedLines(log, since) : []), ...(unsaved ?? [])]
}

function namesOf(some: readonly MissingEvidence[]): string {
  const names = [...new Set(some.map(({ node }) => node))].sort()
  const more = names.length > NAMES_MAX ? ` and ${names.length - NAMES_MAX} more` : ''
  return names.slice(0, NAMES_MAX).join(', ') + more
}

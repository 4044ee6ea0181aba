/** Folds the repeated requests of a trace, for the command line, MCP and the dashboard. */
import type { CallSpan } from './management-history.ts'

/** A folded row lasts from the start of its first request to the end of its last one. */
export interface TraceRow extends Omit<CallSpan, 'unlisted'> {
  readonly repeats?: Repeats
}

interface Repeats {
  readonly count: number
  readonly total_ms: number
  readonly longest_ms: number
}

/** Two equal requests are easier to read in their order. */
const FOLDED_MIN = 3
const PHASES = [
  ['lookup_ms', 'name lookup'],
  ['connect_ms', 'connecting'],
  ['tls_ms', 'TLS'],
] as const

/** Equal requests of one parent become one row, in the place of the first. */
export function traceRows(spans: readonly CallSpan[]): TraceRow[] {
  const groups = new Map<string, TraceRow[]>()
  const parents: number[] = []
  const grouped = withUnlisted(spans).map((row, index) => {
    const { answer = '', depth, error, name, summary } = row
    parents[depth] = index
    const key = JSON.stringify(summary ? [parents[depth - 1], name, summary, answer, error] : index)
    const group = groups.get(key) ?? []
    groups.set(key, group)
    group.push(row)
    return { row, group }
  })
  return grouped.flatMap(({ group, row }) => {
    if (group.length < FOLDED_MIN && group.every(({ repeats }) => !repeats)) return [row]
    return row === group[0] ? [folded(group)] : []
  })
}

/** Returns what a row has done, such as `12 × SELECT orders`. */
export function traceRowTitle({ name, repeats, summary }: TraceRow): string {
  return `${repeats ? `${repeats.count} × ` : ''}${summary || name}`
}

/**
 * Returns the server, answer and connection of a request, and the longest time of repeated ones.
 */
export function traceRowDetails({ answer, connection, name, repeats, summary }: TraceRow): string {
  const phases = PHASES.map(([phase, words]) => {
    const ms = connection?.[phase]
    return ms !== undefined && `${words} ${ms.toFixed(1)} ms`
  })
  const longest = repeats && `longest ${repeats.longest_ms.toFixed(1)} ms`
  return [summary && name, answer, longest, ...phases].filter(Boolean).join(', ')
}

/** Puts the requests that a span has only counted, and its pauses, after all that it lists. */
function withUnlisted(spans: readonly CallSpan[]): TraceRow[] {
  const rows: TraceRow[] = []
  const waiting: TraceRow[] = []
  for (const { unlisted = [], ...span } of spans) {
    while ((waiting[0]?.depth ?? -1) > span.depth) rows.push(...waiting.splice(0, 1))
    rows.push(span)
    const place = { node_id: span.node_id, node_name: span.node_name, depth: span.depth + 1 }
    waiting.unshift(
      ...unlisted.map(({ count, longest_ms, total_ms, ...request }) => ({
        ...place,
        ...request,
        ...(count > 1 && { repeats: { count, total_ms, longest_ms } }),
      })),
      ...pauseRows(span.garbage_collection, place),
    )
  }
  return [...rows, ...waiting]
}

function pauseRows(
  pauses: CallSpan['garbage_collection'],
  place: Pick<TraceRow, 'depth' | 'node_id' | 'node_name'>,
): TraceRow[] {
  if (pauses === undefined) return []
  const { count, duration_ms, forced_ms, longest_ms, started_at, total_ms } = pauses
  const name = `${forced_ms > total_ms / 2 ? 'forced ' : ''}garbage collection`
  const repeats = count > 1 && { repeats: { count, total_ms, longest_ms } }
  return [{ ...place, name, started_at, duration_ms, error: '', ...repeats }]
}

/** Equal summaries may come from several places, of which the slowest one matters most. */
function folded(group: readonly TraceRow[]): TraceRow {
  const slowestFirst = group.toSorted((a, b) => repeatsOf(b).longest_ms - repeatsOf(a).longest_ms)
  const { line: _, statement: __, ...row } = group.reduce(joined)
  const { line, statement } =
    slowestFirst.find((one) => one.line) ?? slowestFirst.find((one) => one.statement) ?? {}
  const phases = PHASES.flatMap(([phase]) => {
    const times = group.flatMap(({ connection }) => connection?.[phase] ?? [])
    return times.length === 0 ? [] : [[phase, times.reduce((sum, ms) => sum + ms)] as const]
  })
  return {
    ...row,
    ...(line && { line }),
    ...(statement && { statement }),
    ...(phases.length > 0 && { connection: Object.fromEntries(phases) }),
  }
}

function joined(first: TraceRow, later: TraceRow): TraceRow {
  const [a, b] = [repeatsOf(first), repeatsOf(later)]
  const laterEndMs = 1000 * (later.started_at - first.started_at) + later.duration_ms
  return {
    ...first,
    duration_ms: Math.max(first.duration_ms, laterEndMs),
    repeats: {
      count: a.count + b.count,
      total_ms: a.total_ms + b.total_ms,
      longest_ms: Math.max(a.longest_ms, b.longest_ms),
    },
  }
}

function repeatsOf({ duration_ms: ms, repeats }: TraceRow): Repeats {
  return repeats ?? { count: 1, total_ms: ms, longest_ms: ms }
}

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

interface Branch {
  readonly row: TraceRow
  readonly below: Branch[]
}

/** Two equal requests are easier to read in their order. */
const FOLDED_MIN = 3
const PHASES = [
  ['lookup_ms', 'name lookup'],
  ['connect_ms', 'connecting'],
  ['tls_ms', 'TLS'],
] as const

/**
 * Equal requests of one parent become one row, in the place of the first. Below it is what the
 * slowest of them has caused in other services.
 */
export function traceRows(spans: readonly CallSpan[]): TraceRow[] {
  const roots: Branch[] = []
  const open: Branch[] = []
  for (const row of withUnlisted(spans)) {
    while ((open.at(-1)?.row.depth ?? -1) >= row.depth) open.pop()
    const branch = { row, below: [] }
    const siblings = open.at(-1)?.below ?? roots
    siblings.push(branch)
    open.push(branch)
  }
  return foldedSiblings(roots)
}

function foldedSiblings(siblings: readonly Branch[]): TraceRow[] {
  const kindOf = ({ row: { answer = '', error, name, summary } }: Branch, index: number) =>
    JSON.stringify(summary ? [name, summary, answer, error] : index)
  const effectOf = (branch: Branch) =>
    JSON.stringify([branch.below[0]?.row.name, errorsBelow(branch)])
  // A request whose callee has kept no span is taken to be like the first that has gone well.
  const usual = new Map<string, string>()
  for (const [index, branch] of siblings.entries()) {
    const kind = kindOf(branch, index)
    const isWell = branch.below.length > 0 && errorsBelow(branch).length === 0
    if (isWell && !usual.has(kind)) usual.set(kind, effectOf(branch))
  }
  const groups = new Map<string, Branch[]>()
  const grouped = siblings.map((branch, index) => {
    const kind = kindOf(branch, index)
    const key = kind + (branch.below.length > 0 ? effectOf(branch) : (usual.get(kind) ?? ''))
    const group = groups.get(key) ?? []
    groups.set(key, group)
    group.push(branch)
    return { branch, group }
  })
  return grouped.flatMap(({ branch, group }) => {
    const rows = group.map(({ row }) => row)
    if (rows.length < FOLDED_MIN && rows.every(({ repeats }) => !repeats))
      return [branch.row, ...foldedSiblings(branch.below)]
    if (branch !== group[0]) return []
    const [slowest] = group
      .filter(({ below }) => below.length > 0)
      .sort((a, b) => b.row.duration_ms - a.row.duration_ms)
    return [folded(rows), ...foldedSiblings(slowest?.below ?? [])]
  })
}

function errorsBelow({ below }: Branch): string[] {
  return below.flatMap((one) => [...(one.row.error ? [one.row.error] : []), ...errorsBelow(one)])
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

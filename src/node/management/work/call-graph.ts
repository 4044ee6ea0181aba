/** Turns rows of the table of measurements into the edges between single pieces of work. */
import { callerLabel, callingWork, labelWithin } from '../../../core/base/index.ts'
import { mergeCells } from '../../../core/telemetry/index.ts'
import {
  FIRST_BYTE,
  isOfPool,
  OTHER_WORK,
  type WorkCell,
  type WorkEdge,
  type WorkRow,
} from '../../../core/wire/index.ts'
import { numbersOf } from './work-numbers.ts'

/** Some requests from one thing to another. */
export interface Traffic {
  readonly from: string
  readonly to: string
  readonly cell: WorkCell
}

export const CALL_GRAPH_LABELS = ['caller', 'program', 'via'] as const
/** In these operations a program receives work. In all others it starts the work. */
export const RECEIVING: ReadonlySet<string | undefined> = new Set(['handle', 'deliver'])
/** Stands for all that ask for routes, and are no members of the fabric. */
export const VISITORS = 'program:(HTTP clients)'
/** Requests of these kinds come from the processes of the nodes, unless they have a caller. */
const OUTGOING_KINDS: ReadonlySet<string> = new Set(['dependency', 'database'])
const GRAPH_KINDS: ReadonlySet<string> = new Set([
  'call',
  'message',
  'publication',
  'route',
  ...OUTGOING_KINDS,
])

/** @param rows They must have the {@link CALL_GRAPH_LABELS}. */
export function callGraphOf(rows: readonly WorkRow[], seconds: number): WorkEdge[] {
  const traffic = rows.filter(isTraffic).map((row) => ({ ...endsOf(row), cell: requestsIn(row) }))
  return edgesOf(traffic, seconds).map((edge) => {
    const [from_service, to_service] = [edge.from, edge.to].map((end) => callingWork(end).service)
    return {
      ...edge,
      from: labelWithin(from_service, edge.from),
      to: labelWithin(to_service, edge.to),
      ...(from_service && { from_service }),
      ...(to_service && { to_service }),
    }
  })
}

/** Adds up the traffic with the same ends. The busiest edge comes first. */
export function edgesOf(traffic: readonly Traffic[], seconds: number): WorkEdge[] {
  const groups = Map.groupBy(traffic, ({ from, to }) => JSON.stringify([from, to]))
  return [...groups.values()]
    .map((group) => {
      const { from, to } = group[0] as Traffic
      return { from, to, ...numbersOf(mergeCells(group.map(({ cell }) => cell)), seconds) }
    })
    .sort((a, b) => b.count - a.count)
}

export function isTraffic({ cell, kind, labels }: WorkRow): boolean {
  const isTurnedAway = kind === 'admission' && cell.losses !== undefined
  const isCounted = cell.level === undefined && labels.operation !== FIRST_BYTE
  return isCounted && (GRAPH_KINDS.has(kind) || isTurnedAway)
}

/** A pooled query also has rows for its wait and its hold. Only a failed wait has no query. */
export function requestsIn({ cell, kind, labels }: WorkRow): WorkCell {
  if (!isOfPool(kind, labels.operation)) return cell
  const { errors, failures = 0, losses } = cell
  return { count: failures, failures, ...(errors && { errors }), ...(losses && { losses }) }
}

/**
 * A request from another service leads from its caller to an address, and from there to a route.
 */
function endsOf(row: WorkRow): Omit<Traffic, 'cell'> {
  const { kind, labels } = row
  const subject = callerLabel(row)
  if (kind === 'route') {
    const { via } = labels
    if (via === OTHER_WORK) return { from: `program:${OTHER_WORK}`, to: subject }
    return { from: via === undefined ? VISITORS : `dependency:${via}`, to: subject }
  }
  const program = `program:${labels.program ?? (OUTGOING_KINDS.has(kind) ? '(nodes)' : '(unnamed)')}`
  if (RECEIVING.has(labels.operation)) return { from: subject, to: program }
  return { from: labels.caller ?? program, to: subject }
}

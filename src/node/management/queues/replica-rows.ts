/**
 * Combines what several nodes report about a queue in PostgreSQL. They all see the same messages,
 * but each knows only its own consumers, sends and acknowledgements.
 */
import { threeDigits } from '../../../core/base/index.ts'
import type { QueueRow, QueueVerdict } from '../../../core/wire/index.ts'
import {
  type Consumer,
  type OwnQueue,
  type QueueShare,
  SUBSCRIBERS,
  stateOf,
} from './queue-statistics.ts'

/** The verdicts that depend on the rates and on the number of consumers. */
const OF_FLOW: readonly QueueVerdict[] = ['steady', 'draining', 'growing', 'stuck']

/** @param rows At least one row. */
export function mergedRow(rows: readonly OwnQueue[], now: number): QueueRow {
  // Only a node with consumers sees them fail, and one without may wrongly miss them.
  const weight = (row: QueueRow) => (row.consumers > 0 ? 2 : 0) + Number(hasFault(row))
  const { shared_id: _, ...leading } = rows.reduce((a, b) => (weight(b) > weight(a) ? b : a))
  if (rows.length === 1) return leading
  const sum = (of: (row: QueueRow) => number | null) =>
    rows.reduce((all, row) => all + (of(row) ?? 0), 0)
  const rates = rows.some((row) => row.sent_per_second !== null)
    ? {
        sent: threeDigits(sum((row) => row.sent_per_second)),
        acknowledged: threeDigits(sum((row) => row.acknowledged_per_second)),
      }
    : undefined
  const row = {
    ...leading,
    nodes: rows.flatMap(({ nodes }) => nodes).sort(),
    consumers: sum(({ consumers }) => consumers),
    sent_per_second: rates?.sent ?? null,
    acknowledged_per_second: rates?.acknowledged ?? null,
  }
  if (hasFault(row) || !OF_FLOW.includes(row.verdict)) return row
  const { in_flight: inFlight, waiting_max: waitingMax } = row
  const state = stateOf({ ...row, faults: [], isPaused: false, inFlight, waitingMax, rates, now })
  return { ...row, ...state, since: state.summary === row.summary ? row.since : null }
}

export function hasFault({ status }: QueueRow): boolean {
  return status === 'degraded' || status === 'critical'
}

/**
 * A consumer of a node that has left is listed only while it still holds messages.
 * @param served The consumers of the last hour and their messages, according to the database.
 * @param isUp Tells a node that has left from one that has not answered.
 */
export function mergedConsumers(
  served: readonly Consumer[],
  shares: readonly QueueShare[],
  isUp: (nodeId: string) => boolean,
): Consumer[] {
  const answered = new Set(shares.flatMap(({ row }) => row.nodes))
  const stored = served
    .filter(({ in_flight, node_id }) => in_flight > 0 || (isUp(node_id) && !answered.has(node_id)))
    .map((one): Consumer => ({ ...one, status: isUp(one.node_id) ? 'here' : 'gone' }))
  const byId = Map.groupBy([...shares.flatMap(({ consumers }) => consumers), ...stored], (one) =>
    one.id === SUBSCRIBERS ? one.node_id : one.id,
  )
  return [...byId]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([, same]) => {
      const acknowledged = Math.max(...same.map((one) => one.last_acknowledged_at ?? 0))
      return {
        ...same.reduce((a, b) => ((b.last_at ?? 0) > (a.last_at ?? 0) ? b : a)),
        ...(acknowledged > 0 && { last_acknowledged_at: acknowledged }),
        status: same.some(({ status }) => status === 'here') ? 'here' : 'gone',
        in_flight: same.reduce((sum, one) => sum + one.in_flight, 0),
      }
    })
}

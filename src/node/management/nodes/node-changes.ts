/**
 * Publishes node changes to the event stream: state changes as soon as they are detected, and
 * metrics once per second. Nothing runs while there are no subscribers.
 *
 * Every version of the table is published, also one that a request caused to be computed. Otherwise
 * the client of that request could hold a state whose end no event reports.
 */

import type { Cancel, Timers } from '../../../core/base/index.ts'
import type { NodeColumns, NodeRow } from '../../../core/wire/index.ts'
import type { FollowedEvents } from '../common/events.ts'
import type { NodeTable } from './node-table.ts'
import { VITALS } from './vitals.ts'

const CHECK_INTERVAL_MS = 1_000
/** Limits the size of an event to what a reader can handle at once. */
const ROWS_PER_EVENT_MAX = 100
/** If more rows than this have changed, readers are told to reload the list instead. */
const ROWS_SENT_MAX = 500

/**
 * The non-numeric fields whose changes are state changes. `last_seen` and `observed_at` are
 * excluded, because they change constantly and mean nothing by themselves.
 */
const STATES = [
  'name',
  'cluster_id',
  'region',
  'status',
  'reason',
  'problem_id',
  'version',
  'release',
] as const

/** Starts publishing node changes and returns a function that stops it. */
export function followNodes(timers: Timers, events: FollowedEvents, table: NodeTable): Cancel {
  let known: ReadonlyMap<string, NodeRow> = new Map()
  const stops: Cancel[] = []

  function check(): void {
    if (events.isFollowed()) table.byId()
    else stop()
  }

  function publishChanges(rows: ReadonlyMap<string, NodeRow>): void {
    const before = known
    known = rows
    // The table reuses the row object of an unchanged node.
    const changed = [...known.values()].filter((row) => before.get(row.node_id) !== row)
    const hasNewState = (row: NodeRow): boolean => {
      const old = before.get(row.node_id)
      return old === undefined || STATES.some((name) => old[name] !== row[name])
    }
    const states = changed.filter(hasNewState)
    const numbers = changed.filter(
      (row) =>
        !hasNewState(row) && VITALS.some((name) => before.get(row.node_id)?.[name] !== row[name]),
    )
    if (states.length > ROWS_SENT_MAX)
      return events.publish('gap', { oldest_event_id: events.oldestId })
    for (let at = 0; at < states.length; at += ROWS_PER_EVENT_MAX)
      reportStates(states.slice(at, at + ROWS_PER_EVENT_MAX))
    const gone = [...before.keys()].filter((id) => !known.has(id))
    if (gone.length > 0) events.publish('nodes_removed', { node_ids: gone })
    if (numbers.length > 0) events.publish('numbers', { columns: columnsOf(numbers, before) })
  }

  /**
   * Publishes state changes. An event about a single node or cluster is tagged with it, so that
   * readers can filter.
   */
  function reportStates(nodes: readonly NodeRow[]): void {
    const [{ cluster_id, node_id }] = nodes as readonly [NodeRow]
    const isOfOne = nodes.every((one) => one.cluster_id === cluster_id)
    events.publish(
      'nodes',
      { nodes },
      { ...(isOfOne && { cluster_id }), ...(nodes.length === 1 && { node_id }) },
    )
  }

  function stop(): void {
    for (const cancel of stops.splice(0)) cancel()
  }

  events.onFollowed(() => {
    stop()
    known = table.byId()
    stops.push(table.observe(publishChanges), timers.every(CHECK_INTERVAL_MS, check))
  })

  return stop
}

/** @param before The previous rows. Columns that have not changed since then are omitted. */
function columnsOf(
  rows: readonly NodeRow[],
  before: ReadonlyMap<string, NodeRow>,
): Pick<NodeColumns, 'node_id' | 'observed_at'> & Partial<NodeColumns> {
  const changed = VITALS.filter((name) =>
    rows.some((row) => before.get(row.node_id)?.[name] !== row[name]),
  )
  const column = <K extends keyof NodeRow>(name: K): readonly NodeRow[K][] =>
    rows.map((row) => row[name])
  return {
    node_id: column('node_id'),
    observed_at: column('observed_at'),
    last_seen: column('last_seen'),
    ...Object.fromEntries(changed.map((name) => [name, column(name)])),
  }
}

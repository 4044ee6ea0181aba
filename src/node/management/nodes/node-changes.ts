/**
 * Sends changes among the nodes to those who follow: states at once, numbers once a second. Nothing
 * runs while nobody follows.
 */

import type { Cancel, Timers } from '../../../base/index.ts'
import type { NodeColumns, NodeRow } from '../../../wire/index.ts'
import type { FollowedEvents } from '../events.ts'
import type { NodeTable } from './node-table.ts'
import { VITALS } from './vitals.ts'

const LOOK_MS = 1_000
/** So that one event is no larger than a reader takes at once. */
const ROWS_PER_EVENT_MAX = 100
/** Of more, a reader better reads the list anew. */
const ROWS_SENT_MAX = 500

/**
 * What is no number, and says something else when it changes. `last_seen` and `observed_at` change
 * all the time, and say nothing by themselves.
 */
const STATES = [
  'name',
  'cluster_id',
  'region',
  'status',
  'reason',
  'problem_id',
  'version',
] as const

/** Returns how to stop. */
export function followNodes(timers: Timers, events: FollowedEvents, table: NodeTable): Cancel {
  let known: ReadonlyMap<string, NodeRow> = new Map()
  let cancel: Cancel | undefined

  function look(): void {
    if (!events.isFollowed()) return stop()
    const before = known
    known = table.byId()
    // The table keeps the row of a node in which nothing has changed.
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

  /** Of one node or cluster, it can be asked for by that. */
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
    cancel?.()
    cancel = undefined
  }

  events.onFollowed(() => {
    known = table.byId()
    cancel ??= timers.every(LOOK_MS, look)
  })

  return stop
}

/** @param before columns in which nothing has changed since are left out */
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

/**
 * Tracks queues whose nodes do not respond. They stay listed as long as their node does, with the
 * last counts seen, because a queue on disk is still there when its node returns.
 */

import type { Catalog } from '../../../cluster/fabric/index.ts'
import type { Clock } from '../../../core/base/index.ts'
import type { QueueDetail, QueueRow } from '../../../core/wire/index.ts'
import { LostQueues } from '../../../jobs/server/index.ts'
import type { NodeTable } from '../nodes/node-table.ts'
import type { OwnQueue } from './queue-statistics.ts'

export interface GoneQueuesDeps {
  readonly clock: Pick<Clock, 'wall'>
  readonly catalog: Pick<Catalog, 'list' | 'node' | 'observe' | 'queues'>
  readonly table: Pick<NodeTable, 'row'>
}

/** Identifies a queue, with the field names of the catalog. */
interface QueuePlace {
  readonly queue_name: string
  readonly cluster_id: string
  readonly node_id: string
}

/**
 * Maximum number of queues whose counts are remembered. The least recently updated is dropped
 * first.
 */
const QUEUES_MAX = 10_000

export class GoneQueues {
  readonly #deps: GoneQueuesDeps
  readonly #forgotten: LostQueues
  /** The queues as their nodes last reported them. */
  readonly #seen = new Map<string, QueueRow>()

  constructor(deps: GoneQueuesDeps) {
    this.#deps = deps
    this.#forgotten = new LostQueues(deps.catalog)
  }

  stop(): void {
    this.#forgotten.stop()
  }

  /** Records what nodes have reported about their queues. */
  note(rows: readonly OwnQueue[]): void {
    for (const { shared_id: shared, ...row } of rows) {
      const [node_id = ''] = row.nodes
      if (shared !== null) continue
      const key = keyOf({ queue_name: row.name, cluster_id: row.cluster_id, node_id })
      this.#seen.delete(key)
      this.#seen.set(key, row)
      if (this.#seen.size > QUEUES_MAX) this.#seen.delete(this.#seen.keys().next().value as string)
    }
  }

  /**
   * Returns the queues of the nodes that did not respond.
   * @param answered The nodes that responded.
   * @param rows The queues that those nodes reported.
   */
  rows(answered: ReadonlySet<string>, rows: readonly OwnQueue[]): QueueRow[] {
    const { catalog, clock, table } = this.#deps
    // A shared queue is still served by the remaining nodes.
    const shared = new Set(
      rows.flatMap(({ cluster_id, name, shared_id }) =>
        shared_id === null ? [] : [`${name}\n${cluster_id}`],
      ),
    )
    const silent = new Map<string, QueuePlace>()
    const gone = this.#forgotten
      .list(clock.wall())
      .filter(({ node_id }) => table.row(node_id)?.status === 'unavailable')
    for (const place of [...gone, ...catalog.list('queues')])
      if (!answered.has(place.node_id) && !shared.has(`${place.queue_name}\n${place.cluster_id}`))
        silent.set(keyOf(place), place)
    const all = [...silent.values()]
    const byNode = Map.groupBy(all, ({ node_id }) => node_id)
    return all.map((place) => this.#row(place, byNode.get(place.node_id)?.length ?? 1))
  }

  /** @param nodeId The node that has the queue, or undefined for any node. */
  detail(cluster: string, name: string, nodeId: string | undefined): QueueDetail | undefined {
    const found = this.rows(new Set(), []).find(
      (row) =>
        row.name === name &&
        row.cluster_id === cluster &&
        (nodeId === undefined || row.nodes.includes(nodeId)),
    )
    return (
      found && {
        ...found,
        consumer_list: [],
        dead_letters_by_reason: [],
        config: {},
        commands: [],
      }
    )
  }

  /** @param queues The number of queues on the queue's node. */
  #row(place: QueuePlace, queues: number): QueueRow {
    const { cluster_id, node_id: id, queue_name: name } = place
    const node = this.#deps.table.row(id)
    const isGone = node?.status === 'unavailable'
    const seen = this.#seen.get(keyOf(place))
    // Heartbeats carry only the total of waiting messages across all of a node's queues.
    const inAll = node?.messages_waiting ?? 0
    const others =
      seen === undefined && queues > 1 && inAll > 0
        ? `, with ${inAll} messages in ${queues} queues`
        : ''
    return {
      name,
      cluster_id,
      nodes: [id],
      status: 'unavailable',
      verdict: 'unavailable',
      summary: `its node ${node?.name ?? id} ${isGone ? 'is gone' : 'does not answer'}${others}`,
      paused: false,
      since: isGone ? node.last_seen : null,
      waiting: seen?.waiting ?? (queues === 1 ? inAll : 0),
      waiting_max: seen?.waiting_max ?? 0,
      delayed: seen?.delayed ?? 0,
      in_flight: 0,
      consumers: 0,
      sent_per_second: null,
      acknowledged_per_second: null,
      oldest_at: seen?.oldest_at ?? null,
      dead_letters: seen?.dead_letters ?? 0,
      full_at: null,
      empty_at: null,
      problem_id: null,
    }
  }
}

function keyOf({ cluster_id, node_id, queue_name }: QueuePlace): string {
  return JSON.stringify([queue_name, cluster_id, node_id])
}

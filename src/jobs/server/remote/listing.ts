/** Builds the list of queues for display. A queue that several nodes serve appears once. */
import { commands } from '../../../core/telemetry/index.ts'
import type { QueueEntry } from '../../../core/wire/index.ts'
import { announcedFault, isFaulty } from './announced-faults.ts'
import { isSameQueue, targetOf } from './merging/ownership.ts'

/**
 * Lists queues in the order of the entries. A queue whose messages are being moved to another
 * listed queue is left out.
 * @param problemOf Returns why a node cannot be reached.
 */
export function listedQueues(
  entries: readonly QueueEntry[],
  problemOf: (nodeId: string) => string | undefined,
) {
  const places = new Set(entries.map(placeOf))
  /** The catalog still has the entry of a node that has returned at another address. */
  const hasMoved = (entry: QueueEntry): boolean =>
    problemOf(entry.node_id) !== undefined &&
    entries.some(
      (other) =>
        other.queue_name === entry.queue_name &&
        isSameQueue(entry, other) &&
        problemOf(other.node_id) === undefined,
    )
  const lasting = entries.filter((entry) => {
    if (hasMoved(entry)) return false
    const target = targetOf(entry)
    return target === undefined || !places.has(placeOf({ ...entry, node_id: target }))
  })
  /**
   * For an unreachable queue, explain how to release the messages that are on hold because of it.
   */
  const heldFor = ({ cluster_id, node_id: owner, queue_name }: QueueEntry): string =>
    entries
      .filter(
        (entry) =>
          entry.queue_name === queue_name &&
          entry.cluster_id === cluster_id &&
          targetOf(entry) === owner &&
          problemOf(entry.node_id) === undefined,
      )
      .map(
        ({ node_id }) =>
          `; a younger queue of ${node_id} waits for it, which ends with ${commands.queueForce(queue_name, node_id)}`,
      )
      .join('')
  return [...Map.groupBy(lasting, queueOf).values()].map((same) => {
    const reached = same.filter(({ node_id }) => problemOf(node_id) === undefined)
    const serving = reached.length > 0 ? reached : same
    const [first] = serving as [QueueEntry]
    const { cluster_id, delivery_guarantees, health, metadata, node_id, queue_name } = first
    const problem = problemOf(node_id)
    const trouble = reached.map(announcedFault).find((found) => found !== null) ?? null
    const state = health === 'healthy' && reached.some(isFaulty) ? 'degraded' : health
    return {
      queue_name,
      cluster_id,
      node_id,
      health: reached.length > 0 ? state : 'unavailable',
      /** True if no node that has the queue can be reached. */
      away: reached.length === 0,
      /** Why the queue cannot be reached, or null if it can. */
      problem: problem === undefined ? null : `${problem}${heldFor(first)}`,
      /**
       * The fault that keeps the queue's messages from being handled, or null if its node knows of
       * none.
       */
      trouble,
      current_subscribers: serving.reduce(
        (sum, { current_subscribers }) => sum + current_subscribers,
        0,
      ),
      delivery_guarantees,
      metadata,
      /** The reachable nodes that have the queue. If none is reachable, all nodes that have it. */
      nodes: serving.map((entry) => entry.node_id),
    }
  })
}

/** Returns an identity that is the same for all nodes that serve one queue. */
export function queueOf({ cluster_id, metadata, node_id, queue_name }: QueueEntry): string {
  return String(metadata.shared_id ?? placeOf({ cluster_id, node_id, queue_name }))
}

function placeOf({
  cluster_id,
  node_id,
  queue_name,
}: Pick<QueueEntry, 'cluster_id' | 'node_id' | 'queue_name'>): string {
  return JSON.stringify([cluster_id, node_id, queue_name])
}

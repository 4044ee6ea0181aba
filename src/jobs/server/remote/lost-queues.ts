/**
 * Tracks the queues that the catalog no longer lists because their nodes are down. Deleted queues
 * are not included.
 */

import type { Catalog } from '../../../cluster/fabric/index.ts'
import type { Cancel } from '../../../core/base/index.ts'
import type { QueueEntry } from '../../../core/wire/index.ts'

interface AnnouncedQueue {
  readonly queue_name: string
  readonly cluster_id: string
  readonly node_id: string
}

export interface LostQueue extends AnnouncedQueue {
  /** When the catalog dropped the queue, in Unix seconds. */
  readonly at: number
}

/** Only the names are kept, because a fabric can have hundreds of thousands of queues. */
interface NodeQueueNames extends Omit<AnnouncedQueue, 'queue_name'> {
  readonly names: Set<string>
  /** The `storage_id` that the node's queues announce, if any. */
  readonly storage: unknown
}

export type LostQueuesCatalog = Pick<Catalog, 'list' | 'node' | 'observe' | 'queues'>

/** The maximum number of lost queues that are remembered. The oldest is dropped first. */
const QUEUES_MAX = 10_000
/** Lost queues are remembered for as long as dead nodes are. */
const KEPT_SECONDS = 3_600

export class LostQueues {
  readonly #catalog: LostQueuesCatalog
  /**
   * A copy of the catalog's queue names, by node and cluster. It is needed because the catalog
   * stops listing expired entries immediately, but reports their removal only when it next prunes.
   */
  readonly #announced = new Map<string, NodeQueueNames>()
  readonly #lost = new Map<string, { readonly queue: LostQueue; readonly storage: unknown }>()
  readonly stop: Cancel

  constructor(catalog: LostQueuesCatalog) {
    this.#catalog = catalog
    for (const queue of catalog.list('queues')) this.#note(queue)
    this.stop = catalog.observe(({ delta, now, source }) => {
      const { node_removals: nodes, queue_removals: removed, queues: added } = delta
      const gone = removed.length === 0 ? undefined : new Set(nodes.map(({ node_id }) => node_id))
      for (const queue of removed) {
        if (source.kind === 'expiry' || gone?.has(queue.node_id)) this.#add(queue, now)
        this.#forget(queue)
      }
      for (const queue of added) this.#note(queue)
    })
  }

  /**
   * Returns the lost queues whose nodes have not come back.
   * @param now The current time, in Unix seconds.
   */
  list(now: number): LostQueue[] {
    for (const [key, { queue, storage }] of this.#lost) {
      const isBack =
        this.#catalog.node(queue.node_id) !== undefined || this.#isListed(queue, storage)
      if (isBack || now - queue.at > KEPT_SECONDS) this.#lost.delete(key)
    }
    return [...this.#lost.values().map(({ queue }) => queue), ...this.#expired(now)]
  }

  /**
   * Returns the queues of nodes whose announcements have expired since the catalog was last pruned.
   */
  #expired(now: number): LostQueue[] {
    const expired: LostQueue[] = []
    for (const { cluster_id, names, node_id, storage } of this.#announced.values()) {
      if (this.#catalog.node(node_id) !== undefined) continue
      for (const queue_name of names) {
        const queue = { cluster_id, node_id, queue_name }
        if (!this.#isListed(queue, storage)) expired.push({ ...queue, at: now })
      }
    }
    return expired
  }

  /** Whether the catalog lists the queue at its node, or with its storage at another address. */
  #isListed({ cluster_id, node_id, queue_name }: AnnouncedQueue, storage: unknown): boolean {
    return this.#catalog
      .queues(queue_name, cluster_id)
      .some(
        (entry) =>
          entry.node_id === node_id ||
          (storage !== undefined && entry.metadata.storage_id === storage),
      )
  }

  #note({ cluster_id, metadata, node_id, queue_name }: QueueEntry): void {
    const place = placeOf({ cluster_id, node_id })
    const known = this.#announced.get(place)
    if (known !== undefined) known.names.add(queue_name)
    else
      this.#announced.set(place, {
        cluster_id,
        node_id,
        names: new Set([queue_name]),
        storage: metadata.storage_id,
      })
  }

  #forget(queue: AnnouncedQueue): void {
    const place = placeOf(queue)
    const names = this.#announced.get(place)?.names
    names?.delete(queue.queue_name)
    if (names?.size === 0) this.#announced.delete(place)
  }

  #add({ cluster_id, node_id, queue_name }: AnnouncedQueue, at: number): void {
    const queue = { cluster_id, node_id, queue_name, at }
    const key = keyOf(queue)
    this.#lost.delete(key)
    this.#lost.set(key, { queue, storage: this.#announced.get(placeOf(queue))?.storage })
    if (this.#lost.size > QUEUES_MAX) this.#lost.delete(this.#lost.keys().next().value as string)
  }
}

function placeOf({ cluster_id, node_id }: Omit<AnnouncedQueue, 'queue_name'>): string {
  return `${node_id} ${cluster_id}`
}

function keyOf({ cluster_id, node_id, queue_name }: AnnouncedQueue): string {
  return JSON.stringify([queue_name, cluster_id, node_id])
}

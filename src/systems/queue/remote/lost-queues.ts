/**
 * Queues that the catalog no longer lists because their nodes are gone. Deleted queues are not
 * among them.
 */
import type { Cancel } from '../../../base/index.ts'
import type { Catalog } from '../../../fabric/index.ts'
import type { QueueEntry } from '../../../wire/index.ts'

interface AnnouncedQueue {
  readonly queue_name: string
  readonly cluster_id: string
  readonly node_id: string
}

export interface LostQueue extends AnnouncedQueue {
  /** Unix seconds: when the catalog forgot it. */
  readonly at: number
}

/** There can be hundreds of thousands of queues in a fabric: only their names are kept. */
interface NodeQueueNames extends Omit<AnnouncedQueue, 'queue_name'> {
  readonly names: Set<string>
  /** The `storage_id` that its queues announce, if they do. */
  readonly storage: unknown
}

export type LostQueuesCatalog = Pick<Catalog, 'list' | 'node' | 'observe' | 'queues'>

/** The one forgotten first is dropped first. */
const QUEUES_MAX = 10_000
/** As long as nodes are remembered that were found dead. */
const KEPT_SECONDS = 3_600

export class LostQueues {
  readonly #catalog: LostQueuesCatalog
  /**
   * All that the catalog has, by node and cluster. It lists nothing that has expired, and reports
   * that only with its next pruning.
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
   * Those whose nodes are not back.
   * @param now Unix seconds
   */
  list(now: number): LostQueue[] {
    for (const [key, { queue, storage }] of this.#lost) {
      const isBack =
        this.#catalog.node(queue.node_id) !== undefined || this.#isListed(queue, storage)
      if (isBack || now - queue.at > KEPT_SECONDS) this.#lost.delete(key)
    }
    return [...this.#lost.values().map(({ queue }) => queue), ...this.#expired(now)]
  }

  /** Of nodes whose announcements have expired since the last pruning. */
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

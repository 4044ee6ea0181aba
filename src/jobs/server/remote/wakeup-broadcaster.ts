/**
 * Carries the wake-ups of queues in PostgreSQL over the links to the other nodes of the cluster.
 */

import type { FabricHost } from '../../../cluster/contract/index.ts'
import type { PostgresQueueStore, WakeLinks } from '../../storage/index.ts'
import { type QueueNewsPayload, queueNewsFrame, readQueueNews } from '../../wire/index.ts'

/** A node that is this far behind gets no more news, and relies on the database instead. */
const BUFFERED_BYTES_MAX = 1024 * 1024

export class WakeupBroadcaster implements WakeLinks {
  readonly #links: FabricHost['links']
  readonly #clusterId: string
  readonly #wakes: PostgresQueueStore['wakes']
  /** The linked nodes that have introduced themselves, by the id of their run. */
  readonly #nodes = new Map<string, string>()

  constructor(links: FabricHost['links'], clusterId: string, wakes: PostgresQueueStore['wakes']) {
    this.#links = links
    this.#clusterId = clusterId
    this.#wakes = wakes
    wakes.links = this
  }

  owners(): readonly string[] {
    return [...this.#nodes.keys()]
  }

  send(owners: readonly string[], news: QueueNewsPayload): readonly string[] {
    const frame = queueNewsFrame(news)
    return owners.filter((owner) => {
      const nodeId = this.#nodes.get(owner) ?? ''
      const isBehind = (this.#links.bufferedBytes(nodeId) ?? 0) > BUFFERED_BYTES_MAX
      return !isBehind && this.#links.send(nodeId, frame)
    })
  }

  linked(nodeId: string, isUp: boolean): void {
    if (isUp) this.#introduce(nodeId)
    else this.#forget(nodeId)
  }

  /** @throws {FrameError} If the payload is invalid. */
  receive(from: string, payload: unknown): void {
    if (!this.#isSibling(from)) return
    const news = readQueueNews(payload)
    if (this.#nodes.get(news.owner) !== from) {
      this.#forget(from)
      this.#nodes.set(news.owner, from)
      // The first introduction may have been lost with a link that was replaced.
      this.#introduce(from)
    }
    this.#wakes.receive(news)
  }

  #introduce(nodeId: string): void {
    const empty = { owner: this.#wakes.owner, added: [], changed: [], completed: [] }
    if (this.#isSibling(nodeId)) this.#links.send(nodeId, queueNewsFrame(empty))
  }

  #forget(nodeId: string): void {
    for (const [owner, node] of this.#nodes) if (node === nodeId) this.#nodes.delete(owner)
  }

  #isSibling(nodeId: string): boolean {
    const links = this.#links
    return links.has(nodeId, 'queue-news/1') && links.clusterOf(nodeId) === this.#clusterId
  }
}

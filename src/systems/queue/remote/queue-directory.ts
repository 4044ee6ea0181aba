/** Which nodes have a queue, as they announce it, and which of them a message for it goes to. */
import { type Cancel, type Env, matchesTopicGlob } from '../../../base/index.ts'
import type { CatalogChange, Destination, PeerSender } from '../../../fabric/index.ts'
import type { ExplainedReason } from '../../../telemetry/index.ts'
import { byClusterAndNode, compareCodePoints, type QueueEntry } from '../../../wire/index.ts'
import type { FabricHost } from '../../contract/index.ts'
import type { Queues } from '../local/queues.ts'
import { claimOf, compareOwners, isStored, targetOf } from '../merging/ownership.ts'
import type { Pin } from './send-pins.ts'

/** The catalog of the fabric, and queues that only hubs know. */
export interface QueueCatalog {
  queues(name: string, clusterId?: string): QueueEntry[]
  list(kind: 'queues'): QueueEntry[]
  node(nodeId: string): object | undefined
  isVersioned(nodeId: string): boolean
  observe(observer: (change: CatalogChange) => void): () => void
}

/** What the parts have in common that deal with queues of other nodes. */
export interface QueueContext {
  readonly env: Env
  readonly clusterId: string
  readonly fabric: Pick<
    FabricHost,
    'allowsCluster' | 'flushCalls' | 'nodeId' | 'nodeProblem' | 'refusalOf' | 'router' | 'siblings'
  > & { readonly links: Pick<PeerSender, 'has' | 'isConnected'> }
  readonly catalog: QueueCatalog
  /** Undefined while the node's queues are off. A declaration can turn them on at any time. */
  readonly queues: Queues | undefined
}

/** Where a message for a queue goes, and why. */
export interface QueueDecision {
  /** Undefined: nowhere. */
  readonly chosen: QueueEntry | undefined
  readonly candidates: readonly {
    readonly entry: QueueEntry
    readonly fault: ExplainedReason | undefined
  }[]
}

export class QueueDirectory {
  readonly #context: QueueContext
  /** Each ends a call of {@link appears} without an answer. */
  readonly #waiting = new Set<Cancel>()

  constructor(context: QueueContext) {
    this.#context = context
  }

  /**
   * What other nodes to which anything may be sent announce of a queue, whether they can be reached
   * or not.
   */
  announced(queue: string, cluster?: string): QueueEntry[] {
    return this.#context.catalog
      .queues(queue, cluster)
      .filter(
        ({ cluster_id, node_id }) =>
          node_id !== this.#context.fabric.nodeId && this.#allows(cluster_id),
      )
  }

  /**
   * Resolves when another node announces a queue, and never after {@link close}: what waits for it
   * goes on when the node starts again.
   * @returns false: none did in that time
   */
  async appears(queue: string, withinMs: number): Promise<boolean> {
    if (withinMs <= 0) return false
    const { promise, resolve } = Promise.withResolvers<boolean>()
    const stopObserving = this.#context.catalog.observe(({ delta }) => {
      const isIt = ({ cluster_id, queue_name }: QueueEntry) =>
        queue_name === queue && this.#allows(cluster_id)
      if (delta.queues.some(isIt)) resolve(true)
    })
    const cancelTimer = this.#context.env.timers.after(withinMs, () => resolve(false))
    const end = (): void => {
      stopObserving()
      cancelTimer()
    }
    this.#waiting.add(end)
    const isThere = await promise
    this.#waiting.delete(end)
    end()
    return isThere
  }

  close(): void {
    for (const end of this.#waiting) end()
    this.#waiting.clear()
  }

  /**
   * The best node for a queue besides this one that can be reached: of this cluster first, then the
   * healthy, then by cluster and node.
   */
  find(queue: string, cluster?: string): QueueEntry | undefined {
    let best: QueueEntry | undefined
    for (const entry of this.announced(queue, cluster))
      if (this.#delivers(entry) && (best === undefined || this.#compare(entry, best) < 0))
        best = entry
    return best
  }

  /** Where a queue is now; the node given is kept if it has it still. */
  locate(queue: string, cluster: string, node: string | undefined): Destination {
    const isThere =
      node !== undefined &&
      this.#context.catalog.queues(queue, cluster).some(({ node_id }) => node_id === node)
    if (isThere && this.#context.fabric.nodeProblem(node) === undefined) return { cluster, node }
    return { cluster, node: this.find(queue, cluster)?.node_id ?? (isThere ? node : undefined) }
  }

  /**
   * Where a message goes that a stored queue may have already: to that queue, unless its node is
   * back without it.
   */
  locatePinned(queue: string, cluster: string, pin: Pin): Destination {
    const { catalog, fabric } = this.#context
    const same = catalog
      .queues(queue, cluster)
      .find((entry) => claimOf(entry) === pin.claim && !fabric.nodeProblem(entry.node_id))
    if (same !== undefined) return { cluster, node: same.node_id }
    const isAway = fabric.nodeProblem(pin.node) !== undefined || !catalog.node(pin.node)
    return isAway ? { cluster, node: pin.node } : this.locate(queue, cluster, undefined)
  }

  /**
   * The claim of a node's queue. Undefined: the queue is in memory, is never merged, or cannot be
   * reached.
   */
  storedClaimAt(queue: string, cluster: string, node: string): string | undefined {
    const { catalog, fabric } = this.#context
    const entry = catalog.queues(queue, cluster).find(({ node_id }) => node_id === node)
    if (entry === undefined || !isStored(entry)) return undefined
    return fabric.nodeProblem(node) === undefined ? claimOf(entry) : undefined
  }

  /**
   * Another node of this cluster that has a queue.
   * @param visited nodes that do not count
   */
  otherNodeWith(queue: string, visited: readonly string[]): string | undefined {
    return this.#context.catalog
      .queues(queue, this.#context.clusterId)
      .find(({ node_id }) => node_id !== this.#context.fabric.nodeId && !visited.includes(node_id))
      ?.node_id
  }

  /**
   * Every node that announces a queue, this one included, with what keeps messages from it, and the
   * one a message sent here goes to.
   */
  explain(queue: string): QueueDecision {
    const { nodeId } = this.#context.fabric
    const entries = this.#context.catalog.queues(queue)
    const isHere = this.#context.queues?.get(queue) !== undefined
    return {
      chosen: isHere ? entries.find(({ node_id }) => node_id === nodeId) : this.find(queue),
      candidates: entries.map((entry) => ({ entry, fault: this.#faultOf(entry) })),
    }
  }

  /** Announced queues whose name matches, by cluster, name and node. */
  discover(pattern = '#'): QueueEntry[] {
    return this.#context.catalog
      .list('queues')
      .filter(({ queue_name }) => matchesTopicGlob(pattern, queue_name))
      .sort(
        (a, b) =>
          compareCodePoints(a.cluster_id, b.cluster_id) ||
          compareCodePoints(a.queue_name, b.queue_name) ||
          compareCodePoints(a.node_id, b.node_id),
      )
  }

  #allows(cluster: string): boolean {
    return cluster === this.#context.clusterId || this.#context.fabric.allowsCluster(cluster)
  }

  /**
   * Whether a queue can be reached and serves its consumers. One whose messages go to another node
   * does not until that node is back.
   */
  #delivers(entry: QueueEntry): boolean {
    const target = targetOf(entry)
    return (
      this.#context.fabric.nodeProblem(entry.node_id) === undefined &&
      (target === undefined || this.#context.fabric.nodeProblem(target) === undefined)
    )
  }

  /** Between equals the order of cluster and node decides, so that every node prefers the same. */
  #compare(a: QueueEntry, b: QueueEntry): number {
    return compareOwners(a, b) || this.#rank(a) - this.#rank(b) || byClusterAndNode(a, b)
  }

  #rank({ cluster_id, health }: QueueEntry): number {
    return Number(cluster_id !== this.#context.clusterId) * 2 + Number(health !== 'healthy')
  }

  #faultOf({ cluster_id, node_id }: QueueEntry): ExplainedReason | undefined {
    if (!this.#allows(cluster_id))
      return { code: 'cluster_not_allowed', text: 'is in a cluster to which nothing is sent' }
    return node_id === this.#context.fabric.nodeId
      ? undefined
      : this.#context.fabric.nodeProblem(node_id)
  }
}

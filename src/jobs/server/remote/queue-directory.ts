/** Looks up which nodes announce a queue, and chooses the one to which a message is sent. */

import type { FabricHost } from '../../../cluster/contract/index.ts'
import type { CatalogChange, Destination, PeerSender } from '../../../cluster/fabric/index.ts'
import { type Cancel, type Env, matchesTopicGlob } from '../../../core/base/index.ts'
import type { ExplainedReason, RefusalLedger } from '../../../core/telemetry/index.ts'
import { byClusterAndNode, compareCodePoints, type QueueEntry } from '../../../core/wire/index.ts'
import type { QueueRegistry } from '../registry/queue-registry.ts'
import { claimOf, compareOwners, isStored, targetOf } from './merging/ownership.ts'
import type { OwnQueueNames } from './own-queue-names.ts'
import type { Pin } from './send-pins.ts'

/** The catalog of the fabric, plus the queues that only hubs know. */
export interface AnnouncedQueues {
  queues(name: string, clusterId?: string): QueueEntry[]
  list(kind: 'queues'): QueueEntry[]
  node(nodeId: string): object | undefined
  isVersioned(nodeId: string): boolean
  observe(observer: (change: CatalogChange) => void): () => void
}

/** The collaborators that the components for remote queues have in common. */
export interface QueueContext {
  readonly env: Env
  readonly clusterId: string
  readonly fabric: Pick<
    FabricHost,
    'allowsCluster' | 'flushCalls' | 'nodeId' | 'nodeProblem' | 'refusalOf' | 'router' | 'siblings'
  > & { readonly links: Pick<PeerSender, 'has' | 'isConnected'> }
  readonly catalog: AnnouncedQueues
  readonly ownNames: Pick<OwnQueueNames, 'has'>
  readonly refusals?: Pick<RefusalLedger, 'record'>
  /** Undefined while the node's queues are off. A declaration can turn them on at any time. */
  readonly queues: QueueRegistry | undefined
}

/** Where a message for a queue goes, and why. */
export interface QueueDecision {
  /** The chosen queue, or undefined if the message cannot go anywhere. */
  readonly chosen: QueueEntry | undefined
  readonly candidates: readonly {
    readonly entry: QueueEntry
    readonly fault: ExplainedReason | undefined
  }[]
}

export class QueueDirectory {
  readonly #context: QueueContext
  /** The functions that cancel pending calls of {@link appears} without resolving them. */
  readonly #waiting = new Set<Cancel>()

  constructor(context: QueueContext) {
    this.#context = context
  }

  /**
   * Returns the entries that other nodes, reachable or not, announce for a queue. Clusters to which
   * this node may not send are left out.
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
   * Waits for another node to announce a queue. After {@link close} it never resolves, and the
   * waiting operation resumes when the node restarts.
   * @returns False if no node announced the queue in time.
   */
  async appears(queue: string, withinMs: number, signal?: AbortSignal): Promise<boolean> {
    if (withinMs <= 0 || signal?.aborted) return false
    const { promise, resolve } = Promise.withResolvers<boolean>()
    const stopObserving = this.#context.catalog.observe(({ delta }) => {
      const isIt = ({ cluster_id, queue_name }: QueueEntry) =>
        queue_name === queue && this.#allows(cluster_id)
      if (delta.queues.some(isIt)) resolve(true)
    })
    const giveUp = (): void => resolve(false)
    const cancelTimer = this.#context.env.timers.after(withinMs, giveUp)
    signal?.addEventListener('abort', giveUp)
    const end = (): void => {
      signal?.removeEventListener('abort', giveUp)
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
   * Returns the cluster to which a search for a queue is limited if the caller names none. That is
   * this cluster if it has or has had the queue, and another one announces the same name.
   */
  homeOf(queue: string): string | undefined {
    const { catalog, clusterId, ownNames } = this.#context
    const isAbroad = catalog.queues(queue).some(({ cluster_id }) => cluster_id !== clusterId)
    return isAbroad && ownNames.has(queue) ? clusterId : undefined
  }

  /**
   * Returns the best reachable node, other than this one, that has a queue. Healthy nodes come
   * first. Ties are broken by cluster id and node id.
   */
  find(queue: string, cluster = this.homeOf(queue)): QueueEntry | undefined {
    let best: QueueEntry | undefined
    for (const entry of this.announced(queue, cluster))
      if (this.#delivers(entry) && (best === undefined || this.#compare(entry, best) < 0))
        best = entry
    return best
  }

  /** Returns where a queue is now. The given node is preferred if it still has the queue. */
  locate(queue: string, cluster: string, node: string | undefined): Destination {
    const isThere =
      node !== undefined &&
      this.#context.catalog.queues(queue, cluster).some(({ node_id }) => node_id === node)
    if (isThere && this.#context.fabric.nodeProblem(node) === undefined) return { cluster, node }
    return { cluster, node: this.find(queue, cluster)?.node_id ?? (isThere ? node : undefined) }
  }

  /**
   * Returns the destination of a message that a durable queue may already have. It is that same
   * queue, unless its node has come back without it.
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
   * Returns the claim of a node's queue, or undefined if the queue is in memory, is never merged,
   * or cannot be reached.
   */
  storedClaimAt(queue: string, cluster: string, node: string): string | undefined {
    const { catalog, fabric } = this.#context
    const entry = catalog.queues(queue, cluster).find(({ node_id }) => node_id === node)
    if (entry === undefined || !isStored(entry)) return undefined
    return fabric.nodeProblem(node) === undefined ? claimOf(entry) : undefined
  }

  /**
   * Returns another node of this cluster that has a queue.
   * @param visited Nodes to exclude.
   */
  otherNodeWith(queue: string, visited: readonly string[]): string | undefined {
    return this.#context.catalog
      .queues(queue, this.#context.clusterId)
      .find(({ node_id }) => node_id !== this.#context.fabric.nodeId && !visited.includes(node_id))
      ?.node_id
  }

  /**
   * Returns every node that announces a queue, including this one, with any reason why messages
   * cannot go there. It also returns the node that would get a message sent from here.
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

  /** Returns the announced queues whose name matches, sorted by cluster, name and node. */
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
   * Whether a queue is reachable and delivers to its consumers. A queue that is moving to an
   * unreachable node does not deliver until that node is back.
   */
  #delivers(entry: QueueEntry): boolean {
    const target = targetOf(entry)
    return (
      this.#context.fabric.nodeProblem(entry.node_id) === undefined &&
      (target === undefined || this.#context.fabric.nodeProblem(target) === undefined)
    )
  }

  /** Ties are broken by cluster id and node id, so that every node prefers the same queue. */
  #compare(a: QueueEntry, b: QueueEntry): number {
    return compareOwners(a, b) || rankOf(a) - rankOf(b) || byClusterAndNode(a, b)
  }

  #faultOf({ cluster_id, node_id, queue_name }: QueueEntry): ExplainedReason | undefined {
    if (!this.#allows(cluster_id))
      return { code: 'cluster_not_allowed', text: 'is in a cluster to which nothing is sent' }
    if ((this.homeOf(queue_name) ?? cluster_id) !== cluster_id)
      return { code: 'policy', text: 'is in another cluster, and this one has its own queue' }
    return node_id === this.#context.fabric.nodeId
      ? undefined
      : this.#context.fabric.nodeProblem(node_id)
  }
}

function rankOf({ health }: QueueEntry): number {
  return Number(health !== 'healthy')
}

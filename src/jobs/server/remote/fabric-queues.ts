/** The queues of all nodes, as this node reaches them. */

import type { QueueEntry } from '../../../core/wire/index.ts'
import type { ClusterSendResult, QueueSendResult } from '../../wire/index.ts'
import { checkQuorum } from '../front/config.ts'
import type { QueueRegistry } from '../registry/queue-registry.ts'
import type { ClusterSendInit } from './cross-cluster/cluster-send-options.ts'
import type { QueueFederation, RemoteSendInit } from './federation.ts'
import type { OnDemandSends } from './on-demand-sends.ts'
import type { RemoteCreations } from './remote-creations.ts'

/** The components that reach the queues of other nodes. */
export interface QueueWay {
  readonly federation: QueueFederation
  readonly clusters: OnDemandSends
  /**
   * Resolves when this node knows what its linked nodes have announced. Returns undefined if there
   * are none.
   */
  synced(sought?: string): Promise<void> | undefined
}

export class FabricQueues {
  readonly #registry: QueueRegistry
  readonly #clusterId: string
  /** Set by `connect`. */
  #way: QueueWay | undefined
  /** Set only if this node may not hold queues. */
  readonly creations: RemoteCreations | undefined

  constructor(registry: QueueRegistry, clusterId: string, creations?: RemoteCreations) {
    this.#registry = registry
    this.#clusterId = clusterId
    this.creations = creations
  }

  /** Called when the node joins the fabric. */
  connect(way: QueueWay): void {
    this.#way = way
  }

  /** @throws {Error} If the node has not started. */
  get way(): QueueWay {
    if (this.#way !== undefined) return this.#way
    throw new Error('the node has not started, so it does not know the queues of other nodes yet')
  }

  /** Resolves when the queue's node has the message, or with the reason why it does not. */
  async send(
    name: string,
    payload: unknown,
    init?: RemoteSendInit,
    isVisible?: (queue: string) => boolean,
  ): Promise<QueueSendResult> {
    checkQuorum(name, init?.options, init?.guarantee)
    const { way } = this
    const { federation } = way
    const creating = this.creations && this.#createFor(name, this.creations, init)
    if (creating !== undefined) await creating
    // The queue may have been created a moment ago on a linked node.
    if (this.#registry.get(name) === undefined && federation.directory.announced(name).length === 0)
      await Promise.all([way.synced(name), this.#registry.lookFor(name)])
    return federation.send(name, payload, init, isVisible)
  }

  /** Later messages wait for a creation that is under way, so that they keep their order. */
  #createFor(name: string, creations: RemoteCreations, init?: RemoteSendInit) {
    const { targetCluster = this.#clusterId } = init ?? {}
    if (!this.#registry.autoCreates || targetCluster !== this.#clusterId) return undefined
    const isAnnounced = this.way.federation.directory.announced(name).length > 0
    if (isAnnounced) return creations.pending(name)
    return creations.create(name, () => this.isKnown(name, 0))
  }

  /** Sends a message to the queues with this name in several clusters. */
  async sendToClusters(
    name: string,
    payload: unknown,
    init?: ClusterSendInit,
  ): Promise<ClusterSendResult> {
    checkQuorum(name, init?.options, init?.guarantee)
    const { way } = this
    const isKnown = (cluster?: string) =>
      cluster === this.#clusterId || way.federation.directory.announced(name, cluster).length > 0
    if (!(init?.clusters?.every(isKnown) ?? isKnown())) await way.synced(name)
    return way.clusters.send(name, payload, init)
  }

  /**
   * Resolves with whether the queue exists on this node or another one.
   * @param waitMs How long to wait for the queue to be announced.
   */
  async isKnown(name: string, waitMs: number, signal?: AbortSignal): Promise<boolean> {
    if (this.#registry.get(name) !== undefined) return true
    const { way } = this
    const { directory } = way.federation
    if (directory.announced(name).length === 0) await way.synced(name)
    return directory.announced(name).length > 0 || directory.appears(name, waitMs, signal)
  }

  /**
   * Returns the announced queues whose name matches. There are none before the node has started.
   */
  discover(pattern?: string): QueueEntry[] {
    return this.#way?.federation.directory.discover(pattern) ?? []
  }
}

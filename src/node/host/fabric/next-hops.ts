/**
 * Finds the route to other nodes: either the neighbour that a message goes to next, or a new link.
 */

import type { DialContext } from '../../../cluster/fabric/index.ts'
import type { Env } from '../../../core/base/index.ts'
import type { Fabric } from './fabric.ts'

interface FailedDial {
  /** When the dial failed, on the monotonic clock. */
  readonly atMs: number
  /** The neighbour through which the node was reached instead. */
  hop: string | undefined
}

/**
 * After a failed dial, a node is not dialed again for this long if it can be reached through a
 * neighbour.
 */
const RETRY_MS = 1_000
const FAILED_DIALS_MAX = 10_000
/**
 * Python nodes lack this extension, and forward only the messages that they know.
 */
const FORWARDING_EXTENSION = 'status/1'

export class NextHops {
  readonly #env: Pick<Env, 'clock'>
  readonly #fabric: Fabric
  readonly #clusterId: string
  /** The nodes whose last on-demand dial failed. */
  readonly #failedDials = new Map<string, FailedDial>()
  /** Nodes that are being dialed so that later messages can go to them directly. */
  readonly #dialingInBackground = new Set<string>()

  constructor(env: Pick<Env, 'clock'>, fabric: Fabric, clusterId: string) {
    this.#env = env
    this.#fabric = fabric
    this.#clusterId = clusterId
  }

  /**
   * Returns the next hop towards `target`, which is not a neighbour, or undefined if there is none.
   * Another cluster is reached through the routing plan. Within this cluster, the target's id
   * selects the neighbour, so that detours are spread over the neighbours.
   * @param how With `preview`, no message is waiting, so a missing route is no refusal.
   */
  find(
    target: string,
    visited: readonly string[],
    cluster = this.#fabric.catalog.node(target)?.cluster_id,
    how: 'plan' | 'preview' = 'plan',
  ): string | undefined {
    const { hubs, peers } = this.#fabric
    if (cluster !== undefined && cluster !== this.#clusterId) {
      const plan = this.#fabric.routing[how]({ targetCluster: cluster, visitedNodes: visited })
      return plan.next_peer_url ?? undefined
    }
    // A leaf does not know the nodes of other clusters, such as one that is waiting for a reply, so
    // it sends to a hub.
    const hub = cluster === undefined ? hubs?.uplinkFor(visited) : undefined
    if (hub !== undefined) return hub
    const near = peers.sender
      .connected()
      .filter((peer) => peer !== target && !visited.includes(peer) && this.#isLiveClusterPeer(peer))
    const able = near.filter((peer) => peers.sender.has(peer, FORWARDING_EXTENSION))
    const neighbours = able.length > 0 ? able : near
    if (neighbours.length === 0) return undefined
    let sum = 0
    for (let i = 0; i < target.length; i++) sum += target.charCodeAt(i)
    return neighbours[sum % neighbours.length]
  }

  /**
   * Dials a node and waits for the link. If the previous dial failed and the node can be reached
   * through a neighbour, this resolves with false immediately while the dial continues.
   */
  async connect(id: string, context: DialContext): Promise<boolean> {
    const { dialing, peers } = this.#fabric
    const failed = this.#failedDials
    const dial = dialing.dial(id, context).then(({ kind }) => {
      if (kind === 'linked') failed.delete(id)
      else if (failed.has(id) || failed.size < FAILED_DIALS_MAX)
        failed.set(id, { atMs: this.#env.clock.monotonic(), hop: this.#wayAround(id) })
      return kind === 'linked'
    })
    const hasDetour =
      failed.has(id) && !peers.sender.isConnected(id) && this.#wayAround(id) !== undefined
    return hasDetour ? false : dial
  }

  /**
   * Like {@link find}, but also dials the target if it is in this cluster. In a large cluster few
   * nodes are linked directly, and a message can run out of hops before it reaches a node that is
   * linked to its target. After the dial, the next message goes there directly.
   */
  towards(target: string, visited: readonly string[], cluster?: string): string | undefined {
    const hop = this.find(target, visited, cluster)
    if (hop !== undefined) this.#dialInBackground(target)
    return hop
  }

  /**
   * For a short time after a failed dial, returns the neighbour to use instead of dialing again.
   * Returns undefined if the node should be dialed.
   */
  detour(id: string): string | undefined {
    const failed = this.#failedDials.get(id)
    if (failed === undefined || this.#env.clock.monotonic() - failed.atMs >= RETRY_MS)
      return undefined
    if (failed.hop === undefined || !this.#isLiveClusterPeer(failed.hop))
      failed.hop = this.#wayAround(id)
    return failed.hop
  }

  /** Called when a link to the node is established, whichever side dialed. */
  onConnected(id: string): void {
    this.#failedDials.delete(id)
  }

  /** Returns the linked, live nodes of this cluster that run this implementation. */
  siblings(): readonly string[] {
    return this.#fabric.peers.sender
      .connectedWith('sync/1')
      .filter((id) => this.#isLiveClusterPeer(id))
  }

  #wayAround(id: string): string | undefined {
    return this.find(id, [this.#fabric.nodeId], undefined, 'preview')
  }

  #dialInBackground(id: string): void {
    const { catalog, peers } = this.#fabric
    const isSought = this.#dialingInBackground.has(id) || this.detour(id) !== undefined
    if (
      isSought ||
      peers.sender.isConnected(id) ||
      catalog.node(id)?.cluster_id !== this.#clusterId
    )
      return
    this.#dialingInBackground.add(id)
    void this.connect(id, 'cluster_get_or_open').finally(() => this.#dialingInBackground.delete(id))
  }

  /**
   * Only peers in this cluster qualify, because other clusters must neither see nor carry its
   * internal traffic.
   */
  #isLiveClusterPeer(peer: string): boolean {
    const links = this.#fabric.peers.sender
    return (
      links.isConnected(peer) &&
      links.clusterOf(peer) === this.#clusterId &&
      this.#fabric.isAlive(peer)
    )
  }
}

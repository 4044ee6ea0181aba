/** Finds the way to other nodes: the neighbour that a message goes to next, or a new link. */
import type { Env } from '../../base/index.ts'
import type { DialContext } from '../../fabric/index.ts'
import type { Fabric } from '../wiring/fabric.ts'

interface FailedDial {
  /** Monotonic ms. */
  readonly atMs: number
  /** The neighbour that led there instead. */
  hop: string | undefined
}

/**
 * A node that could not be dialed is not dialed again within this time if a neighbour leads there,
 * ms.
 */
const RETRY_MS = 1_000
const FAILED_DIALS_MAX = 10_000
/**
 * Nodes without this extension pass on only what they have a system for, or what the Python
 * implementation knows.
 */
const PASSES_ON = 'status/1'

export class NextHops {
  readonly #env: Pick<Env, 'clock'>
  readonly #fabric: Fabric
  readonly #clusterId: string
  /** The last dial on demand of each node, where it failed. */
  readonly #failedDials = new Map<string, FailedDial>()
  /** Nodes that are dialed for later messages. */
  readonly #sought = new Set<string>()

  constructor(env: Pick<Env, 'clock'>, fabric: Fabric, clusterId: string) {
    this.#env = env
    this.#fabric = fabric
    this.#clusterId = clusterId
  }

  /**
   * The next node on the way to `target`, which is no neighbour; undefined: there is none. Another
   * cluster is reached by the routing plan. Within the own cluster, the target decides at which
   * neighbour the search begins, so that detours spread.
   */
  find(
    target: string,
    visited: readonly string[],
    cluster = this.#fabric.catalog.node(target)?.cluster_id,
  ): string | undefined {
    const { hubs, peers, routing } = this.#fabric
    if (cluster !== undefined && cluster !== this.#clusterId) {
      const plan = routing.plan({ targetCluster: cluster, visitedNodes: visited })
      return plan.next_peer_url ?? undefined
    }
    // A leaf does not know the nodes of other clusters, such as one that waits for an answer.
    const hub = cluster === undefined ? hubs?.uplinkFor(visited) : undefined
    if (hub !== undefined) return hub
    const near = peers.sender
      .connected()
      .filter((peer) => peer !== target && !visited.includes(peer) && this.#isNear(peer))
    const able = near.filter((peer) => peers.sender.has(peer, PASSES_ON))
    const neighbours = able.length > 0 ? able : near
    if (neighbours.length === 0) return undefined
    let sum = 0
    for (let i = 0; i < target.length; i++) sum += target.charCodeAt(i)
    return neighbours[sum % neighbours.length]
  }

  /**
   * Dials a node, and waits for the link. If the last dial failed and a neighbour leads there, it
   * resolves with false at once; the dial goes on.
   */
  async connect(id: string, context: DialContext): Promise<boolean> {
    const { dialing, nodeId, peers } = this.#fabric
    const failed = this.#failedDials
    const dial = dialing.dial(id, context).then(({ kind }) => {
      if (kind === 'linked') failed.delete(id)
      else if (failed.has(id) || failed.size < FAILED_DIALS_MAX)
        failed.set(id, { atMs: this.#env.clock.monotonic(), hop: this.find(id, [nodeId]) })
      return kind === 'linked'
    })
    const hasDetour =
      failed.has(id) && !peers.sender.isConnected(id) && this.find(id, [nodeId]) !== undefined
    return hasDetour ? false : dial
  }

  /**
   * {@link find} for a message, which also dials its target where that is of this cluster. In a
   * large cluster few nodes are linked with each other, and a message can run out of hops before it
   * meets one that is linked with its target: the next one goes there directly.
   */
  towards(target: string, visited: readonly string[], cluster?: string): string | undefined {
    const hop = this.find(target, visited, cluster)
    if (hop !== undefined) this.#seek(target)
    return hop
  }

  /**
   * The neighbour to use instead of dialing a node, for a while after a dial has failed; undefined:
   * dial it.
   */
  detour(id: string): string | undefined {
    const failed = this.#failedDials.get(id)
    if (failed === undefined || this.#env.clock.monotonic() - failed.atMs >= RETRY_MS)
      return undefined
    if (failed.hop === undefined || !this.#isNear(failed.hop))
      failed.hop = this.find(id, [this.#fabric.nodeId])
    return failed.hop
  }

  /** A link to the node was made, whoever dialed. */
  onConnected(id: string): void {
    this.#failedDials.delete(id)
  }

  /** Nodes of this cluster and implementation that are linked and alive. */
  siblings(): readonly string[] {
    return this.#fabric.peers.sender.connectedWith('sync/1').filter((id) => this.#isNear(id))
  }

  #seek(id: string): void {
    const { catalog, peers } = this.#fabric
    const isSought = this.#sought.has(id) || this.detour(id) !== undefined
    if (
      isSought ||
      peers.sender.isConnected(id) ||
      catalog.node(id)?.cluster_id !== this.#clusterId
    )
      return
    this.#sought.add(id)
    void this.connect(id, 'cluster_get_or_open').finally(() => this.#sought.delete(id))
  }

  /** Not through other clusters: they neither see nor carry traffic within this one. */
  #isNear(peer: string): boolean {
    const links = this.#fabric.peers.sender
    return (
      links.isConnected(peer) &&
      links.clusterOf(peer) === this.#clusterId &&
      this.#fabric.isAlive(peer)
    )
  }
}

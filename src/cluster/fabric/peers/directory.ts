/**
 * The peer directory lists every known node with the descriptor that it announced. It mirrors the
 * catalog's node entries, except that a node with an open link stays listed when its descriptor
 * expires. It also contains this node, so a size of 1 means that the node is alone.
 */
import type { LogScope } from '../../../core/base/index.ts'
import { byClusterAndNode, type CatalogDelta, type NodeEntry } from '../../../core/wire/index.ts'
import { DIRECTORY_NODES_MAX } from './constants.ts'

/** The part of a catalog change that the directory uses. */
export interface DirectoryChange {
  readonly delta: Pick<CatalogDelta, 'nodes' | 'node_removals'>
  readonly source: { readonly kind: string }
  /** The time at which the change is evaluated, in Unix seconds. */
  readonly now: number
}

export interface DirectoryDeps {
  readonly nodeId: string
  readonly log: LogScope
  isConnected(nodeId: string): boolean
}

export class Directory {
  readonly #deps: DirectoryDeps
  readonly #nodes = new Map<string, NodeEntry>()
  /** Nodes that are kept only because a link to them is open. */
  readonly #lapsed = new Set<string>()
  readonly #listeners: ((nodeId: string) => void)[] = []
  /** The number of descriptors refused because the directory was full. */
  #refused = 0

  constructor(deps: DirectoryDeps) {
    this.#deps = deps
  }

  get size(): number {
    return this.#nodes.size
  }

  has(nodeId: string): boolean {
    return this.#nodes.has(nodeId)
  }

  node(nodeId: string): NodeEntry | undefined {
    return this.#nodes.get(nodeId)
  }

  clusterOf(nodeId: string): string | undefined {
    return this.#nodes.get(nodeId)?.cluster_id
  }

  nodes(): Iterable<NodeEntry> {
    return this.#nodes.values()
  }

  /** Returns all other nodes, sorted by cluster and node id. */
  neighbours(): { readonly cluster_id: string; readonly node_id: string }[] {
    return [...this.#nodes.values()]
      .filter((entry) => entry.node_id !== this.#deps.nodeId)
      .sort(byClusterAndNode)
      .map(({ cluster_id, node_id }) => ({ cluster_id, node_id }))
  }

  apply({ delta, source, now }: DirectoryChange): void {
    for (const { node_id: nodeId, cluster_id: clusterId } of delta.node_removals) {
      if (this.clusterOf(nodeId) !== clusterId) continue
      if (source.kind === 'expiry' && this.#deps.isConnected(nodeId)) this.#lapsed.add(nodeId)
      else this.remove(nodeId)
    }
    // Check expiry only for timestamped entries. Entries received through sync expire by their
    // owner's heartbeats instead of a wall clock, and the catalog has already checked them.
    const isDated = source.kind === 'gossip' || source.kind === 'restore'
    for (const entry of delta.nodes) {
      const isExpired = isDated && now > entry.advertised_at + entry.ttl_seconds
      if (entry.node_id !== '' && !isExpired) this.#add(entry)
    }
  }

  #add(entry: NodeEntry): void {
    const { node_id: nodeId, cluster_id: clusterId } = entry
    const { log } = this.#deps
    const old = this.#nodes.get(nodeId)
    if (old === undefined && this.#nodes.size >= DIRECTORY_NODES_MAX) {
      this.#refused++
      if (log.debugOn)
        log.debug(
          `node refused node=${nodeId} cluster=${clusterId} reason=directory_full nodes=${this.#nodes.size}`,
        )
      return
    }
    this.#nodes.set(nodeId, entry)
    this.#lapsed.delete(nodeId)
    if (!log.debugOn) return
    if (old === undefined)
      log.debug(`node registered node=${nodeId} cluster=${clusterId} nodes=${this.#nodes.size}`)
    else if (old.cluster_id !== clusterId)
      log.debug(`node moved node=${nodeId} cluster=${clusterId} from=${old.cluster_id}`)
  }

  remove(nodeId: string): boolean {
    const entry = this.#nodes.get(nodeId)
    if (entry === undefined) return false
    this.#nodes.delete(nodeId)
    this.#lapsed.delete(nodeId)
    const { log } = this.#deps
    if (log.debugOn)
      log.debug(`node removed node=${nodeId} cluster=${entry.cluster_id} nodes=${this.#nodes.size}`)
    for (const listener of this.#listeners) listener(nodeId)
    return true
  }

  /**
   * Removes a node whose descriptor expired while its link was open. It is called when that link
   * ends.
   */
  dropLapsed(nodeId: string): boolean {
    return this.#lapsed.has(nodeId) && this.remove(nodeId)
  }

  /**
   * Registers a listener that is called with the node id whenever a node is removed from the
   * directory.
   */
  onRemoved(listener: (nodeId: string) => void): void {
    this.#listeners.push(listener)
  }

  snapshot() {
    const clusters = new Set(Array.from(this.#nodes.values(), ({ cluster_id }) => cluster_id))
    return { nodes: this.#nodes.size, clusters: clusters.size, refused_total: this.#refused }
  }
}

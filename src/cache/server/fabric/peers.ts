/** Another node that has a cache, as listed in the catalog. */

import type { Catalog, Offer } from '../../../cluster/fabric/index.ts'
import type { Clock } from '../../../core/base/index.ts'
import type { CacheRoleEntry } from '../../../core/wire/index.ts'
import type { CacheProfile } from './selection.ts'

export interface CachePeer {
  readonly nodeId: string
  readonly clusterId: string
  /**
   * Whether the node can list its recent changes. It is false for Python nodes, which receive
   * operations one at a time and exchange full digests.
   */
  readonly listsChanges: boolean
  /** Whether the node can check with a single root hash that it knows the same changes. */
  readonly comparesRoots: boolean
  /**
   * When the node's process started, in Unix seconds, or undefined if the node does not announce
   * it.
   */
  readonly since: number | undefined
  readonly profile: CacheProfile | undefined
}

/** Access to the caches of other nodes through the fabric. */
export interface CacheNetwork<Payload> {
  /** Returns the nodes that have a cache and are currently reachable. */
  peers(): readonly CachePeer[]
  /**
   * Sends a message to a node. Returns false if it could not be sent.
   * @param id The message id.
   */
  send(nodeId: string, id: string, payload: Payload): boolean
  /** Returns whether a node already has a large backlog of unsent data. */
  isBusy(nodeId: string): boolean
}

export interface CachePeersDeps {
  readonly clock: Clock
  readonly nodeId: string
  readonly clusterId: string
  readonly catalog: Pick<Catalog, 'cacheRoles' | 'cacheProfiles' | 'isVersioned' | 'nodes'>
  /** Returns whether entries may be exchanged with a cluster, in both directions. */
  sharesWith(clusterId: string): boolean
  /** Returns why nothing can be sent to a node at the moment, or undefined if it is reachable. */
  nodeProblem(nodeId: string): object | undefined
}

/**
 * How long the list of peers is cached. Every change is sent to all peers, and would otherwise
 * require a search of the catalog.
 */
const KNOWN_FOR_MS = 100
const SINCE = 'since:'
const COMPARES_ROOTS = 'compares-roots'
/** The tag of a node that shares no entries with other clusters. */
const OWN_CLUSTER_ONLY = 'own-cluster'

/** Returns a function that lists the currently reachable peers, sorted by node id. */
export function createCachePeers(deps: CachePeersDeps): () => readonly CachePeer[] {
  const { catalog, clock, clusterId, nodeId, nodeProblem, sharesWith } = deps
  let known: readonly CachePeer[] = []
  let knownAtMs = Number.NEGATIVE_INFINITY

  function find(): readonly CachePeer[] {
    const profiles = new Map(catalog.cacheProfiles().map((profile) => [profile.node_id, profile]))
    const peers = new Map<string, CachePeer>()
    const add = (id: string, cluster: string, tags: readonly string[]): void => {
      if (id === nodeId || peers.has(id) || nodeProblem(id) !== undefined) return
      if (cluster !== clusterId && (!sharesWith(cluster) || tags.includes(OWN_CLUSTER_ONLY))) return
      const since = Number(tags.find((tag) => tag.startsWith(SINCE))?.slice(SINCE.length))
      peers.set(id, {
        nodeId: id,
        clusterId: cluster,
        listsChanges: catalog.isVersioned(id),
        comparesRoots: tags.includes(COMPARES_ROOTS),
        since: Number.isFinite(since) ? since : undefined,
        profile: profiles.get(id),
      })
    }
    for (const { cluster_id, node_id, tags } of catalog.cacheRoles('sync'))
      add(node_id, cluster_id, tags)
    // Python nodes announce their cache role only once and it then expires, so find them by their
    // capability.
    for (const { cluster_id, node_id } of catalog.nodes({ capabilities: ['cache'] })) {
      if (!catalog.isVersioned(node_id)) add(node_id, cluster_id, [])
    }
    return [...peers.values()].sort((a, b) => (a.nodeId < b.nodeId ? -1 : 1))
  }

  return () => {
    const nowMs = clock.monotonic()
    if (nowMs - knownAtMs >= KNOWN_FOR_MS) {
      known = find()
      knownAtMs = nowMs
    }
    return known
  }
}

/**
 * Returns the catalog entry by which other nodes find this node's cache.
 * @param since When this process started, in Unix seconds.
 */
export function cacheRoleOffer(
  since: number,
  sharesWithClusters: boolean,
  scope: CacheRoleEntry['scope'],
): Offer<CacheRoleEntry> {
  const tags = [COMPARES_ROOTS, `${SINCE}${Math.floor(since)}`]
  return { role: 'sync', scope, tags: sharesWithClusters ? tags : [OWN_CLUSTER_ONLY, ...tags] }
}

/** The other nodes that have a cache, as the catalog lists them. */
import type { Clock } from '../../../base/index.ts'
import type { Catalog, Offer } from '../../../fabric/index.ts'
import type { CacheRoleEntry } from '../../../wire/index.ts'
import type { CacheProfile } from './selection.ts'

export interface CachePeer {
  readonly nodeId: string
  readonly clusterId: string
  /** False: a node of the Python implementation, which gets single operations and whole digests. */
  readonly listsChanges: boolean
  /** It can say by one hash whether it knows the same changes. */
  readonly comparesRoots: boolean
  /** Unix seconds of the start of its process; undefined: it does not say. */
  readonly since: number | undefined
  readonly profile: CacheProfile | undefined
}

/** The other caches, as the fabric reaches them. */
export interface CacheNetwork<Payload> {
  /** Nodes with a cache that can be reached now. */
  peers(): readonly CachePeer[]
  /**
   * False: it did not leave.
   * @param id of the message
   */
  send(nodeId: string, id: string, payload: Payload): boolean
  /** Whether a node has a lot to read already. */
  isBusy(nodeId: string): boolean
}

export interface CachePeersDeps {
  readonly clock: Clock
  readonly nodeId: string
  readonly clusterId: string
  readonly catalog: Pick<Catalog, 'cacheRoles' | 'cacheProfiles' | 'isVersioned' | 'nodes'>
  /** Whether entries may go to a cluster, and come from it. */
  sharesWith(clusterId: string): boolean
  /** Why nothing can be sent to a node now. */
  nodeProblem(nodeId: string): object | undefined
}

/** Every change goes to all of them, and the catalog would be searched for each. */
const KNOWN_FOR_MS = 100
const SINCE = 'since:'
const COMPARES_ROOTS = 'compares-roots'
/** The node shares nothing with other clusters. */
const OWN_CLUSTER_ONLY = 'own-cluster'

/** Those that can be reached now, in the order of their ids. */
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
    // Python nodes announce their role once, and it expires.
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
 * By which others find this node.
 * @param since Unix seconds of the start of its process
 */
export function cacheRoleOffer(
  since: number,
  sharesWithClusters: boolean,
  scope: CacheRoleEntry['scope'],
): Offer<CacheRoleEntry> {
  const tags = [COMPARES_ROOTS, `${SINCE}${Math.floor(since)}`]
  return { role: 'sync', scope, tags: sharesWithClusters ? tags : [OWN_CLUSTER_ONLY, ...tags] }
}

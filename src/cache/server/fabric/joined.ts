/**
 * Connects the cache to the fabric: which other nodes have a cache, how messages reach them, and
 * how incoming messages are handled.
 */

import type { FabricHost, FabricPart, SystemOffers } from '../../../cluster/contract/index.ts'
import type { Env } from '../../../core/base/index.ts'
import type { Settings } from '../../../core/settings/index.ts'
import { normalizeScope } from '../../../core/wire/index.ts'
import { cachePayloads } from '../../wire/index.ts'
import type { Copies } from '../copies/copies.ts'
import { cacheRoleOffer, createCachePeers } from './peers.ts'
import { type CachePayload, Replication } from './replication.ts'
import type { CacheProfile } from './selection.ts'

export interface JoinedCache {
  readonly replication: Replication
  readonly messages: NonNullable<FabricPart['messages']>
}

const TOPICS: Readonly<Record<CachePayload['kind'], string>> = {
  cache_operation: 'mpreg.cache.sync.operation',
  cache_digest_request: 'mpreg.cache.sync.digest.request',
  cache_digest_response: 'mpreg.cache.sync.digest.response',
  cache_entry_request: 'mpreg.cache.sync.entry.request',
  cache_entry_response: 'mpreg.cache.sync.entry.response',
}
/** A node counts as busy when more than this many bytes are waiting to be sent to it. */
const BUSY_BYTES = 4 * 2 ** 20

/** @param invalidated Called with each pattern by which another node invalidates entries. */
export function joinCaches(
  env: Env,
  settings: Settings,
  copies: Copies,
  fabric: FabricHost,
  invalidated: (pattern: string) => void,
): JoinedCache {
  const { clusterId } = settings
  const { allowsCluster, catalog, links, nodeId, nodeProblem, router } = fabric
  const sharesWith = (cluster: string): boolean =>
    settings.enableCacheFederation && allowsCluster(cluster)
  const peers = createCachePeers({
    clock: env.clock,
    nodeId,
    clusterId,
    catalog,
    sharesWith,
    nodeProblem,
  })
  const log = env.log.scope('fabric.cache')
  const replication = new Replication({
    env,
    nodeId,
    clusterId,
    copies,
    coordinates: coordinatesOf(settings),
    network: {
      peers,
      send(node, id, payload) {
        if (log.debugOn) log.debug(`${payload.kind} id=${id} target=${node}`)
        const topic = TOPICS[payload.kind]
        const message = {
          id,
          topic,
          type: 'cache',
          payload: cachePayloads.encode(payload),
        } as const
        return router.send(message, { node }) !== undefined
      },
      isBusy: (id) => (links.bufferedBytes(id) ?? 0) > BUSY_BYTES,
    },
    invalidated,
  })
  return {
    replication,
    messages: [
      {
        type: 'cache',
        receive(from, message) {
          const { routing_path, source_cluster: source } = message.headers
          if (source !== null && source !== clusterId && !sharesWith(source))
            return router.drop(message, 'cluster_not_allowed')
          const payload = router.read(message, cachePayloads)
          if (payload !== undefined) replication.receive(routing_path[0] ?? from, payload)
        },
      },
    ],
  }
}

/** Returns the catalog entries by which other nodes find this node's cache and rank it. */
export function cacheOffers(
  env: Env,
  settings: Settings,
  profile: () => CacheProfile,
): SystemOffers {
  const scope = normalizeScope(settings.nodeScope)
  const role = cacheRoleOffer(env.clock.wall(), settings.enableCacheFederation, scope)
  return {
    cacheRole: () => role,
    cacheProfile() {
      const { avg_latency_ms, reliability_score, utilization_percent, ...place } = profile()
      return {
        ...place,
        capacity_mb: settings.cacheCapacityMb,
        // The numbers are rounded because every change to them is announced.
        utilization_percent: Math.round(utilization_percent),
        avg_latency_ms: Math.round(avg_latency_ms),
        reliability_score: Math.round(reliability_score * 10) / 10,
        scope,
        tags: [],
      }
    },
  }
}

export function coordinatesOf({ cacheLatitude: latitude, cacheLongitude: longitude }: Settings) {
  return { latitude, longitude }
}

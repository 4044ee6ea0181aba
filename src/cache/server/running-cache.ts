/** Assembles the cache of a node. Nodes without a cache do not load this file. */

import type { FabricHost, System, SystemHost } from '../../cluster/contract/index.ts'
import type { Cancel } from '../../core/base/index.ts'
import { FormerAddresses } from './copies/former-addresses.ts'
import { Notifications } from './events/notifications.ts'
import { eventfulLevels, eventfulRequests } from './events/operations.ts'
import { CacheTopics } from './events/topics.ts'
import { cacheOffers, type JoinedCache, joinCaches } from './fabric/joined.ts'
import { CacheLevels, type Levels, matchesEntry } from './levels.ts'
import { Fetching } from './loading/fetch.ts'
import { CacheMeters } from './monitoring/cache-meters.ts'
import type { CacheSnapshot } from './monitoring/metrics.ts'
import { observeCache } from './monitoring/reports.ts'
import { createNodeCache, type NodeCache } from './node-cache.ts'
import { clientFrames } from './requests/client-frames.ts'
import { withKeptResults } from './requests/function-results.ts'
import { CacheRequests } from './requests/requests.ts'
import { waitingFunction } from './requests/waiting.ts'
import { createHomeCopies, createStrongOperations } from './strong/strong.ts'

interface Joined extends JoinedCache {
  readonly fabric: FabricHost
}

export function createRunningCache(host: SystemHost): System<NodeCache, CacheSnapshot | undefined> {
  const { env, settings } = host
  let joined: Joined | undefined
  let unsubscribe: Cancel = () => {}
  const former = new FormerAddresses(env.clock)
  const parts = createParts(host, () => joined, former)
  const { api, copies, fetching, functions, notifications, observed, roles, topics } = parts

  return {
    api,
    wrap: (fn, options) => withKeptResults(fn, options, api),
    roles,
    functions,
    offers: cacheOffers(env, settings, observed.profile),
    join(fabric) {
      const cache = joinCaches(env, settings, copies, fabric, (pattern) =>
        fetching.invalidated((key) => matchesEntry(pattern, key)),
      )
      joined = { ...cache, fabric }
      fetching.join(fabric)
      return {
        messages: cache.messages,
        explanations: observed.explanations(fabric),
        linked(id, isUp) {
          cache.replication.linked(id, isUp)
          if (!isUp) fetching.linkLost(id)
        },
      }
    },
    meter: observed.meter,
    status: observed.status,
    facts: observed.facts,
    restore: () => copies.start(),
    async start() {
      joined?.replication.start()
      observed.start()
      unsubscribe = host.subscribe(topics.patterns, (message) => topics.receive(message))
      const isStored = (settings.persistenceConfig?.mode ?? 'memory') !== 'memory'
      const keys = isStored ? host.storage()?.keys : undefined
      if (keys !== undefined) await former.arrive(keys, host.nodeId())
    },
    drain() {
      fetching.drain()
      notifications.flush()
    },
    stop() {
      unsubscribe()
      notifications.stop()
      observed.stop()
      fetching.stop()
      joined?.replication.stop()
      return copies.stop()
    },
    snapshot: observed.snapshot,
    rows: () => [observed.numbers()],
  }
}

/**
 * @param joined Returns the cache's connection to the fabric, or undefined before the node has
 *   started.
 */
function createParts(host: SystemHost, joined: () => Joined | undefined, former: FormerAddresses) {
  const { env, settings } = host
  const { clusterId } = settings
  const nodeId = () => joined()?.fabric.nodeId ?? host.nodeId()
  const others = () => joined()?.replication
  const fabric = () => joined()?.fabric
  const notifications = new Notifications({ env, clusterId, publish: host.publishEverywhere })
  const { copies, decided } = createHomeCopies(host, notifications)
  const meters = host.work && new CacheMeters(host.work)
  host.work?.addResources(() => {
    const { bytes: used, bytesMax: limit } = copies.statistics()
    return [{ resource: 'cache_bytes', used, limit, evicts: true, setting: 'cache_capacity_mb' }]
  })
  const levels = new CacheLevels({
    env,
    meters,
    nodeId,
    former,
    copies,
    others,
    ...(host.events && { measured: (...read) => observed.measured(...read) }),
  })
  const strong = createStrongOperations({
    env,
    settings,
    nodeId,
    copies,
    decided,
    levels,
    others,
    fabric,
  })
  const eventful = { clock: env.clock, copies, notifications }
  const levelsOfPrograms = eventfulLevels(levels, eventful)
  const fetching = new Fetching({
    env,
    meters,
    clusterId,
    nodeId,
    copies,
    levels: levelsOfPrograms,
    others,
  })
  const topics = new CacheTopics({ env, clusterId, copies, fetching, others, fabric })
  const observed = observeCache({ host, copies, levels, fetching, others, notifications, topics })
  const invalidate: Levels['invalidate'] = (pattern, options) => {
    fetching.invalidated((key) => matchesEntry(pattern, key))
    return levels.invalidate(pattern, options)
  }
  const requests = new CacheRequests({
    env,
    clusterId,
    copies,
    levels: { ...levels, invalidate },
    atHome: strong.run,
    decide: strong.decide,
  })
  const api = {
    ...createNodeCache(eventfulLevels(strong.levels, eventful), clusterId, fetching),
    notify: notifications.notify.bind(notifications),
  }
  const roles = clientFrames({
    env,
    clusterId,
    copies,
    levels: levelsOfPrograms,
    requests: eventfulRequests(requests, eventful),
  })
  const functions = [
    ...fetching.functions,
    ...strong.functions,
    waitingFunction({ env, copies, levels, others }),
  ]
  return { api, copies, fetching, functions, notifications, observed, roles, topics }
}

/**
 * What a node reports about its cache: statistics, facts for the doctor, the cache's part of the
 * STATUS message, and explanations.
 */
import type { FabricHost, SystemHost } from '../../../cluster/contract/index.ts'
import type { Copies } from '../copies/copies.ts'
import type { Notifications } from '../events/notifications.ts'
import type { CacheTopics } from '../events/topics.ts'
import { coordinatesOf } from '../fabric/joined.ts'
import type { Replication } from '../fabric/replication.ts'
import type { CacheProfile } from '../fabric/selection.ts'
import type { Levels } from '../levels.ts'
import type { Fetching } from '../loading/fetch.ts'
import { explainEntry } from './explain.ts'
import type { CacheSnapshot } from './metrics.ts'
import { CacheOperations } from './operations.ts'
import { watchNumbers } from './rates.ts'
import { type ReadResult, RecentReads } from './recent-reads.ts'

export interface ObservedCache {
  readonly host: SystemHost
  readonly copies: Copies
  readonly levels: Levels
  readonly fetching: Fetching
  readonly notifications: Notifications
  readonly topics: CacheTopics
  readonly others: () => Replication | undefined
}

/**
 * @param cache The parts of the cache. They must be complete by the time any of the returned
 *   functions is called.
 */
export function observeCache(cache: ObservedCache) {
  const { copies, fetching, host, levels, notifications, others, topics } = cache
  const { env, events, nodeId, settings, work } = host
  const watch = new RecentReads({ env, counts: () => levels.counts, copies })
  const meter =
    work &&
    new CacheOperations(env.clock, work, {
      systemName: settings.name,
      peers: () => others()?.snapshot().peers ?? 0,
      operations: () => Object.values(levels.counts).reduce((sum, count) => sum + count, 0),
      failures: () => fetching.snapshot().loads.failed,
    })

  function profile(): CacheProfile {
    const { bytes, bytesMax } = copies.statistics()
    const { operations: { sent } = { sent: 0 }, unsent = 0 } = others()?.snapshot() ?? {}
    return {
      region: settings.cacheRegion,
      coordinates: coordinatesOf(settings),
      utilization_percent: Math.min(100, (100 * bytes) / bytesMax),
      avg_latency_ms: watch.averageMs(),
      reliability_score: sent + unsent === 0 ? 1 : sent / (sent + unsent),
    }
  }

  const snapshot = (): CacheSnapshot => ({
    operations: levels.counts,
    copies: copies.statistics(),
    fetching: fetching.snapshot(),
    timings: watch.timings(),
    hitRatio: watch.hitRatio(),
    replication: others()?.snapshot(),
    notifications: notifications.snapshot(),
    topics: topics.snapshot(),
  })
  const numbers = watchNumbers(env, snapshot)

  return {
    meter,
    /** Records a timed read. */
    measured(text: string, result: ReadResult, ms: number): void {
      watch.read(text, result, ms)
      meter?.measured(ms)
    },
    /** Returns the profile by which other nodes rank this one. */
    profile,
    status() {
      const shown = profile()
      return {
        cache_metrics: {
          cache_region: shown.region,
          cache_latitude: shown.coordinates.latitude,
          cache_longitude: shown.coordinates.longitude,
          cache_capacity_mb: settings.cacheCapacityMb,
          cache_utilization_percent: shown.utilization_percent,
          cache_avg_latency_ms: shown.avg_latency_ms,
          cache_reliability_score: shown.reliability_score,
        },
      }
    },
    snapshot,
    numbers: numbers.read,
    facts: () => ({ cache: watch.facts() }),
    explanations: ({ catalog }: FabricHost) => ({
      cache: (name: string) =>
        explainEntry(
          {
            clock: env.clock,
            nodeId: nodeId(),
            copies,
            others,
            clusterOf: (id) => catalog.node(id)?.cluster_id,
            isLoading: (text) => fetching.isLoading(text),
          },
          name,
        ),
    }),
    start() {
      if (events === undefined) return
      watch.start()
      numbers.start()
    },
    stop() {
      watch.stop()
      numbers.stop()
    },
  }
}

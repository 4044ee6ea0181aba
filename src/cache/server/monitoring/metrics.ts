/** The statistics of a cache. A node without a cache has no snapshot. */
import {
  counter,
  counterBy,
  gauge,
  gaugeBy,
  type MetricSection,
  metricTable,
} from '../../../core/telemetry/index.ts'
import type { CopiesStatistics } from '../copies/copies.ts'
import type { NotificationCounts } from '../events/notifications.ts'
import type { CacheTopics } from '../events/topics.ts'
import type { ReplicationSnapshot } from '../fabric/replication.ts'
import type { LevelCounts } from '../levels.ts'
import type { FetchSnapshot } from '../loading/fetch.ts'
import type { ReadTiming } from './recent-reads.ts'

export interface CacheSnapshot {
  /** The number of reads, by the level that had the value, and the number of changes. */
  readonly operations: LevelCounts
  readonly copies: CopiesStatistics
  readonly fetching: FetchSnapshot
  /** The timings of the sampled reads. */
  readonly timings: Readonly<Partial<Record<string, ReadTiming>>>
  /** The hit ratio of the last five minutes, or undefined if there were no reads. */
  readonly hitRatio: number | undefined
  /** The replication statistics, or undefined if the node has not started. */
  readonly replication: ReplicationSnapshot | undefined
  readonly notifications: NotificationCounts
  readonly topics: ReturnType<CacheTopics['snapshot']>
}

type Source = CacheSnapshot | undefined

const copies = (of: Source) => of?.copies
const fetching = (of: Source) => of?.fetching

/** Returns the counts that are greater than zero. */
function countedAmong(
  counts: Readonly<Record<string, number>> | undefined,
): [string, number][] | undefined {
  return counts && Object.entries(counts).filter(([, count]) => count > 0)
}

/** Returns the counts of the changes that this node has exchanged with other nodes. */
function exchanged(of: Source): [string, number][] | undefined {
  if (of?.replication === undefined) return undefined
  const { duplicate, operations, outdated, unsent } = of.replication
  return countedAmong({ ...operations, duplicate, outdated, unsent })
}

/** Returns the non-zero counts of reads and changes, under the labels given in `names`. */
function labelledCounts(
  of: Source,
  names: Readonly<Partial<Record<keyof LevelCounts, string>>>,
): [string, number][] | undefined {
  if (of === undefined) return undefined
  return Object.entries(names).flatMap(([name, label]) => {
    const count = of.operations[name as keyof LevelCounts]
    return count === 0 ? [] : [[label, count] as [string, number]]
  })
}

export const cacheMetrics: readonly MetricSection<Source>[] = [
  {
    title: 'Cache',
    metrics: [
      counterBy(
        'result',
        'cache_reads',
        'Reads, by where the value was: in memory (l1) or storage (l2) of this node, at another node (l3) or cluster (l4), or nowhere (miss).',
        (of) =>
          labelledCounts(of, {
            l1_hits: 'l1',
            l2_hits: 'l2',
            l3_hits: 'l3',
            l4_hits: 'l4',
            misses: 'miss',
          }),
      ),
      counterBy(
        'operation',
        'cache_changes',
        'Entries written and deleted, and patterns invalidated.',
        (of) => labelledCounts(of, { puts: 'put', deletes: 'delete', invalidations: 'invalidate' }),
      ),
      gauge(
        'cache_hit_ratio',
        'Share of the reads of the last five minutes that found a value, from 0 to 1.',
        (of) => of?.hitRatio,
      ),
      ...metricTable(gauge, copies, {
        cache_entries: ['Entries in memory.', 'entries'],
        cache_used_bytes: ['Memory used by cache entries.', 'bytes'],
        cache_limit_bytes: ['Memory limit for cache entries.', 'bytesMax'],
      }),
      ...metricTable(counter, copies, {
        cache_evictions: ['Entries evicted to make room for others.', 'evictions'],
      }),
      {
        ...gaugeBy(
          'result',
          'cache_read_time_average_seconds',
          'Mean time of the reads that were measured since the start, by where the value was.',
          (of) =>
            of &&
            Object.entries(of.timings).map(([result, timing]) => [
              result.toLowerCase(),
              (timing?.avg_time_ms ?? 0) / 1000,
            ]),
        ),
        overflow: 'highest',
      },
    ],
  },
  {
    title: 'Loads of the cache',
    metrics: [
      counterBy(
        'outcome',
        'cache_loads',
        'Values that this node loaded because no cache had them, by outcome.',
        (of) => of && Object.entries(of.fetching.loads),
      ),
      ...metricTable(counter, fetching, {
        cache_loads_elsewhere: [
          'Values that another node had loaded when this one needed them.',
          'loaded_elsewhere',
        ],
        cache_old_values: ['Stale values returned while fresh ones were loading.', 'served_old'],
        cache_load_timeouts: [
          'Callers that timed out while waiting for a value to load.',
          'timed_out',
        ],
      }),
      ...metricTable(gauge, fetching, {
        cache_loads_pending: ['Entries for which callers of this node wait.', 'loading'],
        cache_leases: ['Keys whose loads this node coordinates.', 'leases'],
      }),
    ],
  },
  {
    title: 'Caches of other nodes',
    metrics: [
      counterBy(
        'event',
        'cache_exchanged_changes',
        'Entry changes sent to or received from other nodes, with the outcome of received changes.',
        exchanged,
      ),
    ],
  },
  {
    title: 'Events of the cache',
    metrics: [
      counterBy(
        'outcome',
        'cache_notifications',
        'Cache events that were published, failed, or were dropped because too many were waiting.',
        (of) => countedAmong(of?.notifications),
      ),
      counterBy(
        'outcome',
        'cache_topic_invalidations',
        'Messages by which other clusters invalidate or store entries here: applied or refused.',
        (of) => countedAmong(of?.topics),
      ),
    ],
  },
]

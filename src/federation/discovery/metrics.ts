/**
 * Discovery metrics: the namespace rules, requests denied by rules or rate limits, and the activity
 * of summary export and of the resolver.
 */
import {
  counter,
  counterBy,
  gauge,
  gaugeBy,
  type MetricSection,
} from '../../core/telemetry/index.ts'
import type { QueryCacheSnapshot } from './resolver/query-cache.ts'
import type { DiscoveryStreamsSnapshot } from './streams/streams.ts'

export interface DiscoverySnapshot {
  readonly policy_rules: number
  /** The number of denied requests, by reason. */
  readonly denials: Readonly<Record<string, number>>
  /** The number of per-viewer rate limit counters that were evicted before their window ended. */
  readonly rate_limit_keys_evicted: number
}

export interface DiscoverySystemSnapshot {
  readonly discovery: DiscoverySnapshot
  readonly streams: DiscoveryStreamsSnapshot
}

export const discoveryMetrics: readonly MetricSection<DiscoverySystemSnapshot>[] = [
  {
    title: 'Discovery',
    metrics: [
      gauge(
        'discovery_policy_rules',
        'Current namespace rules.',
        ({ discovery }) => discovery.policy_rules,
      ),
      counterBy(
        'reason',
        'discovery_denials',
        'Rejected queries and changes, by reason.',
        ({ discovery }) => discovery.denials,
      ),
      counter(
        'discovery_rate_limit_keys_evicted',
        'Counters of viewers dropped before their window ended: discovery_rate_limit_max_keys is too small.',
        ({ discovery }) => discovery.rate_limit_keys_evicted,
      ),
      counter(
        'discovery_summaries_exported',
        'Exported service summaries, counted at each export.',
        ({ streams }) => streams.exported?.summaries_exported,
      ),
      counter(
        'discovery_summary_hold_downs',
        'Changes of a namespace that the hold-down time delayed.',
        ({ streams }) => streams.exported?.hold_downs_total,
      ),
      gauge(
        'discovery_summary_last_export_time_seconds',
        'When summaries were last exported, Unix time.',
        ({ streams }) => streams.exported?.last_export_at,
      ),
      gauge(
        'discovery_summaries',
        'Service summaries kept of other nodes.',
        ({ streams }) => streams.summaries?.entry_counts.summaries,
      ),
      counterBy(
        'outcome',
        'discovery_summary_messages',
        'Messages with summaries, by outcome.',
        ({ streams: { summaries } }) => ({
          applied: summaries?.stats.messages_applied,
          skipped: summaries?.stats.messages_skipped,
          invalid: summaries?.stats.messages_invalid,
        }),
      ),
      gaugeBy(
        'kind',
        'discovery_resolver_entries',
        "Entries of the resolver's catalog.",
        ({ streams }) => streams.resolver?.entry_counts,
      ),
      counterBy(
        'outcome',
        'discovery_resolver_deltas',
        'Changes of the catalog, by whether the resolver follows them.',
        ({ streams: { resolver } }) => ({
          applied: resolver?.stats.deltas_applied,
          skipped: resolver?.stats.deltas_skipped,
        }),
      ),
      counterBy(
        'outcome',
        'discovery_query_cache',
        'Queries of the resolver cache: hits, misses, stale and empty answers returned, and refreshes of stale ones.',
        ({ streams }) => cacheEvents(streams.resolver?.query_cache),
      ),
    ],
  },
]

const CACHE_EVENTS = ['hits', 'misses', 'stale_serves', 'negative_hits', 'refreshes'] as const

/** Sums the cache counters of catalog queries and cluster map queries. */
function cacheEvents(counts: QueryCacheSnapshot | undefined): [string, number][] | undefined {
  return (
    counts &&
    CACHE_EVENTS.map((name) => [name, counts[`catalog_${name}`] + counts[`cluster_map_${name}`]])
  )
}

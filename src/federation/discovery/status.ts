/**
 * Reports the status of discovery's streams and stores, for HTTP and for `resolver_cache_stats`. A
 * disabled component is reported with its settings and with zero counts.
 */
import type { Clock } from '../../core/base/index.ts'
import type { Settings } from '../../core/settings/index.ts'
import type {
  DiscoveryLag,
  EntryCounts,
  ResolverCacheStatus,
  SummaryCacheStatus,
  SummaryExportStatus,
} from '../../core/wire/index.ts'
import type { DiscoveryStreams } from './streams/streams.ts'

const NO_ENTRIES: EntryCounts = {
  functions: 0,
  topics: 0,
  queues: 0,
  services: 0,
  caches: 0,
  cache_profiles: 0,
  nodes: 0,
}

/** The status variant for a resolver that exists, although it may be disabled. */
type ResolverStatus = Extract<ResolverCacheStatus, { readonly generated_at: number }>

export type DiscoveryStatus = ReturnType<typeof discoveryStatus>

export function discoveryStatus(
  clock: Pick<Clock, 'wall'>,
  settings: Settings,
  streams: Pick<DiscoveryStreams, 'exporter' | 'resolver' | 'store'>,
) {
  const shown = (enabled: boolean, namespaces: readonly string[]) => ({
    enabled,
    generated_at: clock.wall(),
    namespaces: enabled ? namespaces : [],
  })
  return {
    resolver(): ResolverStatus {
      const { discoveryResolverMode: isOn, discoveryResolverNamespaces: namespaces } = settings
      const snapshot = streams.resolver?.snapshot()
      if (snapshot === undefined) return { ...shown(isOn, namespaces), entry_counts: NO_ENTRIES }
      const { deltas_applied, deltas_skipped, ...last } = snapshot.stats
      return {
        ...shown(isOn, namespaces),
        ...snapshot,
        // No delta can be invalid, because deltas arrive as typed objects from the catalog in the
        // same process.
        stats: { deltas_applied, deltas_skipped, deltas_invalid: 0, ...last },
      }
    },
    summaryCache: (): SummaryCacheStatus => ({
      ...shown(settings.discoverySummaryResolverMode, settings.discoverySummaryResolverNamespaces),
      ...(streams.store?.snapshot() ?? { entry_counts: { summaries: 0 } }),
    }),
    summaryExport: (): SummaryExportStatus => ({
      enabled: settings.discoverySummaryExportEnabled,
      generated_at: clock.wall(),
      interval_seconds: settings.discoverySummaryExportIntervalSeconds,
      export_scope: settings.discoverySummaryExportScope,
      hold_down_seconds: settings.discoverySummaryExportHoldDownSeconds,
      store_forward_seconds: settings.discoverySummaryExportStoreForwardSeconds,
      store_forward_max_messages: settings.discoverySummaryExportStoreForwardMaxMessages,
      configured_namespaces: settings.discoverySummaryExportNamespaces,
      ...streams.exporter.snapshot(),
    }),
    lag(): DiscoveryLag {
      const now = clock.wall()
      const { last_delta_at: deltaAt = null, last_seed_at: seedAt = null } =
        streams.resolver?.snapshot().stats ?? {}
      const { last_export_at: exportAt } = streams.exporter.snapshot()
      const lagSeconds = streams.resolver?.source.lagSeconds()
      return {
        generated_at: now,
        resolver_enabled: settings.discoveryResolverMode,
        summary_export_enabled: settings.discoverySummaryExportEnabled,
        ...(deltaAt !== null && { last_delta_at: deltaAt }),
        ...(lagSeconds !== undefined && { delta_lag_seconds: lagSeconds }),
        ...(seedAt !== null && { last_seed_at: seedAt }),
        ...(exportAt !== undefined && {
          last_summary_export_at: exportAt,
          summary_export_lag_seconds: now - exportAt,
        }),
      }
    },
  }
}

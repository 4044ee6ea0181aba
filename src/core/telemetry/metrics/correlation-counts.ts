/**
 * Totals of cross-system events. They are updated as events arrive, so readers never scan the
 * history.
 */
import { BoundedQueue } from '../../base/index.ts'
import type { CorrelationMetrics } from '../../wire/index.ts'
import { HOPS_LISTED_MAX } from './constants.ts'
import type { EventInput } from './cross-system-event.ts'
import { percent } from './system-reading.ts'

/**
 * The correlation metrics that depend only on events. The table of measurements, peer links and
 * transports supply the other fields.
 */
export type CountedCorrelations = Omit<
  CorrelationMetrics,
  | 'cross_cluster_latency_p95_ms'
  | 'end_to_end_latency_p95_ms'
  | 'federation_success_rate_percent'
  | 'transport_health_scores'
>

export type CorrelationCounts = ReturnType<typeof createCorrelationCounts>

const PAIRS = [
  'rpc_to_pubsub',
  'rpc_to_queue',
  'rpc_to_cache',
  'pubsub_to_queue',
  'pubsub_to_cache',
  'queue_to_cache',
] as const

export function createCorrelationCounts() {
  const pairEvents = new Map<string, number>(PAIRS.map((pair) => [pair, 0]))
  const hops = new BoundedQueue<number>(HOPS_LISTED_MAX)
  let circuitBreakerEvents = 0
  let correlations = 0
  let chains = 0
  let failedChains = 0

  return {
    count(event: EventInput) {
      const target = event.target_system
      if (target) {
        const pair = `${event.source_system}_to_${target}`
        const known = pairEvents.get(pair)
        if (known !== undefined) pairEvents.set(pair, known + Number(event.metadata?.messages ?? 1))
      }
      const metadata = event.metadata
      if (metadata === undefined) return
      if (event.source_system === 'federation' || target === 'federation') {
        const hopCount = metadata.hop_count
        if (typeof hopCount === 'number') hops.push(hopCount)
      }
      if ('circuit_breaker' in metadata) circuitBreakerEvents++
    },
    /** Counts a correlation id that is seen for the first time. */
    correlationSeen() {
      correlations++
    },
    /**
     * Adjusts the number of chains in the history. `chainFailed` does the same for chains with a
     * failure.
     */
    chainKept(by: 1 | -1) {
      chains += by
    },
    chainFailed(by: 1 | -1) {
      failedChains += by
    },
    metrics(): CountedCorrelations {
      const success = percent(chains - failedChains, chains, 100)
      const events = (pair: (typeof PAIRS)[number]): number => pairEvents.get(pair) ?? 0
      return {
        rpc_to_pubsub_events: events('rpc_to_pubsub'),
        rpc_to_queue_events: events('rpc_to_queue'),
        rpc_to_cache_events: events('rpc_to_cache'),
        pubsub_to_queue_events: events('pubsub_to_queue'),
        pubsub_to_cache_events: events('pubsub_to_cache'),
        queue_to_cache_events: events('queue_to_cache'),
        federation_message_hops: [...hops],
        circuit_breaker_events: circuitBreakerEvents,
        correlation_tracking_success_rate: success,
        total_cross_system_correlations: correlations,
        correlation_success_rate_percent: success,
      }
    },
  }
}

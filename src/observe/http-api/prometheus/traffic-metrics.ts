/** The metrics for RPC and publish/subscribe, and those that all systems have in common. */
import {
  counter,
  counterBy,
  gauge,
  gaugeBy,
  histogramBy,
  type MetricSection,
  metricTable,
} from '../../../core/telemetry/index.ts'
import { MONITORED_SYSTEMS, type SystemMetrics } from '../../../core/wire/index.ts'
import type { MetricSources } from './sources.ts'

/** Creates a reader that yields one series for each system that the node runs. */
function perSystem(
  read: (metrics: SystemMetrics) => number,
): (sources: MetricSources) => Iterable<readonly [string, number | undefined]> {
  return ({ unified }) =>
    MONITORED_SYSTEMS.map((system) => {
      const metrics = unified[system]
      return [system, metrics === null ? undefined : read(metrics)]
    })
}

const rpc = ({ figures }: MetricSources) => figures.node.rpc
const workers = ({ figures }: MetricSources) => figures.node.workers
const pubsub = ({ figures }: MetricSources) => figures.node.pubsub
const backlog = ({ figures }: MetricSources) => figures.node.pubsub.backlog_stats
/** These two read the counters of traffic between nodes. */
const remoteRpc = ({ figures }: MetricSources) => figures.node.reach?.rpc
const remotePubsub = ({ figures }: MetricSources) => figures.node.reach?.pubsub

export const trafficMetrics: readonly MetricSection<MetricSources>[] = [
  {
    title: 'Systems',
    metrics: [
      gaugeBy(
        'system',
        'system_requests_per_second',
        'Operations a second over the last minute.',
        perSystem((of) => of.requests_per_second),
      ),
      gaugeBy(
        'system',
        'system_error_ratio',
        'Share of recent operations that failed, 0 to 1.',
        perSystem((of) => of.error_rate_percent / 100),
      ),
      gaugeBy(
        'system',
        'system_latency_average_seconds',
        'Mean latency of recent operations.',
        perSystem((of) => of.average_latency_ms / 1000),
      ),
      gaugeBy(
        'system',
        'system_latency_p95_seconds',
        '95th percentile of recent latencies.',
        perSystem((of) => of.p95_latency_ms / 1000),
      ),
      gaugeBy(
        'system',
        'system_latency_p99_seconds',
        '99th percentile of recent latencies.',
        perSystem((of) => of.p99_latency_ms / 1000),
      ),
      gaugeBy(
        'system',
        'system_connections',
        'Connections the system uses.',
        perSystem((of) => of.active_connections),
      ),
      gaugeBy(
        'system',
        'system_operations_last_hour',
        'Operations in the last hour.',
        perSystem((of) => of.total_operations_last_hour),
      ),
      histogramBy(
        'system',
        'operation_duration_seconds',
        'Duration of operations since the start.',
        ({ figures }) => figures.durations,
      ),
      gauge(
        'correlations_active',
        'Running requests that cross systems.',
        ({ unified }) => unified.performance_summary.total_active_correlations,
      ),
      gauge(
        'correlations',
        'Correlation chains kept.',
        ({ unified }) => unified.correlation_metrics.total_cross_system_correlations,
      ),
    ],
  },
  {
    title: 'RPC',
    metrics: [
      ...metricTable(counter, rpc, {
        rpc_requests: ['Requests answered.', 'requests_total'],
        rpc_requests_failed: ['Requests answered with an error.', 'requests_failed'],
        rpc_requests_timed_out: ['Requests whose deadline passed.', 'requests_timed_out'],
        rpc_requests_overloaded: [
          'Requests rejected because too many were running.',
          'requests_overloaded',
        ],
      }),
      ...metricTable(gauge, rpc, {
        rpc_requests_in_flight: ['Running requests.', 'requests_in_flight'],
      }),
      ...metricTable(counter, rpc, {
        rpc_commands: ['Commands run; a request may have several.', 'commands_total'],
      }),
      ...metricTable(gauge, workers, {
        rpc_worker_threads: ['Worker threads running.', 'threads'],
        rpc_worker_calls_waiting: ['Calls waiting for a worker thread.', 'waiting'],
      }),
      ...metricTable(counter, workers, {
        rpc_worker_calls: ['Calls that worker threads completed.', 'completed'],
      }),
      ...metricTable(counter, remoteRpc, {
        rpc_calls_sent: ['Calls sent to other nodes.', 'calls_sent'],
        rpc_calls_answered: ['Calls that other nodes answered.', 'calls_answered'],
        rpc_calls_moved: [
          'Calls sent to a second node because the first could not be reached.',
          'calls_moved',
        ],
        rpc_calls_lost: ['Calls whose node was lost before it answered.', 'calls_lost'],
      }),
      ...metricTable(gauge, remoteRpc, {
        rpc_calls_pending: ['Calls waiting for the answer of another node.', 'calls_pending'],
      }),
      ...metricTable(counter, remoteRpc, {
        rpc_remote_requests: ['Calls of other nodes run here.', 'requests_executed'],
        rpc_remote_requests_refused: ['Calls of other nodes rejected here.', 'requests_refused'],
        rpc_relayed: ['Calls and replies forwarded between other nodes.', 'relayed'],
        rpc_loops: ['Calls dropped because they had passed this node before.', 'loops'],
        rpc_hop_budget_exhausted: [
          'Calls dropped because they had no hops left.',
          'hop_budget_exhausted',
        ],
        rpc_replies_undeliverable: ['Answers without a route back.', 'replies_undeliverable'],
      }),
      counterBy(
        'outcome',
        'fabric_system_messages',
        'Messages from systems to other nodes, by outcome: sent, forwarded, or the reason why they were dropped here.',
        ({ figures }) => figures.node.reach?.messages,
      ),
      counter(
        'fabric_messages_malformed',
        'Messages of other nodes that could not be read.',
        ({ figures }) => figures.node.reach?.malformed,
      ),
      counterBy(
        'reason',
        'fabric_messages_refused',
        'Rejected messages of other nodes, by reason.',
        ({ figures }) => figures.node.reach?.refused,
      ),
    ],
  },
  {
    title: 'Publish and subscribe',
    metrics: [
      ...metricTable(gauge, pubsub, {
        pubsub_subscriptions: ['Subscriptions held.', 'active_subscriptions'],
        pubsub_subscribers: ['Connections that hold subscriptions.', 'active_subscribers'],
      }),
      ...metricTable(counter, pubsub, {
        pubsub_messages_published: ['Messages published here.', 'messages_published'],
        pubsub_messages_delivered: [
          'Notifications delivered to subscribers.',
          'messages_delivered',
        ],
      }),
      ...metricTable(gauge, backlog, {
        pubsub_backlog_messages: ['Messages kept for late subscribers.', 'total_messages'],
        pubsub_backlog_bytes: [
          'Size of the messages kept for late subscribers.',
          'total_size_bytes',
        ],
      }),
      ...metricTable(counter, backlog, {
        pubsub_backlog_dropped: ['Messages dropped from the full backlog.', 'dropped_total'],
      }),
      ...metricTable(counter, remotePubsub, {
        pubsub_copies_sent: ['Copies sent to other nodes.', 'copies_sent'],
        pubsub_copies_failed: ['Copies that could not be sent.', 'copies_failed'],
      }),
      ...metricTable(gauge, remotePubsub, {
        pubsub_copies_waiting: ['Copies waiting for a slow link.', 'copies_waiting'],
      }),
      ...metricTable(counter, remotePubsub, {
        pubsub_relayed: ['Messages forwarded between other nodes.', 'relayed'],
      }),
    ],
  },
]

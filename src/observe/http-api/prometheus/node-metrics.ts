/**
 * The metrics of the node as a process and a server: identity, health, resources, connections, log,
 * alerts, and the monitoring service itself.
 */
import {
  counter,
  counterBy,
  gauge,
  gaugeBy,
  histogramBy,
  info,
  type MetricSection,
  metricTable,
} from '../../../core/telemetry/index.ts'
import { HEALTH_STATUSES } from '../../../core/wire/index.ts'
import type { MetricSources } from './sources.ts'

const node = ({ figures }: MetricSources) => figures.node
const process = ({ figures }: MetricSources) => figures.process
const transport = ({ figures }: MetricSources) => figures.transport

export const nodeMetrics: readonly MetricSection<MetricSources>[] = [
  {
    title: 'Node',
    metrics: [
      info(
        'node_info',
        'Identity of the node; always 1.',
        ['node_id', 'cluster_id', 'version'],
        ({ identity }) => [identity.node_id, identity.cluster_id, identity.version],
      ),
      ...metricTable(gauge, node, {
        node_uptime_seconds: ['Time since the node started.', 'uptime_seconds'],
      }),
      gauge('node_ready', '1 if the node can take work, else 0.', ({ readiness }) =>
        readiness.ready ? 1 : 0,
      ),
      gaugeBy(
        'check',
        'node_readiness_check',
        'Each condition of readiness: 1 if it is met.',
        ({ readiness }) => readiness.checks.map(({ name, ok }) => [name, ok ? 1 : 0]),
      ),
      gauge(
        'health_score_ratio',
        'Overall health, 0 to 1. Below 0.8 with a warning, and below 0.6 with a critical problem.',
        ({ unified }) => unified.overall_health.health_score,
      ),
      gaugeBy(
        'status',
        'health_status',
        '1 for the current status, 0 for the others.',
        ({ unified }) =>
          HEALTH_STATUSES.map((status) => [
            status,
            unified.overall_health.status === status ? 1 : 0,
          ]),
      ),
      ...metricTable(gauge, node, {
        functions: ['Functions registered on this node.', 'functions'],
      }),
    ],
  },
  {
    title: 'Process',
    metrics: [
      ...metricTable(counter, process, {
        process_cpu_seconds: ['Processor time used, user and system.', 'cpu_seconds_total'],
      }),
      ...metricTable(gauge, process, {
        process_resident_memory_bytes: ['Memory resident in RAM.', 'resident_memory_bytes'],
        process_heap_used_bytes: ['Heap in use by live objects.', 'heap_used_bytes'],
        process_event_loop_delay_p99_seconds: [
          'How late the event loop runs, 99th percentile.',
          'event_loop_delay_p99_seconds',
        ],
        process_start_time_seconds: [
          'Unix time at which the process started.',
          'start_time_seconds',
        ],
      }),
    ],
  },
  {
    title: 'Connections and transport',
    metrics: [
      ...metricTable(gauge, node, {
        connections: ['Inbound connections open, of clients and peers.', 'connections'],
      }),
      ...metricTable(counter, node, {
        connections_accepted: [
          'Inbound connections accepted since the start.',
          'connections_total',
        ],
      }),
      counterBy(
        'role',
        'frames_received',
        'Frames received, by role.',
        ({ figures }) => figures.node.frames,
      ),
      ...metricTable(counter, transport, {
        transport_received_bytes: ['Bytes received, payload only.', 'bytesReceived'],
        transport_sent_bytes: ['Bytes sent, headers included.', 'bytesSent'],
        transport_messages_received: ['Messages received.', 'messagesReceived'],
        transport_messages_sent: ['Messages sent.', 'messagesSent'],
        transport_dials: ['Outbound connections that were made.', 'dialed'],
        transport_dial_failures: ['Outbound connections that failed.', 'dialFailures'],
        transport_refused: [
          'Connections rejected because of credentials, origin, certificate or the connection limit.',
          'refused',
        ],
        transport_malformed: ['Messages that were not text.', 'malformed'],
      }),
      {
        ...gaugeBy(
          'endpoint',
          'transport_health_score_ratio',
          'Health of the connections of an endpoint, 0 to 1.',
          ({ transport }) =>
            Object.values(transport).map((of) => [of.endpoint, of.overall_health_score]),
        ),
        overflow: 'lowest',
      },
      gaugeBy(
        'endpoint',
        'transport_failed_connections',
        'Connections of an endpoint in bad health.',
        ({ transport }) =>
          Object.values(transport).map((of) => [of.endpoint, of.failed_connections]),
      ),
    ],
  },
  {
    title: 'Log and alerts',
    metrics: [
      counterBy(
        'level',
        'log_lines',
        'Log lines written, by level.',
        ({ figures }) => figures.log?.lines,
      ),
      counter(
        'log_lines_dropped',
        'Log lines lost because the sink failed.',
        ({ figures }) => figures.log?.dropped,
      ),
      gaugeBy('severity', 'alerts_active', 'Current alerts, by severity.', ({ alerts }) => {
        const counts = { info: 0, warning: 0, error: 0, critical: 0, emergency: 0 }
        for (const { severity } of alerts) counts[severity]++
        return Object.entries(counts)
      }),
      counterBy(
        'outcome',
        'alert_notifications',
        'Alert notifications, by outcome.',
        ({ figures }) => figures.notifications,
      ),
    ],
  },
  {
    title: 'Monitoring service',
    metrics: [
      gaugeBy(
        'store',
        'telemetry_store_entries',
        'Entries that telemetry keeps, by store.',
        ({ figures }) =>
          Object.entries(figures.stores ?? {}).map(([store, { entries }]) => [store, entries]),
      ),
      gaugeBy(
        'store',
        'telemetry_store_entries_max',
        'Capacity of each telemetry store. The oldest entries are dropped first.',
        ({ figures }) =>
          Object.entries(figures.stores ?? {}).map(([store, { max }]) => [store, max]),
      ),
      histogramBy(
        'route',
        'monitor_request_duration_seconds',
        'Time to answer a request of this service, by route.',
        ({ requests }) => requests,
      ),
    ],
  },
]

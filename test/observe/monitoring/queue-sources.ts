/**
 * Lists which event changes each queue number that a node exposes as JSON, in the order of the
 * scenario. The events for Prometheus metrics are in metric-events.ts.
 */
const system = (...fields: readonly string[]) =>
  fields.flatMap((field) => [
    `/metrics/queue metrics.${field}`,
    `/metrics/unified unified_metrics.queue.${field}`,
  ])
/** A queue appears in the doctor's diagnosis while messages are waiting in it. */
const row = (...fields: readonly string[]) =>
  fields.map((field) => `/diagnosis diagnosis.queues[].${field}`)
const correlation = (field: string) =>
  `/metrics/unified unified_metrics.correlation_metrics.${field}`

export const MOVED_BY = {
  'queues are made': [],
  sends: [
    ...system(
      'total_operations',
      'total_operations_last_hour',
      'requests_per_second',
      'last_updated',
      'operations_last_5_minutes',
    ),
    correlation('rpc_to_queue_events'),
    ...row('waiting', 'waiting_max', 'idle_seconds', 'unattended_seconds', 'grace_seconds'),
  ],
  'refused sends': row('refused'),
  'a receiver waits': [],
  expiry: [],
  processing: [
    ...system(
      'average_latency_ms',
      'p50_latency_ms',
      'p95_latency_ms',
      'p99_latency_ms',
      'outcomes_last_5_minutes',
      'total_outcomes',
    ),
    ...system('lifetime_average_latency_ms', 'lifetime_p95_latency_ms'),
    ...row('delivered'),
  ],
  'deliveries pause': row('in_flight'),
  failures: [
    ...system(
      'error_rate_percent',
      'failures_last_5_minutes',
      'total_failures',
      'lifetime_error_rate_percent',
    ),
    '/explain/queue explanation.since',
    ...row(
      'dead_letters',
      'dead_letters_dropped',
      'deaths[].count',
      'deaths[].lately',
      'deaths[].last_at',
    ),
    ...row('failing.messages', 'failing.errors[].count'),
  ],
  redrive: [],
  'subscription to a queue': [
    ...system('active_connections'),
    '/explain/queue explanation.candidates[].facts.current_subscribers',
    ...row('consumers'),
  ],
  'publication to a queue': [correlation('pubsub_to_queue_events')],
  'queue of a peer': [],
  'sends to the peer': [],
  'sends of the peer': [],
  'subscription of the peer': [],
  'subscription at the peer': [],
  'a queue is paused': [],
} as const satisfies Readonly<Record<string, readonly string[]>>
export type QueueEvent = keyof typeof MOVED_BY
export const QUEUE_EVENTS: readonly string[] = Object.keys(MOVED_BY)

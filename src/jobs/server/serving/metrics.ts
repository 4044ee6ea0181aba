/**
 * The metrics for queues. There is one series for each queue, and none on a node without queues.
 */
import {
  counter,
  counterBy,
  gauge,
  gaugeBy,
  type Metric,
  type MetricSection,
} from '../../../core/telemetry/index.ts'
import type { QueuesSnapshot } from '../registry/queue-registry.ts'
import type { ClusterSendsSnapshot } from '../remote/cross-cluster/cluster-sends.ts'
import type { QueueFederationSnapshot } from '../remote/federation.ts'

/** A snapshot of what a node knows about its own queues and those of other nodes. */
export interface QueueSystemSnapshot {
  /** Undefined if the node has no queues. */
  readonly queues: QueuesSnapshot | undefined
  /** Undefined until the node has started. */
  readonly federation: QueueFederationSnapshot | undefined
  /** Undefined until the node has started. */
  readonly clusters: ClusterSendsSnapshot | undefined
}

type Queue = QueuesSnapshot['queues'][number]

/**
 * Defines metrics with one series for each queue.
 * @param rows The help text and the snapshot field for each metric name.
 */
function perQueue(
  kind: typeof counterBy | typeof gaugeBy,
  rows: Readonly<Record<string, readonly [help: string, member: keyof Queue]>>,
): Metric<QueueSystemSnapshot>[] {
  return Object.entries(rows).map(([name, [help, member]]) =>
    kind('queue', name, help, ({ queues }: QueueSystemSnapshot) =>
      queues?.queues.map((queue) => [queue.name, Number(queue[member])]),
    ),
  )
}

/**
 * Reads a federation metric. It is absent on a node without queues, which only forwards messages.
 */
function fabric<T>(read: (of: QueueFederationSnapshot) => T) {
  return ({ federation, queues }: QueueSystemSnapshot): T | undefined =>
    queues === undefined || federation === undefined ? undefined : read(federation)
}

/** Like `fabric`, for the metrics of multi-cluster sends. */
function ofClusters<T>(read: (of: ClusterSendsSnapshot) => T) {
  return ({ clusters, queues }: QueueSystemSnapshot): T | undefined =>
    queues === undefined || clusters === undefined ? undefined : read(clusters)
}

export const queueMetrics: readonly MetricSection<QueueSystemSnapshot>[] = [
  {
    title: 'Queues',
    metrics: [
      ...perQueue(gaugeBy, {
        queue_messages_waiting: [
          'Messages that wait for a consumer, or for their delay.',
          'current_queue_size',
        ],
        queue_messages_held: [
          'Waiting messages that are held back by a limit on their fair_key.',
          'heldByKey',
        ],
        queue_messages_in_flight: [
          'Messages delivered and not acknowledged yet.',
          'current_in_flight_count',
        ],
        queue_subscriptions: ['Subscribers that get messages pushed.', 'subscriptions'],
        queue_receivers_waiting: ['Consumers that wait for a message.', 'waiting_receivers'],
        queue_paused: ['1 while the queue is paused and delivers nothing.', 'isPaused'],
        queue_dead_letters: ['Dead letters currently kept.', 'dead_letters'],
        queue_jobs_blocked: ['Jobs that wait for other jobs.', 'jobs_blocked'],
        queue_job_outcomes: ['Results and errors of jobs that are kept.', 'job_outcomes_kept'],
      }),
      ...perQueue(counterBy, {
        queue_messages_sent: ['Messages accepted.', 'messages_sent'],
        queue_messages_delivered: [
          'Deliveries, one for each consumer of a message.',
          'messages_received',
        ],
        queue_messages_acknowledged: ['Messages acknowledged.', 'messages_acknowledged'],
        queue_messages_failed: ['Messages that failed permanently.', 'messages_failed'],
        queue_messages_requeued: [
          'Times a message returned to the queue to be delivered again.',
          'messages_requeued',
        ],
        queue_messages_expired: [
          'Messages that waited longer than their time to live.',
          'messages_expired',
        ],
        queue_messages_refused: [
          'Messages rejected because the queue was full.',
          'messages_refused',
        ],
        queue_messages_duplicate: ['Messages rejected as duplicates.', 'messages_duplicate'],
        queue_messages_redriven: [
          'Dead letters that were redriven into the queue.',
          'messages_redriven',
        ],
        queue_messages_replaced: [
          'Messages removed for a newer one with their replace_key.',
          'messages_replaced',
        ],
        queue_dead_letters_dropped: [
          'Dead letters dropped for newer ones.',
          'dead_letters_dropped',
        ],
        queue_job_outcomes_dropped: [
          'Job results and errors dropped early to make room for newer ones.',
          'job_outcomes_dropped',
        ],
        queue_in_flight_pauses: [
          'Pauses of deliveries because too many messages were unacknowledged.',
          'in_flight_pauses',
        ],
      }),
      {
        ...gaugeBy(
          'queue',
          'queue_processing_time_average_seconds',
          'Mean time from delivery to acknowledgement since the start.',
          ({ queues }) => queues?.queues.map((of) => [of.name, of.average_processing_time_seconds]),
        ),
        overflow: 'highest',
      },
    ],
  },
  {
    title: 'Queues of other nodes',
    metrics: [
      gauge(
        'queue_remote_queues',
        'Queues that other nodes announce.',
        fabric((of) => of.known_remote_queues),
      ),
      counterBy(
        'outcome',
        'queue_remote_sends',
        'Messages sent to queues of other nodes, by outcome.',
        fabric((of) => [
          ['enqueued', of.successful_deliveries],
          ['failed', of.failed_deliveries],
        ]),
      ),
      gauge(
        'queue_remote_sends_pending',
        'Sends that wait for acknowledgement.',
        fabric((of) => of.sends_pending),
      ),
      counter(
        'queue_remote_sends_repeated',
        'Times a message was sent again.',
        fabric((of) => of.sends_repeated),
      ),
      counterBy(
        'outcome',
        'queue_remote_requests',
        'Messages of other nodes for queues of this one, by outcome.',
        fabric((of) => [
          ['enqueued', of.requests_enqueued],
          ['refused', of.requests_refused],
          ['duplicate', of.requests_duplicate],
        ]),
      ),
      gauge(
        'queue_remote_subscriptions',
        'Subscriptions of other nodes to queues of this one.',
        fabric((of) => of.remote_subscriptions),
      ),
      counter(
        'queue_remote_deliveries_sent',
        'Messages pushed to subscribers of other nodes.',
        fabric((of) => of.deliveries_sent),
      ),
      gauge(
        'queue_fabric_subscriptions',
        'Subscriptions of this node to queues on any node.',
        fabric((of) => of.active_subscriptions),
      ),
      counter(
        'queue_remote_deliveries_received',
        'Messages that queues of other nodes pushed here.',
        fabric((of) => of.deliveries_received),
      ),
      counterBy(
        'reason',
        'queue_fabric_messages_dropped',
        'Messages about queues that were dropped, by reason.',
        fabric((of) => [
          ['no_way', of.stopped],
          ['returned', of.returned],
          ['malformed', of.malformed],
          ['late_acknowledgment', of.late_acknowledgments],
          ['subscription_refused', of.subscriptions_refused],
          ['send_refused', of.sends_refused],
        ]),
      ),
      counter(
        'queue_fabric_messages_passed_on',
        'Queue protocol messages forwarded between other nodes.',
        fabric((of) => of.passed_on),
      ),
    ],
  },
  {
    title: 'Messages for several clusters',
    metrics: [
      counterBy(
        'outcome',
        'queue_cluster_dispatches',
        'Messages of this node for several clusters, by outcome.',
        ofClusters((of) => Object.entries(of.dispatches)),
      ),
      gauge(
        'queue_cluster_dispatches_pending',
        'Messages for several clusters that wait for votes, acknowledgements or the messages before them.',
        ofClusters((of) => of.dispatches_pending),
      ),
      gauge(
        'queue_cluster_decision_time_average_seconds',
        'Mean time until the clusters have decided, since the start.',
        ofClusters((of) => of.average_consensus_time_ms / 1000),
      ),
      counterBy(
        'vote',
        'queue_cluster_votes',
        'Votes that this node cast when another cluster asked to deliver a message.',
        ofClusters((of) => [
          ['yes', of.votes_yes],
          ['no', of.votes_no],
        ]),
      ),
      counter(
        'queue_cluster_votes_ignored',
        'Votes that came too late, or from a cluster that may not vote.',
        ofClusters((of) => of.votes_ignored),
      ),
      gauge(
        'queue_clusters_untrusted',
        'Clusters whose votes no longer count, because they have contradicted themselves.',
        ofClusters((of) => of.untrusted_clusters),
      ),
    ],
  },
]

/**
 * Queue records: the options of a queue, its counters and the outcome of a send. The `queue_*`
 * functions of a node take and return these records, and the code of queues uses them itself.
 * Clients in browsers read them too, so this file imports no validators.
 */

export const QUEUE_TYPES = ['fifo', 'priority', 'delay'] as const
export type QueueType = (typeof QUEUE_TYPES)[number]

/** The options of one queue. Durations in seconds. */
export interface QueueConfig {
  readonly queue_type: QueueType
  /** Messages that may wait; one more is refused. */
  readonly max_size: number
  /** How long a pulled message belongs to its consumer. */
  readonly default_visibility_timeout_seconds: number
  /** How long a pushed message may go without acknowledgement. */
  readonly default_acknowledgment_timeout_seconds: number
  /** Age at which a waiting message is dropped; null: never. */
  readonly message_ttl_seconds: number | null
  /** False: a message that would become a dead letter is dropped, and counted. */
  readonly enable_dead_letter_queue: boolean
  /** Deliveries before a message becomes a dead letter; null: its `max_retries` + 1. */
  readonly dead_letter_max_receives: number | null
  /** Dead letters kept; the oldest make room. */
  readonly dead_letters_max: number
  readonly enable_deduplication: boolean
  readonly deduplication_window_seconds: number
  /** Deliveries after the first. */
  readonly max_retries: number
  /** Wait before the first redelivery, doubled for each further one, with jitter; 0: none. */
  readonly retry_backoff_seconds: number
  readonly retry_backoff_max_seconds: number
  /**
   * A message without subscribers waits for a consumer; false: it becomes a dead letter at once.
   */
  readonly hold_without_subscribers: boolean
  /** Deliveries that may wait for acknowledgement; then deliveries pause. */
  readonly max_in_flight: number
  /** Deliveries are spread out so that there are no more; null: as many as consumers take. */
  readonly max_deliveries_per_second: number | null
  /**
   * The queue serves the `fair_key`s of its messages in turn, one delivery each; messages without
   * one share a key. Priorities and `order_key` order the messages within a key. Either limit for
   * each key implies it.
   */
  readonly fair_share?: boolean | undefined
  /** As `max_in_flight`, for each `fair_key`; null or absent: no limit. */
  readonly max_in_flight_per_key?: number | null | undefined
  /** As `max_deliveries_per_second`, for each `fair_key`. */
  readonly max_deliveries_per_second_per_key?: number | null | undefined
}

export interface QueueSendResult {
  readonly success: boolean
  readonly message_id: string
  /**
   * The cluster a message was enqueued in, or sent to; where it is handed out at once
   * (`fire_and_forget` on the queue's node) its subscribers.
   */
  readonly delivered_to: readonly string[]
  readonly failed_deliveries: readonly string[]
  readonly error_message: string | null
  /** Unix seconds. */
  readonly delivery_timestamp: number
}

/** Why a message for several clusters was not sent, or did not get to all that should have it. */
export type ClusterSendFailure =
  | 'no_target_clusters'
  | 'consensus_failed'
  | 'consensus_timeout'
  | 'byzantine_faults_detected'
  | 'delivery_failed'
  | 'dependency_failed'
  | 'dependency_timeout'
  | 'too_many_dispatches'
  | 'stopping'

/** What a cluster said to a message for several, and whether its queue has it. */
export interface ClusterOutcome {
  readonly cluster_id: string
  /** Of its vote. */
  readonly weight: number
  /** Null: it was not asked, or has not answered. */
  readonly vote: 'yes' | 'no' | 'contradictory' | null
  /** Null: the message was not sent there. */
  readonly delivered: boolean | null
  /** Why it said no or nothing, or why the message is not there. */
  readonly problem: string | null
}

export interface ClusterSendResult {
  readonly success: boolean
  /** Also the id of the message in each queue. */
  readonly dispatch_id: string
  /** Null: the clusters did not vote. */
  readonly consensus_id: string | null
  readonly delivered_clusters: readonly string[]
  /** To which the message was sent, and whose queue does not have it. */
  readonly failed_clusters: readonly string[]
  readonly error_code: ClusterSendFailure | null
  readonly error_message: string | null
  /** Unix seconds. */
  readonly delivery_timestamp: number
  readonly clusters: readonly ClusterOutcome[]
}

export interface QueueStatistics {
  readonly messages_sent: number
  /** Deliveries, one for each subscriber. */
  readonly messages_received: number
  readonly messages_acknowledged: number
  /** Became dead letters, or would have. */
  readonly messages_failed: number
  readonly messages_expired: number
  readonly messages_requeued: number
  /** Sends refused because the queue was full, or as duplicates. */
  readonly messages_refused: number
  readonly messages_duplicate: number
  readonly messages_redriven: number
  /** Removed for a newer message with the same `replace_key`. */
  readonly messages_replaced: number
  readonly current_queue_size: number
  readonly current_in_flight_count: number
  readonly dead_letters: number
  /** Dead letters that made room for newer ones. */
  readonly dead_letters_dropped: number
  /** Times deliveries paused because too many went without acknowledgement. */
  readonly in_flight_pauses: number
  /** Consumers that wait for a message. */
  readonly waiting_receivers: number
  /** From delivery to acknowledgement. */
  readonly average_processing_time_seconds: number
  /** Unix seconds: when counting began. */
  readonly last_reset_time: number
  /** Acknowledged share of all finished messages, 0 to 1; 0 if there are none. */
  readonly success_rate: number
}

/** How far the work on a message in flight is, as its consumer reports it. */
export interface QueueProgress {
  readonly message_id: string
  readonly subscriber_id: string
  readonly attempt: number
  readonly progress: string
  /** Unix seconds. */
  readonly reported_at: number
}

/**
 * Which of the queues with a topic pattern get what is published there: all, or one of those that
 * share the pattern and the strategy.
 */
export type RouteStrategy =
  | 'fanout_all'
  | 'round_robin'
  | 'priority_weighted'
  | 'load_balanced'
  | 'random_selection'

/** The part of a queue in a topic pattern. */
export interface RouteShare {
  readonly strategy: RouteStrategy
  /** For `priority_weighted`: the highest goes first. */
  readonly priority: number
  /** Its share among the others; more is more. */
  readonly weight: number
}

/** A recurring message. */
export interface QueueSchedule {
  readonly name: string
  readonly cron: string
  readonly time_zone: string
  /** The next time, Unix seconds. */
  readonly due_at: number
}

/** Messages that are ready, and wait for a limit of their `fair_key`. */
export interface HeldByKey {
  readonly messages: number
  /** The ten keys with the most. */
  readonly keys: readonly HeldKey[]
}

export interface HeldKey {
  /** Empty: messages without a key. */
  readonly key: string
  readonly messages: number
  readonly limit: 'max_deliveries_per_second_per_key' | 'max_in_flight_per_key'
}

export interface QueueInfo {
  readonly name: string
  /** It delivers nothing until it is resumed. */
  readonly paused: boolean
  readonly config: QueueConfig
  readonly statistics: QueueStatistics
  readonly subscriptions: number
  /** Topic patterns whose publications are enqueued here. */
  readonly topic_routes: readonly string[]
  /** Those of them that it shares with other queues. */
  readonly shared_routes: readonly (RouteShare & { readonly topic_pattern: string })[]
  readonly schedules: readonly QueueSchedule[]
  /** The latest reports, the newest last. */
  readonly progress: readonly QueueProgress[]
  /** Absent: the queue has no limits for each key. */
  readonly held_by_key?: HeldByKey
}

/** A queue at one node. Of a queue that nodes share, the messages are those of all nodes. */
export interface QueueCounts {
  readonly queue_name: string
  readonly node_id: string
  readonly waiting: number
  readonly in_flight: number
  readonly dead_letters: number
  /** Subscriptions, and consumers that wait for a message or work on one. */
  readonly consumers: number
}

/** Of all queues of a node. */
export interface QueueTotals {
  readonly total_queues: number
  readonly total_messages_sent: number
  readonly total_messages_received: number
  readonly total_messages_acknowledged: number
  readonly total_messages_failed: number
  readonly active_subscriptions: number
  readonly success_rate: number
}

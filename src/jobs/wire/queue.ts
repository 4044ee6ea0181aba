/**
 * The records for a queue's options, its counters and the outcome of a send. A node's `queue_*`
 * functions take and return these records, and the queue implementation uses them internally.
 * Browser clients also read them, so this file imports no validators.
 */

import type { QueueRefusalCode } from '../../core/wire/systems/queue-refusals.ts'

export const QUEUE_TYPES = ['fifo', 'priority', 'delay'] as const
export type QueueType = (typeof QUEUE_TYPES)[number]

/** The options of one queue. Durations are in seconds. */
export interface QueueConfig {
  /** A label that Python nodes also use. Every type honours priorities and delays. */
  readonly queue_type: QueueType
  /** The maximum number of waiting messages. Further sends are refused. */
  readonly max_size: number
  /** How long a pulled message stays reserved for its consumer. */
  readonly default_visibility_timeout_seconds: number
  /** How long a pushed message may go without acknowledgement. */
  readonly default_acknowledgment_timeout_seconds: number
  /** The age at which a waiting message is dropped, or null to keep messages indefinitely. */
  readonly message_ttl_seconds: number | null
  /**
   * The `message_ttl_seconds` of the latest declaration, or 0 if it had none. The queue sets this
   * while an operator's value is in force.
   */
  readonly declared_ttl_seconds?: number | null | undefined
  /** If false, a message that would become a dead letter is counted and dropped instead. */
  readonly enable_dead_letter_queue: boolean
  /**
   * The number of deliveries after which a message becomes a dead letter. If null, it is the
   * message's `max_retries` + 1.
   */
  readonly dead_letter_max_receives: number | null
  /**
   * The maximum number of dead letters to keep. The oldest ones are dropped first. If null, none is
   * dropped, and a queue without storage refuses new messages while it has too many.
   */
  readonly dead_letters_max: number | null
  readonly enable_deduplication: boolean
  readonly deduplication_window_seconds: number
  /** The maximum number of redeliveries after the first delivery. */
  readonly max_retries: number
  /**
   * The delay before the first redelivery. It doubles for each further one and has jitter added. 0
   * means no delay.
   */
  readonly retry_backoff_seconds: number
  readonly retry_backoff_max_seconds: number
  /**
   * If true, a message without subscribers waits for a consumer. If false, it becomes a dead letter
   * immediately.
   */
  readonly hold_without_subscribers: boolean
  /** The maximum number of unacknowledged deliveries. At this limit, the queue pauses delivery. */
  readonly max_in_flight: number
  /**
   * The maximum delivery rate. Deliveries are spaced out to stay within it. If null, messages are
   * delivered as fast as consumers take them.
   */
  readonly max_deliveries_per_second: number | null
  /**
   * If true, the queue takes turns between the `fair_key`s of its messages, with one delivery per
   * key. Messages without a key count as one key. Within a key, priorities and `order_key`
   * determine the order. Setting either per-key limit implies this option.
   */
  readonly fair_share?: boolean | undefined
  /** Like `max_size`, but for each `fair_key`. If null or absent, there is no limit. */
  readonly max_size_per_key?: number | null | undefined
  /** Like `max_in_flight`, but for each `fair_key`. If null or absent, there is no limit. */
  readonly max_in_flight_per_key?: number | null | undefined
  /**
   * For the queue of a workflow, how many runs of one `fair_key` may have begun and not ended.
   * Suspended runs count, and runs without a key do not. If null or absent, there is no limit.
   */
  readonly max_open_per_key?: number | null | undefined
  /**
   * Unless it is false, a child keeps the slot that it has borrowed until it ends, even while it
   * waits for a signal. Siblings in one slot then never overlap, and must not wait for each other.
   */
  readonly strict_turns?: boolean | undefined
  /** Like `max_deliveries_per_second`, but for each `fair_key`. */
  readonly max_deliveries_per_second_per_key?: number | null | undefined
  /**
   * How long an ended job is kept. If null or absent, the setting `job_outcome_seconds` applies.
   */
  readonly keep_jobs_seconds?: number | null | undefined
  /** How many ended jobs are kept. If null or absent, the setting `job_outcomes_max` applies. */
  readonly keep_jobs_max?: number | null | undefined
  /**
   * If true, a run that has begun cleans up before it ends as cancelled. `workflow()` sets this.
   */
  readonly unwind_cancelled_jobs?: boolean | undefined
  /**
   * If true, a failed run keeps its events for a retry, and gets another id if a new run takes its
   * own. `workflow()` sets this.
   */
  readonly keep_failed_runs?: boolean | undefined
  /** If true, failure handlers also get cancelled jobs. `workflow()` sets this for its hooks. */
  readonly report_cancelled_jobs?: boolean | undefined
  /**
   * For a queue that is consumed in batches, or whose workers scale to zero, the longest time that
   * messages are meant to wait for a consumer. The doctor reports a missing consumer only after it.
   */
  readonly consumer_interval_seconds?: number | null | undefined
  /**
   * If true, a process without a current encryption key cannot add work to the queue, and the jobs
   * that are sent from now on accept no unencrypted record. A process with a current key sets it
   * for its queues, unless it has been set to false.
   */
  readonly require_encryption?: boolean | undefined
  /** The triggers of a workflow, as JSON. `workflow()` sets this from its options. */
  readonly triggers?: string | null | undefined
}

export interface QueueSendResult {
  readonly success: boolean
  readonly message_id: string
  /**
   * The cluster in which the message was enqueued or to which it was sent. For a message that is
   * delivered immediately (`fire_and_forget` on the queue's own node), it lists the subscribers
   * instead.
   */
  readonly delivered_to: readonly string[]
  readonly failed_deliveries: readonly string[]
  readonly error_message: string | null
  /** Why the message was refused. It is absent on success, and in the answers of Python nodes. */
  readonly error_code?: QueueRefusalCode
  /** The time of the send, in Unix seconds. */
  readonly delivery_timestamp: number
}

/** Why a message for several clusters was not sent, or did not reach all its target clusters. */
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

/**
 * One cluster's vote on a message for several clusters, and whether the message reached its queue.
 */
export interface ClusterOutcome {
  readonly cluster_id: string
  /** The weight of the cluster's vote. */
  readonly weight: number
  /** The cluster's vote, or null if it was not asked or has not answered. */
  readonly vote: 'yes' | 'no' | 'contradictory' | null
  /** Whether the message reached the cluster's queue, or null if it was not sent there. */
  readonly delivered: boolean | null
  /** Why the cluster voted no or did not vote, or why the message did not arrive. */
  readonly problem: string | null
}

export interface ClusterSendResult {
  readonly success: boolean
  /** The id of the dispatch, which is also the id of the message in each queue. */
  readonly dispatch_id: string
  /** The id of the vote, or null if the clusters did not vote. */
  readonly consensus_id: string | null
  readonly delivered_clusters: readonly string[]
  /** The clusters to which the message was sent but whose queue does not have it. */
  readonly failed_clusters: readonly string[]
  readonly error_code: ClusterSendFailure | null
  readonly error_message: string | null
  /** The time of the send, in Unix seconds. */
  readonly delivery_timestamp: number
  readonly clusters: readonly ClusterOutcome[]
}

export interface QueueStatistics {
  readonly messages_sent: number
  /** The number of deliveries, counting one for each subscriber. */
  readonly messages_received: number
  readonly messages_acknowledged: number
  /**
   * The number of messages that became dead letters, or would have if dead letters were enabled.
   */
  readonly messages_failed: number
  readonly messages_expired: number
  readonly messages_requeued: number
  /**
   * The numbers of sends refused because the queue was full (this member) and because they were
   * duplicates (the next one).
   */
  readonly messages_refused: number
  readonly messages_duplicate: number
  readonly messages_redriven: number
  /** The number of messages replaced by a newer one with the same `replace_key`. */
  readonly messages_replaced: number
  readonly current_queue_size: number
  readonly current_in_flight_count: number
  readonly dead_letters: number
  /** The number of dead letters dropped to make room for newer ones. */
  readonly dead_letters_dropped: number
  /** How often delivery was paused because too many messages were unacknowledged. */
  readonly in_flight_pauses: number
  /** The number of consumers that are waiting for a message. */
  readonly waiting_receivers: number
  /** The mean time from delivery to acknowledgement. */
  readonly average_processing_time_seconds: number
  /** When counting began, in Unix seconds. */
  readonly last_reset_time: number
  /**
   * The fraction of finished messages that were acknowledged, from 0 to 1. It is 0 if none have
   * finished.
   */
  readonly success_rate: number
}

/** The progress of a message in flight, as its consumer reports it. */
export interface QueueProgress {
  readonly message_id: string
  readonly subscriber_id: string
  readonly attempt: number
  readonly progress: string
  /** The time of the report, in Unix seconds. */
  readonly reported_at: number
}

/**
 * Determines which of the queues routed from a topic pattern receive a publication. With
 * `fanout_all`, all of them do. With any other strategy, one of the queues that share the pattern
 * and the strategy does.
 */
export type RouteStrategy =
  'fanout_all' | 'round_robin' | 'priority_weighted' | 'load_balanced' | 'random_selection'

/** How a queue shares a topic pattern with other queues. */
export interface RouteShare {
  readonly strategy: RouteStrategy
  /** The priority for `priority_weighted`. The queue with the highest priority is preferred. */
  readonly priority: number
  /**
   * The queue's weight relative to the other queues. A higher weight gets a larger share of the
   * messages.
   */
  readonly weight: number
}

/** A recurring message. */
export interface QueueSchedule {
  readonly name: string
  readonly cron: string
  readonly time_zone: string
  /** When the next message is due, or would be without a pause, in Unix seconds. */
  readonly due_at: number
  readonly paused?: true
}

/** The messages that are ready but held back by a limit on their `fair_key`. */
export interface HeldByKey {
  readonly messages: number
  /** The ten keys with the most held messages. */
  readonly keys: readonly HeldKey[]
}

export interface HeldKey {
  /** The `fair_key`, or an empty string for messages without one. */
  readonly key: string
  readonly messages: number
  readonly limit: 'max_deliveries_per_second_per_key' | 'max_in_flight_per_key'
}

export interface QueueInfo {
  readonly name: string
  /** If true, the queue delivers nothing until it is resumed. */
  readonly paused: boolean
  readonly config: QueueConfig
  readonly statistics: QueueStatistics
  readonly subscriptions: number
  /** Topic patterns whose publications are enqueued here. */
  readonly topic_routes: readonly string[]
  /** The topic routes that this queue shares with other queues. */
  readonly shared_routes: readonly (RouteShare & { readonly topic_pattern: string })[]
  readonly schedules: readonly QueueSchedule[]
  /** The most recent progress reports, oldest first. */
  readonly progress: readonly QueueProgress[]
  /** The messages held back by per-key limits. It is absent if the queue has no such limits. */
  readonly held_by_key?: HeldByKey
}

/**
 * The counts of a queue on one node. For a queue that several nodes share, the message counts cover
 * all nodes.
 */
export interface QueueCounts {
  readonly queue_name: string
  readonly node_id: string
  readonly waiting: number
  readonly in_flight: number
  readonly dead_letters: number
  /**
   * The number of subscriptions, plus the consumers that are waiting for a message or working on
   * one.
   */
  readonly consumers: number
}

/** The totals over all queues of a node. */
export interface QueueTotals {
  readonly total_queues: number
  readonly total_messages_sent: number
  readonly total_messages_received: number
  readonly total_messages_acknowledged: number
  readonly total_messages_failed: number
  readonly active_subscriptions: number
  readonly success_rate: number
}

/** The list of queues and the details of one queue, as tools read them under `/mgmt/v1`. */

import { managedStatus } from './management.ts'
import {
  amount,
  anything,
  count,
  flag,
  list,
  mapOf,
  nullable,
  oneOf,
  optional,
  type ReadOnly,
  record,
  text,
  time,
} from './monitoring-fields.ts'

/**
 * The states that a queue can be in. `stuck` means that its messages are not being handled, for the
 * reason given in `summary`. `full` means that it rejects messages, `growing` that it fills faster
 * than it drains, and `later` that all its messages are delayed.
 */
const QUEUE_VERDICTS = [
  'idle',
  'steady',
  'draining',
  'growing',
  'later',
  'paused',
  'stuck',
  'full',
  'unavailable',
] as const
export type QueueVerdict = (typeof QUEUE_VERDICTS)[number]

export const queueRow = record({
  name: text,
  cluster_id: text,
  /** The nodes that host the queue. There are several if the queue is shared. */
  nodes: list(text),
  /**
   * The status follows the queue's worst problem. `drained` means that messages are waiting on
   * purpose, because the queue is paused or its consumer connects only occasionally.
   */
  status: managedStatus,
  verdict: oneOf(QUEUE_VERDICTS),
  /** The verdict in words, such as `empty in 50 s`. */
  summary: text,
  /** Whether an operator has paused the queue. */
  paused: flag,
  since: nullable(time),
  waiting: count,
  waiting_max: count,
  /** The number of waiting messages that are still delayed. */
  delayed: count,
  in_flight: count,
  /** The runs of a workflow that sleep or wait. They are not among the waiting messages. */
  suspended: optional(count),
  consumers: count,
  sent_per_second: nullable(amount),
  acknowledged_per_second: nullable(amount),
  /** When the oldest waiting message was sent. */
  oldest_at: nullable(time),
  dead_letters: count,
  /** When the queue will be full, or empty, if the trend of the last few minutes continues. */
  full_at: nullable(time),
  empty_at: nullable(time),
  problem_id: nullable(text),
})
export type QueueRow = ReadOnly<typeof queueRow>

export const queueDetail = record({
  ...queueRow.properties,
  /** The queue's consumers. Those that have disconnected stay in the list for a while. */
  consumer_list: list(
    record({
      id: text,
      node_id: text,
      node_name: text,
      status: oneOf(['here', 'gone'] as const),
      in_flight: count,
      /** When the consumer last polled for messages, or null if messages are pushed to it. */
      last_at: nullable(time),
      /**
       * The consumer's application, process id and host, as in `mailer 4711 on host-3`, or null if
       * it did not report them.
       */
      program: optional(nullable(text)),
      /**
       * The address of the consumer's host, or null if it is unknown, for example because the
       * consumer is connected to another node.
       */
      address: optional(nullable(text)),
      /**
       * When the consumer last acknowledged a message, or null if it has not yet done so or the
       * node does not know.
       */
      last_acknowledged_at: optional(nullable(time)),
      /**
       * When the consumer received the oldest message that it still holds, or null if it holds
       * none.
       */
      holding_since: optional(nullable(time)),
    }),
  ),
  /**
   * Dead letter counts by reason. The reason is the error that the consumer reported, if it
   * reported one.
   */
  dead_letters_by_reason: list(record({ reason: text, count, last_at: time })),
  /**
   * The number of waiting messages that are held back by a per-key limit, and the keys with the
   * most of them. It is absent if the queue has no per-key limits.
   */
  held_by_key: optional(
    record({ messages: count, keys: list(record({ key: text, messages: count, limit: text })) }),
  ),
  /**
   * The jobs that are waiting for other jobs. It lists the oldest ones, each with its first
   * unfinished dependency, and is absent if no job is blocked.
   */
  blocked_jobs: optional(
    record({
      count,
      oldest: list(
        record({
          job_id: text,
          /**
           * The first unfinished dependency. It is null if all dependencies have completed but the
           * queue has not accepted the job yet.
           */
          waits_for: nullable(record({ queue_name: text, job_id: text })),
          /** The number of dependencies that have not completed. */
          open: count,
        }),
      ),
    }),
  ),
  /** The queue's configuration, as `queue_info` returns it. */
  config: mapOf(anything),
  /** How often a message is delivered before it becomes a dead letter, unless it sets its own. */
  deliveries_max: optional(count),
  commands: list(text),
})
export type QueueDetail = ReadOnly<typeof queueDetail>

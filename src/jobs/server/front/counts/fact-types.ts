/**
 * The facts that nodes report about their queues, which the doctor and the queue lists evaluate.
 */
import { type FactsOf, factsOf } from '../../../../core/telemetry/index.ts'

const { flag, listOf, number, optional, record, text, time } = factsOf

const lostConsumer = record({
  consumer: text,
  node: text,
  /** When the consumer last waited for a message, in Unix seconds. */
  last_at: time,
})
const holdingConsumer = record({
  consumer: text,
  /** The node to which the consumer is connected. */
  node: text,
  /** The consumer's address, or an empty string if this node does not know it. */
  address: text,
  in_flight: number,
  /** The time since the consumer got the oldest message that it holds. */
  seconds: number,
})
const blocked = record({
  seconds: number,
  /**
   * How long the consumers may take, based on their past processing times and the visibility
   * timeout.
   */
  allowed_seconds: number,
  /** The consumers that hold messages, starting with the one that has held them longest. */
  consumers: listOf(holdingConsumer),
})
const failing = record({
  seconds: number,
  /** The time since the latest failure. */
  latest_seconds: number,
  messages: number,
  /** The number of messages that succeeded in the same period. */
  acknowledged: number,
  /** The errors, most frequent first. */
  errors: listOf(record({ error: text, count: number })),
})
const death = record({
  reason: text,
  count: number,
  /** When the error last occurred, in Unix seconds. */
  last_at: time,
  /**
   * The number of these dead letters in the latest run, that is, with at most a few minutes between
   * one and the next.
   */
  lately: optional(number),
})

const trouble = {
  /**
   * How long messages have been waiting without a consumer. It is absent if there is a consumer, or
   * no message is waiting.
   */
  unattended_seconds: optional(number),
  /** How long the queue may be without a consumer, judging by how it has been consumed. */
  grace_seconds: optional(number),
  /** Set if a serverless worker serves the queue, and is called in time. */
  has_called_worker: optional(flag),
  /** The queue's option of this name. It is set only while the queue has no consumer. */
  consumer_interval_seconds: optional(number),
  /**
   * The consumers that used to take the queue's messages. It is set only while the queue has no
   * consumer.
   */
  lost_consumers: optional(listOf(lostConsumer)),
  /**
   * The current dead letters, grouped by their consumer's error.
   */
  deaths: optional(listOf(death)),
  /** The time until the queue is full, if it keeps growing as in the last few minutes. */
  full_in_seconds: optional(number),
  /** Set if messages are waiting while consumers hold others and acknowledge none. */
  blocked: optional(blocked),
  /** Set if messages are being retried or becoming dead letters, and almost none succeed. */
  failing: optional(failing),
}

/** The facts about a queue that has waiting messages or recent dead letters. */
export const queueFactsCheck = record({
  name: text,
  waiting: number,
  waiting_max: number,
  in_flight: number,
  dead_letters: number,
  /**
   * The number of dead letters that were dropped to make room for newer ones. It is absent if there
   * were none.
   */
  dead_letters_dropped: optional(number),
  /** The number of subscriptions, plus the consumers that are waiting for a message. */
  consumers: number,
  /** The time since a consumer last got a message, or since the queue was created. */
  idle_seconds: number,
  /** The number of messages refused because the queue was full, since it was created. */
  refused: number,
  /** The number of waiting messages whose delay is not over. */
  delayed: optional(number),
  /** The number of waiting messages, other than delayed ones, that a per-key limit holds back. */
  held: optional(number),
  /**
   * The number of deliveries since the queue was created. It is absent if another node, or an
   * earlier run of this one, may have delivered messages too.
   */
  delivered: optional(number),
  /** The queue keeps ended jobs, so its dead letters may be failed jobs. */
  has_jobs: optional(flag),
  /** The queue belongs to a workflow that takes events. */
  has_triggers: optional(flag),
  /** Whether the queue is paused, so that it delivers nothing until it is resumed. */
  paused: optional(flag),
  /** The id of a queue that several nodes serve. It is the same on each of them. */
  shared_id: optional(text),
  ...trouble,
})

export type QueueFacts = FactsOf<typeof queueFactsCheck>
export type QueueTrouble = Pick<QueueFacts, keyof typeof trouble>
export type LostConsumer = FactsOf<typeof lostConsumer>
export type HoldingConsumer = FactsOf<typeof holdingConsumer>
export type Blocked = FactsOf<typeof blocked>
export type Failing = FactsOf<typeof failing>

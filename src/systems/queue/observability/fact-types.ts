/**
 * What nodes report of their queues, by which the doctor and the lists judge them. What is optional
 * is absent in facts of older releases too.
 */
import { type FactsOf, factsOf } from '../../../telemetry/index.ts'

const { flag, listOf, number, optional, record, text, time } = factsOf

const lostConsumer = record({
  consumer: text,
  node: text,
  /** Unix seconds: when it last waited for a message. */
  last_at: time,
})
const holdingConsumer = record({
  consumer: text,
  /** To which it is connected. */
  node: text,
  /** Empty: not known here. */
  address: text,
  in_flight: number,
  /** Since it got the first of them. */
  seconds: number,
})
const blocked = record({
  seconds: number,
  /** So long its consumers may take: as they did before, or as the queue allows. */
  allowed_seconds: number,
  /** Those that have messages, the one that has had them for longest first. */
  consumers: listOf(holdingConsumer),
})
const failing = record({
  seconds: number,
  /** Since the latest failure. */
  latest_seconds: number,
  messages: number,
  /** Handled meanwhile. */
  acknowledged: number,
  /** The most frequent first. */
  errors: listOf(record({ error: text, count: number })),
})
const death = record({
  reason: text,
  count: number,
  /** Unix seconds. */
  last_at: time,
  /** Of them: those that died within a few minutes of each other, up to the latest. */
  lately: optional(number),
})

const trouble = {
  /**
   * For how long messages have waited without a consumer that takes them, s. Absent: there is one,
   * or no message waits.
   */
  unattended_seconds: optional(number),
  /** Those who took its messages, while there is no other consumer. */
  lost_consumers: optional(listOf(lostConsumer)),
  /**
   * Dead letters of now, by the error of their consumer; older releases: by the reason of the
   * queue.
   */
  deaths: optional(listOf(death)),
  /** When it will be full if it goes on as in the last minutes, s. */
  full_in_seconds: optional(number),
  /**
   * For doctors of older releases: since when consumers have had messages and acknowledged none,
   * and how many deliveries failed meanwhile.
   */
  stalled: optional(record({ deliveries: number, seconds: number })),
  /** Messages wait, consumers have some, and none is acknowledged. */
  blocked: optional(blocked),
  /** Messages come back or die, and (nearly) none is handled. */
  failing: optional(failing),
}

/** A queue in which messages wait, or died lately. */
export const queueFactsCheck = record({
  name: text,
  waiting: number,
  waiting_max: number,
  in_flight: number,
  dead_letters: number,
  /** Dead letters that made room for newer ones. Absent if there were none. */
  dead_letters_dropped: optional(number),
  /** Subscriptions, and consumers that wait for a message. */
  consumers: number,
  /** Since a consumer got a message, or since the queue was made. */
  idle_seconds: number,
  /** Messages refused because the queue was full, since it was made. */
  refused: number,
  /** Of the waiting ones: their time has not come. */
  delayed: optional(number),
  /** Of the others: a limit of their key holds them. */
  held: optional(number),
  /**
   * Deliveries since the queue was made. Absent also where an earlier run of its node, or another
   * one, may have delivered messages.
   */
  delivered: optional(number),
  /** The queue keeps ended jobs, so its dead letters may be failed jobs. */
  has_jobs: optional(flag),
  /** It delivers nothing until it is resumed. */
  paused: optional(flag),
  /** Of a queue that several nodes serve: the same at each. */
  shared_id: optional(text),
  ...trouble,
})

export type QueueFacts = FactsOf<typeof queueFactsCheck>
export type QueueTrouble = Pick<QueueFacts, keyof typeof trouble>
export type LostConsumer = FactsOf<typeof lostConsumer>
export type HoldingConsumer = FactsOf<typeof holdingConsumer>
export type Blocked = FactsOf<typeof blocked>
export type Failing = FactsOf<typeof failing>

/**
 * A message in a queue with everything the queue knows of it. It is in one place at a time: it
 * waits (see {@link PendingMessages}), is in flight, or is gone: acknowledged, expired, a dead
 * letter, or deleted with its queue.
 */
import type { DeadlineHandle } from '../../../base/index.ts'
import type { DeadLetterReason, QueueMessage } from '../../../wire/index.ts'
import type { KnownConsumer } from '../observability/known-consumer.ts'
import type { EarlyDelivery } from './early-delivery.ts'
import type { Ordered } from './message-heap.ts'
import type { QueueSubscription } from './subscriptions.ts'

export type Place =
  | 'delayed'
  | 'ready'
  | 'unwanted'
  | 'blocked'
  | 'recording'
  | 'in_flight'
  | 'gone'

/** An attempt as one consumer sees it: broadcasts and quorums have several. */
export interface Delivery {
  readonly subscriber: string
  /** Undefined: the consumer received the message. */
  readonly subscription: QueueSubscription | undefined
  /** Undefined: the message was pushed, or consumers are not watched. */
  readonly consumer: KnownConsumer | undefined
  outcome: 'open' | 'acknowledged' | 'failed'
}

export function deliveriesTo(targets: readonly QueueSubscription[]): Delivery[] {
  return targets.map((subscription) => ({
    subscriber: subscription.subscriberId,
    subscription,
    consumer: undefined,
    outcome: 'open',
  }))
}

/** How a consumer rejects a message. */
export interface Rejection {
  /** False: it becomes a dead letter without another try. Default true. */
  readonly requeue?: boolean
  /** Before it is delivered again; default: as after any failure. */
  readonly delaySeconds?: number | undefined
  readonly detail?: string | null
  /** Only if this is the attempt that runs. */
  readonly attempt?: number | undefined
}

export class StoredMessage implements Ordered {
  message: QueueMessage
  /** Its payload is in the store only: see {@link PagedPayloads}. */
  isPagedOut = false
  readonly rank: number
  order: number
  /**
   * Set while the message is being stored and a consumer has it already. It has no place among the
   * others yet.
   */
  early: EarlyDelivery | undefined
  place: Place = 'gone'
  /** Deliveries so far, the running one included. */
  attempt = 0
  /** Monotonic ms. */
  readyMs: number
  /** When it was sent or redriven, in monotonic ms. Its time to live counts from then. */
  readonly sentMs: number
  /** When it becomes ready or expires; in flight, when its visibility timeout ends. */
  deadline: DeadlineHandle<StoredMessage> | undefined
  /** Of the running attempt. */
  deliveries: Delivery[] = []
  deliveredMs = 0
  /** Acknowledgements that complete it; undefined: from every subscriber it was delivered to. */
  required: number | undefined
  /**
   * A possible poison message: its consumer may have brought the node down. The next delivery is
   * recorded before it happens.
   */
  isSuspect = false
  /** Subscribers are being called. Their answers count when all have been. */
  isDelivering = false
  /**
   * Its job was cancelled while a handler had it. It stays in flight only to hold its key until
   * that handler has ended, and is then dropped.
   */
  isCancelled = false
  /**
   * A newer message with its `replace_key` arrived while it was being delivered. The running
   * attempt may finish, but there is no further one.
   */
  isReplaced = false
  /** Set by a consumer that rejected it. */
  rejection: Rejection | undefined
  failure: { readonly reason: DeadLetterReason; readonly detail: string | null } | undefined

  constructor(message: QueueMessage, rank: number, order: number, readyMs: number, sentMs: number) {
    this.message = message
    this.rank = rank
    this.order = order
    this.readyMs = readyMs
    this.sentMs = sentMs
  }

  get hasReturned(): boolean {
    return this.attempt > 0
  }

  get isGone(): boolean {
    return this.place === 'gone'
  }

  /** Whether a subscriber has it, in this attempt if one is named. */
  isWith(subscriberId: string, attempt: number | undefined): boolean {
    return (
      (attempt === undefined || attempt === this.attempt) &&
      this.deliveries.some(({ subscriber }) => subscriber === subscriberId)
    )
  }

  /**
   * How long the running attempt may take. It depends on whether a consumer received the message or
   * a subscriber got it.
   */
  get timeoutMs(): number {
    const { acknowledgment_timeout_seconds, visibility_timeout_seconds } = this.message.options
    const isReceived = this.deliveries[0]?.subscription === undefined
    return (isReceived ? visibility_timeout_seconds : acknowledgment_timeout_seconds) * 1000
  }

  /**
   * The result of the attempt so far. A failed delivery is not among the acknowledgements that the
   * guarantee asks for, and does not end the attempt while others can still bring enough.
   */
  get result(): 'open' | 'complete' | 'failed' {
    let open = 0
    let acknowledged = 0
    for (const { outcome } of this.deliveries) {
      if (outcome === 'open') open++
      else if (outcome === 'acknowledged') acknowledged++
    }
    const left = open + acknowledged
    const required = this.required ?? left
    if (required > 1 && this.required !== undefined) return this.#quorumOf(required)
    if (left > 0 && acknowledged >= required) return 'complete'
    // Too few from the start is no failure: more may come until the deadline.
    return left === 0 || (left < required && left < this.deliveries.length) ? 'failed' : 'open'
  }

  /** Among subscribers, of whom one may have several subscriptions that match. */
  #quorumOf(required: number): 'open' | 'complete' | 'failed' {
    const outcomes = new Map<string, Delivery['outcome']>()
    for (const { outcome, subscriber, subscription } of this.deliveries) {
      const name = subscription?.countsAs ?? subscriber
      const known = outcomes.get(name)
      if (
        known === undefined ||
        outcome === 'acknowledged' ||
        (outcome === 'open' && known === 'failed')
      )
        outcomes.set(name, outcome)
    }
    let acknowledged = 0
    let left = 0
    for (const outcome of outcomes.values()) {
      if (outcome === 'acknowledged') acknowledged++
      if (outcome !== 'failed') left++
    }
    if (acknowledged >= required) return 'complete'
    return left === 0 || (left < required && left < outcomes.size) ? 'failed' : 'open'
  }
}

/** Messages that a consumer has and has not acknowledged. */
export interface HeldMessages {
  readonly count: number
  /** Monotonic ms: when it got the first of them. */
  readonly sinceMs: number
  /** Monotonic ms: when it got or extended one of them. */
  readonly heardMs: number
  /** Longest time that a consumer has for one of them, s; 0: they were pushed. */
  readonly visibilitySeconds: number
}

/**
 * By subscriber.
 * @param inFlight how many of the messages are in flight
 */
export function heldBySubscriber(
  messages: Iterable<StoredMessage>,
  inFlight: number,
): Map<string, HeldMessages> {
  const held = new Map<string, HeldMessages>()
  let left = inFlight
  for (const stored of messages) {
    const { deadline, deliveredMs, deliveries, message, place, timeoutMs } = stored
    if (left === 0) break
    if (place !== 'in_flight') continue
    left--
    for (const { outcome, subscriber, subscription } of deliveries) {
      if (outcome !== 'open') continue
      const { count, heardMs, sinceMs, visibilitySeconds } = held.get(subscriber) ?? NONE_HELD
      const seconds = subscription === undefined ? message.options.visibility_timeout_seconds : 0
      held.set(subscriber, {
        count: count + 1,
        sinceMs: Math.min(sinceMs, deliveredMs),
        heardMs: Math.max(heardMs, deliveredMs, (deadline?.deadlineMs ?? 0) - timeoutMs),
        visibilitySeconds: Math.max(visibilitySeconds, seconds),
      })
    }
  }
  return held
}

const NONE_HELD: HeldMessages = {
  count: 0,
  sinceMs: Number.POSITIVE_INFINITY,
  heardMs: 0,
  visibilitySeconds: 0,
}

/**
 * A message together with its delivery state. A message is in one place at a time: it is waiting
 * (see {@link PendingMessages}), in flight, or gone. It is gone once it is acknowledged, expires,
 * becomes a dead letter, or is deleted with its queue.
 */
import type { DeadlineHandle } from '../../../core/base/index.ts'
import type { StoredError } from '../../../core/wire/index.ts'
import type { DeadLetterReason, QueueMessage } from '../../wire/index.ts'
import type { KnownConsumer } from './counts/known-consumer.ts'
import type { EarlyDelivery } from './early-delivery.ts'
import type { Ordered } from './message-heap.ts'
import type { QueueSubscription } from './subscriptions.ts'

export type Place =
  'delayed' | 'ready' | 'unwanted' | 'blocked' | 'recording' | 'in_flight' | 'gone'

/** One consumer's part in an attempt. A broadcast or quorum attempt has several deliveries. */
export interface ConsumerDelivery {
  readonly subscriber: string
  /** Set only if the message was pushed to a subscriber, not taken with `receive`. */
  readonly subscription: QueueSubscription | undefined
  /** Set only if the message was taken with `receive` and the node monitors its consumers. */
  readonly consumer: KnownConsumer | undefined
  outcome: 'open' | 'acknowledged' | 'failed'
}

export function deliveriesTo(targets: readonly QueueSubscription[]): ConsumerDelivery[] {
  return targets.map((subscription) => ({
    subscriber: subscription.subscriberId,
    subscription,
    consumer: undefined,
    outcome: 'open',
  }))
}

/** How a consumer rejects a message. */
export interface Rejection {
  /** If false, the message becomes a dead letter without a retry. The default is true. */
  readonly requeue?: boolean
  /**
   * The delay before the message is redelivered. By default, the queue's usual back-off applies.
   */
  readonly delaySeconds?: number | undefined
  readonly detail?: string | null
  /** What the handler threw. It is stored if the message is a job. */
  readonly error?: StoredError | undefined
  /** Whether a provider has told the job to wait, so that this attempt is not counted. */
  readonly isPostponed?: boolean
  /**
   * Set if the node could not decrypt the message. It waits for this long, uses no attempt, and
   * keeps its order key.
   */
  readonly unreadSeconds?: number | undefined
  /** If set, the rejection applies only while this attempt is running. */
  readonly attempt?: number | undefined
  readonly token?: string | undefined
}

export class StoredMessage implements Ordered {
  message: QueueMessage
  /** Whether the payload is only in the store. See {@link PagedPayloads}. */
  isPagedOut = false
  /** It stays in memory while it is blocked. See parked-messages.ts. */
  isPinned = false
  readonly rank: number
  order: number
  /**
   * Set while a consumer already has the message but it is still being stored. It has no sequence
   * number yet.
   */
  early: EarlyDelivery | undefined
  place: Place = 'gone'
  /** The number of deliveries so far, including the current one. */
  attempt = 0
  /** Identifies the latest delivery. See `ReceivedQueueMessage.token`. */
  token: string | undefined
  /** When the message becomes ready, in monotonic milliseconds. */
  readyMs: number
  /** When it was sent or redriven, in monotonic ms. Its time to live counts from then. */
  readonly sentMs: number
  /**
   * The deadline at which the message becomes ready or expires. For a message in flight, it is the
   * end of the visibility timeout.
   */
  deadline: DeadlineHandle<StoredMessage> | undefined
  /** The deliveries of the current attempt. */
  deliveries: ConsumerDelivery[] = []
  deliveredMs = 0
  /**
   * The number of acknowledgements that complete the message. If undefined, every subscriber that
   * got it must acknowledge.
   */
  required: number | undefined
  /**
   * Whether this may be a poison message whose handler crashed the node. Its next delivery is
   * recorded before it happens.
   */
  isSuspect = false
  /**
   * True while the subscribers are being called. Their outcomes are evaluated only after all have
   * been called.
   */
  isDelivering = false
  /**
   * Its job was cancelled while a handler had it. It stays in flight only to hold its key until
   * that handler has ended, and is then dropped.
   */
  isCancelled = false
  /** Its run is being cancelled, so it is delivered first, whatever the limits of its key. */
  isExpedited = false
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

  /**
   * Whether the subscriber has the message, in that attempt and with that token if they are given.
   */
  isWith(subscriberId: string, attempt: number | undefined, token?: string): boolean {
    return (
      (attempt === undefined || attempt === this.attempt) &&
      (token === undefined || token === this.token) &&
      this.deliveries.some(({ subscriber }) => subscriber === subscriberId)
    )
  }

  /**
   * How long the current attempt may take. It depends on whether the message was taken with
   * `receive` or pushed to a subscriber.
   */
  get timeoutMs(): number {
    const { acknowledgment_timeout_seconds, visibility_timeout_seconds } = this.message.options
    const isReceived = this.deliveries[0]?.subscription === undefined
    return (isReceived ? visibility_timeout_seconds : acknowledgment_timeout_seconds) * 1000
  }

  /**
   * The result of the attempt so far. A failed delivery does not count towards the required
   * acknowledgements, but it does not end the attempt while the other deliveries can still provide
   * enough.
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
    // Having too few subscribers from the start is not an immediate failure. The attempt stays open
    // until its deadline.
    return left === 0 || (left < required && left < this.deliveries.length) ? 'failed' : 'open'
  }

  /**
   * Evaluates a quorum. Each subscriber counts once, even if several of its subscriptions match.
   */
  #quorumOf(required: number): 'open' | 'complete' | 'failed' {
    const outcomes = new Map<string, ConsumerDelivery['outcome']>()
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

/** A summary of the messages that a consumer holds and has not acknowledged. */
export interface HeldMessages {
  readonly count: number
  /** When the consumer got the oldest of these messages, in monotonic milliseconds. */
  readonly sinceMs: number
  /** When the consumer last got or extended one of these messages, in monotonic milliseconds. */
  readonly heardMs: number
  /** The longest visibility timeout among these messages, or 0 if they were all pushed. */
  readonly visibilitySeconds: number
}

/**
 * Summarises the messages in flight, by subscriber.
 * @param inFlight How many of the messages are in flight.
 */
export function inFlightBySubscriber(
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
      const { count, heardMs, sinceMs, visibilitySeconds } = held.get(subscriber) ?? NONE_IN_FLIGHT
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

const NONE_IN_FLIGHT: HeldMessages = {
  count: 0,
  sinceMs: Number.POSITIVE_INFINITY,
  heardMs: 0,
  visibilitySeconds: 0,
}

/** A request to extend the deadline of a message in flight. */
export interface Extension {
  readonly seconds?: number | undefined
  /** If set, the extension applies only while this attempt is running. */
  readonly attempt?: number | undefined
  readonly token?: string | undefined
}

export type MessageAttempt = readonly [messageId: string, attempt: number, token?: string]

/** Returns a copy that can wait again, because a heap may still have the removed original. */
export function waitingCopy(removed: StoredMessage, message = removed.message): StoredMessage {
  const { attempt, isPagedOut, isSuspect, order, rank, readyMs, sentMs } = removed
  const copy = new StoredMessage(message, rank, order, readyMs, sentMs)
  return Object.assign(copy, { attempt, isPagedOut, isSuspect })
}

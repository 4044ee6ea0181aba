/**
 * Tracks the messages of a shared queue that are in flight to subscribers of this node. One
 * acknowledgement completes a message. The attempt fails when every subscriber has failed, or when
 * it times out.
 */
import { type Clock, isThenable } from '../../../../core/base/index.ts'
import { errorLine } from '../../../../core/wire/index.ts'
import type { ReceivedQueueMessage } from '../../../wire/index.ts'
import { GIVEN_BACK, SUBSCRIBER_GONE, TIMED_OUT } from '../../front/dead-letters.ts'
import {
  type ConsumerDelivery,
  deliveriesTo,
  type Rejection,
  StoredMessage,
} from '../../front/stored-message.ts'
import type { QueueSubscription } from '../../front/subscriptions.ts'

/**
 * Stores the outcome of a message. Both methods resolve once it is stored, and resolve with false
 * if the message has meanwhile passed to another consumer.
 */
export interface PushOutcomes {
  complete(stored: StoredMessage): Promise<boolean>
  fail(stored: StoredMessage): Promise<boolean>
}

/**
 * A node times out the deliveries to its own subscribers itself. Other nodes do so only after this
 * grace period.
 */
export const PUSH_GRACE_SECONDS = 5

export class PushedMessages {
  readonly #clock: Pick<Clock, 'monotonic'>
  readonly #outcomes: PushOutcomes
  /** The messages in flight, by id. */
  readonly #messages = new Map<string, StoredMessage>()

  constructor(clock: Pick<Clock, 'monotonic'>, outcomes: PushOutcomes) {
    this.#clock = clock
    this.#outcomes = outcomes
  }

  get size(): number {
    return this.#messages.size
  }

  push({ token, ...message }: ReceivedQueueMessage, targets: readonly QueueSubscription[]): void {
    const stored = new StoredMessage(message, 0, 0, 0, 0)
    stored.attempt = message.attempt
    stored.token = token
    stored.deliveredMs = this.#clock.monotonic()
    stored.required = 1
    stored.deliveries = deliveriesTo(targets)
    stored.isDelivering = true
    this.#messages.set(message.message_id, stored)
    for (const subscription of targets) subscription.inFlight++
    for (const delivery of stored.deliveries) this.#callSubscriber(stored, delivery, message)
    stored.isDelivering = false
    this.#endIfDecided(stored).catch(() => {})
  }

  /** Returns the message if the subscriber currently holds it. */
  find(
    messageId: string,
    subscriberId: string,
    attempt: number | undefined,
  ): StoredMessage | undefined {
    const stored = this.#messages.get(messageId)
    return stored?.isWith(subscriberId, attempt) === true ? stored : undefined
  }

  /**
   * Acknowledges or rejects a message for a subscriber. Returns undefined if the subscriber does
   * not hold the message.
   * @param rejection Omit it to acknowledge the message.
   */
  settle(
    messageId: string,
    subscriberId: string,
    attempt: number | undefined,
    rejection?: Rejection,
  ): Promise<boolean> | undefined {
    const stored = this.find(messageId, subscriberId, attempt)
    if (stored === undefined) return undefined
    const own = stored.deliveries.filter(({ subscriber }) => subscriber === subscriberId)
    if (rejection !== undefined) stored.rejection = rejection
    const detail = rejection?.detail ?? `${subscriberId} ${GIVEN_BACK}`
    const failure = rejection && ({ reason: 'Max retries exceeded', detail } as const)
    const settled = own.map((delivery) => this.#settle(stored, delivery, failure))
    return Promise.all(settled).then((outcomes) => outcomes.includes(true))
  }

  /** Extends the subscriber's deadline to `seconds` from now. It never shortens the deadline. */
  extend(stored: StoredMessage, seconds: number): void {
    // The timeout is measured from `deliveredMs`, so moving that time moves the deadline.
    const startMs = this.#clock.monotonic() + seconds * 1000 - stored.timeoutMs
    stored.deliveredMs = Math.max(stored.deliveredMs, startMs)
  }

  /** Fails the deliveries to a subscriber that has unsubscribed. */
  subscriberGone(subscriptionId: string): void {
    for (const stored of this.#messages.values()) {
      for (const delivery of stored.deliveries) {
        if (delivery.subscription?.id === subscriptionId)
          this.#settle(stored, delivery, SUBSCRIBER_GONE).catch(() => {})
      }
    }
  }

  /** Fails the deliveries that have timed out. */
  expire(): void {
    const nowMs = this.#clock.monotonic()
    for (const stored of this.#messages.values()) {
      if (nowMs - stored.deliveredMs < stored.timeoutMs) continue
      stored.failure = TIMED_OUT
      this.#end(stored, false).catch(() => {})
    }
  }

  #callSubscriber(
    stored: StoredMessage,
    delivery: ConsumerDelivery,
    message: ReceivedQueueMessage,
  ): void {
    const { autoAcknowledge, deliver } = delivery.subscription as QueueSubscription
    // Nothing awaits these callbacks. A failed write is retried in the background.
    const acknowledged = (): void => {
      if (autoAcknowledge) this.#settle(stored, delivery).catch(() => {})
    }
    const failed = (error: unknown): void => {
      const failure = { reason: 'All deliveries failed', detail: errorLine(error) } as const
      this.#settle(stored, delivery, failure).catch(() => {})
    }
    try {
      const answer = deliver?.(message)
      if (isThenable(answer)) answer.then(acknowledged, failed)
      else if (deliver !== undefined) acknowledged()
    } catch (error) {
      failed(error)
    }
  }

  async #settle(
    stored: StoredMessage,
    delivery: ConsumerDelivery,
    failure?: StoredMessage['failure'],
  ): Promise<boolean> {
    if (delivery.outcome !== 'open' || this.#messages.get(stored.message.message_id) !== stored)
      return false
    delivery.outcome = failure === undefined ? 'acknowledged' : 'failed'
    if (delivery.subscription !== undefined) delivery.subscription.inFlight--
    if (failure !== undefined) stored.failure = failure
    return this.#endIfDecided(stored)
  }

  async #endIfDecided(stored: StoredMessage): Promise<boolean> {
    const { result } = stored
    return result === 'open' || stored.isDelivering
      ? true
      : this.#end(stored, result === 'complete')
  }

  #end(stored: StoredMessage, isComplete: boolean): Promise<boolean> {
    this.#messages.delete(stored.message.message_id)
    for (const { outcome, subscription } of stored.deliveries)
      if (outcome === 'open' && subscription !== undefined) subscription.inFlight--
    return isComplete ? this.#outcomes.complete(stored) : this.#outcomes.fail(stored)
  }
}

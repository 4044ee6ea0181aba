/**
 * Decides when a message is delivered, and to whom. Nothing is polled: sending, subscribing,
 * acknowledging and deadlines ask the {@link RoundScheduler} for a round, which runs once at the
 * end of the turn.
 *
 * Subscribers get what matches their pattern; consumers that receive take what is first. Both kinds
 * may use one queue: what no subscriber wants waits for those who receive.
 */
import type { QueueMessage, ReceivedQueueMessage } from '../../../wire/index.ts'
import type { MessageStore } from '../storage/message-store.ts'
import type { Acknowledgements } from './acknowledgements.ts'
import type { EarlyDelivery } from './early-delivery.ts'
import { QueueMessageTooLargeError } from './errors.ts'
import type { LocalQueueState } from './local-queue-state.ts'
import type { MessageLifecycle } from './message-lifecycle.ts'
import { messageBytes } from './message-size.ts'
import type { PendingMessages } from './pending-messages.ts'
import type { ReceiveRequest, Receiver } from './receivers.ts'
import type { StoredMessage } from './stored-message.ts'

/** Deliveries in one round. The others follow after the event loop has handled other work. */
const DELIVERIES_PER_ROUND = 1_000
/** Blocked messages among which a durable queue looks for others that can be delivered. */
const BLOCKED_MAX = 1_000

export class DeliveryRounds {
  readonly #state: LocalQueueState
  readonly #pending: PendingMessages
  readonly #lifecycle: MessageLifecycle
  readonly #acknowledgements: Acknowledgements
  /** Undefined: the queue is in memory only. */
  readonly #store: MessageStore | undefined

  constructor(
    state: LocalQueueState,
    pending: PendingMessages,
    lifecycle: MessageLifecycle,
    acknowledgements: Acknowledgements,
    store: MessageStore | undefined,
  ) {
    this.#state = state
    this.#pending = pending
    this.#lifecycle = lifecycle
    this.#acknowledgements = acknowledgements
    this.#store = store
  }

  /** One round. */
  run(): void {
    const { receivers, rounds } = this.#state
    this.#acknowledgements.answerStored()
    if (this.#state.isClosed) return
    let left = DELIVERIES_PER_ROUND
    if (this.#hasSubscribers) {
      for (; left > 0 && this.#canDeliver(); left--) {
        const stored = this.#pending.firstReady()
        if (stored === undefined || this.#isPagedOut(stored)) break
        this.#pending.take(stored)
        this.#push(stored)
      }
    }
    for (
      let receiver = receivers.first;
      receiver !== undefined && left > 0;
      receiver = receivers.first
    ) {
      left -= Math.max(1, this.#serve(receiver))
      if (receivers.first === receiver) break
    }
    this.#store?.backlog.keepUp(this.#pending.readyOrBlocked)
    if (left <= 0) rounds.continueLater()
  }

  /**
   * Takes messages for a consumer.
   * @throws QueueMessageTooLargeError when not even the first fits; nothing is taken then
   */
  receive(request: ReceiveRequest): ReceivedQueueMessage[] {
    const { bytesMax, max = 1 } = request
    const out: ReceivedQueueMessage[] = []
    let bytesLeft = bytesMax ?? Number.POSITIVE_INFINITY
    while (out.length < max && !this.#state.isClosed) {
      const stored = this.#canDeliver() ? this.#pending.first() : undefined
      if (stored === undefined || this.#isPagedOut(stored)) break
      if (bytesMax !== undefined) {
        const { message } = stored
        const bytes = messageBytes(message)
        if (bytes > bytesLeft && out.length === 0)
          throw new QueueMessageTooLargeError(this.#state.name, message.message_id, bytes, bytesMax)
        if (bytes > bytesLeft) break
        bytesLeft -= bytes
      }
      this.#pending.take(stored)
      out.push(this.#lifecycle.receive(stored, request))
    }
    if (out.length > 0) this.#acknowledgements.answerStored()
    return out
  }

  /**
   * Gives a message to a consumer that waits, before it is stored. No other message may go before
   * it.
   * @param store begins to store it.
   * @returns false: no consumer takes it now, and nothing has begun
   */
  deliverEarly(message: QueueMessage, store: (stored: StoredMessage) => EarlyDelivery): boolean {
    const { limits, messages, receivers } = this.#state
    const receiver = receivers.first
    if (receiver?.request.takesUnstored !== true || this.isStoreAhead()) return false
    if (this.#hasSubscribers || !this.#state.gate.isOpen || !limits.allowsUnstored) return false
    if (this.#pending.fairShare !== undefined) return false
    const { bytesMax } = receiver.request
    if (bytesMax !== undefined && messageBytes(message) > bytesMax) return false
    const stored = this.#lifecycle.create(message, 0, 0)
    stored.early = store(stored)
    messages.set(message.message_id, stored)
    this.#acknowledgements.answerStored()
    receivers.answer(receiver, [this.#lifecycle.receive(stored, receiver.request)])
    return true
  }

  /**
   * Whether a message that is in the store only goes before all others. It is being fetched then.
   */
  isStoreAhead(): boolean {
    if (this.#store === undefined) return false
    if (this.#pending.fairShare !== undefined) return this.#isStoreAheadOfTurns(this.#store)
    const first = this.#pending.first()
    // A payload can still be paged out from the time when the queue was fair.
    if (first !== undefined && this.#state.gate.isOpen && this.#isPagedOut(first)) return true
    return (
      (first !== undefined || this.#pending.blocked < BLOCKED_MAX) &&
      this.#store.backlog.goesBefore(first)
    )
  }

  /** In a fair queue any stored message that is ready may go first. */
  #isStoreAheadOfTurns({ backlog }: MessageStore): boolean {
    if (backlog.goesBefore(undefined)) return true
    const first = this.#state.gate.isOpen ? this.#pending.first() : undefined
    return first !== undefined && this.#isPagedOut(first)
  }

  /** Whether the payload of the next message is in the store only. It is being fetched then. */
  #isPagedOut(next: StoredMessage): boolean {
    if (next.isPagedOut) this.#store?.payloads.pageIn(next)
    return next.isPagedOut
  }

  /**
   * Whether messages are for subscribers. Without any, they wait or become dead letters, as the
   * configuration says.
   */
  get #hasSubscribers(): boolean {
    return this.#state.subscriptions.size > 0 || !this.#state.config.hold_without_subscribers
  }

  /** False also when nothing is ready. */
  #canDeliver(): boolean {
    if (!this.#state.gate.isOpen || this.isStoreAhead()) return false
    return this.#pending.hasReady && this.#state.limits.allowsDelivery()
  }

  #push(stored: StoredMessage): void {
    const { config, subscriptions } = this.#state
    const targets = subscriptions.targets(stored.message.topic)
    if (targets.length > 0) {
      if (stored.isSuspect) this.#recordBeforeDelivery(stored)
      else this.#lifecycle.deliverTo(stored, targets)
    } else if (config.hold_without_subscribers) this.#pending.addUnwanted(stored)
    else this.#lifecycle.deadLetter(stored, 'No subscribers', null)
  }

  /**
   * Records the delivery of a possible poison message before it happens, so that the message ends
   * the node only as often as it may be delivered. One at a time: no other message must seem to
   * have been delivered.
   */
  #recordBeforeDelivery(stored: StoredMessage): void {
    const { gate, journal } = this.#state
    gate.stop('recording')
    stored.place = 'recording'
    journal?.record(['note', stored.order, stored.attempt + 1, null])
    const release = (): void => {
      gate.lift('recording')
      stored.isSuspect = false
      if (this.#state.isClosed) return
      this.#lifecycle.waitAgain(stored)
      this.#state.rounds.schedule()
    }
    void journal?.written().then(release, release)
  }

  /** @returns how many messages the consumer got. If none, and nothing went wrong, it waits on. */
  #serve(receiver: Receiver): number {
    const { receivers } = this.#state
    try {
      const messages = this.receive(receiver.request)
      if (messages.length > 0) receivers.answer(receiver, messages)
      return messages.length
    } catch (error) {
      receivers.refuse(receiver, error)
      return 0
    }
  }
}

/**
 * Decides when a message is delivered, and to which consumer. There is no polling: sends,
 * subscriptions, acknowledgements and deadlines ask the {@link RoundScheduler} for a round, which
 * runs once at the end of the event loop turn.
 *
 * Subscribers get the messages that match their pattern, and consumers that call `receive` get the
 * first message. Both kinds may use one queue. A message that matches no subscriber waits for a
 * `receive` call.
 */
import type { QueueMessage, ReceivedQueueMessage } from '../../../wire/index.ts'
import type { EarlyDelivery } from '../../front/early-delivery.ts'
import { QueueMessageTooLargeError } from '../../front/errors.ts'
import { messageBytes } from '../../front/message-size.ts'
import type { ReceiveRequest, Receiver } from '../../front/receivers.ts'
import type { StoredMessage } from '../../front/stored-message.ts'
import type { LocalAcknowledgements } from './acknowledgements.ts'
import type { LocalQueueState } from './local-queue-state.ts'
import type { MessageLifecycle } from './message-lifecycle.ts'
import type { PendingMessages } from './pending-messages.ts'
import type { MessageStore } from './storage/message-store.ts'

/**
 * The maximum number of deliveries in one round. The rest follow after the event loop has handled
 * other work.
 */
const DELIVERIES_PER_ROUND = 1_000

export class DeliveryRounds {
  readonly #state: LocalQueueState
  readonly #pending: PendingMessages
  readonly #lifecycle: MessageLifecycle
  readonly #acknowledgements: LocalAcknowledgements
  /** Set only if the queue is durable. */
  readonly #store: MessageStore | undefined

  constructor(
    state: LocalQueueState,
    pending: PendingMessages,
    lifecycle: MessageLifecycle,
    acknowledgements: LocalAcknowledgements,
    store: MessageStore | undefined,
  ) {
    this.#state = state
    this.#pending = pending
    this.#lifecycle = lifecycle
    this.#acknowledgements = acknowledgements
    this.#store = store
  }

  /** Runs one round of deliveries. */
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
    if (this.#pending.takesBlocked) this.#store?.backlog.keepUp(this.#pending.ready)
    if (left <= 0) rounds.continueLater()
  }

  /**
   * Takes messages for a consumer.
   * @throws {QueueMessageTooLargeError} If not even the first message fits. No message is taken in
   *   that case.
   */
  receive(request: ReceiveRequest): ReceivedQueueMessage[] {
    const { bytesMax, max = 1 } = request
    const out: ReceivedQueueMessage[] = []
    let token: string | undefined
    let bytesLeft = bytesMax ?? Number.POSITIVE_INFINITY
    while (out.length < max && !this.#state.isClosed) {
      const stored = this.#nextFor(request)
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
      token ??= this.#lifecycle.newToken()
      out.push(this.#lifecycle.receive(stored, request, token))
    }
    if (out.length > 0) this.#acknowledgements.answerStored()
    return out
  }

  #nextFor({ onlyCancelling }: ReceiveRequest): StoredMessage | undefined {
    const stored = this.#canDeliver() ? this.#pending.first() : undefined
    return onlyCancelling === true && stored?.isExpedited !== true ? undefined : stored
  }

  /**
   * Delivers a message to a waiting consumer before the message is stored. The caller must ensure
   * that no other message is ahead of it.
   * @param store Starts storing the message.
   * @returns False if no consumer can take the message now. In that case `store` has not been
   *   called.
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
    const token = this.#lifecycle.newToken()
    receivers.answer(receiver, [this.#lifecycle.receive(stored, receiver.request, token)])
    return true
  }

  /** Whether the next message to deliver exists only in the store. If so, it is being fetched. */
  isStoreAhead(): boolean {
    if (this.#store === undefined) return false
    if (this.#pending.fairShare !== undefined) return this.#isStoreAheadOfTurns(this.#store)
    const first = this.#pending.first()
    // A payload can still be paged out from the time when the queue was fair.
    if (first !== undefined && this.#state.gate.isOpen && this.#isPagedOut(first)) return true
    const { backlog } = this.#store
    if (backlog.parkedGoesBefore(this.#pending)) return true
    return (first !== undefined || this.#pending.takesBlocked) && backlog.unreadGoesBefore(first)
  }

  /** In a fair queue, any ready message in the store may be the next one. */
  #isStoreAheadOfTurns({ backlog }: MessageStore): boolean {
    if (backlog.goesBefore(undefined)) return true
    const first = this.#state.gate.isOpen ? this.#pending.first() : undefined
    return first !== undefined && this.#isPagedOut(first)
  }

  /**
   * Whether the payload of the next message exists only in the store. If so, this starts fetching
   * it.
   */
  #isPagedOut(next: StoredMessage): boolean {
    if (next.isPagedOut) this.#store?.payloads.pageIn(next)
    return next.isPagedOut
  }

  /**
   * Whether messages are pushed to subscribers. If there are none, messages either wait or become
   * dead letters, depending on `hold_without_subscribers`.
   */
  get #hasSubscribers(): boolean {
    return this.#state.subscriptions.size > 0 || !this.#state.config.hold_without_subscribers
  }

  /** Whether a message is ready and may be delivered now. */
  #canDeliver(): boolean {
    if (!this.#state.gate.isOpen || this.isStoreAhead()) return false
    return (
      this.#pending.hasReady &&
      (this.#state.limits.allowsDelivery() || this.#pending.isFirstExpedited)
    )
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
   * Records the delivery of a possible poison message before it happens, so that the message can
   * crash the node at most as often as it may be delivered. All other deliveries pause meanwhile,
   * so that no other message appears to have been delivered.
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

  /**
   * @returns The number of messages that the consumer got. If it got none and no error occurred, it
   *   keeps waiting.
   */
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

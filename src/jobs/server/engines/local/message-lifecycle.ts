/**
 * The life cycle of a message:
 *
 * 1. It is enqueued, and waits among the {@link PendingMessages}.
 * 2. It is delivered to subscribers, or received by a consumer. It is now in flight.
 * 3. Consumers acknowledge it, reject it, or let its visibility timeout pass.
 * 4. It is removed, or waits for its next attempt. After the last one it becomes a dead letter.
 *
 * delivery-rounds.ts decides when a message is delivered, and to which consumer.
 */

import {
  backoffMs,
  DeadlineQueue,
  isThenable,
  loggingFor,
  messageWork,
} from '../../../../core/base/index.ts'
import { errorFormsOf } from '../../../../core/telemetry/index.ts'
import { errorLine } from '../../../../core/wire/index.ts'
import type {
  DeadLetter,
  DeadLetterReason,
  QueueMessage,
  ReceivedQueueMessage,
} from '../../../wire/index.ts'
import { type CountedError, ErrorCounts } from '../../front/counts/error-counts.ts'
import type { MeteredMessage } from '../../front/counts/message-meters.ts'
import {
  errorOf,
  isPostponed,
  isUnseen,
  letterOf,
  SUBSCRIBER_GONE,
  TIMED_OUT,
} from '../../front/dead-letters.ts'
import { withId } from '../../front/encryption/encrypted-content.ts'
import { orderKeyIn } from '../../front/key-options.ts'
import type { ReceiveRequest } from '../../front/receivers.ts'
import { type ConsumerDelivery, deliveriesTo, StoredMessage } from '../../front/stored-message.ts'
import type { QueueSubscription } from '../../front/subscriptions.ts'
import type { StoredDelivery } from './jobs/running-attempts.ts'
import type { LocalQueueState } from './local-queue-state.ts'
import { type PendingMessages, STALL_CHECK_MS } from './pending-messages.ts'

/** The state that a store has recorded for a message that was not in memory. */
export interface FetchedMessage {
  readonly id: number
  readonly rank: number
  /** The number of deliveries so far. */
  readonly attempt: number
  /**
   * Whether the previous run of the node may have delivered the message and then stopped before
   * recording that.
   */
  readonly isSuspect: boolean
  /** Whether it has been parked before, and is needed now. */
  readonly isPinned: boolean
  /** Whether the start of its latest delivery was recorded, but not the end. */
  readonly wasInFlight: boolean
  /** The time since the message was sent or redriven. */
  readonly ageSeconds: number
  /** The remainder of its delay, or of the back-off before its next attempt. */
  readonly delaySeconds: number
}

/** How long after a restart a consumer has to show that it still works on its job. */
const RETURN_MS = 20_000

export class MessageLifecycle {
  readonly #state: LocalQueueState
  readonly #pending: PendingMessages
  /** The acknowledgement deadlines of the messages in flight. */
  readonly #timeouts: DeadlineQueue<StoredMessage>
  /** The errors of messages that were dropped because the queue keeps no dead letters. */
  readonly #droppedErrors: ErrorCounts
  /** A token is a random prefix, which differs after a restart and on other nodes, and a count. */
  #tokenPrefix: string | undefined
  #tokens = 0

  constructor(state: LocalQueueState, pending: PendingMessages) {
    const { clock, timers } = state.env
    this.#state = state
    this.#pending = pending
    this.#droppedErrors = new ErrorCounts(state.log.errors)
    this.#timeouts = new DeadlineQueue({
      clock,
      timers,
      onExpire: (stored) => this.#onTimeout(stored),
    })
  }

  // --- 1. enqueued ---

  /**
   * @param order The sequence number in send order. In a durable queue, this is the message's id in
   *   the store.
   */
  enqueue(message: QueueMessage, order: number, delaySeconds: number): void {
    const { flows, journal } = this.#state
    // A durable queue has chosen the rank before it stored the message.
    const rank = journal ? flows?.assigned(message) : flows?.assign(message)
    const stored = this.create(message, order, delaySeconds, 0, rank)
    this.#state.messages.set(message.message_id, stored)
    this.#pending.add(stored)
  }

  /** Loads a message from the store into memory. */
  restore(message: QueueMessage, fetched: FetchedMessage): void {
    const { env, jobs, journal, messages } = this.#state
    const { ageSeconds, attempt, delaySeconds, id, isSuspect, rank, wasInFlight } = fetched
    if (!jobs.admitsStored(message)) {
      journal?.record(['remove', id])
      return
    }
    // Another message may have taken the id while this one was only in the store.
    const isTaken = messages.get(message.message_id) !== undefined
    const unique = isTaken ? withId(message, env.random.ulid()) : message
    const stored = this.create(unique, id, delaySeconds, ageSeconds, rank)
    stored.attempt = attempt
    stored.isSuspect = isSuspect
    stored.isPinned = fetched.isPinned
    jobs.entered(unique, id)
    this.#state.flows?.note(unique, rank)
    // The node may have ended between storing the message and holding its run.
    if (jobs.slots?.hold(unique, delaySeconds, true)) return journal?.record(['remove', id])
    const delivery = wasInFlight ? jobs.attempts.interrupted(stored) : undefined
    if (delivery !== undefined) return this.#continue(stored, delivery)
    if (wasInFlight && this.#isLastAttempt(stored)) {
      this.deadLetter(stored, 'Max retries exceeded', 'its node ended before it was acknowledged')
      return
    }
    messages.set(unique.message_id, stored)
    if (wasInFlight) journal?.recordRetry(stored, 0)
    if (attempt > 0) this.#pending.holdOrderKey(stored)
    this.#pending.add(stored)
  }

  /** Leaves a job with the consumer that had it when the node ended, which may still work on it. */
  #continue(stored: StoredMessage, delivery: StoredDelivery): void {
    this.#state.messages.set(stored.message.message_id, stored)
    stored.attempt--
    stored.token = delivery.token
    this.#handOut(stored, { subscriberId: delivery.consumer, isRemote: true }, delivery.startedMs)
    if (delivery.isClosed) this.#state.jobs.attempts.noteClosed(stored.message.message_id)
    this.#setTimeout(stored, stored.deliveredMs + Math.min(stored.timeoutMs, RETURN_MS))
  }

  create(
    message: QueueMessage,
    order: number,
    delaySeconds: number,
    ageSeconds = 0,
    rank = message.options.priority,
  ): StoredMessage {
    const nowMs = this.#state.env.clock.monotonic()
    const sentMs = nowMs - ageSeconds * 1000
    return new StoredMessage(message, rank, order, nowMs + delaySeconds * 1000, sentMs)
  }

  // --- 2. in flight ---

  /** Delivers a message to subscribers. */
  deliverTo(stored: StoredMessage, targets: readonly QueueSubscription[]): void {
    stored.token = undefined
    this.#markInFlight(stored)
    this.#state.jobs.delivered(stored, { isRemote: false })
    const { message } = stored
    stored.required = requiredAcknowledgements(message)
    stored.deliveries = deliveriesTo(targets)
    this.#measureWait(stored)
    stored.isDelivering = true
    const received: ReceivedQueueMessage = { ...message, attempt: stored.attempt }
    for (const delivery of stored.deliveries) this.#callSubscriber(stored, delivery, received)
    stored.isDelivering = false
    for (const { outcome } of stored.deliveries)
      this.#state.tally.received(outcome === 'failed' ? 0 : 1, stored.deliveredMs)
    this.#logDelivery(stored)
    this.#endIfDecided(stored)
    // A subscriber may already have extended the deadline.
    if (stored.place === 'in_flight' && stored.deadline === undefined && !this.#state.isClosed)
      this.#setTimeout(stored, stored.deliveredMs + stored.timeoutMs)
  }

  /** Returns the token for the messages of one answer to `receive`. */
  newToken(): string {
    this.#tokenPrefix ??= this.#state.env.random.ulid().slice(-8)
    return `${this.#tokenPrefix}#${++this.#tokens}`
  }

  /**
   * Delivers a message to a consumer that called `receive`. That consumer's acknowledgement
   * completes the message, regardless of the guarantee.
   */
  receive(stored: StoredMessage, request: ReceiveRequest, token: string): ReceivedQueueMessage {
    stored.token = token
    this.#handOut(stored, request)
    this.#measureWait(stored)
    this.#setTimeout(stored, stored.deliveredMs + stored.timeoutMs)
    this.#state.tally.received(1, stored.deliveredMs)
    this.#logDelivery(stored)
    const { created_at, delivery_guarantee, message_id, options, payload, topic } = stored.message
    const { attempt } = stored
    return { message_id, topic, payload, delivery_guarantee, options, created_at, attempt, token }
  }

  #handOut(stored: StoredMessage, request: ReceiveRequest, startedMs?: number): void {
    const { consumer, isRemote = false, subscriberId: subscriber } = request
    this.#markInFlight(stored)
    stored.required = 1
    stored.deliveries = [{ subscriber, subscription: undefined, consumer, outcome: 'open' }]
    this.#state.jobs.delivered(stored, { isRemote, startedMs })
  }

  /** Extends the deadline to `byMs` from now. It never shortens the deadline. */
  extend(stored: StoredMessage, byMs: number): void {
    const knownMs = stored.deadline?.deadlineMs ?? stored.deliveredMs + stored.timeoutMs
    this.#setTimeout(stored, Math.max(knownMs, this.#state.env.clock.monotonic() + byMs))
  }

  #markInFlight(stored: StoredMessage): void {
    const { env, journal, limits } = this.#state
    stored.attempt++
    stored.place = 'in_flight'
    stored.deliveredMs = env.clock.monotonic()
    stored.rejection = undefined
    stored.failure = undefined
    limits.begin(stored)
    this.#pending.begin(stored)
    if (stored.early === undefined) journal?.recordDelivery(stored)
  }

  #measureWait({ attempt, deliveredMs, deliveries, message }: StoredMessage): void {
    const { name, observer } = this.#state
    observer?.meters?.delivered(name, message, attempt, deliveries[0]?.subscriber, deliveredMs)
  }

  #callSubscriber(
    stored: StoredMessage,
    delivery: ConsumerDelivery,
    received: ReceivedQueueMessage,
  ): void {
    const subscription = delivery.subscription as QueueSubscription
    subscription.inFlight++
    const { autoAcknowledge, deliver } = subscription
    if (deliver === undefined) return
    try {
      const answer = deliver(received)
      if (isThenable(answer)) {
        answer.then(
          () => autoAcknowledge && this.settle(stored, delivery, 'acknowledged'),
          (error: unknown) => this.#deliveryFailed(stored, delivery, error),
        )
      } else if (autoAcknowledge) this.settle(stored, delivery, 'acknowledged')
    } catch (error) {
      this.#deliveryFailed(stored, delivery, error)
    }
  }

  #deliveryFailed(stored: StoredMessage, delivery: ConsumerDelivery, error: unknown): void {
    const { log, name } = this.#state
    const detail = errorLine(error)
    if (log.debugOn)
      this.#debug(
        stored,
        `subscriber failed queue=${name} id=${stored.message.message_id} subscriber=${delivery.subscriber} ${errorFormsOf(log).text(detail)}`,
      )
    this.settle(stored, delivery, 'failed', { reason: 'All deliveries failed', detail })
  }

  // --- 3. acknowledged, rejected or timed out ---

  /**
   * Records that a consumer has acknowledged a message or failed to handle it. It has no effect on
   * an attempt that has already ended.
   */
  settle(
    stored: StoredMessage,
    delivery: ConsumerDelivery,
    outcome: 'acknowledged' | 'failed',
    failure?: StoredMessage['failure'],
  ): void {
    if (
      delivery.outcome !== 'open' ||
      stored.place !== 'in_flight' ||
      !stored.deliveries.includes(delivery)
    )
      return
    delivery.outcome = outcome
    if (delivery.subscription !== undefined) delivery.subscription.inFlight--
    if (failure !== undefined) stored.failure = failure
    if (!stored.isDelivering) this.#endIfDecided(stored)
  }

  /**
   * Fails the open deliveries of a subscriber that has disconnected, so that its messages are
   * redelivered.
   */
  subscriberGone(subscriptionId: string): void {
    for (const stored of this.#state.messages.values()) {
      if (stored.place !== 'in_flight') continue
      for (const delivery of stored.deliveries) {
        if (delivery.subscription?.id === subscriptionId)
          this.settle(stored, delivery, 'failed', SUBSCRIBER_GONE)
      }
    }
  }

  #onTimeout(stored: StoredMessage): void {
    stored.deadline = undefined
    const { early } = stored
    if (early === undefined) {
      this.#timedOut(stored)
      return
    }
    void early.settled.then(() => {
      if (stored.place === 'in_flight' && stored.deadline === undefined) this.#timedOut(stored)
    })
  }

  #timedOut(stored: StoredMessage): void {
    this.#attemptFailed(stored, TIMED_OUT.reason, TIMED_OUT.detail)
  }

  #endIfDecided(stored: StoredMessage): void {
    const { result } = stored
    if (result === 'complete') this.#complete(stored)
    else if (result === 'failed') {
      const { detail, reason } = stored.failure ?? { reason: 'All deliveries failed', detail: null }
      this.#attemptFailed(stored, reason, detail)
    }
  }

  // --- 4. removed, delivered again, or a dead letter ---

  #complete(stored: StoredMessage): void {
    if (stored.isCancelled) return this.#drop(stored)
    const { env, journal, messages, name, observer, tally } = this.#state
    this.#removeFromFlight(stored)
    messages.delete(stored.message.message_id)
    if (stored.early === undefined) journal?.record(['remove', stored.order])
    else stored.early.accept()
    this.#state.jobs.left(stored, 'completed')
    const nowMs = env.clock.monotonic()
    const ms = nowMs - stored.deliveredMs
    const consumer = stored.deliveries[0]?.consumer
    if (consumer !== undefined) consumer.acknowledgedMs = nowMs
    tally.acknowledged(stored.message, ms)
    observer?.meters?.handled(name, measured(stored), ms, nowMs)
    if (!this.#state.isClosed) this.#pending.end(stored)
  }

  #attemptFailed(stored: StoredMessage, reason: DeadLetterReason, detail: string | null): void {
    if (stored.isCancelled) return this.#drop(stored)
    this.#removeFromFlight(stored)
    if (this.#state.isClosed) return
    const { early, message, rejection } = stored
    if (early !== undefined) {
      this.#state.messages.delete(message.message_id)
      early.refuse()
      return
    }
    if (rejection?.unreadSeconds) return this.#release(stored, rejection.unreadSeconds * 1000)
    const isReceived = stored.deliveries[0]?.subscription === undefined
    if (isReceived && rejection !== undefined && isUnseen(rejection)) return this.#release(stored)
    if (this.#state.journal?.isStalled && rejection?.requeue !== false) return this.#excuse(stored)
    this.#countFailure(stored, reason, detail)
    if (rejection !== undefined && isPostponed(rejection) && this.#state.deliveriesMax(message) > 1)
      this.#state.jobs.postponed(message)
    if (rejection?.requeue === false) this.deadLetter(stored, 'Rejected by consumer', detail)
    else if (this.#isLastAttempt(stored)) this.deadLetter(stored, reason, detail)
    else this.#requeue(stored)
  }

  #isLastAttempt({ attempt, message }: StoredMessage): boolean {
    const max = this.#state.deliveriesMax(message)
    return attempt >= max && attempt >= max + this.#state.jobs.postponementsOf(message)
  }

  /**
   * An attempt that fails while the queue cannot store its changes may have failed for that reason.
   * It does not count, and the next one waits for the end of the stall. The other messages are
   * still delivered, because their acknowledgements may free the space that is missing.
   */
  #excuse(stored: StoredMessage): void {
    this.#pending.keepWhileStalled(stored)
    const requestedMs = (stored.rejection?.delaySeconds ?? 0) * 1000
    this.#release(stored, Math.max(STALL_CHECK_MS, requestedMs), requestedMs)
  }

  /**
   * Requeues a message without counting the attempt.
   * @param storedDelayMs The part of the delay that outlasts a restart. It is 0 for a message that
   *   waits for an encryption key, because a restart may bring that key.
   */
  #release(stored: StoredMessage, delayMs = 0, storedDelayMs = 0): void {
    stored.attempt--
    this.#state.jobs.returned(stored.message, 'giveBack')
    if (stored.isReplaced) return this.#dropReplaced(stored)
    if (delayMs > 0) stored.readyMs = this.#state.env.clock.monotonic() + delayMs
    // Otherwise a message that has had no attempt does not hold its order key.
    else if (stored.attempt === 0) this.#pending.end(stored)
    this.#state.journal?.recordRetry(stored, storedDelayMs)
    this.#pending.add(stored)
  }

  #countFailure(stored: StoredMessage, reason: DeadLetterReason, detail: string | null): void {
    const { env, name, observer, tally } = this.#state
    const error = errorOf({ reason, detail })
    const nowMs = env.clock.monotonic()
    observer?.meters?.failed(name, measured(stored), error, nowMs - stored.deliveredMs)
    this.#state.jobs.attemptFailed(stored.message, error, stored.rejection?.error)
    tally.attemptFailed(stored.message.message_id, error, detail, stored.attempt)
  }

  #requeue(stored: StoredMessage): void {
    const { env, journal, log, name, tally } = this.#state
    const { attempt, deliveries, message, rejection } = stored
    tally.requeued()
    this.#state.jobs.returned(message, 'requeue')
    if (stored.isReplaced) return this.#dropReplaced(stored)
    const delayMs =
      rejection?.delaySeconds === undefined
        ? retryDelayMs(this.#state, attempt)
        : rejection.delaySeconds * 1000
    stored.readyMs = env.clock.monotonic() + delayMs
    journal?.recordRetry(stored, delayMs)
    if (log.debugOn) {
      const consumers = deliveries.map(({ subscriber }) => subscriber).join(',')
      this.#debug(
        stored,
        `requeued queue=${name} id=${message.message_id} attempt=${attempt} consumers=${consumers} in_ms=${delayMs}`,
      )
    }
    this.#pending.add(stored)
  }

  /**
   * Gives up on a message. The queue keeps it as a dead letter, unless dead letters are disabled.
   */
  deadLetter(stored: StoredMessage, reason: DeadLetterReason, detail: string | null): void {
    const { config, env, journal, log, messages, name, tally } = this.#state
    const { message } = stored
    stored.place = 'gone'
    messages.delete(message.message_id)
    this.#state.jobs.left(stored, 'failed', errorOf({ reason, detail }))
    if (stored.isReplaced) tally.replaced(message.message_id)
    else if (config.enable_dead_letter_queue) {
      const letter = letterOf(stored, reason, detail, env.clock.wall())
      journal?.recordDeadLetter(stored.order, letter)
      this.keepLetter(letter, stored.order)
    } else {
      tally.droppedFailures(1)
      const error = errorOf({ reason, detail })
      this.#droppedErrors.add(error, env.clock.wall())
      tally.outcomes.deaths.add(tally.causeOf(message.message_id, error), env.clock.wall())
      journal?.record(['remove', stored.order])
    }
    if (log.debugOn)
      this.#debug(
        stored,
        `dead letter queue=${name} id=${message.message_id} reason=${reason} detail=${detail === null ? '-' : errorFormsOf(log).text(detail)}`,
      )
    tally.failed(message, reason)
    this.#pending.end(stored)
  }

  /** Adds a dead letter that is already stored, and drops the oldest ones above a written limit. */
  keepLetter(letter: DeadLetter, number: number): void {
    const { config, deadLetters, journal, tally } = this.#state
    deadLetters.add(letter, number)
    if (config.dead_letters_max === null) return
    const dropped = deadLetters.trim(config.dead_letters_max)
    for (const oldest of dropped) journal?.record(['forget', oldest])
    tally.droppedLetters(dropped.length, config.dead_letters_max)
  }

  droppedByError(): CountedError[] {
    return this.#droppedErrors.list()
  }

  /**
   * Marks a message that is being delivered as replaced. It leaves the store at once, so that it
   * cannot come back after a restart.
   */
  supersede(stored: StoredMessage): void {
    stored.isReplaced = true
    this.#state.journal?.record(['remove', stored.order])
  }

  /** Puts a message whose delivery did not take place back among the waiting messages. */
  waitAgain(stored: StoredMessage): void {
    if (stored.isReplaced) this.#dropReplaced(stored)
    else this.#pending.add(stored)
  }

  #dropReplaced(stored: StoredMessage): void {
    const { jobs, messages, tally } = this.#state
    const { message } = stored
    stored.place = 'gone'
    messages.delete(message.message_id)
    jobs.left(stored, 'removed')
    tally.replaced(message.message_id)
    this.#pending.end(stored)
  }

  /**
   * Removes a message in flight because its job was cancelled. The consumer's later outcome is
   * ignored. A message with a key holds that key until the consumer reports or times out, so that
   * the next handler for the key does not run concurrently with the cancelled one.
   */
  withdraw(stored: StoredMessage): void {
    this.#state.journal?.record(['remove', stored.order])
    const { options } = stored.message
    if (orderKeyIn(options) === undefined && options.fair_key === undefined) this.#drop(stored)
    else stored.isCancelled = true
  }

  /** Like {@link withdraw}, but the message does not keep its keys until its handler has ended. */
  erase(stored: StoredMessage): void {
    this.#state.journal?.record(['remove', stored.order])
    this.#drop(stored)
  }

  #drop(stored: StoredMessage): void {
    this.#removeFromFlight(stored)
    this.#state.messages.delete(stored.message.message_id)
    if (!this.#state.isClosed) this.#pending.end(stored)
  }

  #removeFromFlight(stored: StoredMessage): void {
    this.#clearTimeout(stored)
    for (const { outcome, subscription } of stored.deliveries)
      if (outcome === 'open' && subscription !== undefined) subscription.inFlight--
    stored.place = 'gone'
    this.#state.progress.delete(stored)
    this.#state.limits.end()
    this.#pending.fairShare?.end(stored)
  }

  close(): void {
    this.#timeouts.close()
  }

  #setTimeout(stored: StoredMessage, dueMs: number): void {
    this.#clearTimeout(stored)
    stored.deadline = this.#timeouts.add(stored, dueMs)
  }

  #clearTimeout(stored: StoredMessage): void {
    if (stored.deadline !== undefined) this.#timeouts.remove(stored.deadline)
    stored.deadline = undefined
  }

  #logDelivery({ attempt, deliveries, message }: StoredMessage): void {
    const { log, name } = this.#state
    if (!log.debugOn) return
    const names = deliveries.map(({ outcome, subscriber }) => `${subscriber}(${outcome})`).join(',')
    this.#debug(
      { message },
      `delivered queue=${name} id=${message.message_id} attempt=${attempt} to=${names}`,
    )
  }

  #debug({ message }: Pick<StoredMessage, 'message'>, text: string): void {
    const { log, name } = this.#state
    loggingFor(messageWork(name, message.message_id, message.options.headers), () =>
      log.debug(text),
    )
  }
}

/** Returns undefined if every subscriber must acknowledge the message. */
function requiredAcknowledgements(message: QueueMessage): number | undefined {
  if (message.delivery_guarantee === 'broadcast') return undefined
  return message.delivery_guarantee === 'quorum' ? message.options.required_acknowledgments : 1
}

function retryDelayMs({ config, env }: LocalQueueState, attempt: number): number {
  const { retry_backoff_max_seconds: max, retry_backoff_seconds: first } = config
  if (first === 0) return 0
  return backoffMs({ initialMs: first * 1000, maxMs: max * 1000 }, attempt, env.random.next())
}

function measured({ deliveries, message }: StoredMessage): MeteredMessage {
  return {
    id: message.message_id,
    consumer: deliveries[0]?.subscriber,
    key: message.options.fair_key,
  }
}

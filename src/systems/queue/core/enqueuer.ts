/**
 * Accepts messages into a queue: new ones, dead letters that are redriven, and those of another
 * queue that moves here. A durable queue stores a message first and enqueues it when that is done.
 * Only a consumer that waits for it gets it meanwhile (early-delivery.ts).
 */

import { type Added, isNothingToReplace, type Outcome } from '../../../storage/index.ts'
import {
  type ConcreteQueueOptions,
  type DeadLetter,
  errorLine,
  type QueueMessage,
  type QueueMessageGuarantee,
  type QueueSendOptions,
  type QueueSendResult,
  queueRefusal,
  type RawJson,
} from '../../../wire/index.ts'
import { isJob } from '../jobs/job-store.ts'
import type { Replacements } from '../keys/replacements.ts'
import type { DuplicateKeys, MessageStore } from '../storage/message-store.ts'
import { sendOptions } from './config.ts'
import { Deduplication, fingerprintOf } from './deduplication.ts'
import type { DeliveryRounds } from './delivery-rounds.ts'
import { EarlyDelivery } from './early-delivery.ts'
import { deliverAtOnce } from './fire-and-forget.ts'
import { IdempotentSends } from './idempotent-sends.ts'
import type { LocalQueueState } from './local-queue-state.ts'
import type { MessageLifecycle } from './message-lifecycle.ts'
import { logStep } from './message-log.ts'
import type { PendingMessages } from './pending-messages.ts'
import { sendResult } from './send-result.ts'

/** A message that the queue accepts, with what the store has to remember of it. */
interface Accepted extends DuplicateKeys {
  readonly message: QueueMessage
}

export class Enqueuer {
  readonly #state: LocalQueueState
  readonly #pending: PendingMessages
  readonly #lifecycle: MessageLifecycle
  readonly #rounds: DeliveryRounds
  readonly #replacements: Replacements
  /** Undefined: the queue is in memory only. */
  readonly #store: MessageStore | undefined
  readonly #deduplication: Deduplication
  readonly sends: IdempotentSends
  /** The order of sending, where no store numbers the messages. */
  #nextOrder = 0
  /** Messages on their way to the store. */
  #arriving = 0

  constructor(
    state: LocalQueueState,
    pending: PendingMessages,
    lifecycle: MessageLifecycle,
    rounds: DeliveryRounds,
    replacements: Replacements,
    store: MessageStore | undefined,
  ) {
    const { env } = state
    this.#state = state
    this.#pending = pending
    this.#lifecycle = lifecycle
    this.#rounds = rounds
    this.#replacements = replacements
    this.#store = store
    this.#deduplication = new Deduplication(env.clock)
    this.sends = new IdempotentSends(env.timers, () => void store?.removeOldKeys())
    store?.restore(this.#deduplication, this.sends)
  }

  /** Messages that wait, wherever they are. */
  get waiting(): number {
    return this.#pending.size + (this.#store?.backlog.size ?? 0) + this.#arriving
  }

  /**
   * @param isBlocking a durable queue blocks the process until the message is stored; otherwise it
   *   answers with a promise
   * @param asked id of the message; undefined: a new one
   * @param repeatKey under which the sender may repeat the message.
   * @throws QueueOptionError
   */
  send(
    isBlocking: boolean,
    topic: string,
    payload: RawJson,
    guarantee: QueueMessageGuarantee,
    given: QueueSendOptions,
    asked: string | undefined,
    repeatKey: string | undefined,
  ): QueueSendResult | Promise<QueueSendResult> {
    const { defaults, env, name } = this.#state
    const options = sendOptions(name, given, defaults)
    if (repeatKey === undefined)
      return this.#send(isBlocking, topic, payload, guarantee, options, asked)
    if (this.#store === undefined) {
      if (this.sends.has(repeatKey)) return this.#repeated(asked)
      const answer = this.#send(isBlocking, topic, payload, guarantee, options, asked)
      if ((answer as QueueSendResult).success) this.sends.accepted(repeatKey)
      return answer
    }
    // The process cannot be blocked until another message is stored that it stores meanwhile.
    if (isBlocking && this.sends.isArriving(repeatKey))
      return this.#state.refused(asked ?? env.random.ulid(), queueRefusal('id_being_stored'))
    return this.sends.once(
      repeatKey,
      () => this.#send(isBlocking, topic, payload, guarantee, options, asked, repeatKey),
      () => this.#repeated(asked),
    )
  }

  /**
   * Sends messages of the queue's own topic with nothing but a payload. A durable queue stores them
   * together, and each is accepted or refused by itself.
   */
  sendAll(
    payloads: readonly RawJson[],
  ): readonly QueueSendResult[] | Promise<readonly QueueSendResult[]> {
    if (this.#store !== undefined) return this.#storeTogether(this.#store, payloads)
    return payloads.map((payload) => {
      const outcome = this.#check(payload)
      return isAccepted(outcome) ? this.#enqueue(outcome.message, undefined) : outcome
    })
  }

  /**
   * Accepts messages of another queue, whether there is room or not. Those that are here already
   * are left out. A durable queue asks its store before this returns.
   * @throws StorageError (by way of the promise): some are not stored
   */
  async takeOver(all: readonly QueueMessage[]): Promise<void> {
    // A sender that got no answer from the other queue has repeated its message here.
    const messages = all
      .filter(({ message_id }) => !this.sends.isAcceptedHere(message_id))
      .map((message) => ({
        repeatKey: message.message_id,
        message: { ...message, message_id: this.#freeId(message.message_id) },
      }))
    if (this.#store === undefined) {
      for (const { message, repeatKey } of messages) {
        this.sends.accepted(repeatKey)
        this.#enqueue(message, undefined)
      }
      return
    }
    this.#arriving += messages.length
    const outcomes = await this.#store.addAll(messages.map((one) => [one.message, one]))
    this.#arriving -= messages.length
    let problem: unknown
    for (const [index, { message, repeatKey }] of messages.entries()) {
      const outcome = outcomes[index] as Outcome<Added>
      if ('error' in outcome) problem = outcome.error
      else {
        this.sends.accepted(repeatKey)
        this.#enqueue(message, outcome.value)
      }
    }
    if (problem !== undefined) throw problem
  }

  /**
   * Makes dead letters messages again, all or one, while there is room. Blocks the process.
   * @returns how many.
   * @throws StorageError
   */
  redriveNow(messageId: string | undefined): number {
    const { counts, deadLetters } = this.#state
    let redriven = 0
    for (const letter of this.#deadLettersFor(messageId)) {
      const { message } = letter
      const number = deadLetters.remove(message.message_id) ?? 0
      if (this.#store === undefined) {
        counts.messages_redriven++
        this.#enter(message, undefined, 0)
        redriven++
        continue
      }
      try {
        if (this.#requeue(message, this.#store.redriveNow(number, message))) redriven++
      } catch (error) {
        deadLetters.add(letter, number)
        throw error
      }
    }
    return redriven
  }

  /**
   * The same without blocking.
   * @throws StorageError (by way of the promise)
   */
  redrive(messageId: string | undefined): number | Promise<number> {
    const store = this.#store
    if (store === undefined) return this.redriveNow(messageId)
    const redriven = this.#deadLettersFor(messageId).map((letter) => this.#redrive(store, letter))
    return Promise.all(redriven).then((outcomes) => outcomes.filter(Boolean).length)
  }

  // --- new messages ---

  #send(
    isBlocking: boolean,
    topic: string,
    payload: RawJson,
    guarantee: QueueMessageGuarantee,
    options: ConcreteQueueOptions,
    asked?: string,
    repeatKey?: string,
  ): QueueSendResult | Promise<QueueSendResult> {
    const outcome = this.#check(payload, topic, guarantee, options, asked, repeatKey)
    if (!isAccepted(outcome)) return outcome
    const { message } = outcome
    if (guarantee === 'fire_and_forget') return deliverAtOnce(this.#state, message)
    const store = this.#store
    if (store === undefined) {
      const result = this.#enqueue(message, undefined)
      if (outcome.replaceKey !== undefined) this.#replacements.enqueued(outcome.replaceKey, message)
      return result
    }
    if (!isBlocking)
      return (
        (this.#isFirst(outcome) && this.#deliverWhileStoring(store, outcome)) ||
        this.#storeAndEnqueue(store, outcome)
      )
    return this.#storeNowAndEnqueue(store, outcome)
  }

  /** The answer to a sender that repeats an accepted message. */
  #repeated(asked: string | undefined): QueueSendResult {
    const { clusterIds, counts, env } = this.#state
    counts.messages_duplicate++
    return sendResult(env.clock, asked ?? env.random.ulid(), null, clusterIds)
  }

  /** @returns the message, or why it is not accepted */
  #check(
    payload: RawJson,
    topic = this.#state.name,
    guarantee: QueueMessageGuarantee = 'at_least_once',
    options = this.#state.defaults,
    asked?: string,
    repeatKey?: string,
  ): Accepted | QueueSendResult {
    const { clusterIds, config, counts, env } = this.#state
    const id = this.#freeId(asked)
    if (this.#state.isClosed)
      return sendResult(env.clock, id, queueRefusal('queue_closed'), clusterIds)
    const text = config.enable_deduplication
      ? fingerprintOf(topic, payload, options.headers)
      : undefined
    if (text !== undefined && this.#deduplication.isDuplicate(text)) {
      counts.messages_duplicate++
      return sendResult(env.clock, id, queueRefusal('duplicate_message'), clusterIds)
    }
    // A store decides when it adds the message.
    const mustReplace =
      this.#state.mustReplace(this.waiting, options, guarantee) &&
      (this.#store !== undefined || this.#replacements.has(options.replace_key as string))
    const problem = this.#state.sendProblem(this.waiting, { topic, payload, options }, mustReplace)
    if (problem !== undefined) return this.#state.refused(id, problem)
    return {
      message: this.#state.createMessage(id, topic, payload, guarantee, options),
      fingerprint:
        text === undefined
          ? undefined
          : {
              text,
              forMs: this.#deduplication.accepted(text, config.deduplication_window_seconds * 1000),
            },
      repeatKey,
      replaceKey: options.replace_key,
      mustReplace,
    }
  }

  /** A message that is already here keeps its id; the new one gets another. */
  #freeId(asked: string | undefined): string {
    const { deadLetters, env, messages } = this.#state
    const isFree =
      asked !== undefined &&
      messages.get(asked) === undefined &&
      deadLetters.get(asked) === undefined
    return isFree ? asked : env.random.ulid()
  }

  /** @param added to the store; undefined: the queue is in memory only */
  #enqueue(message: QueueMessage, added: Added | undefined): QueueSendResult {
    const { clusterIds, counts, env, name, observer } = this.#state
    const { delay_seconds: delay } = message.options
    counts.messages_sent++
    observer?.sent(name, message)
    logStep(this.#state, 'accepted', message.message_id)
    this.#enter(message, added, delay)
    return sendResult(env.clock, message.message_id, null, clusterIds)
  }

  /** An accepted message begins to wait: in memory, or in the store only. */
  #enter(message: QueueMessage, added: Added | undefined, delaySeconds: number): void {
    const { isClosed, jobs, journal } = this.#state
    if (isClosed && added !== undefined) return
    if (!jobs.admits(message)) {
      if (added?.isKept === true) journal?.record(['remove', added.id])
      else if (added !== undefined) this.#store?.backlog.remove(added.id)
      return
    }
    jobs.entered(message, added?.id)
    if (added?.isKept === false) return
    this.#lifecycle.enqueue(message, added?.id ?? this.#nextOrder++, delaySeconds)
    this.#store?.limitMemory(message)
  }

  // --- storing ---

  async #storeAndEnqueue(store: MessageStore, accepted: Accepted): Promise<QueueSendResult> {
    const { message } = accepted
    this.#arriving++
    try {
      const added = await store.add(message, accepted)
      this.#arriving--
      const result = this.#enqueue(message, added)
      // The journal retries a removal that fails, and the new message is stored in any case.
      if (this.#replacements.stored(added)) await this.#state.journal?.written().catch(() => {})
      return result
    } catch (error) {
      this.#arriving--
      return this.#notStored(accepted, error)
    }
  }

  #storeNowAndEnqueue(store: MessageStore, accepted: Accepted): QueueSendResult {
    let result: QueueSendResult | undefined
    try {
      const added = store.addNow(accepted.message, accepted)
      result = this.#enqueue(accepted.message, added)
      if (this.#replacements.stored(added)) this.#state.journal?.writeNow()
      return result
    } catch (error) {
      return result ?? this.#notStored(accepted, error)
    }
  }

  async #storeTogether(
    store: MessageStore,
    payloads: readonly RawJson[],
  ): Promise<readonly QueueSendResult[]> {
    const outcomes = payloads.map((payload) => {
      const outcome = this.#check(payload)
      if (isAccepted(outcome)) this.#arriving++
      return outcome
    })
    const accepted = outcomes.filter(isAccepted)
    const added = await store.addAll(accepted.map((one) => [one.message, one]))
    this.#arriving -= accepted.length
    let at = 0
    return outcomes.map((outcome) => {
      if (!isAccepted(outcome)) return outcome
      const answer = added[at++] as Outcome<Added>
      return 'error' in answer
        ? this.#notStored(outcome, answer.error)
        : this.#enqueue(outcome.message, answer.value)
    })
  }

  #notStored({ fingerprint, message }: Accepted, error: unknown): QueueSendResult {
    if (fingerprint !== undefined) this.#deduplication.refused(fingerprint.text)
    const problem = isNothingToReplace(error)
      ? queueRefusal('queue_full')
      : queueRefusal('storage_failed', errorLine(error))
    return this.#state.refused(message.message_id, problem)
  }

  /** No message is before it, and nothing has to be remembered of it when it has been consumed. */
  #isFirst({ fingerprint, message }: Accepted): boolean {
    const { options } = message
    return (
      fingerprint === undefined &&
      !isJob(message) &&
      options.delay_seconds === 0 &&
      (options.order_key ?? null) === null &&
      this.waiting === 0
    )
  }

  /**
   * Gives the message to a consumer that waits, and stores it meanwhile. The sender has its answer
   * as soon as the message cannot be lost, also if that is because its consumer was faster than
   * the disk.
   * @returns undefined: no consumer takes it now
   */
  #deliverWhileStoring(
    store: MessageStore,
    accepted: Accepted,
  ): Promise<QueueSendResult> | undefined {
    const { message, repeatKey } = accepted
    const { clusterIds, counts, env, journal, name, observer } = this.#state
    const answer = Promise.withResolvers<QueueSendResult>()
    const isDelivered = this.#rounds.deliverEarly(
      message,
      (stored) =>
        new EarlyDelivery({
          adding: store.add(message, accepted, true),
          isKnownOnceStored: repeatKey !== undefined,
          onStored(id) {
            stored.order = id
            stored.early = undefined
            if (stored.place !== 'gone') {
              journal?.recordDelivery(stored)
              return undefined
            }
            journal?.record(['remove', id])
            return journal?.writtenSoon()
          },
          onAccepted() {
            counts.messages_sent++
            observer?.sent(name, message)
            answer.resolve(sendResult(env.clock, message.message_id, null, clusterIds))
          },
          onRefused: (error) =>
            answer.resolve(
              this.#state.refused(
                message.message_id,
                queueRefusal('storage_failed', errorLine(error)),
              ),
            ),
        }),
    )
    return isDelivered ? answer.promise : undefined
  }

  // --- dead letters ---

  /** As many as there is room for. */
  #deadLettersFor(messageId: string | undefined): DeadLetter[] {
    const { config, deadLetters, isClosed } = this.#state
    const room = isClosed ? 0 : Math.max(0, config.max_size - this.waiting)
    if (messageId === undefined) return deadLetters.first(room).map(({ letter }) => letter)
    const letter =
      room === 0 || deadLetters.isReserved(messageId) ? undefined : deadLetters.get(messageId)
    return letter === undefined ? [] : [letter]
  }

  async #redrive(store: MessageStore, letter: DeadLetter): Promise<boolean> {
    const { deadLetters } = this.#state
    const { message } = letter
    const number = deadLetters.remove(message.message_id) ?? 0
    this.#arriving++
    try {
      return this.#requeue(message, await store.redrive(number, message))
    } catch (error) {
      deadLetters.add(letter, number)
      throw error
    } finally {
      this.#arriving--
    }
  }

  /** @param added to the store again; undefined: it had the letter no more */
  #requeue(message: QueueMessage, added: Added | undefined): boolean {
    if (added === undefined) return false
    this.#state.counts.messages_redriven++
    this.#enter(message, added, 0)
    return true
  }
}

function isAccepted(outcome: Accepted | QueueSendResult): outcome is Accepted {
  return 'message' in outcome
}

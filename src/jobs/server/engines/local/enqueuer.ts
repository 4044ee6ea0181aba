/**
 * Adds messages to a local queue: newly admitted messages, redriven dead letters, and messages
 * transferred from another queue. A durable queue stores a message first and enqueues it
 * afterwards. Only a consumer that is already waiting can get it earlier (see early-delivery.ts).
 */

import { isNothingToReplace, type Outcome } from '../../../../core/storage/index.ts'
import { errorLine, queueRefusal } from '../../../../core/wire/index.ts'
import { type Added, LETTERS_AT_ONCE, type NewJob } from '../../../storage/index.ts'
import type { DeadLetter, QueueMessage, QueueSendResult } from '../../../wire/index.ts'
import { EarlyDelivery } from '../../front/early-delivery.ts'
import { withId } from '../../front/encryption/encrypted-content.ts'
import type { Admitted, Intake, KnownSlots, LookedUp, MaybePromise } from '../../front/intake.ts'
import { isJob } from '../../front/jobs/job-store.ts'
import { orderKeyIn } from '../../front/key-options.ts'
import type { LocalContents } from './contents.ts'
import type { DeliveryRounds } from './delivery-rounds.ts'
import type { Replacements } from './keys/replacements.ts'
import { firstBatch } from './letters/dead-letters.ts'
import type { LocalQueueState } from './local-queue-state.ts'
import type { MessageLifecycle } from './message-lifecycle.ts'
import type { PendingMessages } from './pending-messages.ts'
import type { MessageStore } from './storage/message-store.ts'

export class Enqueuer implements Intake {
  readonly #state: LocalQueueState
  readonly #pending: PendingMessages
  readonly #lifecycle: MessageLifecycle
  readonly #rounds: DeliveryRounds
  readonly #replacements: Replacements
  /** Set only if the queue is durable. */
  readonly #store: MessageStore | undefined
  readonly #contents: LocalContents
  readonly recognisesSends = false
  /** The next sequence number, for a queue that has no store to number its messages. */
  #nextOrder = 0

  constructor(
    state: LocalQueueState,
    pending: PendingMessages,
    lifecycle: MessageLifecycle,
    rounds: DeliveryRounds,
    replacements: Replacements,
    contents: LocalContents,
    store: MessageStore | undefined,
  ) {
    this.#state = state
    this.#pending = pending
    this.#lifecycle = lifecycle
    this.#rounds = rounds
    this.#replacements = replacements
    this.#store = store
    this.#contents = contents
  }

  get waiting(): number {
    return this.#pending.size + (this.#store?.backlog.size ?? 0)
  }

  get held(): number {
    return this.#state.jobs.slots?.held ?? 0
  }

  get slots(): KnownSlots | undefined {
    return this.#state.jobs.slots
  }

  /** The number of waiting messages, including those that are being stored. */
  get backlogSize(): number {
    return this.waiting + this.#state.arrivals.size
  }

  /** After a restart, the keys of the stored messages are known once those have been fetched. */
  waitingOf(fairKey: string): number | undefined {
    return this.#store?.backlog.hasReady === true
      ? undefined
      : this.#pending.fairShare?.waitingOf(fairKey)
  }

  async lookUp(): Promise<readonly LookedUp[]> {
    while (this.#pending.fairShare !== undefined && (await this.#contents.fetchMore()));
    return []
  }

  mayReplace(replaceKey: string): boolean {
    // If the message is not in memory, the store decides.
    return this.#replacements.isUndelivered(replaceKey) ?? this.#store !== undefined
  }

  /** Returns the requested id, or a new one if a message in this queue already has it. */
  freeId(asked: string | undefined): string {
    const { deadLetters, env, messages } = this.#state
    const isFree =
      asked !== undefined && messages.get(asked) === undefined && !deadLetters.has(asked)
    return isFree ? asked : env.random.ulid()
  }

  add(admitted: Admitted): MaybePromise<QueueSendResult> {
    const store = this.#store
    if (store === undefined) return this.#addInMemory(admitted)
    return (
      (this.#isFirst(admitted) && this.#deliverWhileStoring(store, admitted)) ||
      this.#storeAndEnqueue(store, admitted)
    )
  }

  #addInMemory(admitted: Admitted): QueueSendResult {
    const result = this.#enqueue(admitted.message, undefined, admitted.repeatKey)
    this.#replacePredecessors(admitted, undefined)
    return result
  }

  addAll(admitted: readonly Admitted[]): MaybePromise<readonly QueueSendResult[]> {
    if (this.#store !== undefined) return this.#storeTogether(this.#store, admitted)
    return admitted.map(({ message }) => this.#enqueue(message, undefined))
  }

  /**
   * Accepts messages from another queue, even if this queue is full. Messages that are already here
   * are skipped. A durable queue starts the write before this method returns. Rejects with
   * `StorageError` if some messages were not stored.
   * @param tried The ids of the messages whose next delivery is their second one.
   */
  async takeOver(all: readonly QueueMessage[], tried?: ReadonlySet<string>): Promise<void> {
    for (const message of all) this.#state.eventOrder?.note(message)
    // Skip messages that their sender has already repeated here after getting no reply from the
    // other queue.
    const messages = all
      .filter(
        (one) => !this.#state.sends.isAcceptedHere(one.message_id) || this.#state.jobs.expects(one),
      )
      .map((message) => ({
        repeatKey: message.message_id,
        message: withId(message, this.freeId(message.message_id)),
      }))
    if (this.#store === undefined) {
      for (const { message, repeatKey } of messages) {
        this.#state.sends.accepted(repeatKey)
        this.#enqueue(message, undefined)
        if (tried?.has(repeatKey)) this.#countAttempt(message, undefined)
      }
      return
    }
    for (const arrival of messages) this.#state.arrivals.begin(arrival)
    const outcomes = await this.#store.addAll(messages.map((one) => [one.message, one]))
    for (const arrival of messages) this.#state.arrivals.end(arrival)
    let problem: unknown
    for (const [index, { message, repeatKey }] of messages.entries()) {
      const outcome = outcomes[index] as Outcome<Added>
      if ('error' in outcome) problem = outcome.error
      else {
        this.#state.sends.accepted(repeatKey)
        this.#enqueue(message, outcome.value)
        if (tried?.has(repeatKey)) this.#countAttempt(message, outcome.value)
      }
    }
    if (problem !== undefined) throw problem
  }

  #countAttempt({ message_id: id, options }: QueueMessage, added: Added | undefined): void {
    const { journal, messages } = this.#state
    const stored = messages.get(id)
    if (stored !== undefined) stored.attempt = 1
    if (added !== undefined)
      journal?.recordRetry({ attempt: 1, order: added.id }, 1000 * options.delay_seconds)
  }

  /**
   * Redrives dead letters, as far as the queue has room. Rejects with `StorageError` if the storage
   * fails.
   * @param ids Undefined selects all.
   * @returns The number of redriven messages.
   */
  redrive(ids: readonly string[] | undefined): number | Promise<number> {
    if (this.#store !== undefined) return this.#redriveInBatches(this.#store, ids)
    const letters = [...this.#deadLettersFor(ids)]
    for (const letter of letters) {
      this.#state.jobs.redriving(letter)
      this.#state.deadLetters.remove(letter.message.message_id)
      this.#requeue(letter.message, undefined)
    }
    return letters.length
  }

  // --- new messages ---

  /**
   * @param added The result from the store, if the queue has one.
   * @param job The record that was stored together with the message.
   */
  #enqueue(
    message: QueueMessage,
    added: Added | undefined,
    repeatKey?: string,
    job?: NewJob,
  ): QueueSendResult {
    const result = this.#state.accepted(message)
    this.#enter(message, added, mayHaveRecord(message, repeatKey) ? 'resent' : 'sent', job)
    return result
  }

  /** Returns whether the journal has changes that the sender should wait for. */
  #replacePredecessors({ message, replaceKey }: Admitted, added: Added | undefined): boolean {
    return replaceKey !== undefined && this.#replacements.replaceWith(replaceKey, message, added)
  }

  /** Makes an accepted message wait, either in memory or only in the store. */
  #enter(
    message: QueueMessage,
    added: Added | undefined,
    how: 'sent' | 'resent' | 'redriven',
    job?: NewJob,
  ): void {
    const isRedriven = how === 'redriven'
    const delaySeconds = isRedriven ? 0 : message.options.delay_seconds
    const { isClosed, jobs } = this.#state
    if (isClosed && added !== undefined) return
    const isAdmitted = how === 'resent' ? jobs.admitsStored(message) : jobs.admits(message)
    if (!isAdmitted) {
      this.#forgetRank(message)
      return this.#unstore(added)
    }
    const mayBeKnown = isRedriven || (isJob(message) && jobs.blocked.has(message.message_id))
    jobs.entered(message, added?.id, job)
    if (jobs.slots?.hold(message, delaySeconds, mayBeKnown)) return this.#unstore(added)
    if (added?.isKept === false) return
    this.#lifecycle.enqueue(message, added?.id ?? this.#nextOrder++, delaySeconds)
    this.#store?.limitMemory(message)
  }

  #unstore(added: Added | undefined): void {
    if (added?.isKept === true) this.#state.journal?.record(['remove', added.id])
    else if (added !== undefined) this.#store?.backlog.remove(added.id)
  }

  #forgetRank({ message_id: id }: QueueMessage): void {
    const { flows, jobs } = this.#state
    if (!jobs.queued.has(id)) flows?.forget(id)
  }

  // --- storing ---

  async #storeAndEnqueue(store: MessageStore, admitted: Admitted): Promise<QueueSendResult> {
    const { arrivals, jobs, journal } = this.#state
    const { message, repeatKey, replaceKey } = admitted
    const job = mayHaveRecord(message, repeatKey) ? undefined : jobs.firstRecordOf(message)
    arrivals.begin(admitted)
    if (replaceKey !== undefined) this.#replacements.countArriving(replaceKey, 1)
    let added: Added
    try {
      added = await store.add(message, admitted, job)
    } catch (error) {
      return this.#notStored(admitted, error)
    } finally {
      arrivals.end(admitted)
      if (replaceKey !== undefined) this.#replacements.countArriving(replaceKey, -1)
    }
    const result = this.#enqueue(message, added, repeatKey, job)
    // Errors are ignored because the journal retries a failed removal, and the new message is
    // already stored.
    if (this.#replacePredecessors(admitted, added)) await journal?.written().catch(() => {})
    return result
  }

  async #storeTogether(
    store: MessageStore,
    admitted: readonly Admitted[],
  ): Promise<readonly QueueSendResult[]> {
    const { arrivals } = this.#state
    for (const one of admitted) arrivals.begin(one)
    const outcomes = await store.addAll(admitted.map((one) => [one.message, one]))
    return admitted.map((one, index) => {
      const outcome = outcomes[index] as Outcome<Added>
      arrivals.end(one)
      return 'error' in outcome
        ? this.#notStored(one, outcome.error)
        : this.#enqueue(one.message, outcome.value, one.repeatKey)
    })
  }

  #notStored({ message, noRoom }: Admitted, error: unknown): QueueSendResult {
    this.#forgetRank(message)
    const refusal = isNothingToReplace(error) ? noRoom : undefined
    return this.#state.refused(
      message.message_id,
      refusal ?? queueRefusal('storage_failed', errorLine(error)),
    )
  }

  /**
   * Whether a message qualifies for early delivery: no message is ahead of it, and nothing about it
   * must be remembered after it is consumed.
   */
  #isFirst({ fingerprint, message }: Admitted): boolean {
    const { options } = message
    return (
      fingerprint === undefined &&
      !isJob(message) &&
      options.delay_seconds === 0 &&
      orderKeyIn(options) === undefined &&
      this.backlogSize === 0
    )
  }

  /**
   * Delivers the message to a waiting consumer while storing it. The sender gets its reply as soon
   * as the message cannot be lost, which may be because the consumer acknowledged it before the
   * write finished.
   * @returns Undefined if no consumer can take the message now.
   */
  #deliverWhileStoring(
    store: MessageStore,
    admitted: Admitted,
  ): Promise<QueueSendResult> | undefined {
    const { message, repeatKey } = admitted
    const { journal } = this.#state
    const answer = Promise.withResolvers<QueueSendResult>()
    const isDelivered = this.#rounds.deliverEarly(
      message,
      (stored) =>
        new EarlyDelivery({
          adding: store.addDelivered(message, admitted),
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
          onAccepted: () => answer.resolve(this.#state.accepted(message)),
          onRefused: (error) => answer.resolve(this.#notStored(admitted, error)),
        }),
    )
    return isDelivered ? answer.promise : undefined
  }

  // --- dead letters ---

  /**
   * Selects as many dead letters as the queue has room for, except those that are about to be
   * replaced.
   */
  #deadLettersFor(ids: readonly string[] | undefined): IteratorObject<DeadLetter> {
    const { config, deadLetters, isClosed } = this.#state
    const room = isClosed ? 0 : Math.max(0, config.max_size - this.backlogSize - this.held)
    const free = ids && [...new Set(ids)].filter((id) => !deadLetters.isReserved(id))
    return (free ? deadLetters.withIds(free) : deadLetters.free())
      .map(({ letter }) => letter)
      .filter(({ message }) => !this.#replacements.hasArrivingSuccessor(message))
      .take(room)
  }

  /** The letters may not fit into memory together. */
  async #redriveInBatches(
    store: MessageStore,
    ids: readonly string[] | undefined,
  ): Promise<number> {
    const { deadLetters } = this.#state
    // Letters that fail again meanwhile come last, and this count keeps them out.
    const count = ids?.length ?? deadLetters.size
    let redriven = 0
    for (let at = 0; at < count;) {
      const max = Math.min(LETTERS_AT_ONCE, count - at)
      const some = ids?.slice(at, at + max)
      const batch = firstBatch(this.#deadLettersFor(some).take(max))
      const lastId = batch.at(-1)?.message.message_id
      if (lastId === undefined && some === undefined) break
      if (some === undefined) at += batch.length
      else at += lastId === undefined ? max : some.indexOf(lastId) + 1
      deadLetters.prefetch(batch.map(({ message }) => message.message_id))
      const outcomes = await Promise.all(batch.map((letter) => this.#redrive(store, letter)))
      redriven += outcomes.filter(Boolean).length
    }
    return redriven
  }

  async #redrive(store: MessageStore, letter: DeadLetter): Promise<boolean> {
    const { arrivals, deadLetters } = this.#state
    const { message } = letter
    this.#state.jobs.redriving(letter)
    const number = deadLetters.remove(message.message_id) ?? 0
    arrivals.begin(letter)
    deadLetters.redriving.add(message.message_id)
    try {
      const added = await store.redrive(number, message)
      if (added !== undefined) this.#requeue(message, added)
      return added !== undefined
    } catch (error) {
      deadLetters.add(letter, number)
      throw error
    } finally {
      deadLetters.redriving.delete(message.message_id)
      arrivals.end(letter)
    }
  }

  #requeue(message: QueueMessage, added: Added | undefined): void {
    this.#state.tally.redriven(1)
    this.#enter(message, added, 'redriven')
    this.#replacements.returned(message)
  }
}

/**
 * A submission looks its id up first, and uses that id as its key. Any other key belongs to the
 * release of a blocked job, or to a sender that has not checked whether the id is new.
 */
function mayHaveRecord(message: QueueMessage, repeatKey: string | undefined): boolean {
  return repeatKey !== undefined && repeatKey !== message.message_id
}

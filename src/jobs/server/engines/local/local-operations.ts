/** Operations on individual messages of a local queue. */

import { LETTERS_AT_ONCE } from '../../../storage/index.ts'
import {
  type DeadLetter,
  type DeathRecord,
  type QueueMessage,
  type Tags,
  tagsIn,
} from '../../../wire/index.ts'
import { sendOptions } from '../../front/config.ts'
import { withId } from '../../front/encryption/encrypted-content.ts'
import type { ListOptions } from '../../front/jobs/job-store.ts'
import {
  type ChosenMessages,
  IN_FLIGHT_MAX,
  type InFlightMessage,
  type LetterNote,
  type MessageOperations,
  type RetriesLeft,
  type SentMessage,
  type TaggedMessage,
  type UnsettledMessage,
} from '../../front/message-operations.ts'
import type { MessageTransfer } from '../../front/message-transfer.ts'
import { type StoredMessage, waitingCopy } from '../../front/stored-message.ts'
import { inOrder, type LocalContents } from './contents.ts'
import type { Enqueuer } from './enqueuer.ts'
import { orderOfMessage } from './event-order.ts'
import { END } from './letters/dead-letters.ts'
import type { LocalQueueState } from './local-queue-state.ts'
import type { PendingMessages } from './pending-messages.ts'

/**
 * The maximum number of messages that a search loads into memory. A durable queue can have millions
 * in its store.
 */
const SEARCHED_MAX = 50_000

export class LocalOperations implements MessageOperations {
  readonly #state: LocalQueueState
  readonly #pending: PendingMessages
  readonly #contents: LocalContents
  readonly #enqueuer: Enqueuer
  readonly #transfer: MessageTransfer
  /**
   * The remaining candidates for {@link reserve}, in reverse delivery order. They are cached
   * because sorting them for each batch would be expensive.
   */
  readonly #found = new WeakMap<ChosenMessages, StoredMessage[]>()

  constructor(
    state: LocalQueueState,
    pending: PendingMessages,
    contents: LocalContents,
    enqueuer: Enqueuer,
    transfer: MessageTransfer,
  ) {
    this.#state = state
    this.#pending = pending
    this.#contents = contents
    this.#enqueuer = enqueuer
    this.#transfer = transfer
  }

  async letters(_options?: ListOptions, after?: string): Promise<readonly LetterNote[]> {
    const { deadLetters, env } = this.#state
    // Reading a page blocks the process, so other work gets a turn between two pages.
    if (after !== undefined && after !== END)
      await new Promise<void>((resolve) => void env.timers.after(0, resolve))
    return deadLetters.notes(after)
  }

  async taggedLetters(tags: Tags, max: number): Promise<readonly string[]> {
    return this.#state.deadLetters.tagged(tags, max)
  }

  async unsettled(tags: Tags, max?: number): Promise<readonly UnsettledMessage[]> {
    const found: UnsettledMessage[] = []
    for await (const page of this.#contents.taggedPages(tags, max)) {
      for (const { message } of page) {
        const { message_id: id, options } = message
        found.push({ id, order: orderOfMessage(message), tags: tagsIn(options.headers) ?? {} })
      }
      if (max !== undefined && found.length >= max) break
    }
    return found.slice(0, max)
  }

  async orderOf(id: string): Promise<number | undefined> {
    const stored = this.#state.messages.get(id)
    return stored && orderOfMessage(stored.message)
  }

  taggedMessages(tags: Tags, max: number): Promise<readonly TaggedMessage[]> {
    return this.#contents.tagged(tags, max)
  }

  async lettersOf(ids: readonly string[]): Promise<readonly DeadLetter[]> {
    return Array.from(this.#state.deadLetters.withIds(ids), ({ letter }) => letter)
  }

  async redrive(ids: readonly string[]): Promise<number> {
    return this.#enqueuer.redrive(ids)
  }

  isRedriving(id: string): boolean {
    return this.#state.deadLetters.redriving.has(id)
  }

  async removeLetters(ids: readonly string[]): Promise<number> {
    const { deadLetters, journal } = this.#state
    let removed = 0
    for (let at = 0; at < ids.length; at += LETTERS_AT_ONCE) {
      const some = ids.slice(at, at + LETTERS_AT_ONCE)
      const free = some.filter((id) => !deadLetters.isReserved(id))
      // A full file may take only all removals together, so the last write decides.
      removed += this.#forgetLetters(free)
      await journal?.settled()
    }
    if (ids.length > 0) await journal?.writtenAtAnyCost()
    return removed
  }

  async heldBy(consumer: string): Promise<readonly InFlightMessage[]> {
    return this.#state.messages
      .values()
      .filter(
        ({ deliveries, place }) =>
          place === 'in_flight' &&
          deliveries.some(
            ({ outcome, subscriber }) => outcome === 'open' && subscriber === consumer,
          ),
      )
      .slice(0, IN_FLIGHT_MAX)
      .map((stored) => ({
        id: stored.message.message_id,
        attempt: stored.attempt,
        isLast: this.#isLast(stored),
      }))
  }

  async retriesOf(id: string): Promise<RetriesLeft | undefined> {
    const stored = this.#state.messages.get(id)
    if (stored === undefined) return undefined
    return { isLast: this.#isLast(stored), postponedSeconds: this.#state.jobs.postponedSeconds(id) }
  }

  #isLast({ attempt, message }: StoredMessage): boolean {
    return attempt >= this.#state.deliveriesMax(message) + this.#state.jobs.postponementsOf(message)
  }

  async removeWaiting(ids: readonly string[]): Promise<number> {
    const found = this.#contents.waitingOf(ids)
    for (const stored of found) this.#contents.remove(stored)
    await this.#state.journal?.written()
    return found.length
  }

  async reserve(max: number, chosen: ChosenMessages): Promise<readonly QueueMessage[]> {
    const { env, messages, reserved } = this.#state
    // Yield to the event loop between batches, because an in-memory queue has no I/O to wait for.
    await new Promise<void>((resolve) => void env.timers.after(0, resolve))
    const batch: StoredMessage[] = []
    while (batch.length === 0) {
      let found = this.#found.get(chosen) ?? []
      if (found.length === 0) found = await this.#find(max, chosen)
      this.#checkStays()
      if (found.length === 0) return []
      this.#found.set(chosen, found)
      while (found.length > 0 && batch.length < max) {
        const stored = found.pop() as StoredMessage
        // A consumer may have taken the message in the meantime.
        if (this.#contents.isWaiting(stored) && stored.place !== 'delayed') batch.push(stored)
      }
    }
    for (const stored of batch) {
      const { message_id: id } = stored.message
      this.#pending.remove(stored)
      messages.delete(id)
      reserved.set(id, stored)
    }
    try {
      const whole = await this.#contents.whole(batch)
      // Corrupt messages stay in the store.
      for (const stored of batch) if (!whole.has(stored)) reserved.delete(stored.message.message_id)
      return [...whole.values()]
    } catch (error) {
      await this.settle(
        chosen,
        [],
        batch.map(({ message }) => message.message_id),
      )
      throw error
    }
  }

  async settle(
    _chosen: ChosenMessages,
    moved: readonly string[],
    unmoved: readonly string[],
  ): Promise<void> {
    const { journal, reserved } = this.#state
    for (const id of moved) {
      const stored = reserved.get(id)
      if (stored === undefined) continue
      journal?.record(['remove', stored.order])
      this.#state.jobs.left(stored, 'removed')
      reserved.delete(id)
    }
    for (const id of unmoved) {
      const stored = reserved.get(id)
      if (stored !== undefined) this.#putBack(stored)
      reserved.delete(id)
    }
    await journal?.written()
  }

  async reserveLetters(_move: string, ids: readonly string[]): Promise<readonly DeadLetter[]> {
    this.#checkStays()
    return this.#state.deadLetters.reserve(ids)
  }

  async settleLetters(
    _move: string,
    moved: readonly string[],
    unmoved: readonly string[],
  ): Promise<void> {
    for (const id of unmoved) this.#state.deadLetters.release(id)
    this.#forgetLetters(moved)
    await this.#state.journal?.written()
  }

  async addLetter(
    { guarantee, id, options, payload, topic }: SentMessage,
    death: DeathRecord,
  ): Promise<void> {
    const { config, deadLetters, defaults, name } = this.#state
    if (!config.enable_dead_letter_queue) throw new Error(`queue ${name} keeps no dead letters`)
    // The source node was killed, and is sending the dead letter again.
    if (deadLetters.has(id)) return
    const all = sendOptions(name, options, defaults)
    const message = this.#state.createMessage(id, topic, payload, guarantee, all)
    await this.#transfer.takeOverLetter({ message, ...death })
  }

  /**
   * Refuses a move during a transfer, because the other node would get the same messages too.
   * @throws {Error} If the queue is being transferred.
   */
  #checkStays(): void {
    const { gate, name } = this.#state
    if (gate.is('transferring'))
      throw new Error(`queue ${name} is moving to another node; try again in a moment`)
  }

  #forgetLetters(ids: readonly string[]): number {
    const { deadLetters, journal } = this.#state
    deadLetters.prefetch(ids)
    const numbers = ids.flatMap((id) => deadLetters.remove(id) ?? [])
    for (const number of numbers) journal?.record(['forget', number])
    return numbers.length
  }

  /**
   * Returns some of the chosen messages in reverse delivery order, or an empty list if there are
   * none.
   * @throws {Error} If the search would take too much memory.
   */
  async #find(max: number, { idEnd, ids, sentUntil }: ChosenMessages): Promise<StoredMessage[]> {
    // Load the first messages into memory.
    if (this.#state.journal !== undefined) await this.#contents.peek(max)
    for (;;) {
      const waiting = ids === undefined ? this.#contents.waiting() : this.#contents.waitingOf(ids)
      const found = waiting.filter(
        ({ message: { created_at: sentAt, message_id: id } }) =>
          sentAt <= sentUntil && id.endsWith(idEnd),
      )
      // Beyond the first ones, a message may have parked predecessors.
      const end = this.#pending.parking?.hasParked ? max : undefined
      const ready = inOrder(found).slice(0, end).reverse()
      for (const stored of ready) stored.isPinned = true
      if (ready.length > 0) return ready
      // Only messages selected by id suffix, which were moved here together, can be anywhere in the
      // queue. All others are at the front.
      if (idEnd === '' || !(await this.#contents.fetchMore())) return []
      if (this.#state.messages.size >= SEARCHED_MAX)
        throw new Error(
          `${SEARCHED_MAX} messages of ${this.#state.name} are ahead of the selected ones; try again when the backlog is shorter`,
        )
    }
  }

  /**
   * Requeues a reserved message at its old position. It needs a new object, because the heap has
   * marked the old one as removed.
   */
  #putBack(reserved: StoredMessage): void {
    const { message } = reserved
    const { env, isClosed, messages } = this.#state
    // If the queue has closed, the stored message is restored together with it.
    if (isClosed) return
    const isTaken = messages.get(message.message_id) !== undefined
    const unique = isTaken ? withId(message, env.random.ulid()) : message
    const stored = waitingCopy(reserved, unique)
    messages.set(unique.message_id, stored)
    this.#pending.add(stored)
  }
}

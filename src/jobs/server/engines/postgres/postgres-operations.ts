/** Operations on individual messages of a queue that nodes share in a database. */

import type { PostgresLetter, PostgresMessage, PostgresQueueStore } from '../../../storage/index.ts'
import type {
  ConcreteQueueOptions,
  DeadLetter,
  DeadLetterReason,
  DeathRecord,
  QueueMessage,
  Tags,
} from '../../../wire/index.ts'
import { errorOf } from '../../front/dead-letters.ts'
import { REPEAT_WINDOW_MS } from '../../front/idempotent-sends.ts'
import type { ListOptions } from '../../front/jobs/job-store.ts'
import { messageIn } from '../../front/message-format.ts'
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

export interface PostgresOperationsDeps {
  readonly number: number
  readonly store: PostgresQueueStore
  /** Returns the options of a stored message that lists none. */
  defaults(): ConcreteQueueOptions
  /** Returns how many more waiting messages the queue can hold. */
  room(): number
  /** Reports by how much the numbers of waiting messages and dead letters have changed. */
  changed(waiting: number, dead: number): void
  /**
   * Returns the database row for a dead letter.
   * @throws {QueueOptionError} If an option is invalid.
   * @throws {Error} If the queue keeps no dead letters.
   */
  letterRow(sent: SentMessage): PostgresMessage
}

/**
 * A reservation lasts as long as the target queue recognises repeats, because the target's node may
 * answer only after several attempts of a minute each. If this node stops and does not restart, its
 * reserved messages are released after this time.
 */
const RESERVED_SECONDS = REPEAT_WINDOW_MS / 1000

export class PostgresOperations implements MessageOperations {
  readonly #deps: PostgresOperationsDeps
  /** The selections for which {@link reserve} has been called in this run of the node. */
  readonly #begun = new WeakSet<ChosenMessages>()

  constructor(deps: PostgresOperationsDeps) {
    this.#deps = deps
  }

  async letters(_options?: ListOptions, after?: string): Promise<readonly LetterNote[]> {
    const { number, store } = this.#deps
    return (await store.letterErrors(number, after)).map(({ detail, reason, ...note }) => ({
      ...note,
      error: errorOf({ detail, reason: reason as DeadLetterReason }),
    }))
  }

  taggedLetters(tags: Tags, max: number): Promise<readonly string[]> {
    return this.#deps.store.taggedLetters(this.#deps.number, tags, max)
  }

  async unsettled(tags: Tags, max?: number): Promise<readonly UnsettledMessage[]> {
    const rows = await this.#deps.store.unsettled(this.#deps.number, tags, max)
    return rows.map((row) => ({ ...row, tags: JSON.parse(row.tags) as Tags }))
  }

  orderOf(id: string): Promise<number | undefined> {
    return this.#deps.store.orderOf(this.#deps.number, id)
  }

  async taggedMessages(tags: Tags, max: number): Promise<readonly TaggedMessage[]> {
    const { defaults, number, store } = this.#deps
    return (await store.taggedMessages(number, tags, max)).map(({ body, ...delivery }) => ({
      ...delivery,
      message: messageIn(body, defaults()),
      row: undefined,
    }))
  }

  async lettersOf(ids: readonly string[]): Promise<readonly DeadLetter[]> {
    const { defaults, number, store } = this.#deps
    return (await store.letters(number, null, ids)).map((row) => letterIn(row, defaults()))
  }

  async redrive(ids: readonly string[]): Promise<number> {
    const { changed, number, room, store } = this.#deps
    const redriven = await store.redrive(number, room(), ids)
    changed(redriven, -redriven)
    return redriven
  }

  async removeLetters(ids: readonly string[]): Promise<number> {
    const { changed, number, store } = this.#deps
    const removed = await store.removeLetters(number, ids)
    changed(0, -removed)
    return removed
  }

  heldBy(consumer: string): Promise<readonly InFlightMessage[]> {
    const { number, store } = this.#deps
    return store.inFlightAt(number, consumer, IN_FLIGHT_MAX)
  }

  retriesOf(id: string): Promise<RetriesLeft | undefined> {
    return this.#deps.store.retriesOf(this.#deps.number, id)
  }

  async removeWaiting(ids: readonly string[]): Promise<number> {
    const { changed, number, store } = this.#deps
    const removed = await store.removeWaiting(number, ids)
    changed(-removed, 0)
    return removed
  }

  async reserve(max: number, chosen: ChosenMessages): Promise<readonly QueueMessage[]> {
    const { defaults, number, store } = this.#deps
    let bodies: readonly string[] = []
    if (!this.#begun.has(chosen)) {
      this.#begun.add(chosen)
      // Start with the messages that an earlier run reserved. The target may already have them, and
      // accepts them only once. Left here, they would be delivered twice.
      bodies = await store.reservedFor(number, chosen.move, RESERVED_SECONDS)
    }
    if (bodies.length === 0) bodies = await store.reserve(number, max, chosen, RESERVED_SECONDS)
    return bodies.map((body) => messageIn(body, defaults()))
  }

  async settle(
    { move }: ChosenMessages,
    moved: readonly string[],
    unmoved: readonly string[],
  ): Promise<void> {
    const { changed, number, store } = this.#deps
    if (moved.length > 0) await store.settleReserved(number, move, moved, true)
    if (unmoved.length > 0) await store.settleReserved(number, move, unmoved, false)
    changed(-moved.length, 0)
  }

  async reserveLetters(move: string, ids: readonly string[]): Promise<readonly DeadLetter[]> {
    const { defaults, number, store } = this.#deps
    const rows = await store.reserveLetters(number, move, ids, RESERVED_SECONDS)
    return rows.map((row) => letterIn(row, defaults()))
  }

  async settleLetters(
    move: string,
    moved: readonly string[],
    unmoved: readonly string[],
  ): Promise<void> {
    const { changed, number, store } = this.#deps
    if (moved.length > 0) await store.settleLetters(number, move, moved, true)
    if (unmoved.length > 0) await store.settleLetters(number, move, unmoved, false)
    changed(0, -moved.length)
  }

  async addLetter(sent: SentMessage, death: DeathRecord): Promise<void> {
    const { changed, letterRow, number, store } = this.#deps
    const { attempts, detail, died_at: diedAt, last_delivered_to, reason } = death
    const consumers = JSON.stringify(last_delivered_to)
    await store.addLetter(number, letterRow(sent), { attempts, consumers, detail, diedAt, reason })
    changed(0, 1)
  }
}

export function letterIn(
  { attempts, body, consumers, detail, diedAt, reason }: PostgresLetter,
  defaults: ConcreteQueueOptions,
): DeadLetter {
  return {
    message: messageIn(body, defaults),
    reason: reason as DeadLetterReason,
    detail,
    attempts,
    last_delivered_to: JSON.parse(consumers) as string[],
    died_at: diedAt,
  }
}

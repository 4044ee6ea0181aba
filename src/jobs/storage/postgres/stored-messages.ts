/**
 * Lists, removes and moves waiting messages and dead letters, mostly for operators. It is the base
 * class of the queues' tables, because a node measures the methods of that one object by their
 * names.
 */
import type { Query } from '../../../core/storage/postgres/query.ts'
import { storableText } from '../../../core/storage/postgres/storable-text.ts'
import type { Tags } from '../../wire/index.ts'
import type { Cursors } from './cursors.ts'
import type {
  PostgresChoice,
  PostgresLetter,
  PostgresLetterNote,
  PostgresMessage,
  PostgresWaiting,
} from './queue-store-types.ts'
import * as backlog from './statements/backlog.ts'
import * as deadLetters from './statements/dead-letters.ts'
import {
  findTaggedLetters,
  findTaggedMessages,
  findUnsettled,
  readOrder,
  type UnsettledRow,
} from './statements/tagged.ts'

/** Returns the name under which an operator's move reserves messages. */
const moverOf = (move: string): string => `(operator) ${move}`

export abstract class StoredMessages {
  abstract readonly cursors: Cursors
  readonly #query: Query

  constructor(query: Query) {
    this.#query = query
  }

  // --- waiting messages ---

  /** Removes messages that have waited longer than their lifetime, and returns their number. */
  async expire(queue: number, lifetimeSeconds: number, options?: string): Promise<number> {
    return (
      await backlog.expireMessages(this.#query, {
        ...this.cursors.bounds,
        queue,
        lifetimeSeconds,
        options,
      })
    ).length
  }

  taggedMessages(queue: number, tags: Tags, max: number): Promise<readonly PostgresWaiting[]> {
    return findTaggedMessages(this.#query, { queue, tags: JSON.stringify(tags), max })
  }

  unsettled(queue: number, tags: Tags, max = 2 ** 31 - 1): Promise<readonly UnsettledRow[]> {
    return findUnsettled(this.#query, { queue, tags: JSON.stringify(tags), max })
  }

  async orderOf(queue: number, id: string): Promise<number | undefined> {
    return (await readOrder(this.#query, { queue, id }))[0]?.order
  }

  /** Lists the waiting messages in the order of delivery, with the delayed ones last. */
  peek(queue: number, max: number): Promise<readonly PostgresWaiting[]> {
    return backlog.peekMessages(this.#query, { ...this.cursors.bounds, queue, max })
  }

  /**
   * Removes the waiting messages, delayed or not, and returns their number.
   * @param sentUntil A time in Unix seconds. Messages that were sent later are kept.
   */
  async purge(queue: number, sentUntil?: number): Promise<number> {
    let purged = 0
    for (const purge of [backlog.purgeReady, backlog.purgeDelayed]) {
      let count: number
      do {
        count = (await purge(this.#query, { queue, sentUntil }))[0]?.count ?? 0
        purged += count
      } while (count === backlog.PURGED_AT_ONCE)
    }
    return purged
  }

  /**
   * Removes the messages with these ids that are waiting, delayed or not, and returns their number.
   */
  async removeWaiting(queue: number, ids: readonly string[]): Promise<number> {
    return (await backlog.deleteWaiting(this.#query, { queue, ids })).length
  }

  /**
   * Reserves ready messages for a move, even in a paused queue.
   * @returns Their bodies, in the order of delivery.
   */
  async reserve(
    queue: number,
    max: number,
    choice: PostgresChoice,
    seconds: number,
  ): Promise<readonly string[]> {
    const parameters = { ...choice, queue, max, seconds, mover: moverOf(choice.move) }
    return (await backlog.reserveMessages(this.#query, parameters)).map(({ body }) => body)
  }

  /**
   * Renews the reservations that {@link reserve} made for an unfinished move, and returns the
   * reserved messages again.
   */
  async reservedFor(queue: number, move: string, seconds: number): Promise<readonly string[]> {
    const parameters = { queue, seconds, mover: moverOf(move) }
    return (await backlog.renewReservation(this.#query, parameters)).map(({ body }) => body)
  }

  /**
   * Ends the reservations made by {@link reserve}. Messages that are not removed become ready
   * again.
   */
  async settleReserved(
    queue: number,
    move: string,
    ids: readonly string[],
    isRemoved: boolean,
  ): Promise<void> {
    const settle = isRemoved ? backlog.deleteReserved : backlog.releaseReserved
    await settle(this.#query, { queue, ids, mover: moverOf(move) })
  }

  // --- dead letters ---

  /** Lists dead letters, oldest first. A `max` of null means all of them. */
  letters(
    queue: number,
    max: number | null,
    ids?: readonly string[],
  ): Promise<readonly PostgresLetter[]> {
    return deadLetters.listLetters(this.#query, { queue, max, ids })
  }

  async taggedLetters(queue: number, tags: Tags, max: number): Promise<string[]> {
    const rows = await findTaggedLetters(this.#query, { queue, tags: JSON.stringify(tags), max })
    return rows.map(({ name }) => name)
  }

  /** Lists the dead letters after a position without their bodies, one page at a time. */
  letterErrors(queue: number, after = '["-infinity", 0]'): Promise<readonly PostgresLetterNote[]> {
    return deadLetters.listLetterErrors(this.#query, { queue, after })
  }

  /** Removes dead letters that no move has reserved, and returns their number. */
  async removeLetters(queue: number, ids: readonly string[], options?: string): Promise<number> {
    return (await deadLetters.deleteLetters(this.#query, { queue, ids, options })).length
  }

  /**
   * Reserves dead letters for a move, so that no other move on any node gets them.
   * @returns The dead letters that were free, or were already reserved for the same move.
   */
  reserveLetters(
    queue: number,
    move: string,
    ids: readonly string[],
    seconds: number,
  ): Promise<readonly PostgresLetter[]> {
    return deadLetters.reserveLetters(this.#query, { queue, ids, seconds, mover: moverOf(move) })
  }

  /**
   * Ends the reservations made by {@link reserveLetters}. Dead letters that are not removed stay in
   * the queue.
   */
  async settleLetters(
    queue: number,
    move: string,
    ids: readonly string[],
    isRemoved: boolean,
  ): Promise<void> {
    const settle = isRemoved ? deadLetters.deleteReservedLetters : deadLetters.releaseLetters
    await settle(this.#query, { queue, ids, mover: moverOf(move) })
  }

  /** Adds a dead letter that comes from another queue. Does nothing if it already exists. */
  async addLetter(
    queue: number,
    message: PostgresMessage,
    letter: Omit<PostgresLetter, 'body'>,
  ): Promise<void> {
    const detail = storableText(letter.detail)
    const reasonCode = deadLetters.REASON_CODES[letter.reason]
    await deadLetters.insertLetter(this.#query, {
      ...letter,
      ...message,
      queue,
      detail,
      reasonCode,
    })
  }

  /** Drops all but the newest dead letters, and returns how many it dropped. */
  async trimLetters(queue: number, kept: number, options?: string): Promise<number> {
    return (await deadLetters.pruneLetters(this.#query, { queue, kept, options })).length
  }

  /**
   * Turns dead letters back into messages, and returns their number. They never replace another
   * message.
   * @param ids The dead letters to redrive, or undefined for all of them.
   */
  async redrive(queue: number, max: number, ids: readonly string[] | undefined): Promise<number> {
    return (await deadLetters.redriveLetters(this.#query, { queue, max, ids })).length
  }
}

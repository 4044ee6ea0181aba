/** Lists the dead letters of a queue in PostgreSQL, and enforces their limit. */

import type { DeadLetter } from '../../../wire/index.ts'
import { type CountedError, ErrorCounts } from '../../front/counts/error-counts.ts'
import { errorOf, fittingLetters } from '../../front/dead-letters.ts'
import { letterIn } from './postgres-operations.ts'
import type { PostgresRows } from './postgres-rows.ts'

export class PostgresLetters {
  readonly #rows: PostgresRows
  /** The errors of the messages that became dead letters on this node. */
  readonly #errors: ErrorCounts
  /** The ids of failed messages to delete, because the queue keeps no dead letters. */
  #unwanted: string[] = []
  /**
   * The limit that applied when this node last added a dead letter. It is remembered until a poll
   * finds the count within it. Lowering the limit therefore drops no dead letter until the next one
   * arrives.
   */
  #limitToKeep = Number.POSITIVE_INFINITY
  #pruning: Promise<void> = Promise.resolve()

  constructor(rows: PostgresRows) {
    this.#rows = rows
    this.#errors = new ErrorCounts(rows.state.log.errors)
  }

  countError(id: string, error: string): void {
    const { env, tally } = this.#rows.state
    this.#errors.add(error, env.clock.wall())
    tally.outcomes.deaths.add(tally.causeOf(id, error), env.clock.wall())
  }

  /** Counts the errors that this node has seen since the queue last had no dead letters. */
  byError(): CountedError[] {
    return this.#errors.list()
  }

  /** Reads the oldest letters. */
  async read(limit = Number.POSITIVE_INFINITY, bytesMax?: number): Promise<DeadLetter[]> {
    const { number, state, store } = this.#rows
    const rows = await store.letters(number, limit === Number.POSITIVE_INFINITY ? null : limit)
    const letters = rows.map((row) => letterIn(row, state.storedDefaults))
    return fittingLetters(state.name, letters, limit, bytesMax)
  }

  /** Counts the errors of the oldest letters, including those of other nodes. */
  async countStored(limit: number): Promise<CountedError[]> {
    const errors = new ErrorCounts(this.#rows.state.log.errors)
    for (const letter of await this.read(limit)) errors.add(errorOf(letter), letter.died_at)
    return errors.list()
  }

  /**
   * Called when a message has become a dead letter. Resolves when the queue's limits have been
   * applied.
   */
  added(id: string): Promise<void> {
    if (this.#rows.state.config.enable_dead_letter_queue) return this.kept()
    this.#unwanted.push(id)
    return this.prune()
  }

  /** Called when a dead letter that the queue keeps has been added, possibly from another queue. */
  kept(): Promise<void> {
    this.#limitToKeep = this.#rows.state.config.dead_letters_max ?? Number.POSITIVE_INFINITY
    return this.prune()
  }

  /**
   * Deletes the dead letters that the queue does not keep. If this fails, it is retried after the
   * next poll.
   */
  prune(): Promise<void> {
    this.#pruning = this.#pruning.then(() => this.#prune()).catch(() => {})
    return this.#pruning
  }

  async #prune(): Promise<void> {
    const { counts, number, state, store, storedOptions } = this.#rows
    const { dead_letters_max: limit, enable_dead_letter_queue: isEnabled } = state.config
    const max = Math.max(limit ?? Number.POSITIVE_INFINITY, this.#limitToKeep)
    if (isEnabled) this.#unwanted = []
    if (this.#unwanted.length > 0) {
      const ids = [...this.#unwanted]
      const removed = await store.removeLetters(number, ids, storedOptions)
      // Nothing is deleted by options that have changed, so the next poll has to try again.
      const [current] = removed === 0 ? await store.list(number) : []
      if (current === undefined || current.config === storedOptions)
        this.#unwanted = this.#unwanted.slice(ids.length)
      counts.add('dead', -removed)
      state.tally.droppedFailures(removed)
    }
    if (counts.dead > max) {
      const dropped = await store.trimLetters(number, max, storedOptions)
      counts.add('dead', -dropped)
      state.tally.droppedLetters(dropped, max)
    }
    if (counts.dead === 0 && isEnabled) {
      this.#errors.clear()
      state.tally.outcomes.deaths.clear()
    }
  }

  /** Applies the limit to the polled count, which includes the letters of the other nodes. */
  async polled(): Promise<void> {
    await this.prune()
    if (this.#rows.counts.dead <= this.#limitToKeep) this.#limitToKeep = Number.POSITIVE_INFINITY
  }
}

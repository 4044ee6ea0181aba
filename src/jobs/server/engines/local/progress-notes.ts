/** The latest progress that consumers have reported for their messages in flight. */
import { type Clock, copiedText } from '../../../../core/base/index.ts'
import type { QueueProgress } from '../../../wire/index.ts'
import type { StoredMessage } from '../../front/stored-message.ts'

const LISTED_MAX = 100

export class ProgressNotes {
  readonly #clock: Pick<Clock, 'wall'>
  /** The latest note for each message, newest last. */
  readonly #notes = new Map<StoredMessage, QueueProgress>()

  constructor(clock: Pick<Clock, 'wall'>) {
    this.#clock = clock
  }

  set(stored: StoredMessage, subscriberId: string, progress: string): void {
    // Delete the entry first, so that it moves to the end of the map.
    this.#notes.delete(stored)
    this.#notes.set(stored, {
      message_id: stored.message.message_id,
      subscriber_id: subscriberId,
      attempt: stored.attempt,
      progress: copiedText(progress),
      reported_at: this.#clock.wall(),
    })
  }

  /** Removes the note of a message that is no longer in flight. */
  delete(stored: StoredMessage): void {
    if (this.#notes.size > 0) this.#notes.delete(stored)
  }

  list(): QueueProgress[] {
    return [...this.#notes.values()].slice(-LISTED_MAX)
  }
}

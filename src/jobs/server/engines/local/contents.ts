/**
 * Inspects (peek) and removes (purge) the waiting messages of a queue. Messages in flight are not
 * affected.
 */

import type { QueueMessage, Tags, WaitingQueueMessage } from '../../../wire/index.ts'
import { andThen } from '../../front/and-then.ts'
import { comesBefore } from '../../front/message-heap.ts'
import type { TaggedMessage } from '../../front/message-operations.ts'
import { fitting } from '../../front/message-size.ts'
import type { Contents } from '../../front/queue.ts'
import type { StoredMessage } from '../../front/stored-message.ts'
import type { LocalQueueState } from './local-queue-state.ts'
import type { PendingMessages } from './pending-messages.ts'
import type { MessageStore } from './storage/message-store.ts'

type WholeMessages = ReadonlyMap<StoredMessage, QueueMessage>

export class LocalContents implements Contents {
  readonly #state: LocalQueueState
  readonly #pending: PendingMessages
  /** Set only if the queue is durable. */
  readonly #store: MessageStore | undefined

  constructor(state: LocalQueueState, pending: PendingMessages, store: MessageStore | undefined) {
    this.#state = state
    this.#pending = pending
    this.#store = store
  }

  /** Returns all waiting messages that are in memory, in no particular order. */
  waiting(): StoredMessage[] {
    return this.#state.messages.values().filter((stored) => this.isWaiting(stored))
  }

  /**
   * Returns the send time of the oldest message that is not delayed, without sorting the messages.
   */
  oldestWaitingAt(): number | null {
    const oldest = this.waiting().reduce(
      (min, { message, place }) => (place === 'delayed' ? min : Math.min(min, message.created_at)),
      Number.POSITIVE_INFINITY,
    )
    return Number.isFinite(oldest) ? oldest : null
  }

  /** Returns the messages with these ids that are waiting in memory. */
  waitingOf(ids: readonly string[]): StoredMessage[] {
    const { messages } = this.#state
    return [...new Set(ids)]
      .flatMap((id) => messages.get(id) ?? [])
      .filter((stored) => this.isWaiting(stored))
  }

  /**
   * Whether a message is waiting. It is not if it is in flight, if its delivery is being recorded,
   * or if it has been removed.
   */
  isWaiting(stored: StoredMessage): boolean {
    const { place } = stored
    return place !== 'in_flight' && place !== 'gone' && place !== 'recording'
  }

  /**
   * Loads the next ready messages from the store into memory. Rejects with `StorageError` if the
   * read fails.
   * @returns False if there are none.
   */
  async fetchMore(): Promise<boolean> {
    const backlog = this.#store?.backlog
    if (backlog?.goesBefore(undefined) !== true) return false
    await backlog.fetching
    backlog.checkReadable()
    return !this.#state.isClosed
  }

  /**
   * Returns the messages with their payloads, which a fair queue may have to read from the store.
   * Rejects with `StorageError` if that read fails.
   */
  whole(all: readonly StoredMessage[]): WholeMessages | Promise<WholeMessages> {
    if (this.#store !== undefined && all.some(({ isPagedOut }) => isPagedOut))
      return this.#store.payloads.whole(all)
    return new Map(all.map((one) => [one, one.message]))
  }

  /** Removes a waiting message. */
  remove(stored: StoredMessage): void {
    const { gate, jobs, journal, messages } = this.#state
    this.#pending.remove(stored)
    messages.delete(stored.message.message_id)
    journal?.record(['remove', stored.order])
    if (gate.is('transferring')) jobs.transferred(stored.message)
    else jobs.left(stored, 'removed')
  }

  async peek(limit: number, bytesMax?: number): Promise<WaitingQueueMessage[]> {
    const backlog = this.#store?.backlog
    for (;;) {
      const found = this.waiting()
      const ready = inOrder(found)
      const isMissing = limit > 0 && backlog?.goesBefore(ready[limit - 1]) === true
      const fetching = isMissing ? backlog?.fetching : undefined
      if (fetching === undefined) {
        const first = [...ready, ...delayed(found)].slice(0, limit)
        // An operator may go on to choose among these by id.
        for (const stored of first) stored.isPinned = true
        return andThen(this.whole(first), (whole) => {
          const shown = [...whole].map(([stored, message]) => this.#shown(stored, message))
          return fitting(this.#state.name, shown, bytesMax)
        })
      }
      await fetching
      backlog?.checkReadable()
    }
  }

  async tagged(tags: Tags, max: number): Promise<TaggedMessage[]> {
    if (this.#store !== undefined) return this.#store.tagged(tags, max)
    return this.#taggedInMemory(tags, max, (one) => this.isWaiting(one))
  }

  #taggedInMemory(
    tags: Tags,
    max: number,
    isWanted: (stored: StoredMessage) => boolean,
  ): TaggedMessage[] {
    const found = this.#state.messages.tagged(tags, max, isWanted)
    return found.map((stored) => ({
      message: stored.message,
      attempts: stored.attempt,
      readyAt: this.#shown(stored, stored.message).ready_at,
      row: undefined,
    }))
  }

  /**
   * Yields all messages with these tags, in pages that fit in memory.
   * @param needed If given, it may end after that many.
   */
  async *taggedPages(tags: Tags, needed?: number): AsyncGenerator<TaggedMessage[]> {
    if (this.#store === undefined)
      yield this.#taggedInMemory(tags, needed ?? Number.POSITIVE_INFINITY, () => true)
    else yield* this.#store.taggedPages(tags, needed)
  }

  async purge(sentUntil = Number.POSITIVE_INFINITY): Promise<number> {
    let removed = this.#state.jobs.removeBlocked() + this.#removeAll(sentUntil)
    if (this.#store !== undefined) {
      removed += await this.#store.purge()
      // Also remove the messages that a running fetch loads from the store in the meantime.
      await this.#store.backlog.fetching
      do removed += this.#removeAll(sentUntil)
      while (this.#store.backlog.hasParked && (await this.fetchMore()))
      this.#state.jobs.tidy()
      await this.#state.journal?.writtenAtAnyCost()
    }
    return removed
  }

  #removeAll(sentUntil: number): number {
    const found = this.waiting().filter(({ message }) => message.created_at <= sentUntil)
    for (const stored of found) this.remove(stored)
    return found.length
  }

  #shown({ attempt, place, readyMs }: StoredMessage, message: QueueMessage): WaitingQueueMessage {
    const { clock } = this.#state.env
    const ready_at =
      place === 'delayed' ? clock.wall() + (readyMs - clock.monotonic()) / 1000 : null
    return { ...message, attempts: attempt, ready_at }
  }
}

/** Returns the messages that are not delayed, in delivery order. */
export function inOrder(messages: readonly StoredMessage[]): StoredMessage[] {
  return messages
    .filter(({ place }) => place !== 'delayed')
    .sort((a, b) => (comesBefore(a, b) ? -1 : 1))
}

/** Returns the delayed messages, ordered by due time. */
function delayed(messages: readonly StoredMessage[]): StoredMessage[] {
  return messages.filter(({ place }) => place === 'delayed').sort((a, b) => a.readyMs - b.readyMs)
}

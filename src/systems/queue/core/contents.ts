/**
 * What waits in a queue, looked at (peek) or removed as a whole (purge). What is in flight stays as
 * it is.
 */
import type { QueueMessage, WaitingQueueMessage } from '../../../wire/index.ts'
import type { MessageStore } from '../storage/message-store.ts'
import { andThen } from './and-then.ts'
import type { LocalQueueState } from './local-queue-state.ts'
import { comesBefore } from './message-heap.ts'
import { fitting } from './message-size.ts'
import type { PendingMessages } from './pending-messages.ts'
import type { StoredMessage } from './stored-message.ts'

type WholeMessages = ReadonlyMap<StoredMessage, QueueMessage>

export class Contents {
  readonly #state: LocalQueueState
  readonly #pending: PendingMessages
  /** Undefined: the queue is in memory only. */
  readonly #store: MessageStore | undefined

  constructor(state: LocalQueueState, pending: PendingMessages, store: MessageStore | undefined) {
    this.#state = state
    this.#pending = pending
    this.#store = store
  }

  /** All that wait in memory, in no order. */
  waiting(): StoredMessage[] {
    return this.#state.messages.values().filter((stored) => this.isWaiting(stored))
  }

  /** Returns when the oldest message that is not delayed was sent. It does not sort them. */
  oldestWaitingAt(): number | null {
    const oldest = this.waiting().reduce(
      (min, { message, place }) => (place === 'delayed' ? min : Math.min(min, message.created_at)),
      Number.POSITIVE_INFINITY,
    )
    return Number.isFinite(oldest) ? oldest : null
  }

  /** Those of these ids that wait in memory. */
  waitingOf(ids: readonly string[]): StoredMessage[] {
    const { messages } = this.#state
    return [...new Set(ids)]
      .flatMap((id) => messages.get(id) ?? [])
      .filter((stored) => this.isWaiting(stored))
  }

  /** False too for a message whose delivery is being recorded, and for one that is gone. */
  isWaiting(stored: StoredMessage): boolean {
    const { place } = stored
    return place !== 'in_flight' && place !== 'gone' && place !== 'recording'
  }

  /**
   * Brings the next messages that are ready from the store into memory.
   * @returns false: there are none.
   * @throws StorageError (by way of the promise)
   */
  async fetchMore(): Promise<boolean> {
    const backlog = this.#store?.backlog
    if (backlog?.goesBefore(undefined) !== true) return false
    await backlog.fetching
    backlog.checkReadable()
    return !this.#state.isClosed
  }

  /**
   * The messages with their payloads, which a fair queue may have to read.
   * @throws StorageError (by way of the promise)
   */
  whole(all: readonly StoredMessage[]): WholeMessages | Promise<WholeMessages> {
    if (this.#store !== undefined && all.some(({ isPagedOut }) => isPagedOut))
      return this.#store.payloads.whole(all)
    return new Map(all.map((one) => [one, one.message]))
  }

  /** Removes a message that waits. */
  remove(stored: StoredMessage): void {
    const { gate, jobs, journal, messages } = this.#state
    this.#pending.remove(stored)
    messages.delete(stored.message.message_id)
    journal?.record(['remove', stored.order])
    if (gate.is('transferring')) jobs.transferred(stored.message)
    else jobs.left(stored.message, 'removed', stored.attempt)
  }

  /**
   * In the order of delivery (of a fair queue: as if all had one key), delayed ones last; as many
   * as `bytesMax` bytes hold.
   * @throws QueueMessageTooLargeError for less than the first
   */
  async peek(limit: number, bytesMax?: number): Promise<WaitingQueueMessage[]> {
    const backlog = this.#store?.backlog
    for (;;) {
      const found = this.waiting()
      const ready = inOrder(found)
      const isMissing = limit > 0 && backlog?.goesBefore(ready[limit - 1]) === true
      const fetching = isMissing ? backlog?.fetching : undefined
      if (fetching === undefined) {
        const first = [...ready, ...delayed(found)].slice(0, limit)
        return andThen(this.whole(first), (whole) => {
          const shown = [...whole].map(([stored, message]) => this.#shown(stored, message))
          return fitting(this.#state.name, shown, bytesMax)
        })
      }
      await fetching
      backlog?.checkReadable()
    }
  }

  /**
   * @param sentUntil Unix seconds: messages in memory that came later stay. Default: what is sent
   *   meanwhile may be among those that are removed
   * @returns how many.
   * @throws StorageError (by way of the promise)
   */
  async purge(sentUntil = Number.POSITIVE_INFINITY): Promise<number> {
    let removed = this.#state.jobs.removeBlocked() + this.#removeAll(sentUntil)
    if (this.#store !== undefined) {
      removed += await this.#store.purge()
      // What was on its way from the store has come meanwhile.
      await this.#store.backlog.fetching
      removed += this.#removeAll(sentUntil)
      this.#state.jobs.tidy()
      await this.#state.journal?.written()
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

/** Those that are not delayed, in the order of delivery. */
export function inOrder(messages: readonly StoredMessage[]): StoredMessage[] {
  return messages
    .filter(({ place }) => place !== 'delayed')
    .sort((a, b) => (comesBefore(a, b) ? -1 : 1))
}

/** The delayed ones, the first that is due first. */
function delayed(messages: readonly StoredMessage[]): StoredMessage[] {
  return messages.filter(({ place }) => place === 'delayed').sort((a, b) => a.readyMs - b.readyMs)
}

/**
 * The messages of a queue that wait to be delivered:
 * - delayed: until their time has come
 * - ready: for a subscriber, or a consumer that receives
 * - unwanted: ready, but no subscription matches; they wait for a consumer that receives, or a new
 *   subscription
 * - blocked: until another message of their key has ended
 *
 * A message with a lifetime expires here. One timer serves all deadlines.
 */
import { DeadlineQueue } from '../../../base/index.ts'
import type { LocalQueueState } from './local-queue-state.ts'
import { comesBefore, MessageHeap } from './message-heap.ts'
import { OrderKeys } from './order-keys.ts'
import type { StoredMessage } from './stored-message.ts'

/** Messages in the order of delivery: a heap, or the lanes of a fair queue. */
interface Line {
  readonly size: number
  add(stored: StoredMessage): void
  first(): StoredMessage | undefined
  takeFirst(): void
  noteGone(stored: StoredMessage): void
  takeAll(): StoredMessage[]
}

export class PendingMessages {
  readonly #state: LocalQueueState
  readonly #ready: Line
  readonly #unwanted: Line
  readonly #keys = new OrderKeys()
  /** When delayed messages become ready, and when messages expire. */
  readonly #deadlines: DeadlineQueue<StoredMessage>
  /** Messages whose time has not come. */
  delayed = 0

  constructor(state: LocalQueueState) {
    const { clock, timers } = state.env
    this.#state = state
    this.#ready = state.fairShare?.ready ?? new MessageHeap()
    this.#unwanted = state.fairShare?.unwanted ?? new MessageHeap()
    this.#deadlines = new DeadlineQueue({
      clock,
      timers,
      onExpire: (stored) => this.#onDeadline(stored),
    })
  }

  get size(): number {
    return this.#ready.size + this.#unwanted.size + this.delayed + this.#keys.blocked
  }

  /** Whether a consumer that receives could get a message. */
  get hasReady(): boolean {
    return this.#ready.size + this.#unwanted.size > 0
  }

  /** Messages that are ready for subscribers now, or when others of their key have ended. */
  get readyOrBlocked(): number {
    return this.#ready.size + this.#keys.blocked
  }

  get blocked(): number {
    return this.#keys.blocked
  }

  /** Adds a message: it is delayed, ready, or expired already. */
  add(stored: StoredMessage): void {
    const nowMs = this.#state.env.clock.monotonic()
    if (stored.expiresMs <= nowMs) this.#expire(stored)
    else if (stored.readyMs > nowMs) {
      stored.place = 'delayed'
      this.delayed++
      this.#setDeadline(stored, Math.min(stored.readyMs, stored.expiresMs))
    } else {
      this.#addReady(stored)
      this.#state.rounds.schedule()
    }
  }

  /** The first message for subscribers. It stays. */
  firstReady(): StoredMessage | undefined {
    return this.#first(false)
  }

  /** The first message for a consumer that receives. It stays. */
  first(): StoredMessage | undefined {
    return this.#first(true)
  }

  /** Removes what {@link first} or {@link firstReady} has just returned. */
  take(stored: StoredMessage): void {
    const line = stored.place === 'unwanted' ? this.#unwanted : this.#ready
    line.takeFirst()
    this.#clearDeadline(stored)
  }

  /** No subscription matches the message. Others of its key need not wait for it. */
  addUnwanted(stored: StoredMessage): void {
    stored.place = 'unwanted'
    this.#unwanted.add(stored)
    this.#setDeadline(stored, stored.expiresMs)
    this.end(stored)
  }

  /** There is a new subscription, which may match messages that no other does. */
  offerUnwanted(): void {
    for (const stored of this.#unwanted.takeAll()) this.#addReady(stored)
  }

  /** A message is delivered: others of its key wait until it has ended. */
  begin(stored: StoredMessage): void {
    this.#keys.begin(stored)
  }

  /** A message that is not here has ended: the next one of its key is ready. */
  end(stored: StoredMessage): void {
    const next = this.#keys.isUsed ? this.#keys.end(stored) : undefined
    if (next === undefined) return
    this.#addReady(next)
    this.#state.rounds.schedule()
  }

  /** Removes a message, wherever it waits. */
  remove(stored: StoredMessage): void {
    const { place } = stored
    this.#clearDeadline(stored)
    stored.place = 'gone'
    this.#noteGone(stored, place)
    this.end(stored)
  }

  close(): void {
    this.#deadlines.close()
  }

  #addReady(stored: StoredMessage): void {
    stored.place = 'ready'
    this.#ready.add(stored)
    this.#setDeadline(stored, stored.expiresMs)
  }

  #setDeadline(stored: StoredMessage, dueMs: number): void {
    if (dueMs === Number.POSITIVE_INFINITY) return
    this.#clearDeadline(stored)
    stored.deadline = this.#deadlines.add(stored, dueMs)
  }

  #clearDeadline(stored: StoredMessage): void {
    if (stored.deadline !== undefined) this.#deadlines.remove(stored.deadline)
    stored.deadline = undefined
  }

  #onDeadline(stored: StoredMessage): void {
    stored.deadline = undefined
    const { place } = stored
    if (place === 'delayed' && stored.expiresMs > stored.readyMs) {
      this.delayed--
      this.#addReady(stored)
      this.#state.rounds.schedule()
      return
    }
    this.#expire(stored)
    this.#noteGone(stored, place)
  }

  /** A message has waited for longer than it may. */
  #expire(stored: StoredMessage): void {
    const { counts, journal, log, messages, name } = this.#state
    const { message_id: id } = stored.message
    this.#clearDeadline(stored)
    stored.place = 'gone'
    messages.delete(id)
    journal?.record(['remove', stored.order])
    counts.messages_expired++
    this.#state.observer?.meters?.lost(name, 'expired', 1)
    this.#state.jobs.left(stored.message, 'expired', stored.attempt)
    if (log.debugOn) log.debug(`expired queue=${name} id=${id}`)
    this.end(stored)
  }

  #noteGone(stored: StoredMessage, place: StoredMessage['place']): void {
    if (place === 'delayed') this.delayed--
    else if (place === 'ready') this.#ready.noteGone(stored)
    else if (place === 'unwanted') this.#unwanted.noteGone(stored)
    else this.#keys.noteGone(stored)
  }

  /**
   * The first message that has not expired, for the timer may be late, and that waits for no other.
   */
  #first(isReceiving: boolean): StoredMessage | undefined {
    for (;;) {
      const line = this.#firstLine(isReceiving)
      const stored = line.first()
      if (stored === undefined) return undefined
      const isExpired = stored.expiresMs <= this.#state.env.clock.monotonic()
      if (!isExpired && !(this.#keys.isUsed && this.#keys.blocks(stored))) return stored
      line.takeFirst()
      if (isExpired) this.#expire(stored)
    }
  }

  /**
   * Where the first message is: among those that no subscriber wants only if the consumer receives.
   */
  #firstLine(isReceiving: boolean): Line {
    const unwanted = isReceiving ? this.#unwanted.first() : undefined
    if (unwanted === undefined) return this.#ready
    const ready = this.#ready.first()
    return ready === undefined || comesBefore(unwanted, ready) ? this.#unwanted : this.#ready
  }
}

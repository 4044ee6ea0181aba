/**
 * The messages of a queue that wait for delivery. Each is in one of these states:
 *
 * - delayed: its delay is not over.
 * - ready: it can go to a subscriber, or to a consumer that calls `receive`.
 * - unwanted: it is ready, but no subscription matches it. It waits for a `receive` call or a
 *   new subscription.
 * - blocked: it waits until another message with its order key has finished.
 *
 * Messages with a time to live expire here. One timer serves all deadlines.
 */
import { DeadlineQueue } from '../../../../core/base/index.ts'
import type { QueueConfig } from '../../../wire/index.ts'
import { isJob } from '../../front/jobs/job-store.ts'
import { isFair, orderKeyIn } from '../../front/key-options.ts'
import { comesBefore, MessageHeap, type Ordered } from '../../front/message-heap.ts'
import { type StoredMessage, waitingCopy } from '../../front/stored-message.ts'
import { FairShare } from './keys/fair-share.ts'
import type { LocalQueueState } from './local-queue-state.ts'
import { OrderKeys } from './order-keys.ts'

/**
 * A collection of messages in delivery order: either a heap, or the per-key lanes of a fair queue.
 */
interface Line {
  readonly size: number
  add(stored: StoredMessage): void
  first(): StoredMessage | undefined
  peek(count: number): StoredMessage[]
  takeFirst(): void
  noteGone(stored: StoredMessage): void
  takeAll(): StoredMessage[]
}

/** Takes the blocked messages for which there is no room. See parked-messages.ts. */
export interface Parking {
  readonly mayPark: boolean
  readonly hasParked: boolean
  park(key: string, stored: StoredMessage): void
  release(key: string): void
  /** Whether the store may have a message of this key that comes before the position. */
  hasEarlier(key: string, position: Ordered): boolean
}

/** A durable queue parks the blocked messages beyond this number. */
export const BLOCKED_MAX = 1_000

/** How often a message that waits for the end of a stall looks whether that has come. */
export const STALL_CHECK_MS = 1_000

const ORDERING_OPTIONS = [
  'message_ttl_seconds',
  'fair_share',
  'max_size_per_key',
  'max_in_flight_per_key',
  'max_deliveries_per_second_per_key',
] as const

export class PendingMessages {
  readonly #state: LocalQueueState
  #ready: Line = new MessageHeap()
  #unwanted: Line = new MessageHeap()
  /** The ready messages of runs that are being cancelled. They go before all others. */
  readonly #expedited: Line = new MessageHeap()
  #fairShare: FairShare | undefined
  /** How long a message may wait. */
  #lifetimeMs = Number.POSITIVE_INFINITY
  readonly #keys = new OrderKeys()
  /** When delayed messages become ready, and when messages expire. */
  readonly #deadlines: DeadlineQueue<StoredMessage>
  #delayed = 0
  readonly #keptWhileStalled = new WeakSet<StoredMessage>()
  /** Set only if the queue is durable. */
  parking: Parking | undefined

  constructor(state: LocalQueueState) {
    const { clock, timers } = state.env
    this.#state = state
    this.#deadlines = new DeadlineQueue({
      clock,
      timers,
      onExpire: (stored) => this.#onDeadline(stored),
    })
    this.#setOptions()
  }

  /** Set only while the queue serves its keys in turn. */
  get fairShare(): FairShare | undefined {
    return this.#fairShare
  }

  /** Applies a new time to live, and new options about keys, to the messages that are here. */
  reconfigure(before: QueueConfig): void {
    const { config, messages } = this.#state
    if (ORDERING_OPTIONS.every((option) => config[option] === before[option])) return
    const inLine = [...this.#ready.takeAll(), ...this.#unwanted.takeAll()]
    this.#setOptions()
    for (const stored of messages.values()) {
      const { place, readyMs } = stored
      if (place === 'in_flight') this.#fairShare?.begin(stored)
      else if (place !== 'recording') this.#fairShare?.countWaiting(stored, 1)
      if (place === 'delayed') this.#setDeadline(stored, Math.min(readyMs, this.#expiresMs(stored)))
      else if (place === 'blocked') this.#setDeadline(stored, this.#expiresMs(stored))
    }
    for (const stored of inLine.sort((a, b) => a.order - b.order)) this.#addReady(stored)
  }

  #setOptions(): void {
    const { config, env, rounds } = this.#state
    this.#lifetimeMs = (config.message_ttl_seconds ?? Number.POSITIVE_INFINITY) * 1000
    this.#fairShare?.close()
    this.#fairShare = isFair(config) ? new FairShare(env, config, rounds) : undefined
    this.#ready = this.#fairShare?.ready ?? new MessageHeap()
    this.#unwanted = this.#fairShare?.unwanted ?? new MessageHeap()
  }

  #expiresMs({ sentMs }: StoredMessage): number {
    return sentMs + this.#lifetimeMs
  }

  /**
   * Returns roughly the next `count` messages of the collection that contains `next`, without
   * removing them.
   */
  upcoming(next: StoredMessage, count: number): StoredMessage[] {
    return this.#lineOf(next).peek(count)
  }

  get size(): number {
    return this.ready + this.#keys.blocked + this.#unwanted.size + this.#delayed
  }

  /** Whether a `receive` call could get a message. */
  get hasReady(): boolean {
    return this.#expedited.size + this.#ready.size + this.#unwanted.size > 0
  }

  /** Whether the next message belongs to a run that is being cancelled, and so obeys no limit. */
  get isFirstExpedited(): boolean {
    return this.#expedited.size > 0 && this.firstReady()?.isExpedited === true
  }

  /** The number of messages that are ready for subscribers. */
  get ready(): number {
    return this.#ready.size + this.#expedited.size
  }

  /** The number of messages whose delay is not over. */
  get delayed(): number {
    return this.#delayed
  }

  /** Whether the queue can read on, even if it finds only blocked messages. */
  get takesBlocked(): boolean {
    return this.#keys.blocked < BLOCKED_MAX || this.parking?.mayPark === true
  }

  /** Whether a message with this key and position would be blocked. */
  isKeyHeldBefore(key: string, position: Ordered): boolean {
    return this.#keys.isHeldBefore(key, position)
  }

  /**
   * Returns the next messages with the key of one that is in flight. The list ends where a message
   * that is still in line, or only in the store, could come between them.
   */
  behind(holder: StoredMessage, count: number): StoredMessage[] {
    const key = orderKeyIn(holder.message.options)
    if (key === undefined || this.#fairShare !== undefined) return []
    const first = this.first()
    return this.#keys
      .behind(holder, count)
      .filter((one) => !(first && comesBefore(first, one)) && !this.parking?.hasEarlier(key, one))
  }

  isBehindKey(stored: StoredMessage): boolean {
    return this.#keys.isBehindBegun(stored)
  }

  /** Adds a message as delayed or ready, or drops it if it has already expired. */
  add(stored: StoredMessage): void {
    const nowMs = this.#state.env.clock.monotonic()
    this.#fairShare?.countWaiting(stored, 1)
    if (this.#expiresMs(stored) <= nowMs) this.#expire(stored)
    else if (stored.readyMs > nowMs) {
      stored.place = 'delayed'
      this.#delayed++
      this.#setDeadline(stored, Math.min(stored.readyMs, this.#expiresMs(stored)))
    } else {
      this.#addReady(stored)
      this.#state.rounds.schedule()
    }
  }

  /** Extends the delays of a message for as long as the journal is stalled. */
  keepWhileStalled(stored: StoredMessage): void {
    this.#keptWhileStalled.add(stored)
  }

  /** Returns the next message for subscribers, without removing it. */
  firstReady(): StoredMessage | undefined {
    return this.#first(false)
  }

  /** Returns the next message for a `receive` call, without removing it. */
  first(): StoredMessage | undefined {
    return this.#first(true)
  }

  /** Removes what {@link first} or {@link firstReady} has just returned. */
  take(stored: StoredMessage): void {
    this.#lineOf(stored).takeFirst()
    this.#fairShare?.countWaiting(stored, -1)
    this.#clearDeadline(stored)
  }

  /** Adds a message that no subscription matches. It does not block other messages with its key. */
  addUnwanted(stored: StoredMessage): void {
    stored.place = 'unwanted'
    this.#fairShare?.countWaiting(stored, 1)
    this.#unwanted.add(stored)
    this.#setDeadline(stored, this.#expiresMs(stored))
    this.end(stored)
  }

  /** Makes the unmatched messages ready again, because a new subscription may match them. */
  offerUnwanted(): void {
    for (const stored of this.#unwanted.takeAll()) this.#addReady(stored)
  }

  /** Called when a message is delivered. Other messages with its key wait until it has finished. */
  begin(stored: StoredMessage): void {
    this.#fairShare?.begin(stored)
    this.#keys.begin(stored)
  }

  /** Gives the order key back to a message that was delivered before the node restarted. */
  holdOrderKey(stored: StoredMessage): void {
    this.#keys.begin(stored)
  }

  /**
   * Called when a message that is no longer pending has finished. The next message with its key
   * becomes ready.
   */
  end(stored: StoredMessage): void {
    const key = this.#keys.isUsed ? orderKeyIn(stored.message.options) : undefined
    if (key === undefined) return
    const next = this.#keys.end(stored)
    this.parking?.release(key)
    if (next === undefined) return
    this.#addReady(next)
    this.#state.rounds.schedule()
  }

  /** Removes a waiting message, whatever its state. */
  remove(stored: StoredMessage): void {
    const { place } = stored
    this.#clearDeadline(stored)
    stored.place = 'gone'
    this.#fairShare?.countWaiting(stored, -1)
    this.#noteGone(stored, place)
    this.end(stored)
  }

  /** Moves the message of a run that is now being cancelled to the front, if it is ready. */
  expedite(id: string): void {
    const { gate, messages } = this.#state
    const stored = messages.get(id)
    const isInLine = stored?.place === 'ready' || stored?.place === 'unwanted'
    // A transfer knows its messages by their identity.
    if (!isInLine || gate.is('transferring')) return
    const copy = waitingCopy(stored)
    this.remove(stored)
    messages.set(id, copy)
    this.add(copy)
  }

  close(): void {
    this.#deadlines.close()
    this.#fairShare?.close()
  }

  #lineOf(stored: StoredMessage, place = stored.place): Line {
    if (place === 'unwanted') return this.#unwanted
    return stored.isExpedited ? this.#expedited : this.#ready
  }

  #addReady(stored: StoredMessage): void {
    stored.place = 'ready'
    const { message } = stored
    stored.isExpedited =
      isJob(message) && this.#state.jobs.slots?.isCancelling(message.message_id) === true
    this.#lineOf(stored).add(stored)
    this.#setDeadline(stored, this.#expiresMs(stored))
  }

  #setDeadline(stored: StoredMessage, dueMs: number): void {
    this.#clearDeadline(stored)
    if (dueMs !== Number.POSITIVE_INFINITY) stored.deadline = this.#deadlines.add(stored, dueMs)
  }

  #clearDeadline(stored: StoredMessage): void {
    if (stored.deadline !== undefined) this.#deadlines.remove(stored.deadline)
    stored.deadline = undefined
  }

  #onDeadline(stored: StoredMessage): void {
    stored.deadline = undefined
    const { place } = stored
    if (place === 'delayed' && this.#expiresMs(stored) > stored.readyMs) {
      const { env, journal } = this.#state
      if (journal?.isStalled && this.#keptWhileStalled.has(stored)) {
        stored.readyMs = env.clock.monotonic() + STALL_CHECK_MS
        return this.#setDeadline(stored, Math.min(stored.readyMs, this.#expiresMs(stored)))
      }
      this.#delayed--
      this.#addReady(stored)
      this.#state.rounds.schedule()
      return
    }
    this.#expire(stored)
    this.#noteGone(stored, place)
  }

  /** Drops a message that has outlived its time to live. */
  #expire(stored: StoredMessage): void {
    const { journal, log, messages, name, tally } = this.#state
    const { message_id: id } = stored.message
    this.#clearDeadline(stored)
    stored.place = 'gone'
    this.#fairShare?.countWaiting(stored, -1)
    messages.delete(id)
    this.#state.jobs.left(stored, 'expired')
    journal?.record(['remove', stored.order])
    tally.expired(1)
    if (log.debugOn) log.debug(`expired queue=${name} id=${id}`)
    this.end(stored)
  }

  #noteGone(stored: StoredMessage, place: StoredMessage['place']): void {
    if (place === 'delayed') this.#delayed--
    else if (place === 'ready' || place === 'unwanted') this.#lineOf(stored, place).noteGone(stored)
    else this.#keys.noteGone(stored)
  }

  /**
   * Returns the first message that is neither blocked nor expired. Expiry is checked here too,
   * because the timer may fire late.
   */
  #first(isReceiving: boolean): StoredMessage | undefined {
    for (;;) {
      const line = this.#firstLine(isReceiving)
      const stored = line.first()
      if (stored === undefined) return undefined
      const isExpired = this.#expiresMs(stored) <= this.#state.env.clock.monotonic()
      if (!isExpired && !(this.#keys.isUsed && this.#keys.blocks(stored))) return stored
      line.takeFirst()
      if (isExpired) this.#expire(stored)
      else this.#block(stored)
    }
  }

  /** The store does not restore attempts, and a fair queue needs all its messages. */
  #block(stored: StoredMessage): void {
    const { hasReturned, isPinned, message } = stored
    const stays = hasReturned || isPinned || this.#fairShare !== undefined
    if (stays || this.#keys.blocked < BLOCKED_MAX || this.parking?.mayPark !== true)
      return this.#keys.keep(stored)
    this.#clearDeadline(stored)
    stored.place = 'gone'
    this.#state.messages.delete(message.message_id)
    this.parking.park(orderKeyIn(message.options) as string, stored)
  }

  /**
   * Returns the collection that has the next message. Unmatched messages are considered only for a
   * `receive` call.
   */
  #firstLine(isReceiving: boolean): Line {
    if (this.#expedited.size > 0) return this.#expedited
    const unwanted = isReceiving ? this.#unwanted.first() : undefined
    if (unwanted === undefined) return this.#ready
    const ready = this.#ready.first()
    return ready === undefined || comesBefore(unwanted, ready) ? this.#unwanted : this.#ready
  }
}

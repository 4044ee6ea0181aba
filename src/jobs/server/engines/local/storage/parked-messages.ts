/**
 * The blocked messages that a durable queue has returned to its store, which indexes them by their
 * order key. The queue can then read on to the messages of other keys, however long the backlog of
 * one key is. For each key, only the position of its first parked message stays in memory.
 */

import { errorLine } from '../../../../../core/wire/index.ts'
import {
  type LocalQueueStorage,
  type MessagePosition,
  sentMsOf,
  type TakenMessage,
} from '../../../../storage/index.ts'
import { comesBefore, type Ordered } from '../../../front/message-heap.ts'
import type { StoredMessage } from '../../../front/stored-message.ts'
import type { LocalQueueState } from '../local-queue-state.ts'
import type { PendingMessages } from '../pending-messages.ts'

/** All keys share this number, so that their messages do not fill the memory again. */
const FETCHED_AT_ONCE = 500
/** The index may need a temporary file. If that fails, nothing is parked for this long. */
const PAUSE_MS = 60_000

interface Leaving extends MessagePosition {
  readonly key: string
  readonly name: string
}

/** The backlog, which counts the parked messages among its own. */
interface ParkingListener {
  unparked(messages: readonly TakenMessage[]): void
  notePurged(count: number): void
}

export class ParkedMessages {
  readonly #state: LocalQueueState
  readonly #store: LocalQueueStorage['queues']
  readonly #backlog: ParkingListener
  /** The position of the first parked message of each key, or an earlier one. */
  readonly #heads = new Map<string, Ordered>()
  /** The parked keys that may be free. Each of the others is held by a message in memory. */
  readonly #released = new Set<string>()
  /** The messages that have left the memory and are not in the index yet, by id. */
  readonly #leaving = new Map<number, Leaving>()
  #pausedUntilMs = Number.NEGATIVE_INFINITY

  constructor(
    state: LocalQueueState,
    store: LocalQueueStorage['queues'],
    backlog: ParkingListener,
  ) {
    this.#state = state
    this.#store = store
    this.#backlog = backlog
  }

  get isEmpty(): boolean {
    return this.#heads.size === 0
  }

  get hasLeaving(): boolean {
    return this.#leaving.size > 0
  }

  /** A queue that delivers nothing may be in a transfer, which needs its messages in memory. */
  get takesMore(): boolean {
    return this.#state.gate.isOpen && this.#state.env.clock.monotonic() >= this.#pausedUntilMs
  }

  add(key: string, { message, order: id, rank }: StoredMessage): void {
    const leaving = { id, rank, key, name: message.message_id }
    this.#leaving.set(id, leaving)
    this.#noteHead(key, leaving)
  }

  noteRemoved(id: number): void {
    this.#leaving.delete(id)
  }

  /** Called when a message no longer holds this key. */
  release(key: string): void {
    if (!this.#heads.has(key)) return
    this.#released.add(key)
    this.#state.rounds.schedule()
  }

  hasEarlier(key: string, position: Ordered): boolean {
    const head = this.#heads.get(key)
    return head !== undefined && comesBefore(head, position)
  }

  /** Returns the keys with a parked message before this one, even if that is still blocked. */
  keysBefore(first: Ordered | undefined, among: Iterable<string> = this.#heads.keys()): string[] {
    return Iterator.from(among)
      .filter((key) => first === undefined || comesBefore(this.#heads.get(key) as Ordered, first))
      .take(FETCHED_AT_ONCE)
      .toArray()
  }

  /** Returns the keys with a parked message that must be delivered before those in memory. */
  keysDue(pending: PendingMessages): string[] {
    const first = pending.firstReady()
    for (const key of this.#released)
      if (pending.isKeyHeldBefore(key, this.#heads.get(key) as Ordered)) this.#released.delete(key)
    return this.keysBefore(first, this.#released)
  }

  /** Gives the next messages of these keys to the backlog. Rejects with `StorageError`. */
  async take(keys: readonly string[]): Promise<void> {
    await this.store()
    const perKey = Math.ceil(FETCHED_AT_ONCE / this.#heads.size)
    const { messages, next } = await this.#store.takeParked(this.#state.name, keys, perKey)
    for (const [at, key] of keys.entries()) {
      this.#heads.delete(key)
      this.#released.delete(key)
      if (next[at]) this.#noteHead(key, next[at])
    }
    for (const leaving of this.#leaving.values()) this.#noteHead(leaving.key, leaving)
    this.#backlog.unparked(messages)
  }

  /** Adds the leaving messages to the index, or else reads them back into memory. */
  async store(): Promise<void> {
    const { env, log, name } = this.#state
    const batch = [...this.#leaving.values()]
    if (batch.length === 0) return
    try {
      const missing = new Set(await this.#store.park(name, batch))
      for (const one of batch) this.#settle(one, missing.has(one.id))
    } catch (error) {
      if (this.takesMore && !this.#state.isClosed)
        log.warn(
          `queue ${name}: its blocked messages could not be indexed, and may delay other order keys. Check that the temporary directory is writable: ${errorLine(error)}`,
        )
      this.#pausedUntilMs = env.clock.monotonic() + PAUSE_MS
      await this.#readBack(batch)
    }
  }

  async #readBack(batch: readonly Leaving[]): Promise<void> {
    const ids = batch.map(({ id }) => id)
    for (const [at, body] of (await this.#store.bodies(this.#state.name, ids)).entries()) {
      const one = batch[at] as Leaving
      if (this.#settle(one, body === null) && body !== null)
        this.#backlog.unparked([{ ...one, body, attempt: 0, sentMs: sentMsOf(one.id) }])
    }
  }

  /**
   * @param isReplaced The store deleted the message for a successor, which did not find it here.
   * @returns False if the message's job has been cancelled meanwhile.
   */
  #settle({ id, name }: Leaving, isReplaced: boolean): boolean {
    if (!this.#leaving.delete(id)) return false
    if (isReplaced) {
      this.#backlog.notePurged(1)
      this.#state.noteReplacedInStore(name, id)
    }
    return true
  }

  #noteHead(key: string, { id: order, rank }: MessagePosition): void {
    const known = this.#heads.get(key)
    const head = { rank, order, hasReturned: false, isGone: false }
    if (known === undefined || comesBefore(head, known)) this.#heads.set(key, head)
    this.#released.add(key)
  }
}

/**
 * The messages of a durable queue that are only in its store. They are prefetched a few hundred at
 * a time, so a backlog of a million messages uses no memory and does not delay startup.
 */

import type { Cancel } from '../../../../../core/base/index.ts'
import { StorageError } from '../../../../../core/storage/index.ts'
import { logOncePer } from '../../../../../core/telemetry/index.ts'
import { errorLine } from '../../../../../core/wire/index.ts'
import type { Added, LocalQueueStorage, Taken, TakenMessage } from '../../../../storage/index.ts'
import { EVENTS_QUEUE } from '../../../../wire/index.ts'
import { isFair } from '../../../front/key-options.ts'
import { comesBefore, type Ordered } from '../../../front/message-heap.ts'
import type { StoredMessage } from '../../../front/stored-message.ts'
import type { LocalQueueState } from '../local-queue-state.ts'
import type { Parking, PendingMessages } from '../pending-messages.ts'
import type { QueuePlace } from './journal.ts'
import { ParkedMessages } from './parked-messages.ts'

const FETCHED_AT_ONCE = 500
const COUNTED_MAX = 200_000
const READY_MIN = 250
/** The delay after a failed fetch. */
const RETRY_MS = 1_000
const LOG_INTERVAL_MS = 60_000
/**
 * The number of sweeps for expired messages in one time to live. The interval is at least
 * `SWEEP_MS_MIN`.
 */
const SWEEPS = 10
const SWEEP_MS_MIN = 1_000

export class Backlog implements Parking {
  readonly #parked: ParkedMessages
  readonly #state: LocalQueueState
  readonly #nowMs: () => number
  readonly #store: LocalQueueStorage['queues']
  /** Called with each fetched message. */
  readonly #onFetched: (message: TakenMessage, wasParked: boolean) => void
  readonly #warnings: ReturnType<typeof logOncePer>
  #size: number
  /**
   * The first ready message in the store, or null if there is none. Until the first fetch, it is a
   * placeholder that sorts first.
   */
  #next: Taken['next']
  /** The rank at which the latest full fetch has stopped. */
  #stoppedRank = Number.POSITIVE_INFINITY
  /**
   * The number of events that have since been stored with a higher rank. They are fetched alone,
   * or each would bring a further batch of the flood behind it into memory.
   */
  #ahead = 0
  /** When the first delayed message is due. */
  #dueMs: number | null = null
  /**
   * True from startup until the delayed messages have been fetched too, so that they
   * count against the limits of their keys, and expire on time. A fair queue and the
   * queue of events fetch all of them, and any other queue fetches one batch.
   */
  #fetchesDelayed: boolean
  /**
   * True until the messages that were in flight or held an order key before a restart are fetched.
   */
  #fetchesInterrupted: boolean
  /** The ids of the messages that open jobs referred to at startup, and that the store lacked. */
  readonly lost: ReadonlySet<number | null>
  /** The number of suspects that have been parked, and so are no longer suspected. */
  parkedSuspects = 0
  /** Resolves when the running fetch has finished. It is undefined if no fetch is running. */
  fetching: Promise<void> | undefined
  #cancelDueTimer: Cancel | undefined
  #cancelSweeps: Cancel | undefined
  /** The error of the latest fetch, if it indicates damaged storage and so is permanent. */
  #damage: StorageError | undefined
  /** The ids of removed messages that a running fetch may still return. */
  readonly #removed = new Set<number>()

  constructor(
    state: LocalQueueState,
    place: QueuePlace,
    onFetched: (message: TakenMessage, wasParked: boolean) => void,
  ) {
    const { clock } = state.env
    this.#state = state
    this.#nowMs = place.nowMs
    this.#store = place.storage.queues
    this.#parked = new ParkedMessages(state, this.#store, this)
    this.#onFetched = onFetched
    this.#warnings = logOncePer({ clock, intervalMs: LOG_INTERVAL_MS })
    this.#size = place.messages
    this.#fetchesDelayed = place.messages > 0
    this.#fetchesInterrupted = place.messages > 0
    const rows = [...state.jobs.queued.values()].flatMap(({ row }) => row ?? [])
    this.lost = new Set(rows.length > 0 ? place.storage.now.queues.missing(state.name, rows) : [])
    this.#next = place.messages > 0 ? { rank: Number.POSITIVE_INFINITY, id: 0 } : null
    this.scheduleSweeps()
  }

  /** Removes expired messages regularly, according to the queue's current time to live. */
  scheduleSweeps(): void {
    const { config, env } = this.#state
    const { message_ttl_seconds: ttl } = config
    this.#cancelSweeps?.()
    if (ttl === null) return
    const intervalMs = Math.max(SWEEP_MS_MIN, (ttl * 1000) / SWEEPS)
    this.#cancelSweeps = env.timers.every(intervalMs, () => this.#removeExpired(ttl))
  }

  /** The number of messages that are only in the store. */
  get size(): number {
    return this.#size
  }

  /** Whether the store has ready messages that have not been fetched yet. */
  get hasReady(): boolean {
    return this.#next !== null || this.#isDue || this.hasParked
  }

  /** Counts the messages in the store whose delay is not over. Rejects with `StorageError`. */
  async countDelayed(): Promise<number> {
    if (!this.hasReady) return this.#size
    if (this.#dueMs === null) return 0
    const count = await this.#store.countDelayed(this.#state.name, this.#nowMs(), COUNTED_MAX)
    // Beyond the limit, it is safer to call a message delayed than to report a false backlog.
    return count < COUNTED_MAX ? count : this.#size
  }

  notePurged(count: number): void {
    this.#size -= count
  }

  /** Called when a message has been stored. It joins the backlog unless it is kept in memory. */
  noteAdded({ id, isKept, previous }: Added, rank: number, dueMs: number | null): void {
    // Do not count the replaced message twice. Its job may have been cancelled while the store was
    // replacing it.
    if (previous?.isRemoved === true && !this.#removed.has(previous.id)) this.#size--
    if (isKept) return
    this.#size++
    if (dueMs === null) {
      if (this.#state.flows !== undefined && rank > this.#stoppedRank) this.#ahead++
      if (this.#next === null || rank > this.#next.rank) this.#next = { rank, id }
      this.#state.rounds.schedule()
    } else if (this.#dueMs === null || dueMs < this.#dueMs) {
      this.#dueMs = dueMs
      this.#setDueTimer()
    }
  }

  /** Removes a message that is only in the store. */
  remove(id: number): void {
    const { journal } = this.#state
    this.#size--
    this.#removed.add(id)
    this.#parked.noteRemoved(id)
    journal?.record(['remove', id])
    // If the write fails, the id stays in `#removed` until a fetch returns the message.
    void journal
      ?.written()
      .then(() => this.fetching)
      .then(
        () => this.#removed.delete(id),
        () => {},
      )
  }

  /** Whether a stored message comes before the first one in memory. If so, this starts a fetch. */
  goesBefore(first: Ordered | undefined): boolean {
    return this.unreadGoesBefore(first) || this.#unpark(this.#parked.keysBefore(first))
  }

  /** Like {@link goesBefore}, for the parked messages whose keys have become free. */
  parkedGoesBefore(pending: PendingMessages): boolean {
    return this.hasParked && this.#unpark(this.#parked.keysDue(pending))
  }

  /** Like {@link goesBefore}, for the messages that are not parked. */
  unreadGoesBefore(first: Ordered | undefined): boolean {
    const isAhead = this.#isDue || this.#nextGoesBefore(first)
    if (isAhead) this.#fetch(this.#nowMs())
    return isAhead
  }

  /** Fetches more when few messages are left in memory. */
  keepUp(ready: number): void {
    if (this.#next !== null && ready < READY_MIN) this.#fetch(this.#nowMs())
    else if (this.#parked.hasLeaving) this.fetchWith(() => this.#parked.store())
  }

  get hasParked(): boolean {
    return !this.#parked.isEmpty
  }

  /** Whether blocked messages are on their way into the store's index. */
  get isParking(): boolean {
    return this.#parked.hasLeaving
  }

  get mayPark(): boolean {
    return this.#parked.takesMore
  }

  park(key: string, stored: StoredMessage): void {
    this.#size++
    if (stored.isSuspect) this.parkedSuspects++
    this.#parked.add(key, stored)
    this.#state.rounds.schedule()
  }

  release(key: string): void {
    this.#parked.release(key)
  }

  hasEarlier(key: string, position: Ordered): boolean {
    return this.#nextGoesBefore(position) || this.#parked.hasEarlier(key, position)
  }

  unparked(messages: readonly TakenMessage[]): void {
    this.#load(messages, true)
  }

  #unpark(keys: readonly string[]): boolean {
    if (keys.length > 0) this.fetchWith(() => this.#parked.take(keys))
    return keys.length > 0
  }

  /** Fetches the next messages, including delayed ones. */
  async fetchAny(): Promise<void> {
    await this.fetching
    if (!this.#unpark(this.#parked.keysBefore(undefined))) this.#fetch(Number.MAX_SAFE_INTEGER)
    await this.fetching
  }

  /**
   * Starts a read from the store, unless one is running. A delivery round follows, which requests
   * whatever is still missing.
   */
  fetchWith(read: () => Promise<void>): void {
    if (this.#state.isClosed) return
    this.fetching ??= this.#attempt(read).finally(() => {
      this.fetching = undefined
      this.#state.rounds.schedule()
    })
  }

  /**
   * Reports a permanent read failure to callers that are waiting for messages.
   * @throws {StorageError} If the latest fetch found the storage damaged.
   */
  checkReadable(): void {
    if (this.#damage !== undefined) throw this.#damage
  }

  close(): void {
    this.#cancelDueTimer?.()
    this.#cancelSweeps?.()
  }

  get #isDue(): boolean {
    return this.#dueMs !== null && (this.#fetchesDelayed || this.#dueMs <= this.#nowMs())
  }

  #nextGoesBefore(first: Ordered | undefined): boolean {
    if (this.#next === null) return false
    const { id: order, rank } = this.#next
    return (
      first === undefined || comesBefore({ rank, order, hasReturned: false, isGone: false }, first)
    )
  }

  #setDueTimer(): void {
    this.#cancelDueTimer?.()
    this.#cancelDueTimer =
      this.#dueMs === null || this.#state.isClosed
        ? undefined
        : this.#state.env.timers.after(Math.max(0, this.#dueMs - this.#nowMs()), () =>
            this.#state.rounds.schedule(),
          )
  }

  #fetch(dueBeforeMs: number): void {
    if (this.fetching === undefined) this.fetchWith(() => this.#take(dueBeforeMs))
  }

  async #take(dueBeforeMs: number): Promise<void> {
    const { config, name } = this.#state
    if (this.#parked.hasLeaving) await this.#parked.store()
    if (this.#fetchesInterrupted) this.#load(await this.#store.takeInterrupted(name), false)
    this.#fetchesInterrupted = false
    const untilMs = this.#fetchesDelayed ? Number.MAX_SAFE_INTEGER : dueBeforeMs
    const ahead = Math.min(this.#ahead, FETCHED_AT_ONCE)
    this.#ahead -= ahead
    const taken = await this.#store.take(name, ahead || FETCHED_AT_ONCE, untilMs)
    if (ahead === 0) this.#stoppedRank = taken.next?.rank ?? Number.POSITIVE_INFINITY
    this.#fetchesDelayed &&= taken.dueMs !== null && (isFair(config) || name === EVENTS_QUEUE)
    this.#next = taken.next
    this.#dueMs = taken.dueMs
    this.#load(taken.messages, false)
    this.#setDueTimer()
  }

  #load(taken: readonly TakenMessage[], wasParked: boolean): void {
    const messages = taken.filter(({ id }) => !this.#removed.delete(id))
    this.#size -= messages.length
    if (!this.#state.isClosed) for (const message of messages) this.#onFetched(message, wasParked)
  }

  async #attempt(read: () => Promise<void>): Promise<void> {
    const { env, log, name } = this.#state
    try {
      await read()
      this.#damage = undefined
    } catch (error) {
      this.#damage =
        error instanceof StorageError && error.code === 'storage_damaged' ? error : undefined
      this.#warnings.log(name, (more) =>
        log.error(
          `queue ${name}: reading its messages failed, and will be retried: ${errorLine(error)}${more}`,
        ),
      )
      await new Promise<void>((resolve) => env.timers.after(RETRY_MS, resolve))
    }
  }

  async #removeExpired(ttlSeconds: number): Promise<void> {
    if (this.#size === 0 || this.#state.isClosed) return
    // If this fails, the next sweep tries again.
    const removed = await this.#store
      .removeSentBefore(this.#state.name, this.#nowMs() - ttlSeconds * 1000)
      .catch(() => 0)
    this.#size -= removed
    if (removed === 0) return
    this.#state.tally.expired(removed)
    await this.#removeExpired(ttlSeconds)
  }
}

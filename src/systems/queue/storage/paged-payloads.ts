/**
 * The payloads of a durable fair queue. Any key may be next, however late its message was sent, so
 * such a queue has all ready messages in memory. Beyond the first ones it leaves their payloads in
 * the store, and reads them shortly before they are delivered.
 */
import { readIntact, type Storage } from '../../../storage/index.ts'
import { type QueueMessage, RawJson } from '../../../wire/index.ts'
import type { LocalQueueState } from '../core/local-queue-state.ts'
import type { PendingMessages } from '../core/pending-messages.ts'
import type { StoredMessage } from '../core/stored-message.ts'
import type { Backlog } from './backlog.ts'
import { messageIn } from './message-format.ts'

/** A payload up to this length stays: the rest of its message takes more memory. */
const SHORT_CHARACTERS = 200
const READ_AT_ONCE = 250
/**
 * Of the messages that were read before, and that a limit has held since, the payloads are dropped
 * again.
 */
const READS_KEPT = 4
/** Stands in a message while `isPagedOut`. */
const PAGED_OUT = new RawJson('null')

export class PagedPayloads {
  readonly #state: LocalQueueState
  readonly #store: Storage['queues']
  readonly #pending: PendingMessages
  readonly #backlog: Backlog
  /** The messages of the latest reads, the oldest first. */
  readonly #reads: (readonly StoredMessage[])[] = []

  constructor(
    state: LocalQueueState,
    store: Storage['queues'],
    pending: PendingMessages,
    backlog: Backlog,
  ) {
    this.#state = state
    this.#store = store
    this.#pending = pending
    this.#backlog = backlog
  }

  /** Drops the payload of a message that waits. */
  pageOut(stored: StoredMessage): void {
    const { message, place } = stored
    const isWaiting = place !== 'in_flight' && place !== 'gone'
    if (!isWaiting || message.payload.text.length <= SHORT_CHARACTERS) return
    stored.message = { ...message, payload: PAGED_OUT }
    stored.isPagedOut = true
  }

  /**
   * Begins to read the payload of the next message, and of those after it. A round of deliveries
   * follows.
   */
  pageIn(next: StoredMessage): void {
    this.#backlog.fetchWith(async () => {
      const upcoming = new Set([next, ...this.#pending.upcoming(next, READ_AT_ONCE)])
      const read = await this.#read([...upcoming].filter(({ isPagedOut }) => isPagedOut))
      if (this.#reads.push([...read.keys()]) > READS_KEPT)
        for (const stored of this.#reads.shift() ?? []) this.pageOut(stored)
      for (const [stored, message] of read) {
        if (message === undefined) continue
        stored.message = message
        stored.isPagedOut = false
      }
    })
  }

  /**
   * The messages with their payloads, without those that have ended or are damaged.
   * @throws StorageError (by way of the promise)
   */
  async whole(all: readonly StoredMessage[]): Promise<Map<StoredMessage, QueueMessage>> {
    const whole = new Map(all.map((stored) => [stored, stored.message]))
    const missing = all.filter(({ isPagedOut }) => isPagedOut)
    while (missing.length > 0) {
      const read = await this.#read(missing)
      missing.splice(0, read.size)
      for (const [stored, message] of read) {
        if (message === undefined) whole.delete(stored)
        else whole.set(stored, message)
      }
    }
    return whole
  }

  /** Reads the first of the messages, as many as the store hands out at once. */
  async #read(
    wanted: readonly StoredMessage[],
  ): Promise<Map<StoredMessage, QueueMessage | undefined>> {
    const ids = wanted.map(({ order }) => order)
    const bodies = await this.#store.bodies(this.#state.name, ids)
    return new Map(
      bodies.map((body, at) => {
        const stored = wanted[at] as StoredMessage
        return [stored, this.#withPayload(stored, body)]
      }),
    )
  }

  /**
   * A message that cannot be read stays in the store, and leaves the queue: those after it are
   * delivered all the same.
   */
  #withPayload(stored: StoredMessage, body: string | null): QueueMessage | undefined {
    const { storedDefaults: defaults, log, messages, name } = this.#state
    const what = `message ${stored.order} of queue ${name}`
    const found = body === null ? undefined : readIntact(log, what, () => messageIn(body, defaults))
    if (found !== undefined) return { ...stored.message, payload: found.payload }
    if (stored.isPagedOut && !stored.isGone) {
      this.#pending.remove(stored)
      messages.delete(stored.message.message_id)
    }
    return undefined
  }
}

/**
 * Pages the payloads of a durable fair queue in and out. Any key may be next, however late its
 * message was sent, so such a queue keeps all ready messages in memory. Except for the first ones,
 * it leaves their payloads in the store, and reads them shortly before delivery.
 */

import { readIntact } from '../../../../../core/storage/index.ts'
import { RawJson } from '../../../../../core/wire/index.ts'
import type { LocalQueueStorage } from '../../../../storage/index.ts'
import type { QueueMessage } from '../../../../wire/index.ts'
import { messageIn } from '../../../front/message-format.ts'
import type { StoredMessage } from '../../../front/stored-message.ts'
import type { LocalQueueState } from '../local-queue-state.ts'
import type { PendingMessages } from '../pending-messages.ts'
import type { Backlog } from './backlog.ts'

/**
 * A payload up to this length stays in memory, because the rest of its message is larger anyway.
 */
const SHORT_CHARACTERS = 200
const READ_AT_ONCE = 250
/**
 * The number of recent reads whose payloads stay in memory. Messages from older reads that a limit
 * still holds back are paged out again.
 */
const READS_KEPT = 4
/** The placeholder payload of a message while `isPagedOut` is set. */
const PAGED_OUT = new RawJson('null')

export class PagedPayloads {
  readonly #state: LocalQueueState
  readonly #store: LocalQueueStorage['queues']
  readonly #pending: PendingMessages
  readonly #backlog: Backlog
  /** The messages of the latest reads, oldest read first. */
  readonly #reads: (readonly StoredMessage[])[] = []

  constructor(
    state: LocalQueueState,
    store: LocalQueueStorage['queues'],
    pending: PendingMessages,
    backlog: Backlog,
  ) {
    this.#state = state
    this.#store = store
    this.#pending = pending
    this.#backlog = backlog
  }

  /** Drops the payload of a waiting message from memory. */
  pageOut(stored: StoredMessage): void {
    const { message, place } = stored
    const isWaiting = place !== 'in_flight' && place !== 'gone'
    if (!isWaiting || message.payload.text.length <= SHORT_CHARACTERS) return
    stored.message = { ...message, payload: PAGED_OUT }
    stored.isPagedOut = true
  }

  /**
   * Starts to read the payloads of the next message and of those after it. A delivery round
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
   * Returns the messages with their payloads, omitting those that were removed or are corrupt.
   * Rejects with `StorageError` if the read fails.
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

  /** Reads as many of the first messages as the store returns in one call. */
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
   * Restores a message's payload. An unreadable message stays in the store but leaves the queue, so
   * that it does not block the messages after it.
   */
  #withPayload(stored: StoredMessage, body: string | null): QueueMessage | undefined {
    const { storedDefaults: defaults, log, messages, name } = this.#state
    const what = `message ${stored.order} of queue ${name}`
    const found = body === null ? undefined : readIntact(log, what, () => messageIn(body, defaults))
    if (found !== undefined) return { ...stored.message, payload: found.payload }
    if (stored.isPagedOut && !stored.isGone) {
      this.#pending.remove(stored)
      messages.delete(stored.message.message_id)
      // This answer can overtake that of the send which has replaced the message.
      if (body === null && stored.message.options.replace_key !== undefined)
        this.#state.noteReplacedInStore(stored.message.message_id, stored.order)
    }
    return undefined
  }
}

/**
 * Delivery on insert. The new messages of a queue wait here until the end of the present callback.
 * If a consumer of this node is fetching by then, its statement inserts them, and those for which
 * it has room are inserted as delivered. That saves each of them a statement and a write.
 *
 * The statement first takes the messages that were waiting, so it has the effect of a fetch, an
 * insert and a second fetch. In a fair queue it is an insert and then a fetch. Messages keep their
 * order, because those of one queue are never in a fetch and in an ordinary insert at the same
 * time. Messages that are sent together take the same way, so that the one with the highest
 * priority comes first.
 */
import { afterMicrotasks } from '../../../core/storage/after-microtasks.ts'
import type { PostgresAdded, PostgresMessage } from './queue-store-types.ts'

export interface MessageOffer {
  readonly message: PostgresMessage
  readonly resolve: (added: PostgresAdded | Promise<PostgresAdded>) => void
  readonly reject: (error: unknown) => void
}

/**
 * After this many fetches in a row that were filled with waiting messages, a backlog is assumed.
 */
const FULL_FETCHES_MAX = 8
/**
 * For this long, messages are offered even behind a backlog. That slows their senders, so that the
 * consumers can work off what a short stall has left. Otherwise busy senders would keep the backlog
 * alive, and each message would cost about twice as much for as long as they send.
 */
const CATCH_UP_MS = 2_000
/** Messages wait no longer than this for a statement that is stuck, for example on a lock. */
const WAIT_MS_MAX = 100
/** After that, and after a call of {@link Offers.pause}, no message is offered for this long. */
const PAUSE_MS = 1_000
const TAKEN_MAX = 1_000
const TAKEN_CHARACTERS_MAX = 1_000_000

export class Offers {
  readonly #insert: (message: PostgresMessage) => Promise<PostgresAdded>
  readonly #waiting: MessageOffer[] = []
  #characters = 0
  /** Whether one of the waiting messages was not offered, and only stays behind the others. */
  #isMixed = false
  /** Whether the next ordinary insert has a message of this queue, and can still take more. */
  #isBurstInserted = false
  /** The number of messages in ordinary inserts that have not ended. */
  #inserting = 0
  /** The number of requests of consumers that have not been answered. */
  #requests = 0
  /** Whether a fetch is inserting messages. */
  #isTaken = false
  /** The messages that this node has left waiting since it last found the queue empty. */
  #left = 0
  #fullFetches = 0
  /** When the first message was offered behind the present backlog. */
  #catchingUpSinceMs: number | undefined
  /** Whether a fetch has already gone ahead of the waiting offers. */
  #wasPassed = false
  #isReviewDue = false
  #holdTimer: NodeJS.Timeout | undefined
  #pausedUntilMs = 0
  /** Whether the latest offer had a fair key. */
  areFair = false

  /** @param insert Adds a message as a waiting one. It must keep the order of its calls. */
  constructor(insert: (message: PostgresMessage) => Promise<PostgresAdded>) {
    this.#insert = insert
  }

  get hasBacklog(): boolean {
    return this.#fullFetches >= FULL_FETCHES_MAX
  }

  /** Whether an offer has a chance. Behind a lasting backlog, it only delays its sender. */
  get isOpen(): boolean {
    const nowMs = performance.now()
    return nowMs - (this.#catchingUpSinceMs ?? nowMs) < CATCH_UP_MS && nowMs >= this.#pausedUntilMs
  }

  pause(): void {
    this.#pausedUntilMs = performance.now() + PAUSE_MS
  }

  add(message: PostgresMessage, isOffered: boolean): Promise<PostgresAdded> {
    if (isOffered) this.areFair = message.fairKey !== undefined
    if (isOffered && this.hasBacklog) this.#catchingUpSinceMs ??= performance.now()
    const isAlone = !this.#isTaken && this.#waiting.length === 0
    if (isAlone && (!isOffered || this.#isBurstInserted)) return this.#insertNow(message)
    this.#isMixed ||= !isOffered
    this.#characters += message.body.length
    this.#reviewSoon()
    return new Promise((resolve, reject) => {
      this.#waiting.push({ message, resolve, reject })
    })
  }

  /** Keeps the offers waiting for a consumer's request, until that has been answered. */
  async during<T>(request: Promise<T>): Promise<T> {
    this.#requests++
    try {
      return await request
    } finally {
      this.#requests--
      if (this.#waiting.length > 0) this.#reviewSoon()
    }
  }

  /**
   * Returns the messages that a fetch is to insert. Unless there are none, one of {@link stored},
   * {@link giveBack} and {@link fail} must follow.
   */
  take(max: number, { isFair }: { readonly isFair: boolean }): readonly MessageOffer[] {
    const count = this.#waiting.length
    if (this.#inserting > 0 || count === 0 || !this.#areFit) return []
    // A queue may have just become fair, and the queue of events has both kinds of fetch.
    if (this.#waiting.some(({ message }) => (message.fairKey !== undefined) !== isFair)) return []
    // A fetch that adds as many messages as it takes would never work off those that were left.
    if (this.#left > 0 && this.#left + count > max && !this.#wasPassed) {
      this.#wasPassed = true
      return []
    }
    this.#isTaken = true
    return this.#removeAll()
  }

  /** Notes how many waiting messages a fetch has found, of the `max` that it wanted. */
  fetched(found: number, max: number): void {
    this.#left = found < max ? 0 : Math.max(0, this.#left - found)
    this.#fullFetches = found < max ? 0 : this.#fullFetches + 1
    if (found < max) this.#catchingUpSinceMs = undefined
  }

  /** @param delivered The offers that were inserted as delivered. */
  stored(taken: readonly MessageOffer[], delivered: readonly MessageOffer[]): void {
    this.#left += taken.length - delivered.length
    const some = delivered.length < taken.length ? new Set(delivered) : undefined
    for (const offer of taken)
      offer.resolve({ id: offer.message.id, isNew: true, isDelivered: some?.has(offer) ?? true })
    this.#endTaking()
  }

  /** The fetch has inserted nothing, so each message gets the answer of its own insert. */
  giveBack(taken: readonly MessageOffer[]): void {
    for (const { message, resolve } of taken) resolve(this.#insertNow(message))
    this.#endTaking()
  }

  /** The statement may or may not have taken effect. */
  fail(taken: readonly MessageOffer[], error: unknown): void {
    for (const { reject } of taken) reject(error)
    this.#endTaking()
  }

  #endTaking(): void {
    this.#isTaken = false
    if (this.#waiting.length > 0) this.#reviewSoon()
  }

  #insertNow(message: PostgresMessage): Promise<PostgresAdded> {
    const added = this.#insert(message)
    if (!this.#isBurstInserted) queueMicrotask(this.#endBurst)
    this.#isBurstInserted = true
    this.#inserting++
    this.#left++
    added.then(this.#inserted, this.#inserted)
    return added
  }

  readonly #endBurst = (): void => {
    this.#isBurstInserted = false
  }

  readonly #inserted = (): void => {
    if (--this.#inserting === 0 && this.#waiting.length > 0) this.#reviewSoon()
  }

  #reviewSoon(): void {
    if (this.#isReviewDue) return
    this.#isReviewDue = true
    afterMicrotasks(() => {
      this.#isReviewDue = false
      this.#review()
    })
  }

  /** An insert that is under way would delay the offers anyway, and its end wakes the consumers. */
  #review(): void {
    if (this.#isTaken || this.#waiting.length === 0) return
    if (!this.isOpen || !this.#areFit || this.#requests + this.#inserting === 0) {
      for (const { message, resolve } of this.#removeAll()) resolve(this.#insertNow(message))
      return
    }
    this.#holdTimer ??= setTimeout(() => {
      this.#holdTimer = undefined
      this.pause()
      this.#review()
    }, WAIT_MS_MAX)
  }

  /** Whether one fetch can insert all waiting messages. */
  get #areFit(): boolean {
    const waiting = this.#waiting
    if (this.#isMixed || waiting.length > TAKEN_MAX) return false
    if (this.#characters > TAKEN_CHARACTERS_MAX) return false
    const chosen = waiting.filter(({ message }) => message.repeatKey !== undefined)
    return new Set(chosen.map(({ message }) => message.repeatKey?.text)).size === chosen.length
  }

  #removeAll(): MessageOffer[] {
    clearTimeout(this.#holdTimer)
    this.#holdTimer = undefined
    this.#wasPassed = false
    this.#isMixed = false
    this.#characters = 0
    return this.#waiting.splice(0)
  }
}

/**
 * Removes the message that a new one with the same `replace_key` replaces, in a local queue. A
 * waiting message or a dead letter is removed immediately. A message in flight finishes its attempt
 * before the new one is delivered, and is not retried.
 *
 * A store deletes the predecessors in the transaction that adds the new message. This class then
 * brings the node's memory and the records of the jobs up to date.
 */
import type { Added } from '../../../../storage/index.ts'
import type { QueueMessage } from '../../../../wire/index.ts'
import type { StoredMessage } from '../../../front/stored-message.ts'
import type { LocalContents } from '../contents.ts'
import type { LocalQueueState } from '../local-queue-state.ts'
import type { MessageLifecycle } from '../message-lifecycle.ts'

/**
 * Identifies a message. Both fields are needed, because ids can be reused, and a redriven dead
 * letter gets a new order.
 */
interface Identity {
  readonly messageId: string
  readonly order: number
}

/** The number of stale keys that are tolerated even in a small table. */
const STALE_MAX = 64

export class Replacements {
  readonly #state: LocalQueueState
  readonly #contents: LocalContents
  readonly #lifecycle: MessageLifecycle
  /**
   * The latest message of each key, if it is in memory. Keys of finished messages are removed
   * before they outnumber the messages.
   */
  readonly #latest = new Map<string, Identity>()
  /** The number of messages that are being stored, by key. */
  readonly #arriving = new Map<string, number>()

  constructor(state: LocalQueueState, contents: LocalContents, lifecycle: MessageLifecycle) {
    this.#state = state
    this.#contents = contents
    this.#lifecycle = lifecycle
  }

  /**
   * Whether the latest message of a key waits for its first delivery. The answer is undefined if no
   * such message is in memory.
   */
  isUndelivered(key: string): boolean | undefined {
    const stored = this.#find(this.#latest.get(key))
    return stored && stored.attempt === 0 && this.#contents.isWaiting(stored)
  }

  /** Whether a newer message with the key of this one is being stored. */
  hasArrivingSuccessor({ options: { replace_key: key } }: QueueMessage): boolean {
    return key !== undefined && this.#arriving.has(key)
  }

  /** Counts a message when its write to the store starts or ends. */
  countArriving(key: string, change: 1 | -1): void {
    const count = (this.#arriving.get(key) ?? 0) + change
    if (count === 0) this.#arriving.delete(key)
    else this.#arriving.set(key, count)
  }

  /**
   * Removes the predecessors of a message that has just been enqueued.
   * @param added The answer of the store, if the queue has one.
   * @returns Whether the journal has changes that the sender should wait for.
   */
  replaceWith(key: string, message: QueueMessage, added: Added | undefined): boolean {
    const hasRemoved =
      added === undefined ? this.#remove(this.#latest.get(key)) : this.#removePrevious(added)
    this.#setLatest(key, message)
    return this.#removeLetters(key) || hasRemoved
  }

  /**
   * Records a message that was redriven or fetched from the store. It replaces no other message,
   * but a later one can replace it.
   */
  returned(message: QueueMessage): void {
    const { replace_key: key } = message.options
    if (key !== undefined && this.#find(this.#latest.get(key)) === undefined)
      this.#setLatest(key, message)
  }

  #setLatest(key: string, { message_id: messageId }: QueueMessage): void {
    const { messages } = this.#state
    this.#latest.set(key, { messageId, order: messages.get(messageId)?.order ?? -1 })
    if (this.#latest.size <= 2 * messages.size + STALE_MAX) return
    for (const [each, latest] of this.#latest)
      if (this.#find(latest) === undefined) this.#latest.delete(each)
  }

  #removePrevious({ previous }: Added): boolean {
    if (previous === undefined) return false
    if (!previous.isRemoved) return this.#remove({ messageId: previous.name, order: previous.id })
    return this.#state.noteReplacedInStore(previous.name, previous.id)
  }

  #remove(identity: Identity | undefined): boolean {
    const stored = this.#find(identity)
    if (stored === undefined) return false
    if (this.#contents.isWaiting(stored)) {
      this.#contents.remove(stored)
      this.#state.tally.replaced(stored.message.message_id)
    } else this.#lifecycle.supersede(stored)
    return true
  }

  /**
   * Removes the dead letters with this key, except those that an operator is moving to another
   * queue.
   */
  #removeLetters(key: string): boolean {
    const { deadLetters, journal, tally } = this.#state
    const ids = deadLetters.replacedBy(key).map(({ letter }) => letter.message.message_id)
    for (const id of ids) {
      const number = deadLetters.remove(id) as number
      journal?.record(['forget', number])
      tally.replaced(id)
    }
    return ids.length > 0
  }

  #find(identity: Identity | undefined): StoredMessage | undefined {
    const stored = identity && this.#state.messages.get(identity.messageId)
    return stored?.order === identity?.order ? stored : undefined
  }
}

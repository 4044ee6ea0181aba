/**
 * Removes the message that a new one with the same `replace_key` takes the place of (debounce), in
 * a queue of one node. Only a message that was never delivered is replaced.
 *
 * The new message is always accepted first. A crash before its sender has the answer may leave both
 * messages, and never none.
 */
import type { Added } from '../../../storage/index.ts'
import type { QueueMessage } from '../../../wire/index.ts'
import type { Contents } from '../core/contents.ts'
import type { LocalQueueState } from '../core/local-queue-state.ts'
import type { StoredMessage } from '../core/stored-message.ts'

/** Ids may be used again, and a dead letter that is put back gets a new order. */
interface Identity {
  readonly messageId: string
  readonly order: number
}

/** Keys of ended messages that a small table may keep. */
const STALE_MAX = 64

export class Replacements {
  readonly #state: LocalQueueState
  readonly #contents: Contents
  /**
   * The latest message of each key, where no store knows it. Keys of ended messages are removed
   * before they outnumber the messages.
   */
  readonly #latest = new Map<string, Identity>()

  constructor(state: LocalQueueState, contents: Contents) {
    this.#state = state
    this.#contents = contents
  }

  /** Whether a queue that is in memory only has a message that one with this key would replace. */
  has(key: string): boolean {
    const latest = this.#latest.get(key)
    return latest !== undefined && this.#replaceable(latest) !== undefined
  }

  /** A queue that is in memory only has enqueued a message with a key. */
  enqueued(key: string, { message_id: messageId }: QueueMessage): void {
    const { messages } = this.#state
    const before = this.#latest.get(key)
    if (before !== undefined) this.#remove(before)
    this.#latest.set(key, { messageId, order: messages.get(messageId)?.order ?? -1 })
    if (this.#latest.size <= 2 * messages.size + STALE_MAX) return
    for (const [each, latest] of this.#latest)
      if (this.#replaceable(latest) === undefined) this.#latest.delete(each)
  }

  /**
   * A durable queue has stored a message with a key.
   * @returns whether the journal has to write what became of the other message
   */
  stored({ previous }: Added): boolean {
    if (previous === undefined) return false
    if (!previous.isRemoved) return this.#remove({ messageId: previous.name, order: previous.id })
    const { jobs } = this.#state
    const isJob = jobs.queued.get(previous.name)?.row === previous.id
    if (isJob) jobs.end(previous.name, 'removed')
    this.#state.replaced(previous.name)
    return isJob
  }

  #remove(identity: Identity): boolean {
    const stored = this.#replaceable(identity)
    if (stored === undefined) return false
    this.#contents.remove(stored)
    this.#state.replaced(identity.messageId)
    return true
  }

  #replaceable({ messageId, order }: Identity): StoredMessage | undefined {
    const stored = this.#state.messages.get(messageId)
    const isUntouched = stored?.order === order && stored.attempt === 0
    return isUntouched && this.#contents.isWaiting(stored) ? stored : undefined
  }
}

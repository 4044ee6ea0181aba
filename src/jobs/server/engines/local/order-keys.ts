/**
 * Keeps the messages of each `order_key` in order. A message is delivered only when its predecessor
 * has finished, including all retries. Blocked messages are kept here, so that they do not delay
 * messages with other keys.
 */

import { TransientMap } from '../../../../core/base/index.ts'
import { orderKeyIn } from '../../front/key-options.ts'
import { comesBefore, MessageHeap, type Ordered } from '../../front/message-heap.ts'
import type { StoredMessage } from '../../front/stored-message.ts'

interface KeyState {
  /**
   * The message that holds the key. It is in flight, waiting for a retry, or the first waiting
   * message of the key.
   */
  current: StoredMessage
  readonly blocked: MessageHeap<StoredMessage>
}

export class OrderKeys {
  /** The keys that have a message that was delivered and has not finished. */
  readonly #keys = new TransientMap<KeyState>()
  /** The number of messages that wait for another message with their key. */
  blocked = 0

  get isUsed(): boolean {
    return this.#keys.size > 0
  }

  /** Returns whether an otherwise deliverable message must wait for another one with its key. */
  blocks(stored: StoredMessage): boolean {
    const key = this.#keyOf(stored)
    if (key === undefined || key.current === stored) return false
    if (holdsBefore(key.current, stored)) return true
    // This message was only in the store when the other one became current, so it takes over the
    // key.
    key.current = stored
    return false
  }

  /** Keeps a message that another one {@link blocks}. */
  keep(stored: StoredMessage): void {
    stored.place = 'blocked'
    this.#keyOf(stored)?.blocked.add(stored)
    this.blocked++
  }

  /** Returns the first messages that are kept because this one holds their key. */
  behind(holder: StoredMessage, count: number): StoredMessage[] {
    const key = this.#keyOf(holder)
    return key?.current === holder ? key.blocked.peek(count) : []
  }

  isHeldBefore(key: string, position: Ordered): boolean {
    const current = this.#keys.get(key)?.current
    return current !== undefined && holdsBefore(current, position)
  }

  /** Returns whether another message with the same key is in flight or waits for its retry. */
  isBehindBegun(stored: StoredMessage): boolean {
    const current = this.#keyOf(stored)?.current
    return current !== undefined && current !== stored && current.hasReturned
  }

  /** Called when a message is delivered. */
  begin(stored: StoredMessage): void {
    const key = orderKeyIn(stored.message.options)
    if (key !== undefined && this.#keys.get(key) === undefined)
      this.#keys.set(key, { current: stored, blocked: new MessageHeap() })
  }

  /**
   * Called when a message has finished, or when no subscription matches it.
   * @returns The next message with the same key, which is no longer blocked.
   */
  end(stored: StoredMessage): StoredMessage | undefined {
    const key = this.#keyOf(stored)
    if (key?.current !== stored) return undefined
    const next = key.blocked.takeFirst()
    if (next === undefined) {
      this.#keys.delete(orderKeyIn(stored.message.options) as string)
      return undefined
    }
    this.blocked--
    key.current = next
    return next
  }

  /** Called when a blocked message has been removed. */
  noteGone(stored: StoredMessage): void {
    this.blocked--
    this.#keyOf(stored)?.blocked.noteGone()
  }

  #keyOf({ message }: StoredMessage): KeyState | undefined {
    const key = orderKeyIn(message.options)
    return key === undefined ? undefined : this.#keys.get(key)
  }
}

function holdsBefore(current: StoredMessage, other: Ordered): boolean {
  return current.place === 'in_flight' || current.hasReturned || !comesBefore(other, current)
}

/**
 * Order among the messages of a key (`order_key`): one is delivered when the one before it has
 * ended, retries included. Messages that have to wait for that are kept here, so that they delay no
 * message of another key.
 */

import { TransientMap } from '../../../base/index.ts'
import { orderKeyIn } from '../keys/key-options.ts'
import { comesBefore, MessageHeap } from './message-heap.ts'
import type { StoredMessage } from './stored-message.ts'

interface KeyState {
  /** In flight, waiting for its next attempt, or the first of those that wait. */
  current: StoredMessage
  readonly blocked: MessageHeap<StoredMessage>
}

export class OrderKeys {
  /** Keys of which a message was delivered and has not ended. */
  readonly #keys = new TransientMap<KeyState>()
  /** Messages that wait for another one of their key. */
  blocked = 0

  get isUsed(): boolean {
    return this.#keys.size > 0
  }

  /**
   * @returns whether a message that could be delivered has to wait for another one. It is kept here
   *   then.
   */
  blocks(stored: StoredMessage): boolean {
    const key = this.#keyOf(stored)
    if (key === undefined || key.current === stored) return false
    const { current } = key
    const hasBegun = current.place === 'in_flight' || current.hasReturned
    // It was in the store only when the other one became the current message.
    if (!hasBegun && comesBefore(stored, current)) {
      key.current = stored
      return false
    }
    stored.place = 'blocked'
    key.blocked.add(stored)
    this.blocked++
    return true
  }

  /** A message is delivered. */
  begin(stored: StoredMessage): void {
    const key = orderKeyIn(stored.message.options)
    if (key !== undefined && this.#keys.get(key) === undefined)
      this.#keys.set(key, { current: stored, blocked: new MessageHeap() })
  }

  /**
   * A message has ended, or no subscriber wants it now.
   * @returns the next one of its key, which is no longer kept here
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

  /** A message that was kept here has ended. */
  noteGone(stored: StoredMessage): void {
    this.blocked--
    this.#keyOf(stored)?.blocked.noteGone()
  }

  #keyOf({ message }: StoredMessage): KeyState | undefined {
    const key = orderKeyIn(message.options)
    return key === undefined ? undefined : this.#keys.get(key)
  }
}

/**
 * A heap of messages in delivery order: by rank (priority), then redeliveries first, then in send
 * order. Most messages arrive in that order, and wait in a plain list at constant cost. For the
 * others, adding a message and taking the first one cost O(log n). Removal is lazy: a removed
 * message stays in the heap and is skipped, and the heap is rebuilt when half of its entries are
 * such messages.
 */
import { heapPop, heapPush } from '../../../core/base/index.ts'

/** The fields of a message that determine its position. */
export interface Ordered {
  /** Messages with a higher rank are delivered first. */
  readonly rank: number
  /** Whether the message was delivered before. Such messages go first among those of equal rank. */
  readonly hasReturned: boolean
  /**
   * The sequence number in send order, unique within a queue. Lower numbers are delivered first.
   */
  readonly order: number
  /** Whether the message has been removed and must not be delivered. */
  readonly isGone: boolean
}

export function comesBefore(a: Ordered, b: Ordered): boolean {
  if (a.rank !== b.rank) return a.rank > b.rank
  return a.hasReturned === b.hasReturned ? a.order < b.order : a.hasReturned
}

/** Up to this many removed messages never trigger a rebuild, however small the heap is. */
const GONE_MAX = 64

export class MessageHeap<T extends Ordered> {
  /** The messages that came in order. Those before `#start` have been taken. */
  #list: (T | undefined)[] = []
  #start = 0
  #heap: T[] = []
  #gone = 0

  get size(): number {
    return this.#entries - this.#gone
  }

  get #entries(): number {
    return this.#list.length - this.#start + this.#heap.length
  }

  add(message: T): void {
    const last = this.#list.at(-1)
    if (last === undefined || comesBefore(last, message)) this.#list.push(message)
    else heapPush(this.#heap, message, comesBefore)
  }

  first(): T | undefined {
    for (;;) {
      const [listed, top] = [this.#list[this.#start], this.#heap[0]]
      const isListed = top === undefined || (listed !== undefined && comesBefore(listed, top))
      const first = isListed ? listed : top
      if (first === undefined || !first.isGone) return first
      this.#remove(first)
      this.#gone--
    }
  }

  takeFirst(): T | undefined {
    const first = this.first()
    if (first !== undefined) this.#remove(first)
    return first
  }

  #remove(first: T): void {
    if (this.#list[this.#start] !== first) return void heapPop(this.#heap, comesBefore)
    this.#list[this.#start++] = undefined
    if (this.#start * 2 < this.#list.length) return
    this.#list = this.#list.slice(this.#start)
    this.#start = 0
  }

  /** Returns the first `count` messages in order, without removing them. */
  peek(count: number): T[] {
    const first = Array.from({ length: Math.min(count, this.size) }, () => this.takeFirst() as T)
    for (const message of first) this.add(message)
    return first
  }

  /** Records that the `isGone` of one of the heap's messages has become true. */
  noteGone(): void {
    this.#gone++
    if (this.#gone <= GONE_MAX || this.#gone * 2 <= this.#entries) return
    for (const message of this.takeAll()) this.add(message)
  }

  /**
   * Empties the heap.
   * @returns Its messages, in no particular order.
   */
  takeAll(): T[] {
    const all = [...(this.#list.slice(this.#start) as T[]), ...this.#heap].filter(
      (message) => !message.isGone,
    )
    this.#list = []
    this.#start = 0
    this.#heap = []
    this.#gone = 0
    return all
  }
}

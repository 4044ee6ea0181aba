/**
 * A first-in, first-out queue with a fixed capacity. When the queue is full, pushing an item drops
 * the oldest one.
 *
 * It is a ring buffer, so pushing and shifting take a few nanoseconds at any length. The buffer
 * doubles as needed up to the capacity, and `clear` releases it.
 */

const INITIAL_SLOTS = 16

export class BoundedQueue<T> {
  readonly capacity: number
  /** The total number of items dropped to make room for newer ones. */
  dropped = 0
  readonly #onDrop: ((item: T) => void) | undefined
  #slots: (T | undefined)[] = new Array(INITIAL_SLOTS).fill(undefined)
  #head = 0
  #length = 0

  /**
   * @param capacity The maximum number of items, at least 1.
   * @param onDrop Called with each item that is dropped to make room for a newer one.
   */
  constructor(capacity: number, onDrop?: (item: T) => void) {
    if (!(capacity >= 1)) throw new RangeError(`Capacity must be at least 1, got ${capacity}`)
    this.capacity = Math.floor(capacity)
    this.#onDrop = onDrop
  }

  get length(): number {
    return this.#length
  }

  push(item: T): void {
    if (this.#length < this.capacity) return this.#append(item)
    const oldest = this.shift() as T
    this.dropped++
    // The item is added before the callback runs, because the callback may read the queue or push
    // to it.
    this.#append(item)
    this.#onDrop?.(oldest)
  }

  /** Removes and returns the oldest item, or returns undefined if the queue is empty. */
  shift(): T | undefined {
    if (this.#length === 0) return undefined
    const item = this.#slots[this.#head]
    this.#slots[this.#head] = undefined
    this.#head = (this.#head + 1) & (this.#slots.length - 1)
    this.#length--
    return item
  }

  /** Returns the oldest item without removing it, or undefined if the queue is empty. */
  peek(): T | undefined {
    return this.#length === 0 ? undefined : this.#slots[this.#head]
  }

  /** Removes all items without counting them as dropped, and releases their memory. */
  clear(): void {
    this.#slots = new Array(INITIAL_SLOTS).fill(undefined)
    this.#head = 0
    this.#length = 0
  }

  /** Iterates over the items, oldest first. */
  *[Symbol.iterator](): IterableIterator<T> {
    for (let i = 0; i < this.#length; i++)
      yield this.#slots[(this.#head + i) & (this.#slots.length - 1)] as T
  }

  #append(item: T): void {
    if (this.#length === this.#slots.length) this.#grow()
    this.#slots[(this.#head + this.#length) & (this.#slots.length - 1)] = item
    this.#length++
  }

  #grow(): void {
    const wider: (T | undefined)[] = new Array(this.#slots.length * 2).fill(undefined)
    let i = 0
    for (const item of this) wider[i++] = item
    this.#slots = wider
    this.#head = 0
  }
}

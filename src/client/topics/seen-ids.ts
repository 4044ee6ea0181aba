/**
 * Remembers the ids of a subscription's latest messages, because nodes may deliver a message more
 * than once.
 *
 * The ids of one publisher are ascending. An id greater than all earlier ones must be new, which
 * takes one comparison and no hashing to establish. So the ids are kept in a ring buffer, and the
 * hash index is brought up to date only when an id has to be looked up.
 */
export class SeenIds {
  readonly #capacity: number
  /** A ring buffer that holds the n-th id at index n modulo the capacity. */
  readonly #ring: string[] = []
  #count = 0
  #greatest = ''
  /**
   * The hash index. It holds the first {@link #indexed} ids, except for those that have left the
   * ring buffer.
   */
  readonly #index = new Set<string>()
  #indexed = 0

  constructor(capacity: number) {
    this.#capacity = capacity
  }

  /** Records an id. Returns true if it is new, and false if it was seen recently. */
  add(id: string): boolean {
    if (id > this.#greatest) this.#greatest = id
    else if (this.#has(id)) return false
    const slot = this.#count % this.#capacity
    const forgotten = this.#count - this.#capacity
    if (forgotten >= 0 && forgotten < this.#indexed) this.#index.delete(this.#ring[slot] as string)
    this.#ring[slot] = id
    this.#count++
    return true
  }

  #has(id: string): boolean {
    for (let n = Math.max(this.#indexed, this.#count - this.#capacity); n < this.#count; n++)
      this.#index.add(this.#ring[n % this.#capacity] as string)
    this.#indexed = this.#count
    return this.#index.has(id)
  }
}

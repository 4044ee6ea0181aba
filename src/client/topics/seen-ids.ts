/**
 * The ids of the latest messages of a subscription, since nodes may deliver a message more than
 * once.
 *
 * The ids of a publisher ascend. An id above all earlier ones is new, which takes one comparison
 * and no hash. So the ids are kept in a ring, and their index catches up only when an id has to be
 * looked up.
 */
export class SeenIds {
  readonly #capacity: number
  /** The n-th id is at n modulo the capacity. */
  readonly #ring: string[] = []
  #count = 0
  #greatest = ''
  /** Those of the first {@link #indexed} ids that are still in the ring. */
  readonly #index = new Set<string>()
  #indexed = 0

  constructor(capacity: number) {
    this.#capacity = capacity
  }

  /** True the first time; false for an id that is remembered. */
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

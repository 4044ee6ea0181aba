/**
 * Remembers the ids of a subscription's latest messages, because nodes may deliver a message more
 * than once.
 *
 * The ids of one publisher are ascending. An id greater than all earlier ones must be new, which
 * takes one comparison and no hashing to establish. So the ids are kept in a queue, and the
 * hash index is brought up to date only when an id has to be looked up.
 */
export class SeenIds {
  readonly #min: number
  readonly #max: number
  /** The n-th id is at index n minus {@link #offset}. The other numbers below count ids too. */
  #ids: string[] = []
  #offset = 0
  #forgotten = 0
  #count = 0
  #greatest = ''
  /** The hash index. It holds the first {@link #indexed} ids, except for the forgotten ones. */
  readonly #index = new Set<string>()
  #indexed = 0
  #checkpoint = 0
  #keptFrom = Number.POSITIVE_INFINITY

  /** It remembers `min` ids, and up to `max` of those since the last checkpoint but one. */
  constructor(min: number, max = min) {
    this.#min = min
    this.#max = max
  }

  /** Records an id. Returns true if it is new, and false if it was seen recently. */
  add(id: string): boolean {
    if (id > this.#greatest) this.#greatest = id
    else if (this.has(id)) return false
    this.#ids.push(id)
    this.#count++
    const first = Math.max(
      this.#count - this.#max,
      Math.min(this.#count - this.#min, this.#keptFrom),
    )
    for (; this.#forgotten < first; this.#forgotten++)
      if (this.#forgotten < this.#indexed)
        this.#index.delete(this.#ids[this.#forgotten - this.#offset] as string)
    if (first - this.#offset > this.#count - first) {
      this.#ids = this.#ids.slice(first - this.#offset)
      this.#offset = first
    }
    return true
  }

  has(id: string): boolean {
    for (let n = Math.max(this.#indexed, this.#forgotten); n < this.#count; n++)
      this.#index.add(this.#ids[n - this.#offset] as string)
    this.#indexed = this.#count
    return this.#index.has(id)
  }

  checkpoint(): void {
    this.#keptFrom = this.#checkpoint
    this.#checkpoint = this.#count
  }
}

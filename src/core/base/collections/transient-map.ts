/**
 * A map for short-lived entries, such as requests waiting for their replies: thousands are added
 * and removed each second, but few exist at any one time.
 *
 * Under that load a plain Map keeps replacing its hash table, and each discarded table still refers
 * to its entries and to the next table. Once one such table has been promoted to the garbage
 * collector's old generation, everything that passes through the map stays there until the next
 * full collection. This map therefore empties a slot instead of deleting it, and removes the empty
 * slots in batches.
 */
export class TransientMap<V extends object> {
  #slots = new Map<string, Slot<V>>()
  #size = 0

  get size(): number {
    return this.#size
  }

  get(key: string): V | undefined {
    return this.#slots.get(key)?.value
  }

  set(key: string, value: V): MapHandle {
    const place = this.#slots.get(key)
    if (place?.value !== undefined) {
      place.value = value
      return place
    }
    // A key that is added again after its removal moves to the end of the insertion order.
    if (place !== undefined) this.#slots.delete(key)
    return this.add(key, value)
  }

  /**
   * Like {@link set}, but only for a key that has never been used, such as a new id. Neither this
   * method nor {@link remove} has to look up the key.
   */
  add(key: string, value: V): MapHandle {
    const place = { value }
    this.#slots.set(key, place)
    this.#size++
    return place
  }

  /** Removes the entry with this key. Returns true if there was one. */
  delete(key: string): boolean {
    return this.remove(this.#slots.get(key))
  }

  /**
   * Removes an entry by its handle.
   * @param handle A handle that this map returned.
   * @returns True if the entry had not been removed yet.
   */
  remove(handle: MapHandle | undefined): boolean {
    const place = handle as Slot<V> | undefined
    if (place?.value === undefined) return false
    place.value = undefined
    this.#size--
    // Sweep only when there are at least as many empty slots as entries. Otherwise the cost per
    // removal would grow with the size of the map.
    if (this.#slots.size - this.#size >= Math.max(EMPTY_MAX, this.#size)) this.#sweep()
    return true
  }

  /**
   * Returns a copy of the values in insertion order, so the caller may delete entries while looping
   * over it.
   */
  values(): V[] {
    return [...this.#slots.values()].flatMap(({ value }) => value ?? [])
  }

  /** Iterates over the values without copying them, for callers that need only a few. */
  *[Symbol.iterator](): Generator<V> {
    for (const { value } of this.#slots.values()) if (value !== undefined) yield value
  }

  /**
   * Removes the empty slots by moving the live entries to a new table. Few entries are live, so
   * this is cheaper than deleting the empty slots.
   */
  #sweep(): void {
    const left = new Map<string, Slot<V>>()
    if (this.#size > 0)
      for (const [key, place] of this.#slots) if (place.value !== undefined) left.set(key, place)
    this.#slots = left
  }
}

/** The position of an entry in a map. */
export interface MapHandle {
  readonly value: object | undefined
}

interface Slot<V> {
  value: V | undefined
}

/** The number of empty slots that triggers a sweep in a map with few entries. */
const EMPTY_MAX = 256

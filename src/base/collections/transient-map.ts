/**
 * A map whose entries come and go by the thousand a second while few exist at a time: requests that
 * wait for their answers.
 *
 * A plain Map replaces its table again and again while entries are added and deleted, and an
 * abandoned table still refers to its entries and to the next table. Once one of them has reached
 * the old generation, everything that passes through the map survives there until the next full
 * collection. So entries are emptied here instead of deleted, and the empty ones are removed
 * together.
 */
export class TransientMap<V extends object> {
  #places = new Map<string, Place<V>>()
  #size = 0

  get size(): number {
    return this.#size
  }

  get(key: string): V | undefined {
    return this.#places.get(key)?.value
  }

  set(key: string, value: V): MapHandle {
    const place = this.#places.get(key)
    if (place?.value !== undefined) {
      place.value = value
      return place
    }
    // A key that is added again counts as new.
    if (place !== undefined) this.#places.delete(key)
    return this.add(key, value)
  }

  /**
   * As {@link set} for a key that was never used, such as a new id. Neither this nor {@link remove}
   * searches for the key.
   */
  add(key: string, value: V): MapHandle {
    const place = { value }
    this.#places.set(key, place)
    this.#size++
    return place
  }

  /** True when there was an entry. */
  delete(key: string): boolean {
    return this.remove(this.#places.get(key))
  }

  /**
   * True when the entry was still there.
   * @param handle of this map
   */
  remove(handle: MapHandle | undefined): boolean {
    const place = handle as Place<V> | undefined
    if (place?.value === undefined) return false
    place.value = undefined
    this.#size--
    // As many as there are entries at least, or sweeping would cost more the more there are.
    if (this.#places.size - this.#size >= Math.max(EMPTY_MAX, this.#size)) this.#sweep()
    return true
  }

  /** The current entries in order of arrival; deleting meanwhile is fine. */
  values(): V[] {
    return [...this.#places.values()].flatMap(({ value }) => value ?? [])
  }

  /** The same one by one, for those who need a few of them. */
  *[Symbol.iterator](): Generator<V> {
    for (const { value } of this.#places.values()) if (value !== undefined) yield value
  }

  /** Into a new table: few are left, so moving them costs less than deleting the others. */
  #sweep(): void {
    const left = new Map<string, Place<V>>()
    if (this.#size > 0)
      for (const [key, place] of this.#places) if (place.value !== undefined) left.set(key, place)
    this.#places = left
  }
}

/** The position of an entry in a map. */
export interface MapHandle {
  readonly value: object | undefined
}

interface Place<V> {
  value: V | undefined
}

/** How many empty places a map of few entries may have. */
const EMPTY_MAX = 256

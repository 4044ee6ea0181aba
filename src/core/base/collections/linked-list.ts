/**
 * A doubly linked list. Appending an entry and removing any entry take constant time. A removed
 * entry leaves no gap and keeps no references to its neighbours, so it does not prevent their
 * garbage collection.
 */
export class LinkedList<T extends object> {
  #first: Item<T> | undefined
  #last: Item<T> | undefined
  #size = 0

  get size(): number {
    return this.#size
  }

  /** The oldest value. */
  get first(): T | undefined {
    return this.#first?.value
  }

  /**
   * Appends a value.
   * @returns A handle to pass to {@link remove}.
   */
  add(value: T): ListHandle {
    const item: Item<T> = { value, before: this.#last, after: undefined }
    if (this.#last === undefined) this.#first = item
    else this.#last.after = item
    this.#last = item
    this.#size++
    return item
  }

  /**
   * Removes an entry.
   * @param handle A handle that this list returned.
   * @returns False if the entry was already removed.
   */
  remove(handle: ListHandle): boolean {
    const item = handle as Item<T>
    if (item.value === undefined) return false
    if (item.before === undefined) this.#first = item.after
    else item.before.after = item.after
    if (item.after === undefined) this.#last = item.before
    else item.after.before = item.before
    item.value = undefined
    item.before = undefined
    item.after = undefined
    this.#size--
    return true
  }

  /**
   * Returns a copy of the values in insertion order, so the caller may remove entries while looping
   * over it.
   * @param max The maximum number of values to return, counted from the oldest.
   */
  values(max = Number.POSITIVE_INFINITY): T[] {
    const out: T[] = []
    for (let item = this.#first; item !== undefined && out.length < max; item = item.after)
      out.push(item.value as T)
    return out
  }
}

/** The position of a value in a list. */
export interface ListHandle {
  readonly value: object | undefined
}

interface Item<T> extends ListHandle {
  value: (T & object) | undefined
  before: Item<T> | undefined
  after: Item<T> | undefined
}

/** Where a cache has its keys and values: each entry has a number, its slot. */
import { hashOf, SlotIndex } from './slot-index.ts'
import { NONE } from './slot-lists.ts'
import { SLOTS_MIN } from './slots.ts'

export interface EntryTable<V> {
  readonly size: number
  /** {@link NONE}: there is no such entry. */
  slotOf(key: string): number
  /** For {@link find} and {@link add}. */
  hash(key: string): number
  /** The same as {@link slotOf}, for callers that need the hash anyway. */
  find(key: string, hash: number): number
  /**
   * @param key is not there yet.
   * @returns the lowest slot that is free, or the next one
   */
  add(key: string, hash: number, value: V): number
  replace(slot: number, key: string, value: V): void
  remove(slot: number): void
  keyAt(slot: number): string
  valueAt(slot: number, key: string): V
  hashAt(slot: number): number
  /** Removing meanwhile is fine. */
  slots(): IterableIterator<number>
}

/**
 * On the heap: the fastest, for values of any kind.
 *
 * A map of JavaScript finds a key soonest, since strings keep their hash. But it takes several
 * times as long to put one in, or to find that there is none. So all keys are in an index, and
 * those that were looked for in a map as well.
 */
export class HeapTable<V> implements EntryTable<V> {
  readonly #hashStart: number
  readonly #index = new SlotIndex(SLOTS_MIN)
  readonly #lookedFor = new Map<string, number>()
  readonly #free: number[] = []
  /**
   * Of each slot its key, its value, and whether it was looked for, side by side since they are
   * read together. Undefined: it is free.
   */
  readonly #cells: (string | V | boolean | undefined)[] = []
  #size = 0

  /** @param hashStart see {@link hashOf} */
  constructor(hashStart: number) {
    this.#hashStart = hashStart
  }

  get size(): number {
    return this.#size
  }

  slotOf(key: string): number {
    const known = this.#lookedFor.get(key)
    if (known !== undefined) return known
    const slot = this.find(key, this.hash(key))
    if (slot === NONE) return NONE
    this.#lookedFor.set(key, slot)
    this.#cells[CELLS * slot + LOOKED_FOR] = true
    return slot
  }

  hash(key: string): number {
    return hashOf(key, this.#hashStart)
  }

  find(key: string, hash: number): number {
    const part = this.#index.part(hash)
    for (let place = part.first(hash); ; place = part.next(place)) {
      const slot = part.slotAt(place)
      if (slot === NONE || (part.hashAt(place) === hash && this.#cells[CELLS * slot] === key))
        return slot
    }
  }

  add(key: string, hash: number, value: V): number {
    const slot = this.#free.pop() ?? this.#cells.length / CELLS
    this.#index.add(slot, hash)
    this.#cells[CELLS * slot] = key
    this.#cells[CELLS * slot + VALUE] = value
    this.#cells[CELLS * slot + LOOKED_FOR] = false
    this.#size++
    return slot
  }

  replace(slot: number, _key: string, value: V): void {
    this.#cells[CELLS * slot + VALUE] = value
  }

  remove(slot: number): void {
    this.#index.remove(slot)
    if (this.#cells[CELLS * slot + LOOKED_FOR] === true) this.#lookedFor.delete(this.keyAt(slot))
    this.#cells[CELLS * slot] = undefined
    this.#cells[CELLS * slot + VALUE] = undefined
    this.#free.push(slot)
    this.#size--
  }

  keyAt(slot: number): string {
    return this.#cells[CELLS * slot] as string
  }

  valueAt(slot: number): V {
    return this.#cells[CELLS * slot + VALUE] as V
  }

  hashAt(slot: number): number {
    return this.#index.hashOf(slot)
  }

  *slots(): IterableIterator<number> {
    for (let slot = 0; CELLS * slot < this.#cells.length; slot++)
      if (this.#cells[CELLS * slot] !== undefined) yield slot
  }
}

const VALUE = 1
const LOOKED_FOR = 2
const CELLS = 3

/** Stores the keys and values of a cache. Each entry is identified by a number, its slot. */
import { hashOf, SlotIndex } from './slot-index.ts'
import { NONE } from './slot-lists.ts'
import { SLOTS_MIN } from './slots.ts'

export interface EntryTable<V> {
  readonly size: number
  /** Returns the slot of a key, or {@link NONE} if there is no such entry. */
  slotOf(key: string): number
  /** Returns the hash of a key, to pass to {@link find} and {@link add}. */
  hash(key: string): number
  /** Like {@link slotOf}, for callers that have already computed the hash. */
  find(key: string, hash: number): number
  /**
   * Adds an entry.
   * @param key A key that is not yet in the table.
   * @returns The entry's slot: a previously freed one if there is any, otherwise the next new one.
   */
  add(key: string, hash: number, value: V): number
  replace(slot: number, key: string, value: V): void
  remove(slot: number): void
  keyAt(slot: number): string
  valueAt(slot: number, key: string): V
  hashAt(slot: number): number
  /** Iterates over the occupied slots. Entries may be removed during the iteration. */
  slots(): IterableIterator<number>
}

/**
 * A table on the JavaScript heap. It is the fastest table, and holds values of any type.
 *
 * A `Map` is the fastest way to find an existing key, because strings cache their hash. But it
 * takes several times as long to insert a key or to find that one is missing. So all keys are in a
 * custom index, and those that have been looked up are also in a `Map`.
 */
export class HeapTable<V> implements EntryTable<V> {
  readonly #hashStart: number
  readonly #index = new SlotIndex(SLOTS_MIN)
  readonly #lookedFor = new Map<string, number>()
  readonly #free: number[] = []
  /**
   * Three cells per slot, interleaved because they are read together: the key, the value, and
   * whether the key has been looked up. The key of a free slot is undefined.
   */
  readonly #cells: (string | V | boolean | undefined)[] = []
  #size = 0

  /** @param hashStart The hash seed; see {@link hashOf}. */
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

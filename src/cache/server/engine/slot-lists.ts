/** Doubly linked lists of slots. Each slot is in at most one list. */
import { grown } from './slots.ts'

/** The value that stands for no slot. */
export const NONE = -1

// The offsets of a slot's fields, which are adjacent because they are read together.
const OLDER = 0
const YOUNGER = 1
const LIST = 2
const FIELDS = 3

export class SlotLists {
  #links = new Int32Array(0)
  readonly #oldest: Int32Array
  readonly #youngest: Int32Array

  constructor(lists: number) {
    this.#oldest = new Int32Array(lists).fill(NONE)
    this.#youngest = new Int32Array(lists).fill(NONE)
  }

  grow(capacity: number): void {
    this.#links = grown(this.#links, FIELDS * capacity)
  }

  listOf(slot: number): number {
    return this.#links[FIELDS * slot + LIST] as number
  }

  oldest(list: number): number {
    return this.#oldest[list] as number
  }

  youngest(list: number): number {
    return this.#youngest[list] as number
  }

  /** Adds a slot as the youngest element of a list. */
  add(slot: number, list: number): void {
    const links = this.#links
    const before = this.#youngest[list] as number
    links[FIELDS * slot + OLDER] = before
    links[FIELDS * slot + YOUNGER] = NONE
    links[FIELDS * slot + LIST] = list
    if (before === NONE) this.#oldest[list] = slot
    else links[FIELDS * before + YOUNGER] = slot
    this.#youngest[list] = slot
  }

  remove(slot: number): void {
    const links = this.#links
    const older = links[FIELDS * slot + OLDER] as number
    const younger = links[FIELDS * slot + YOUNGER] as number
    const list = links[FIELDS * slot + LIST] as number
    if (older === NONE) this.#oldest[list] = younger
    else links[FIELDS * older + YOUNGER] = younger
    if (younger === NONE) this.#youngest[list] = older
    else links[FIELDS * younger + OLDER] = older
  }

  /** Iterates over the slots of a list, youngest first. */
  *slots(list: number): IterableIterator<number> {
    for (
      let slot = this.#youngest[list] as number;
      slot !== NONE;
      slot = this.#links[FIELDS * slot + OLDER] as number
    )
      yield slot
  }
}

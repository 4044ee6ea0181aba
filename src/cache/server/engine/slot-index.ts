/**
 * Finds slots by the hash of their key. A lookup reads only keys with the wanted hash, and the
 * index creates no garbage. A JavaScript `Map`, in contrast, inspects other keys during a lookup
 * and copies itself repeatedly as entries are added and removed.
 *
 *     const part = index.part(hash)
 *     for (let place = part.first(hash); ; place = part.next(place)) {
 *       const slot = part.slotAt(place)
 *       if (slot === NONE || (part.hashAt(place) === hash && hasKey(slot))) return slot
 *     }
 */
import { mixed32 } from '../../../core/base/index.ts'
import { NONE } from './slot-lists.ts'
import { grown } from './slots.ts'

/**
 * The index is split into this many parts. Each grows independently, so that no operation has to
 * wait for a million entries to be rehashed.
 */
const PARTS = 64
/** The highest bits of a hash select the part. */
const PART_SHIFT = 26
const PLACES_MIN = 8

export class SlotIndex {
  readonly #parts = Array.from({ length: PARTS }, () => new IndexPart())
  #hashes: Int32Array

  /** @param capacity The number of slots to allocate initially. */
  constructor(capacity: number) {
    this.#hashes = new Int32Array(capacity)
  }

  /** Returns the part of the index that is responsible for a hash. */
  part(hash: number): IndexPart {
    return this.#parts[hash >>> PART_SHIFT] as IndexPart
  }

  hashOf(slot: number): number {
    return this.#hashes[slot] as number
  }

  add(slot: number, hash: number): void {
    if (slot >= this.#hashes.length) this.#hashes = grown(this.#hashes, 2 * slot)
    this.#hashes[slot] = hash
    this.part(hash).add(slot, hash)
  }

  remove(slot: number): void {
    const hash = this.#hashes[slot] as number
    this.part(hash).remove(slot, hash)
  }
}

class IndexPart {
  /**
   * A hash table with linear probing. Each position holds a slot (or {@link NONE}) and its hash. At
   * most half of the positions are occupied.
   */
  #places = emptyPlaces(PLACES_MIN)
  #mask = 2 * PLACES_MIN - 1
  #size = 0

  /** Returns the position where the search for a hash begins. */
  first(hash: number): number {
    return (hash << 1) & this.#mask
  }

  next(place: number): number {
    return (place + 2) & this.#mask
  }

  /** Returns the slot at a position. {@link NONE} means that the search ends here. */
  slotAt(place: number): number {
    return this.#places[place] as number
  }

  hashAt(place: number): number {
    return this.#places[place + 1] as number
  }

  add(slot: number, hash: number): void {
    this.#size++
    if (4 * this.#size > this.#places.length) this.#grow()
    this.#put(slot, hash)
  }

  /**
   * Removes a slot, and shifts the displaced entries after it back to close the gap. See Knuth, The
   * Art of Computer Programming 3, 6.4, algorithm R.
   */
  remove(slot: number, ownHash: number): void {
    const places = this.#places
    const mask = this.#mask
    let gap = (ownHash << 1) & mask
    while (places[gap] !== slot) gap = (gap + 2) & mask
    for (let at = (gap + 2) & mask; places[at] !== NONE; at = (at + 2) & mask) {
      const hash = places[at + 1] as number
      const home = (hash << 1) & mask
      if (((at - home) & mask) < ((at - gap) & mask)) continue
      places[gap] = places[at] as number
      places[gap + 1] = hash
      gap = at
    }
    places[gap] = NONE
    this.#size--
  }

  #put(slot: number, hash: number): void {
    const places = this.#places
    const mask = this.#mask
    let at = (hash << 1) & mask
    while (places[at] !== NONE) at = (at + 2) & mask
    places[at] = slot
    places[at + 1] = hash
  }

  #grow(): void {
    const before = this.#places
    this.#places = emptyPlaces(before.length)
    this.#mask = this.#places.length - 1
    for (let at = 0; at < before.length; at += 2)
      if (before[at] !== NONE) this.#put(before[at] as number, before[at + 1] as number)
  }
}

function emptyPlaces(count: number): Int32Array<ArrayBuffer> {
  return new Int32Array(2 * count).fill(NONE)
}

/**
 * Hashes a key. It runs FNV-1a separately over the even and the odd characters, which is faster
 * than one sequential pass, and then mixes the bits. The result is a signed 32-bit integer and
 * never 0.
 * @param start The seed. Use a random one if others choose the keys, because an attacker who knows
 *   the seed could choose keys that all have the same hash.
 * @param ending A suffix that is hashed as if it were appended to the key.
 */
export function hashOf(key: string, start: number, ending = ''): number {
  let even = start
  let odd = ~start
  let at = 0
  for (; at + 1 < key.length; at += 2) {
    even = Math.imul(even ^ key.charCodeAt(at), FNV_PRIME)
    odd = Math.imul(odd ^ key.charCodeAt(at + 1), FNV_PRIME)
  }
  let next = 0
  if (at < key.length) {
    even = Math.imul(even ^ key.charCodeAt(at), FNV_PRIME)
    if (ending !== '') odd = Math.imul(odd ^ ending.charCodeAt(next++), FNV_PRIME)
  }
  for (; next + 1 < ending.length; next += 2) {
    even = Math.imul(even ^ ending.charCodeAt(next), FNV_PRIME)
    odd = Math.imul(odd ^ ending.charCodeAt(next + 1), FNV_PRIME)
  }
  if (next < ending.length) even = Math.imul(even ^ ending.charCodeAt(next), FNV_PRIME)
  return mixed32(even ^ ((odd << 15) | (odd >>> 17))) | 0 || 1
}

const FNV_PRIME = 0x01000193

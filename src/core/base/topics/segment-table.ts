/**
 * Interns the segments of topic patterns. Each distinct segment has a small integer id for as long
 * as it is in use.
 *
 * This is a custom hash table rather than a Map, so that part of a topic can be looked up without
 * creating a substring. The hash is FNV-1a. Its initial value changes when a probe sequence gets
 * too long, so strings crafted to collide do not slow the table down for long. The table uses open
 * addressing with linear probing and is at most half full. Deletion moves later entries back
 * (Knuth, TAOCP 6.4, algorithm R).
 */

/** Segment ids start at 1. An id of 0 means "no such segment". */
export class SegmentTable {
  /** The initial value for the hash of a segment. See {@link hashStep}. */
  hashStart = 0x811c9dc5 | 0
  #slots = new Int32Array(16)
  #mask = 15
  #size = 0
  #characters = 0
  readonly #texts: string[] = ['']
  readonly #hashes: number[] = [0]
  readonly #refCounts: number[] = [0]
  readonly #free: number[] = []

  /** Returns the id of the segment `text[from .. to)`, or 0 if it is unknown. */
  find(text: string, from: number, to: number): number {
    return this.findHashed(this.#hash(text, from, to), text, from, to)
  }

  /** Like `find`, for a caller that has already computed the hash. */
  findHashed(hash: number, text: string, from: number, to: number): number {
    const slots = this.#slots
    const mask = this.#mask
    for (let slot = home(hash) & mask; ; slot = (slot + 1) & mask) {
      const id = slots[slot] as number
      if (
        id === 0 ||
        (this.#hashes[id] === hash && sameText(this.#texts[id] as string, text, from, to))
      )
        return id
    }
  }

  /**
   * Returns the id of the segment `text[from .. to)`, adding the segment if it is new, and
   * increments its reference count.
   */
  acquire(text: string, from: number, to: number): number {
    const hash = this.#hash(text, from, to)
    const known = this.findHashed(hash, text, from, to)
    if (known !== 0) {
      this.#refCounts[known] = (this.#refCounts[known] as number) + 1
      return known
    }
    const id = this.#free.pop() ?? this.#texts.length
    this.#texts[id] = text.slice(from, to)
    this.#hashes[id] = hash
    this.#refCounts[id] = 1
    this.#size++
    this.#characters += to - from
    if (this.#size * 2 > this.#slots.length) this.#grow()
    else if (this.#insert(id) > PROBE_DISTANCE_MAX) this.#rehash(hash)
    return id
  }

  /**
   * Decrements the reference count of a segment. At zero, the segment is removed and its id can be
   * reused.
   */
  release(id: number): void {
    const left = (this.#refCounts[id] as number) - 1
    this.#refCounts[id] = left
    if (left > 0) return
    const slots = this.#slots
    const mask = this.#mask
    let hole = home(this.#hashes[id] as number) & mask
    while (slots[hole] !== id) hole = (hole + 1) & mask
    for (let slot = (hole + 1) & mask; slots[slot] !== 0; slot = (slot + 1) & mask) {
      const moved = slots[slot] as number
      const from = home(this.#hashes[moved] as number) & mask
      // An entry may move into the hole unless its home slot lies cyclically after the hole. In
      // that case a look-up would no longer find it.
      if (((slot - from) & mask) >= ((slot - hole) & mask)) {
        slots[hole] = moved
        hole = slot
      }
    }
    slots[hole] = 0
    this.#size--
    this.#characters -= (this.#texts[id] as string).length
    this.#texts[id] = ''
    this.#free.push(id)
  }

  /** The number of segments in use. */
  get size(): number {
    return this.#size
  }

  /** The estimated memory use, in bytes. */
  get bytes(): number {
    return this.#slots.byteLength + this.#size * 48 + this.#characters
  }

  #hash(text: string, from: number, to: number): number {
    let hash = this.hashStart
    for (let i = from; i < to; i++) hash = hashStep(hash, text.charCodeAt(i))
    return hash
  }

  /** Inserts a segment and returns its probe distance from its home slot. */
  #insert(id: number): number {
    let slot = home(this.#hashes[id] as number) & this.#mask
    let distance = 0
    for (; this.#slots[slot] !== 0; distance++) slot = (slot + 1) & this.#mask
    this.#slots[slot] = id
    return distance
  }

  #grow(): void {
    this.#slots = new Int32Array(this.#slots.length * 2)
    this.#mask = this.#slots.length - 1
    for (let id = 1; id < this.#texts.length; id++)
      if ((this.#refCounts[id] as number) > 0) this.#insert(id)
  }

  /** Rehashes all segments with a new initial value, which is derived from the colliding hash. */
  #rehash(hash: number): void {
    this.hashStart = Math.imul(this.hashStart ^ hash, 0x9e3779b1) ^ this.#size
    this.#slots.fill(0)
    for (let id = 1; id < this.#texts.length; id++) {
      if ((this.#refCounts[id] as number) === 0) continue
      const text = this.#texts[id] as string
      this.#hashes[id] = this.#hash(text, 0, text.length)
      this.#insert(id)
    }
  }
}

/**
 * The probe distance that triggers a rehash. A half-full table never comes close to it unless the
 * keys were crafted to collide.
 */
const PROBE_DISTANCE_MAX = 128

/** Continues a hash with one more UTF-16 code unit. */
export function hashStep(hash: number, code: number): number {
  return Math.imul(hash ^ code, 0x01000193)
}

function home(hash: number): number {
  return hash ^ (hash >>> 15)
}

function sameText(known: string, text: string, from: number, to: number): boolean {
  const length = to - from
  if (known.length !== length) return false
  for (let i = 0; i < length; i++)
    if (known.charCodeAt(i) !== text.charCodeAt(from + i)) return false
  return true
}

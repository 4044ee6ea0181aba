/**
 * A multiset of texts that keeps only a 32-bit hash of each, outside the heap. It knows for certain
 * that a text is absent. It is a hash table with linear probing, in which 0 marks a free slot.
 */
import { hash64 } from '../../../../../core/base/index.ts'

const SLOTS_MIN = 16

export class HashBag {
  #slots = new Uint32Array(SLOTS_MIN)
  #size = 0

  mayHave(text: string): boolean {
    return this.#size > 0 && this.#slots[this.#probe(hashOf(text))] !== 0
  }

  add(text: string): void {
    if (++this.#size > this.#slots.length * 0.75) this.#resize(this.#slots.length * 2)
    this.#place(hashOf(text))
  }

  /** The text must have been added. */
  delete(text: string): void {
    const slots = this.#slots
    const freed = this.#probe(hashOf(text))
    if (slots[freed] === 0) return
    slots[freed] = 0
    // The hashes behind the gap are placed again, so that a probe still reaches each of them.
    for (let at = this.#next(freed); slots[at] !== 0; at = this.#next(at)) {
      const hash = slots[at] as number
      slots[at] = 0
      this.#place(hash)
    }
    if (--this.#size < slots.length / 8 && slots.length > SLOTS_MIN) this.#resize(slots.length / 2)
  }

  /** Returns the first slot that has the hash or is free. */
  #probe(hash: number, sought = hash): number {
    let at = hash & (this.#slots.length - 1)
    while (this.#slots[at] !== 0 && this.#slots[at] !== sought) at = this.#next(at)
    return at
  }

  #next(at: number): number {
    return (at + 1) & (this.#slots.length - 1)
  }

  #place(hash: number): void {
    this.#slots[this.#probe(hash, 0)] = hash
  }

  #resize(length: number): void {
    const before = this.#slots
    this.#slots = new Uint32Array(length)
    for (const hash of before) if (hash !== 0) this.#place(hash)
  }
}

function hashOf(text: string): number {
  return hash64(text)[1] || 1
}

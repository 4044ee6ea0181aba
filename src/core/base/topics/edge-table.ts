/**
 * A hash table for the edges of a trie. It maps (node, segment) to a child, and all three are
 * integers.
 *
 * The table uses open addressing with linear probing and is at most half full. Deletion moves later
 * entries back (Knuth, TAOCP 6.4, algorithm R), so there are no tombstones.
 */
export class EdgeTable {
  /**
   * Each slot is four integers: node, segment, child, and an unused one that keeps the slot within
   * one cache line. A child of 0 marks a free slot.
   */
  #slots = new Int32Array(8 << 2)
  #mask = 7
  #size = 0

  get bytes(): number {
    return this.#slots.byteLength
  }

  find(node: number, segment: number): number {
    const slots = this.#slots
    for (let i = edgeHash(node, segment) & this.#mask; ; i = (i + 1) & this.#mask) {
      const at = i << 2
      const child = slots[at + 2] as number
      if (child === 0 || (slots[at] === node && slots[at + 1] === segment)) return child
    }
  }

  set(node: number, segment: number, child: number): void {
    if ((this.#size + 1) * 2 > this.#mask + 1) this.#grow()
    this.#size++
    this.#insert(node, segment, child)
  }

  delete(node: number, segment: number): void {
    const slots = this.#slots
    const mask = this.#mask
    let hole = edgeHash(node, segment) & mask
    while (
      slots[hole << 2] !== node ||
      slots[(hole << 2) + 1] !== segment ||
      slots[(hole << 2) + 2] === 0
    )
      hole = (hole + 1) & mask
    for (let i = (hole + 1) & mask; slots[(i << 2) + 2] !== 0; i = (i + 1) & mask) {
      const home = edgeHash(slots[i << 2] as number, slots[(i << 2) + 1] as number) & mask
      // An entry may move into the hole unless its home slot lies cyclically after the hole. In
      // that case a look-up would no longer find it.
      if (((i - home) & mask) >= ((i - hole) & mask)) {
        slots.copyWithin(hole << 2, i << 2, (i << 2) + 4)
        hole = i
      }
    }
    slots.fill(0, hole << 2, (hole << 2) + 4)
    this.#size--
  }

  #insert(node: number, segment: number, child: number): void {
    const slots = this.#slots
    let i = edgeHash(node, segment) & this.#mask
    while (slots[(i << 2) + 2] !== 0) i = (i + 1) & this.#mask
    slots[i << 2] = node
    slots[(i << 2) + 1] = segment
    slots[(i << 2) + 2] = child
  }

  #grow(): void {
    const old = this.#slots
    this.#slots = new Int32Array(old.length * 2)
    this.#mask = this.#mask * 2 + 1
    for (let at = 0; at < old.length; at += 4) {
      if (old[at + 2] !== 0)
        this.#insert(old[at] as number, old[at + 1] as number, old[at + 2] as number)
    }
  }
}

function edgeHash(node: number, segment: number): number {
  const mixed = Math.imul(node, 0x9e3779b1) ^ Math.imul(segment, 0x85ebca6b)
  return mixed ^ (mixed >>> 15)
}

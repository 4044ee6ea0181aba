/**
 * Remembers when removed entries were last used, for about `length` entries. A new record
 * overwrites any other that maps to the same position.
 */
export class DepartedTable {
  readonly #mask: number
  /**
   * The hash, last use and reuse distance at each position, interleaved because they are read
   * together.
   */
  readonly #facts: Int32Array
  readonly #distances: Float32Array

  /** @param length The number of positions. It must be a power of two. */
  constructor(length: number) {
    this.#mask = length - 1
    this.#facts = new Int32Array(FIELDS * length)
    this.#distances = new Float32Array(this.#facts.buffer)
  }

  note(hash: number, lastUse: number, distance: number): void {
    const at = FIELDS * (hash & this.#mask)
    this.#facts[at] = hash
    this.#facts[at + LAST_USE] = lastUse
    this.#distances[at + DISTANCE] = distance
  }

  has(hash: number): boolean {
    return this.#facts[FIELDS * (hash & this.#mask)] === hash
  }

  lastUse(hash: number): number {
    return this.#facts[FIELDS * (hash & this.#mask) + LAST_USE] as number
  }

  distance(hash: number): number {
    return this.#distances[FIELDS * (hash & this.#mask) + DISTANCE] as number
  }
}

const LAST_USE = 1
const DISTANCE = 2
const FIELDS = 3

/**
 * When entries that left were used last, for about as many as asked for. An entry of another one's
 * place replaces it.
 */
export class DepartedTable {
  readonly #mask: number
  /**
   * Of each place a hash, the last use and the distance, side by side since they are read together.
   */
  readonly #facts: Int32Array
  readonly #distances: Float32Array

  /** @param length a power of two */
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

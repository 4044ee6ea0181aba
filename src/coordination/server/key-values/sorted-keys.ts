/**
 * Keeps keys sorted, so that the cost of a page depends on its size and needs no sort of all keys.
 * The keys are stored in chunks, so an insertion shifts only the keys of one chunk.
 */
const CHUNK_MAX = 512

export class SortedKeys {
  /** No chunk is empty, and all keys of a chunk sort before those of the next. */
  readonly #chunks: string[][] = []

  /** @param key A key that is not yet present. */
  add(key: string): void {
    const place = Math.max(0, this.#chunkOf(key))
    const chunk = this.#chunks[place]
    if (chunk === undefined) {
      this.#chunks.push([key])
      return
    }
    const at = firstFrom(chunk, key)
    if (chunk.length < CHUNK_MAX) {
      chunk.splice(at, 0, key)
    } else if (at === chunk.length) {
      // Start a new chunk instead of splitting, so that keys added in order (as from a snapshot)
      // produce full chunks.
      this.#chunks.splice(place + 1, 0, [key])
    } else {
      chunk.splice(at, 0, key)
      this.#chunks.splice(place + 1, 0, chunk.splice(CHUNK_MAX / 2))
    }
  }

  remove(key: string): void {
    const place = this.#chunkOf(key)
    const chunk = this.#chunks[place]
    if (chunk === undefined) return
    const at = firstFrom(chunk, key)
    if (chunk[at] !== key) return
    chunk.splice(at, 1)
    if (chunk.length === 0) this.#chunks.splice(place, 1)
  }

  /** Iterates in order over the keys that are not less than `start`. */
  *from(start: string): Generator<string, void, undefined> {
    let place = Math.max(0, this.#chunkOf(start))
    let at = firstFrom(this.#chunks[place] ?? [], start)
    for (; place < this.#chunks.length; place++) {
      const chunk = this.#chunks[place] as string[]
      for (; at < chunk.length; at++) yield chunk[at] as string
      at = 0
    }
  }

  /**
   * Returns the index of the chunk that contains a key or should contain it, or -1 if the key sorts
   * before all chunks.
   */
  #chunkOf(key: string): number {
    let low = 0
    let high = this.#chunks.length
    while (low < high) {
      const middle = (low + high) >>> 1
      if ((this.#chunks[middle]?.[0] as string) <= key) low = middle + 1
      else high = middle
    }
    return low - 1
  }
}

/** Returns the index of the first key that is not less than `key`. */
function firstFrom(keys: readonly string[], key: string): number {
  let low = 0
  let high = keys.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if ((keys[middle] as string) < key) low = middle + 1
    else high = middle
  }
  return low
}

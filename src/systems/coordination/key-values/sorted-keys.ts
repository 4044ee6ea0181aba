/**
 * Keys in order, so that a page of them costs what it returns and not a sort of all. They are in
 * chunks: a new key moves those of its own chunk only.
 */
const CHUNK_MAX = 512

export class SortedKeys {
  /** None is empty, and each ends before the next one begins. */
  readonly #chunks: string[][] = []

  /** @param key that is not there yet */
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
      // Keys that come in order, as from a snapshot, leave full chunks behind.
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

  /** In order, those from `start` on. */
  *from(start: string): Generator<string, void, undefined> {
    let place = Math.max(0, this.#chunkOf(start))
    let at = firstFrom(this.#chunks[place] ?? [], start)
    for (; place < this.#chunks.length; place++) {
      const chunk = this.#chunks[place] as string[]
      for (; at < chunk.length; at++) yield chunk[at] as string
      at = 0
    }
  }

  /** The chunk where a key is, or belongs; -1: before all others. */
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

/** The place of the first key that is not less than `key`. */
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

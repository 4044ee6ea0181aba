/**
 * Why entries are not here any more, for as many of the latest as there is room for.
 *
 * A full cache loses an entry with each write. What is known of such is a few numbers outside of
 * the heap, found by the hash of the key: objects that live for seconds only would be the most
 * expensive garbage.
 */
import { hash64 } from '../../../base/index.ts'
import type { Departure } from './copies.ts'

/** Reasons without anybody who removed the entry, and the limit that did. */
const LIMITS = [
  ['expired', 'ttl_seconds'],
  ['evicted_by_count', 'the number of entries'],
  ['evicted_by_memory', 'cache_capacity_mb'],
] as const
/** Of {@link LIMITS}, plus 1, in the lowest bits of a hash. */
const REASON_BITS = 3
/** Places for one hash, side by side in a cache line. */
const WAYS = 4
/** Of a place, in parts of 4 and of 8 bytes: the hash in two, and the time. */
const PARTS = 4
const NUMBERS = 2

export class Departures {
  readonly #removed: RemovedEntries
  readonly #mask: number
  readonly #times: Float64Array
  readonly #hashes: Int32Array

  /** @param max that are known at least, nearly always */
  constructor(max: number) {
    this.#removed = new RemovedEntries(max)
    const places = 2 ** Math.ceil(Math.log2(WAYS * max))
    this.#mask = places / WAYS - 1
    this.#times = new Float64Array(NUMBERS * places)
    this.#hashes = new Int32Array(this.#times.buffer)
  }

  note(text: string, reason: Departure['reason'], at: number, by: string): void {
    const limit = LIMITS.findIndex(([name]) => name === reason)
    if (limit < 0) return this.#removed.note(text, { reason, at, by })
    const [high, low] = hash64(text)
    const place = this.#placeOf(high, low)
    this.#hashes[PARTS * place] = high
    this.#hashes[PARTS * place + 1] = (low & ~REASON_BITS) | (limit + 1)
    this.#times[NUMBERS * place + 1] = at
  }

  get(text: string): Departure | undefined {
    const [high, low] = hash64(text)
    const place = this.#placeOf(high, low)
    const known = this.#isAt(place, high, low)
      ? LIMITS[((this.#hashes[PARTS * place + 1] as number) & REASON_BITS) - 1]
      : undefined
    const at = this.#times[NUMBERS * place + 1] as number
    const other = this.#removed.get(text)
    return known !== undefined && at >= (other?.at ?? 0)
      ? { reason: known[0], at, by: known[1] }
      : other
  }

  #isAt(place: number, high: number, low: number): boolean {
    return (
      this.#hashes[PARTS * place] === (high | 0) &&
      ((this.#hashes[PARTS * place + 1] as number) & ~REASON_BITS) === (low & ~REASON_BITS)
    )
  }

  /** The place of a hash, or the one that was written longest ago. */
  #placeOf(high: number, low: number): number {
    const first = WAYS * (high & this.#mask)
    let place = first
    for (let at = first; at < first + WAYS; at++) {
      if (this.#isAt(at, high, low)) return at
      if ((this.#times[NUMBERS * at + 1] as number) < (this.#times[NUMBERS * place + 1] as number))
        place = at
    }
    return place
  }
}

/** Of the keys, on average. */
const CHARACTERS_EACH = 500

/** Those that somebody removed. */
class RemovedEntries {
  readonly #max: number
  /**
   * Takes new ones. When it is full it replaces the elder one, so that forgetting costs nothing.
   */
  #younger = new Map<string, Departure>()
  #elder = new Map<string, Departure>()
  #characters = 0

  constructor(max: number) {
    this.#max = max
  }

  note(text: string, departure: Departure): void {
    if (
      this.#younger.size >= this.#max / 2 ||
      this.#characters >= (this.#max / 2) * CHARACTERS_EACH
    ) {
      this.#elder = this.#younger
      this.#younger = new Map()
      this.#characters = 0
    }
    this.#younger.set(text, departure)
    this.#characters += text.length
  }

  get(text: string): Departure | undefined {
    return this.#younger.get(text) ?? this.#elder.get(text)
  }
}

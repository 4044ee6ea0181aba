/**
 * Records why entries left the cache, for as many recent removals as fit.
 *
 * A full cache evicts an entry on every write. Each eviction is therefore recorded as a few numbers
 * outside the heap, indexed by the hash of the key. Objects that live for only a few seconds would
 * be the most expensive kind of garbage to collect.
 */
import { hash64 } from '../../../core/base/index.ts'
import type { Departure } from './copies.ts'

/** The reasons for automatic removals, each with the limit that causes it. */
const LIMITS = [
  ['expired', 'ttl_seconds'],
  ['evicted_by_count', 'the number of entries'],
  ['evicted_by_memory', 'cache_capacity_mb'],
] as const
/**
 * The mask for the lowest bits of a stored hash, which hold the index into {@link LIMITS} plus 1.
 */
const REASON_BITS = 3
/**
 * The number of slots in which one hash may be stored. They are adjacent and fill one cache line.
 */
const WAYS = 4
/**
 * The size of a slot in 4-byte units (`PARTS`) and in 8-byte units (`NUMBERS`). A slot holds the
 * two halves of the hash, and the time.
 */
const PARTS = 4
const NUMBERS = 2

export class Departures {
  readonly #removed: RemovedEntries
  readonly #mask: number
  readonly #times: Float64Array
  readonly #hashes: Int32Array

  /** @param max The minimum number of recent removals that are remembered in nearly all cases. */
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
    const place = this.#slotOf(high, low)
    this.#hashes[PARTS * place] = high
    this.#hashes[PARTS * place + 1] = (low & ~REASON_BITS) | (limit + 1)
    this.#times[NUMBERS * place + 1] = at
  }

  get(text: string): Departure | undefined {
    const [high, low] = hash64(text)
    const place = this.#slotOf(high, low)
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

  /** Returns the slot that holds a hash or, if none does, the oldest of its candidate slots. */
  #slotOf(high: number, low: number): number {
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

/** The average number of characters allowed per remembered key. */
const CHARACTERS_EACH = 500

/** Records entries that were explicitly deleted or invalidated. */
class RemovedEntries {
  readonly #max: number
  /**
   * The generation that receives new records. When it is full it replaces the older generation, so
   * dropping old records costs nothing.
   */
  #younger = new Map<string, Departure>()
  #older = new Map<string, Departure>()
  #characters = 0

  constructor(max: number) {
    this.#max = max
  }

  note(text: string, departure: Departure): void {
    if (
      this.#younger.size >= this.#max / 2 ||
      this.#characters >= (this.#max / 2) * CHARACTERS_EACH
    ) {
      this.#older = this.#younger
      this.#younger = new Map()
      this.#characters = 0
    }
    this.#younger.set(text, departure)
    this.#characters += text.length
  }

  get(text: string): Departure | undefined {
    return this.#younger.get(text) ?? this.#older.get(text)
  }
}

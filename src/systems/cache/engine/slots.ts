/**
 * Entries of a cache are numbered, and what is known of them is in flat arrays by that number
 * ("slot"): an entry costs a few dozen bytes besides its key and value, and nothing of it has to be
 * traced by the garbage collector.
 *
 * Whoever knows how many there may be makes the arrays as long at once. The system gives them
 * memory only where they are written to, while copying them when a million entries are there would
 * hold up all else for a while.
 */

/** There is room for as many from the beginning. */
export const SLOTS_MIN = 64

/** What the order of eviction may depend on. */
export interface SlotFacts {
  /** Of the key. */
  hashOf(slot: number): number
  readonly sizes: Float64Array
  /** What it took to compute the value, ms. */
  readonly costs: Float32Array
}

/** In which order entries leave. */
export interface EvictionOrder {
  /** A new entry; or one written again that had to make room for itself, after {@link remove}. */
  add(slot: number): void
  /** It was read, or written again: then its facts may have changed. */
  use(slot: number, isWritten: boolean): void
  remove(slot: number): void
  /** The entry to evict next; there is one. */
  first(): number
  /** Makes room for slots below `capacity`. */
  grow(capacity: number, facts: SlotFacts): void
}

/** The same array with room for more. */
export function grown<
  T extends Float64Array | Float32Array | Int32Array | Uint32Array | Uint16Array | Uint8Array,
>(array: T, capacity: number): T {
  const larger = new (array.constructor as new (length: number) => T)(capacity)
  larger.set(array)
  return larger
}

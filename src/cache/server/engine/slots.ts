/**
 * Each entry of a cache has a number, its slot, which indexes flat arrays of data about the
 * entries. An entry thus costs a few dozen bytes besides its key and value, and the garbage
 * collector does not have to trace any of that data.
 *
 * Code that knows the maximum number of entries allocates the arrays at full length from the start.
 * The operating system commits memory only for the pages that are written, whereas copying the
 * arrays when they hold a million entries would block all other work for a while.
 */

/** The initial capacity, in slots. */
export const SLOTS_MIN = 64

/** The data about entries that an eviction order may use. */
export interface SlotFacts {
  /** Returns the hash of the slot's key. */
  hashOf(slot: number): number
  readonly sizes: Float64Array
  /** How long it took to compute each value, in milliseconds. */
  readonly costs: Float32Array
}

/** Decides the order in which entries are evicted. */
export interface EvictionOrder {
  /**
   * Adds a new entry. It is also called, after {@link remove}, for an overwritten entry whose new
   * value needed more room.
   */
  add(slot: number): void
  /**
   * Records that an entry was read or overwritten. After a write, its size and cost may have
   * changed.
   */
  use(slot: number, isWritten: boolean): void
  remove(slot: number): void
  /** Returns the entry to evict next. The order must not be empty. */
  first(): number
  /** Makes room for slots below `capacity`. */
  grow(capacity: number, facts: SlotFacts): void
}

/** Returns a copy of a typed array with a larger capacity. */
export function grown<
  T extends Float64Array | Float32Array | Int32Array | Uint32Array | Uint16Array | Uint8Array,
>(array: T, capacity: number): T {
  const larger = new (array.constructor as new (length: number) => T)(capacity)
  larger.set(array)
  return larger
}

/**
 * Vector clocks (Fidge 1988, Mattern 1989) determine the causal order of two states.
 *
 * A clock is an immutable plain object that maps node ids to counters, exactly as on the wire. An
 * absent node counts as 0, but an explicit zero is not quite the same as an absent entry. This
 * gives two odd results, which are kept because all nodes of a cluster must agree: `{}` is *before*
 * `{a: 0}`, and `{a: 0, b: 1}` is *concurrent* with `{b: 1}`. No function here adds a zero entry
 * that was not in its input.
 */

export type VectorClock = Readonly<Record<string, number>>

export type CausalOrder = 'equal' | 'before' | 'after' | 'concurrent'

/**
 * Thrown when a vector clock is given an invalid node id or counter, or is asked for a node id that
 * it lacks.
 */
export class InvalidVectorClockError extends Error {
  readonly code = 'invalid_vector_clock'
  override readonly name = 'InvalidVectorClockError'
}

export const emptyClock: VectorClock = Object.freeze({})

/**
 * Creates a clock from `[node id, counter]` pairs or a plain object.
 * @throws {InvalidVectorClockError} If an id is empty or repeated, or a counter is not a
 *   non-negative integer.
 */
export function vectorClock(
  entries: Iterable<readonly [string, number]> | Readonly<Record<string, number>>,
): VectorClock {
  if (!(Symbol.iterator in entries)) {
    for (const id in entries) checkEntry(id, entries[id] as number)
    return { ...entries }
  }
  const pairs = [...entries]
  for (const [id, timestamp] of pairs) checkEntry(id, timestamp)
  if (new Set(pairs.map(([id]) => id)).size < pairs.length)
    throw new InvalidVectorClockError('Duplicate node IDs in vector clock')
  return Object.fromEntries(pairs)
}

function checkEntry(id: string, timestamp: number): void {
  if (id === '') throw new InvalidVectorClockError('Node ID cannot be empty')
  if (timestamp < 0)
    throw new InvalidVectorClockError(`Timestamp must be non-negative, got ${timestamp}`)
  if (!Number.isInteger(timestamp))
    throw new InvalidVectorClockError(`Timestamp must be an integer, got ${timestamp}`)
}

/**
 * Returns the causal order of `a` relative to `b`. `before` means that `b` has seen all events of
 * `a` and at least one more.
 */
export function compareClocks(a: VectorClock, b: VectorClock): CausalOrder {
  if (sameEntries(a, b)) return 'equal'
  if (happensBefore(a, b)) return 'before'
  if (happensBefore(b, a)) return 'after'
  return 'concurrent'
}

/**
 * Returns whether every counter of `a` is at most that of `b`, and at least one is smaller. The
 * empty clock is before every other clock, even one that contains only zeros.
 */
export function happensBefore(a: VectorClock, b: VectorClock): boolean {
  if (isEmpty(b)) return false
  if (isEmpty(a)) return true
  let smaller = false
  for (const id in a) {
    const mine = a[id] as number
    const theirs = getTimestamp(b, id)
    if (mine > theirs) return false
    if (mine < theirs) smaller = true
  }
  if (smaller) return true
  for (const id in b) {
    if ((b[id] as number) > 0 && !Object.hasOwn(a, id)) return true
  }
  return false
}

/**
 * Returns a clock with the greater counter for each node. It keeps all entries of both clocks,
 * including zeros. Returns `a` itself if `b` adds nothing to it.
 */
export function mergeClocks(a: VectorClock, b: VectorClock): VectorClock {
  let merged: Record<string, number> | undefined
  for (const id in b) {
    const theirs = b[id] as number
    if (Object.hasOwn(a, id) && (a[id] as number) >= theirs) continue
    merged ??= { ...a }
    define(merged, id, theirs)
  }
  return merged ?? a
}

/**
 * Returns a copy of `clock` with the counter of node `id` incremented. Throws
 * {@link InvalidVectorClockError} for an empty id.
 */
export function incrementClock(clock: VectorClock, id: string): VectorClock {
  if (id === '') throw new InvalidVectorClockError('Node ID cannot be empty')
  return { ...clock, [id]: getTimestamp(clock, id) + 1 }
}

/** Returns the counter of `id`, or 0 if the clock has no entry for it. */
export function getTimestamp(clock: VectorClock, id: string): number {
  return Object.hasOwn(clock, id) ? (clock[id] as number) : 0
}

/**
 * Returns the counter of `id`. Throws {@link InvalidVectorClockError} if the clock has no entry for
 * it.
 */
export function requireTimestamp(clock: VectorClock, id: string): number {
  if (!Object.hasOwn(clock, id))
    throw new InvalidVectorClockError(`Node ID '${id}' not found in vector clock`)
  return clock[id] as number
}

/** Returns the largest counter, or 0 for the empty clock. */
export function maxTimestamp(clock: VectorClock): number {
  let max = 0
  for (const id in clock) max = Math.max(max, clock[id] as number)
  return max
}

/** The sum of all counters. */
export function totalEvents(clock: VectorClock): number {
  let sum = 0
  for (const id in clock) sum += clock[id] as number
  return sum
}

/** Returns the entries sorted by node id, which is the order used to hash and display a clock. */
export function sortedClockEntries(clock: VectorClock): [string, number][] {
  return Object.entries(clock).sort(([a], [b]) => (a < b ? -1 : 1))
}

function isEmpty(clock: VectorClock): boolean {
  for (const _ in clock) return false
  return true
}

function sameEntries(a: VectorClock, b: VectorClock): boolean {
  let unseen = 0
  for (const id in a) {
    if (!Object.hasOwn(b, id) || a[id] !== b[id]) return false
    unseen++
  }
  for (const _ in b) unseen--
  return unseen === 0
}

/**
 * Sets a counter, even for the id `__proto__`. Node ids come from the network, and a plain
 * assignment to that key would be lost.
 */
function define(target: Record<string, number>, id: string, value: number): void {
  if (id === '__proto__')
    Object.defineProperty(target, id, {
      value,
      enumerable: true,
      configurable: true,
      writable: true,
    })
  else target[id] = value
}

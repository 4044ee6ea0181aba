/**
 * Keeps a list sorted from one query to the next. Sorting 100,000 entries for every page of a
 * listing would block the node for most of a second. Checking that nothing has changed takes less
 * than a millisecond, and merging in new entries takes about ten.
 */
export type KeptOrder<T> = (current: readonly T[]) => readonly T[]

/**
 * Creates a sorter that remembers the list from the previous call.
 * @param compare Must always give the same result for the same two items.
 */
export function keepInOrder<T>(compare: (a: T, b: T) => number): KeptOrder<T> {
  let last: readonly T[] = []
  let sorted: readonly T[] = []
  return (current) => {
    if (isSame(current, last)) return sorted
    last = current
    const added = new Set(current)
    const stayed = sorted.filter((item) => added.delete(item))
    // The final sort is cheap, because the algorithm takes advantage of runs that are already
    // sorted.
    sorted = added.size === 0 ? stayed : [...stayed, ...[...added].sort(compare)].sort(compare)
    return sorted
  }
}

function isSame(a: readonly unknown[], b: readonly unknown[]): boolean {
  return a.length === b.length && a.every((item, at) => item === b[at])
}

/**
 * A binary heap stored in an array. The element that sorts first is at index 0.
 *
 * Each call takes the comparison function as a parameter, and all calls on one array must pass the
 * same function. The order of removal is reproducible only if no two elements compare as equal.
 */

export type Before<T> = (a: T, b: T) => boolean

export function heapPush<T>(heap: T[], item: T, before: Before<T>): void {
  let i = heap.length
  heap.push(item)
  while (i > 0) {
    const up = (i - 1) >> 1
    const parent = heap[up] as T
    if (!before(item, parent)) break
    heap[i] = parent
    i = up
  }
  heap[i] = item
}

/** Removes and returns the first element, or returns undefined if the heap is empty. */
export function heapPop<T>(heap: T[], before: Before<T>): T | undefined {
  const first = heap[0]
  const last = heap.pop()
  const { length } = heap
  if (last === undefined || length === 0) return first
  let i = 0
  for (;;) {
    let down = 2 * i + 1
    if (down >= length) break
    if (down + 1 < length && before(heap[down + 1] as T, heap[down] as T)) down++
    const child = heap[down] as T
    if (!before(child, last)) break
    heap[i] = child
    i = down
  }
  heap[i] = last
  return first
}

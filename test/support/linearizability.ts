/**
 * Checks recorded histories of registers for linearizability. A history passes if there is an order
 * of all operations, each placed between its start and its end, in which every read returns the
 * most recent write (Wing and Gong, 1993, with the memoization of Lowe, 2017).
 *
 * A read that found nothing is valid at any position, because a cache may lose a value. It must
 * never return an older one.
 */
export interface RecordedOperation {
  readonly key: string
  readonly kind: 'write' | 'read'
  /** The value written or read. It is null for a deletion, and for a read that found nothing. */
  readonly value: string | null
  readonly startMs: number
  /**
   * The end time. It is Infinity if no reply arrived, in which case a write may have taken effect
   * at any later time, or never.
   */
  readonly endMs: number
}

/** Returns the keys whose history is not linearizable. */
export function keysOutOfOrder(history: readonly RecordedOperation[]): string[] {
  const byKey = Map.groupBy(history, ({ key }) => key)
  return [...byKey].filter(([, operations]) => !hasOrder(operations)).map(([key]) => key)
}

function hasOrder(all: readonly RecordedOperation[]): boolean {
  const operations = all
    .filter(
      ({ endMs, kind, value }) =>
        kind === 'write' || (value !== null && endMs !== Number.POSITIVE_INFINITY),
    )
    .sort((a, b) => a.startMs - b.startMs)
  const tried = new Set<string>()
  // Each search state holds the set of operations already ordered, and the most recent value.
  const open: { readonly done: bigint; readonly value: string | null }[] = [
    { done: 0n, value: null },
  ]
  const needed = operations.reduce(
    (mask, { endMs }, i) => (endMs === Number.POSITIVE_INFINITY ? mask : mask | (1n << BigInt(i))),
    0n,
  )
  for (let state = open.pop(); state !== undefined; state = open.pop()) {
    const { done, value } = state
    if ((done & needed) === needed) return true
    const left = operations
      .map((operation, i) => ({ operation, bit: 1n << BigInt(i) }))
      .filter(({ bit }) => (done & bit) === 0n)
    // An operation cannot come next if another remaining operation ended before it began.
    const firstEndMs = Math.min(...left.map(({ operation }) => operation.endMs))
    for (const { bit, operation } of left) {
      if (operation.startMs > firstEndMs) break
      if (operation.kind === 'read' && operation.value !== value) continue
      const next = { done: done | bit, value: operation.kind === 'write' ? operation.value : value }
      const name = `${next.done} ${next.value}`
      if (tried.has(name)) continue
      tried.add(name)
      open.push(next)
    }
  }
  return false
}

/**
 * Judges recorded histories of registers: is there an order of all operations, each between its
 * beginning and its end, in which every read returns what was written last? (Wing and Gong, 1993,
 * with the memory of Lowe, 2017.)
 *
 * A read that found nothing may stand anywhere: a cache may lose a value, but must not return an
 * older one.
 */
export interface RecordedOperation {
  readonly key: string
  readonly kind: 'write' | 'read'
  /** Null: deleted, or nothing found. */
  readonly value: string | null
  readonly startMs: number
  /** Infinity: no answer came, so a write may have happened at any time since, or never. */
  readonly endMs: number
}

/** The keys whose history has no such order. */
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
  // Each state: what has happened, and the last value.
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
    // Nothing may come after an operation that had ended before it began.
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

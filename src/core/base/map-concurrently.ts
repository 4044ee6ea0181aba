/**
 * Calls `work` for each item, with at most `max` calls running at once. The results are in the
 * order of the items. Rejects with the first failure, although the other workers keep running.
 */
export async function mapConcurrently<T, R>(
  items: readonly T[],
  max: number,
  work: (item: T) => Promise<R>,
): Promise<R[]> {
  const results: R[] = []
  const waiting = items.entries()
  const workers = Array.from({ length: Math.min(max, items.length) }, async () => {
    // The workers share the iterator, so each item is processed once.
    for (const [index, item] of waiting) results[index] = await work(item)
  })
  await Promise.all(workers)
  return results
}

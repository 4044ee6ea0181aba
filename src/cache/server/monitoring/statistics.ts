/** Returns a cache's statistics in the format that clients receive. */
import { ATOMIC_OPERATIONS } from '../advanced/atomic.ts'
import { CONSTRAINTS } from '../advanced/constraints.ts'
import { NAMESPACE_OPERATIONS } from '../advanced/namespaces.ts'
import { STRUCTURES } from '../advanced/structure-kinds.ts'
import type { Copies } from '../copies/copies.ts'
import type { Levels } from '../levels.ts'

export function cacheStatistics(
  { counts }: Levels,
  copies: Copies,
): Readonly<Record<string, unknown>> {
  const { bytes, bytesMax, entries, evictions, hits, misses, storedEntries } = copies.statistics()
  return {
    // Counters that are still zero are omitted.
    operation_stats: Object.fromEntries(Object.entries(counts).filter(([, count]) => count > 0)),
    l1_statistics: {
      hits,
      misses,
      evictions,
      memory_bytes: bytes,
      memory_bytes_max: bytesMax,
      entry_count: entries,
      hit_rate: hits + misses === 0 ? 0 : hits / (hits + misses),
    },
    l2_statistics: { entry_count: storedEntries, enabled: storedEntries > 0 },
    supported_operations: {
      atomic: ATOMIC_OPERATIONS,
      data_structures: [...STRUCTURES.keys()],
      namespace: NAMESPACE_OPERATIONS,
      constraints: CONSTRAINTS,
    },
  }
}

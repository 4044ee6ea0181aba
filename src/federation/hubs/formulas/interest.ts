/**
 * Aggregates the subscriptions of a hub's clusters, and finds the clusters that subscribe to a
 * topic.
 */
import { matchesTopicGlob } from '../../../core/base/index.ts'
import { compareCodePoints } from '../../../core/wire/index.ts'

/** Topic patterns by cluster, or by child hub. */
export type PatternsOf = ReadonlyMap<string, readonly string[]>

export interface AggregatedInterest {
  /** Number of clusters for each pattern. */
  readonly counts: ReadonlyMap<string, number>
  readonly total: number
  /** The patterns that more than one cluster subscribes to, with the most frequent first. */
  readonly popular: readonly string[]
  /** The number of distinct patterns divided by the total number of patterns. */
  readonly compressionRatio: number
}

export function aggregateInterest(patternsOf: PatternsOf): AggregatedInterest {
  const counts = new Map<string, number>()
  let total = 0
  for (const patterns of patternsOf.values()) {
    for (const pattern of new Set(patterns)) {
      counts.set(pattern, (counts.get(pattern) ?? 0) + 1)
      total++
    }
  }
  const popular = [...counts]
    .filter(([, count]) => count > 1)
    .sort(([a, x], [b, y]) => y - x || compareCodePoints(a, b))
  return {
    counts,
    total,
    popular: popular.map(([pattern]) => pattern),
    compressionRatio: counts.size / Math.max(1, total),
  }
}

/**
 * Returns the ids of the clusters or child hubs that have a pattern matching the topic. For
 * example, `orders.*` matches `orders.new`.
 */
export function interestedIn(topic: string, patternsOf: PatternsOf): readonly string[] {
  return [...patternsOf]
    .filter(([, patterns]) =>
      patterns.some((pattern) => matchesTopicGlob(`.${pattern}`, `.${topic}`)),
    )
    .map(([id]) => id)
}

/** Finds the shortest path over known links, for clusters none of whose nodes can be queried. */
import type { ClusterEdge } from '../../../core/wire/index.ts'

/** Returns the shortest path between two clusters, or null if none is known. */
export function wayAlong(edges: readonly ClusterEdge[], from: string, to: string): string[] | null {
  const paths = new Map([[from, [from]]])
  for (const [cluster, path] of paths) {
    if (cluster === to) return path
    for (const { source_cluster: a, status, target_cluster: b } of edges) {
      if (status === 'down' || (a !== cluster && b !== cluster)) continue
      const next = a === cluster ? b : a
      if (!paths.has(next)) paths.set(next, [...path, next])
    }
  }
  return null
}

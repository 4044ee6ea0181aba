/** Gives each cluster of the health paths the verdict of the problems that concern it. */
import { verdictOf, withVerdict } from '../../../core/telemetry/index.ts'
import type { ClusterHealth, Problem } from '../../../core/wire/index.ts'

export interface ClusterLookup {
  readonly ownCluster: string
  clusterOf(nodeId: string): string | undefined
}

/**
 * The measured health of another cluster says whether this node can reach it, which need not be a
 * problem of the fabric. Problems can therefore only make that status worse.
 */
export function withClusterVerdicts(
  measured: Readonly<Record<string, ClusterHealth>>,
  problems: readonly Problem[],
  lookup: ClusterLookup,
): Record<string, ClusterHealth> {
  const placed = problems.map((problem) => ({ problem, clusters: clustersOf(problem, lookup) }))
  return Object.fromEntries(
    Object.entries(measured).map(([id, health]) => {
      const verdict = verdictOf(
        placed.filter(({ clusters }) => clusters.has(id)).map(({ problem }) => problem),
      )
      const isWorse =
        verdict !== 'healthy' && (health.status === 'healthy' || health.status === 'degraded')
      return [id, id === lookup.ownCluster || isWorse ? withVerdict(health, verdict) : health]
    }),
  )
}

/** A problem that names no place, such as a slow function, concerns every node that lists it. */
export function clustersOf(
  { nodes, subjects }: Pick<Problem, 'nodes' | 'subjects'>,
  lookup: ClusterLookup,
): ReadonlySet<string> {
  const named = (wanted: string) =>
    subjects.filter(({ kind }) => kind === wanted).map(({ id }) => id)
  const clusters = [
    ...named('cluster'),
    ...[...nodes, ...named('node')].flatMap((id) => lookup.clusterOf(id) ?? []),
  ]
  return new Set(clusters.length === 0 ? [lookup.ownCluster] : clusters)
}

/**
 * Applies the doctor's rules to this node's own facts every few seconds.
 *
 * Each run plans routes for the clusters that are new, have no route or had none last time, and for
 * a rotating subset of the others.
 */

import { examine, type Finding, type KnownFabric } from '../../../core/telemetry/index.ts'
import { findingsOf } from '../../../observe/diagnosis/index.ts'
import type { RunningFabric } from '../../host/index.ts'
import type { FactsWanted, NodeFacts } from '../facts/node-facts.ts'
import { ShortLeases } from '../facts/short-leases.ts'
import type { BrokenRoutes } from '../routes/broken-routes.ts'

export type SelfExamination = () => readonly Finding[]

/** Routes to healthy clusters are checked once in this many runs. */
const TURNS = 10
/**
 * How long a link between two clusters is remembered. This matches how long the nodes of a lost
 * cluster are remembered.
 */
const BORDER_SECONDS = 3_600
const BORDERS_MAX = 10_000

export function createSelfExamination(
  running: RunningFabric,
  facts: (wanted: FactsWanted) => NodeFacts,
  brokenRoutes: BrokenRoutes,
): SelfExamination {
  const { catalog } = running.fabric
  const { declarations, env } = running.host
  const shortLeases = new ShortLeases(running)
  /** The clusters that were reachable in the previous run. */
  let reached: ReadonlySet<string> = new Set()
  let turn = 0
  /** The links between clusters, each with the time at which a route last used it. */
  const borders = new Map<
    string,
    { readonly ends: readonly [string, string]; readonly at: number }
  >()

  const known: KnownFabric = {
    offers: (name) =>
      catalog.functionsNamed(name).map(({ cluster_id, identity, resources }) => ({
        cluster_id,
        function_id: identity.function_id,
        version: identity.version,
        resources,
      })),
    get borders() {
      return [...borders.values()].map(({ ends }) => ends)
    },
  }

  function remember(paths: Iterable<readonly string[]>): void {
    const now = env.clock.wall()
    for (const path of paths) {
      for (const [index, cluster] of path.entries()) {
        const next = path[index + 1]
        if (next === undefined) break
        const key = JSON.stringify([cluster, next].sort())
        borders.delete(key)
        borders.set(key, { ends: [cluster, next], at: now })
      }
    }
    for (const [key, { at }] of borders) {
      if (now - at <= BORDER_SECONDS && borders.size <= BORDERS_MAX) break
      borders.delete(key)
    }
  }

  return () => {
    brokenRoutes.look()
    shortLeases.look()
    let index = 0
    turn = (turn + 1) % TURNS
    const own = facts({
      peers: 'notable',
      acknowledged: true,
      plans: (cluster, routes) => index++ % TURNS === turn || routes === 0 || !reached.has(cluster),
    })
    const { destinations } = own.routes
    remember(
      destinations
        .filter(({ plan_reason }) => plan_reason === 'ok')
        .map(({ planned_path }) => planned_path),
    )
    reached = new Set(
      destinations
        .filter(({ plan_reason }) => plan_reason === 'ok')
        .map(({ cluster_id }) => cluster_id),
    )
    return findingsOf(examine([own], [], { known }), declarations.doctors)
  }
}

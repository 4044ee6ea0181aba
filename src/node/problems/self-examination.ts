/**
 * What is wrong by the facts of this node alone: the rules of the doctor, applied every few
 * seconds.
 *
 * A route is planned anew for clusters that have none or had none the last time, and for some of
 * the others in turn.
 */

import { examine, type KnownFabric, type Suspicion, suspicionsOf } from '../../telemetry/index.ts'
import type { FactsWanted, NodeFacts } from '../diagnosis/node-facts.ts'
import type { RunningFabric } from '../wiring/running-fabric.ts'

export type SelfExamination = () => readonly Suspicion[]

/** Clusters that are well are planned for in this many turns. */
const TURNS = 10
/**
 * How long it is remembered that two clusters had a link, s: as long as the nodes of a lost one
 * are.
 */
const BORDER_SECONDS = 3_600
const BORDERS_MAX = 10_000

export function createSelfExamination(
  { fabric: { catalog }, host }: RunningFabric,
  facts: (wanted: FactsWanted) => NodeFacts,
): SelfExamination {
  const { declarations, env } = host
  /** Clusters that no message would have reached the last time. */
  let unreached: ReadonlySet<string> = new Set()
  let turn = 0
  /** When a route last led over the link. */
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
    let index = 0
    turn = (turn + 1) % TURNS
    const own = facts({
      peers: 'notable',
      plans: (cluster, routes) =>
        index++ % TURNS === turn || routes === 0 || unreached.has(cluster),
    })
    const { destinations } = own.routes
    remember(
      destinations
        .filter(({ plan_reason }) => plan_reason === 'ok')
        .map(({ planned_path }) => planned_path),
    )
    unreached = new Set(
      destinations
        .filter(({ plan_reason }) => plan_reason !== 'ok')
        .map(({ cluster_id }) => cluster_id),
    )
    return suspicionsOf(examine([own], [], { known }), declarations.doctors)
  }
}

/** Lists the unfinished work of a wait-for graph for operators. */
import { jobOfWaitId, oldestFirst } from '../../../core/telemetry/index.ts'
import type { OpenWorkRow } from '../../../core/wire/index.ts'
import { activitiesText, countOf } from './activity-wording.ts'
import type { PlacedActivity, WaitGraph } from './wait-graph.ts'

/** Returns the ids that the sources must look up, so that the rows can name their holders. */
export function wantedForRows(graph: WaitGraph): string[] {
  const waits = groupsOf(graph).flatMap(([oldest]) => (oldest && graph.waitsOf(oldest)[0]) ?? [])
  return graph.unknownBehind(waits.flatMap(({ on }) => on ?? []))
}

/** Returns the oldest first. Operations with the same name, node and wait share a row. */
export function openRowsOf(graph: WaitGraph): OpenWorkRow[] {
  return groupsOf(graph).map((alike) => {
    const oldest = alike[0] as PlacedActivity
    const { has_ended = false, job = null, kind, ms, name, node } = oldest
    const [wait] = graph.waitsOf(oldest)
    const holders = wait?.on === undefined ? [] : graph.holdersOf(wait.on)
    return {
      ...{ node, kind, name, job, has_ended, ms: Math.round(ms) },
      count: countOf(alike),
      text: activitiesText(alike),
      waits_for: wait?.text ?? null,
      waited_ms: wait === undefined ? null : Math.round(wait.ms),
      held_by: activitiesText([...new Set(holders.map(({ activity }) => activity))]) || null,
    }
  })
}

function groupsOf(graph: WaitGraph): PlacedActivity[][] {
  // A stored job that was looked up is also a member of its queue's groups, and a lease is no work.
  const all = graph.activities().filter(({ id = '', kind }) => !jobOfWaitId(id) && kind !== 'lock')
  const groups = Map.groupBy(all.sort(oldestFirst), (one) =>
    JSON.stringify([one.node, one.kind, one.name, one.has_ended, graph.waitsOf(one)[0]?.text]),
  )
  return [...groups.values()]
}

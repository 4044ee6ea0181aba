/** Whether a problem belongs to planned work, by the silences that run. */
import type { Problem, Silence, Subject } from '../../wire/index.ts'

/** A problem, or what is known of an alert. */
export type SilencedThing = Pick<Problem, 'code' | 'nodes' | 'subjects'>

/**
 * A problem of several nodes is silenced while each of them is. One that makes no node unhealthy is
 * silenced with any node or cluster that it names.
 * @param clusterOf a node; undefined: not known
 */
export function silenceOf(
  { code, nodes, subjects }: SilencedThing,
  running: readonly Silence[],
  clusterOf: (nodeId: string) => string | undefined,
): Silence | undefined {
  if (running.length === 0) return undefined
  const on = (subject: Silence['subject'], id: string | undefined): Silence | undefined =>
    running.find((one) => one.subject === subject && one.id === id)
  const ofNode = (id: string): Silence | undefined => on('node', id) ?? on('cluster', clusterOf(id))
  const ofKind = on('kind', code)
  if (ofKind !== undefined) return ofKind
  if (nodes.length === 0) {
    const named = subjects.map((one) =>
      one.kind === 'node' ? ofNode(one.id) : on('cluster', clusterIn(one)),
    )
    return byEnd(named).at(-1)
  }
  const each = byEnd(nodes.map(ofNode))
  return each.length === nodes.length ? each[0] : undefined
}

/** The id of a queue is `CLUSTER/NAME`. */
function clusterIn({ id, kind }: Subject): string | undefined {
  if (kind === 'cluster') return id
  return kind === 'queue' ? id.slice(0, id.indexOf('/')) : undefined
}

function byEnd(silences: readonly (Silence | undefined)[]): readonly Silence[] {
  return silences.filter((one) => one !== undefined).sort((a, b) => a.until - b.until)
}

/** Finds out whether the processes of a release keep crashing or hang. */
import type { NodeRow, Problem, ReleaseCheck } from '../../../core/wire/index.ts'
import { KEEPS_CRASHING } from '../rules/restarts.ts'
import type { Rollout } from './rollout.ts'

const STARTS_MAX = 200

/** Returns the problems that the doctor's rules have found with the release's nodes. */
export function problemsOfNodes(
  { firstAt, release }: Rollout,
  nodes: readonly NodeRow[],
  problems: readonly Problem[],
): Problem[] {
  const ids = new Set(nodes.filter((node) => node.release === release).map((one) => one.node_id))
  // A crash loop at changing addresses has the node's name as its subject.
  const isOfRelease = ({ code, subject = '', subjects }: Problem): boolean =>
    ids.has(subject) || (code === 'node_restarting' && subjects.some(({ id }) => ids.has(id)))
  return problems
    .filter(isProcessFault)
    .filter((one) => one.severity !== 'info' && one.since >= firstAt && isOfRelease(one))
}

/** The rule for clean restarts has the same code as the one for crashes. */
function isProcessFault({ code, summary }: Problem): boolean {
  return code === 'node_restarting'
    ? summary.includes(KEEPS_CRASHING)
    : code === 'event_loop_stalled'
}

/**
 * Replicas that share a name would look like one node that keeps restarting, so they count as one
 * start together. Their first start is the one that is kept, because the command adds up the starts
 * of all answers.
 */
export function nodeStarts(
  { history, starts }: Rollout,
  running: readonly NodeRow[],
): ReleaseCheck['starts'] {
  const namesakes = Map.groupBy(running, ({ name }) => name)
  const stops = history.changes.filter(({ kind }) => kind === 'stop')
  const stopped = new Set(stops.map(({ labels, startedAt }) => `${startedAt} ${labels.node}`))
  const all = starts
    .filter(({ labels }) => labels.program === undefined)
    .map(({ at, labels: { node = '' } }) => ({
      node,
      at,
      has_stopped: stopped.has(`${at} ${node}`),
    }))
  const others = all.filter((start) => !start.has_stopped)
  return [...Map.groupBy(others, ({ node }) => node)]
    .flatMap(([name, same]) => same.toSpliced(1, (namesakes.get(name)?.length ?? 1) - 1))
    .concat(all.filter((start) => start.has_stopped))
    .sort((a, b) => a.at - b.at)
    .slice(-STARTS_MAX)
}

/** Returns the most nodes of the release that were measured in one interval. */
export function peakReplicas({ own }: Rollout): number {
  const processes = own.filter(({ kind }) => kind === 'resource')
  const counts = [...Map.groupBy(processes, ({ at }) => at).values()].map(
    (rows) => new Set(rows.map(({ labels }) => labels.node)).size,
  )
  return Math.max(0, ...counts)
}

/** Finds out whether the processes of a release keep crashing or hang. */
import { CRASH_RESTARTS } from '../../telemetry/index.ts'
import type { NodeRow, Problem, ReleaseFinding } from '../../wire/index.ts'
import type { Rollout } from './rollout.ts'

const PROCESS_FAULTS: ReadonlySet<string> = new Set(['node_restarting', 'event_loop_stalled'])

/** Returns the problems that the doctor's rules have found with the release's nodes. */
export function problemsOfNodes(
  { firstAt, release }: Rollout,
  nodes: readonly NodeRow[],
  problems: readonly Problem[],
): Problem[] {
  const ids = new Set(nodes.filter((node) => node.release === release).map((one) => one.node_id))
  return problems.filter(
    ({ code, severity, since, subject = '' }) =>
      PROCESS_FAULTS.has(code) && severity !== 'info' && since >= firstAt && ids.has(subject),
  )
}

/**
 * Counts the starts in the history. The doctor's rule needs a node that watches the same address
 * come and go, but all nodes may be crashing, and each process may have a new address.
 */
export function restartLoop(rollout: Rollout, running: number): ReleaseFinding | undefined {
  const starts = rollout.starts.filter(({ labels }) => labels.program === undefined)
  const byName = [...Map.groupBy(starts, ({ labels }) => labels.node).values()]
  const processes = rollout.own.filter(({ kind }) => kind === 'resource')
  const replicas = Math.max(
    running,
    ...[...Map.groupBy(processes, ({ at }) => at).values()].map(
      (rows) => new Set(rows.map(({ labels }) => labels.node)).size,
    ),
  )
  // An operator may restart every replica once.
  const isLoop =
    byName.some(({ length }) => length > CRASH_RESTARTS) ||
    starts.length > Math.max(CRASH_RESTARTS, 2 * replicas)
  if (!isLoop) return undefined
  const { summary } = starts.at(-1) as (typeof starts)[0]
  return {
    code: 'node_restarting',
    summary: `Its processes keep restarting: they have started ${starts.length} times. The latest start was this: ${summary}.`,
    work: null,
    since: rollout.history.startedAt,
  }
}

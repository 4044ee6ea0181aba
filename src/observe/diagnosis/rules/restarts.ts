/**
 * Rules for nodes that restart repeatedly. A node that exits without a goodbye is crashing; one
 * that says goodbye is being stopped from outside.
 */

import type { Finding, NodeFacts } from '../../../core/telemetry/index.ts'
import {
  CRASH_RESTARTS,
  CRASH_RESTARTS_SECONDS,
  commands,
  duration,
  type Examination,
  faults,
  GOODBYE_RESTARTS,
  GOODBYE_RESTARTS_SECONDS,
  type PeerSighting,
  QUICK_RESTARTS,
  QUICK_RESTARTS_SECONDS,
  RETURNS,
  rule,
} from '../../../core/telemetry/index.ts'
import { causesOfLoss } from './reachability.ts'

export const KEEPS_CRASHING = 'keeps crashing'

/** What one node observed of a peer that keeps restarting. */
interface RestartLoop {
  readonly by: string
  /** The node's name and its earlier addresses, if it has returned at new ones. */
  readonly moved: Moves | undefined
  readonly restarts: number
  /** The seconds since the first and, below, the last restart. */
  readonly firstAgo: number
  readonly lastAgo: number
}

interface Moves {
  readonly name: string
  readonly from: readonly string[]
  /** When the node has restarted before it got its present address, in Unix seconds. */
  readonly times: readonly number[]
}

interface Restarting {
  readonly exam: Examination
  readonly node: string
  readonly loops: readonly RestartLoop[]
  /** The report of the node that saw the most restarts. */
  readonly worst: RestartLoop
}

export function restartLoops(exam: Examination): Finding[] {
  const shared = urlShared.examine(exam)
  const isShared = ({ subject }: Finding): boolean =>
    shared.some((found) => found.subject === subject)
  const others = [...crashing.examine(exam), ...stopped.examine(exam)]
  return [...shared, ...others.filter((loop) => !isShared(loop))]
}

const common = {
  node: ({ node }: Restarting) => node,
  command: ({ node }: Restarting) => commands.explainPeer(node),
} as const

/** Reports two processes that use the same URL and keep taking over each other's links. */
const urlShared = rule({
  ...common,
  code: 'url_shared',
  find: (exam: Examination) => restartingIn(exam, 'returned_at', RETURNS, CRASH_RESTARTS_SECONDS),
  severity: 'critical',
  summary: ({ node }) => `Two nodes use the URL ${node}, and keep displacing each other.`,
  evidence: ({ loops }) =>
    loops.map(
      ({ by, firstAgo, lastAgo, restarts }) =>
        `${by}: linked to one of two processes and then to the other, ${restarts} times since ${duration(firstAgo)} ago, the last time ${duration(lastAgo)} ago`,
    ),
  remedy:
    'Give each node a URL of its own: host and port, or advertised_urls. A settings file may have been copied, or an old process still runs.',
  many: 'URLs are used by two nodes each',
  causes: ({ node }) => [
    faults.nodeRestarting(node),
    faults.nodeUnavailable(node),
    faults.linksBreaking(node),
  ],
})

const crashing = rule({
  ...common,
  code: 'node_restarting',
  find: (exam: Examination) =>
    restartingIn(exam, 'crash_restarts_at', CRASH_RESTARTS, CRASH_RESTARTS_SECONDS).filter(
      ({ node }) => !exam.isDeparted(node),
    ),
  // The problem stays the same one when the address changes again.
  subject: ({ node, worst }) => worst.moved?.name ?? node,
  place: ({ exam, node, worst }) => worst.moved && exam.clusterOf(node),
  severity: 'warning',
  summary: ({ node, worst }) =>
    `Node ${node} ${KEEPS_CRASHING}: within ${duration(worst.firstAgo)} it exited unexpectedly and restarted ${worst.restarts} times, the last time ${duration(worst.lastAgo)} ago.`,
  evidence: ({ exam, loops, node }) => {
    const uptime = exam.node(node)?.uptime_seconds
    return [
      ...(uptime === undefined ? [] : [`${node}: has been up for ${duration(uptime)}`]),
      ...linesOf(loops, 'exited unexpectedly'),
      ...loops.flatMap(({ by, moved }) =>
        moved
          ? `${by}: its latest addresses before this one were ${moved.from.slice(-CRASH_RESTARTS).join(', ')}`
          : [],
      ),
    ]
  },
  remedy:
    'Check the end of the log and the exit code of its last process. If the node stores its evidence, an operator can print the uncaught exception with this command. A process that was killed leaves none.',
  command: ({ node, worst }) => commands.lastException(worst.moved?.name ?? node),
  many: 'nodes keep restarting',
  causes: ({ exam, node, worst }) =>
    [node, ...(worst.moved?.from.toReversed() ?? [])].flatMap((id) => [
      faults.nodeRestarting(id),
      faults.nodeUnavailable(id),
      ...(id === node
        ? [faults.linksBreaking(id), ...causesOfLoss(exam, id)]
        : [faults.nodeReplaced(id)]),
    ]),
  effects: ({ node }) => [faults.processFailing(node)],
})

/**
 * Reports a node that is stopped and started repeatedly. It may be down right now, but a node that
 * restarts this often has not left for good.
 */
const stopped = rule({
  ...common,
  code: 'node_restarting',
  find: (exam: Examination) =>
    restartingIn(exam, 'goodbye_restarts_at', GOODBYE_RESTARTS, GOODBYE_RESTARTS_SECONDS),
  severity: 'warning',
  summary: ({ node, worst }) =>
    `Node ${node} is restarted again and again: within ${duration(worst.firstAgo)} it shut down cleanly and restarted ${worst.restarts} times, the last time ${duration(worst.lastAgo)} ago.`,
  evidence: ({ loops }) => linesOf(loops, 'shut down cleanly'),
  remedy:
    'It is told to stop, so read the events of its supervisor at those times. Its own log has the signal and the time.',
  many: 'nodes keep restarting',
})

/** Returns the earlier lives of the nodes that have changed their address, by the latest one. */
function movesSeenBy({ peers }: NodeFacts): ReadonlyMap<string, Moves> {
  const moves = new Map<string, Moves>()
  const replaced = peers.flatMap((peer) => (peer.replaced ? { ...peer.replaced, peer } : []))
  for (const { at, by, name, peer } of replaced.sort((a, b) => a.at - b.at)) {
    const { from = [], times = [] } = moves.get(peer.node_id) ?? {}
    moves.delete(peer.node_id)
    moves.set(by, {
      name,
      from: [...from, peer.node_id],
      times: [...times, ...(peer.link?.crash_restarts_at ?? []), at],
    })
  }
  return moves
}

function linesOf(loops: readonly RestartLoop[], how: string): string[] {
  return loops.map(
    ({ by, firstAgo, lastAgo, restarts }) =>
      `${by}: linked to ${restarts} new processes of it since ${duration(firstAgo)} ago, each after one that ${how}; the last ${duration(lastAgo)} ago`,
  )
}

/**
 * Returns the nodes for which some peer has counted enough restarts, at least one of them recent.
 */
function restartingIn(
  exam: Examination,
  counted: 'crash_restarts_at' | 'goodbye_restarts_at' | 'returned_at',
  atLeast: number,
  withinSeconds: number,
): Restarting[] {
  const moves = new Map(
    counted === 'crash_restarts_at' ? exam.nodes.map((by) => [by, movesSeenBy(by)]) : [],
  )
  const loopOf = ({ by, peer }: PeerSighting): RestartLoop[] => {
    const now = by.wall_clock
    if (peer.replaced !== undefined) return []
    const moved = moves.get(by)?.get(peer.node_id)
    const times = [...(moved?.times ?? []), ...(peer.link?.[counted] ?? [])].filter(
      (at) => now - at <= withinSeconds,
    )
    const [first, last] = [times[0], times.at(-1)]
    if (first === undefined || last === undefined) return []
    const isQuick =
      last - (times.at(-QUICK_RESTARTS) ?? Number.NEGATIVE_INFINITY) <= QUICK_RESTARTS_SECONDS
    if ((times.length < atLeast && !isQuick) || !exam.isRecent(by, last)) return []
    return [
      { by: by.node_id, moved, restarts: times.length, firstAgo: now - first, lastAgo: now - last },
    ]
  }
  return [...exam.sightings].flatMap(([node, sightings]) => {
    const loops = sightings.flatMap(loopOf)
    const [worst] = loops.toSorted((a, b) => b.restarts - a.restarts)
    return worst === undefined ? [] : [{ exam, node, loops, worst }]
  })
}

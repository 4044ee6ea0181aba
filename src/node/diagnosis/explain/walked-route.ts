/** Adds what the hops of a route answer to this node's own explanation of a route or a function. */
import {
  type Explanation,
  isCauseUnknown,
  type RouteBreak,
  routeBreakWords,
} from '../../../core/telemetry/index.ts'
import type { RunningFabric } from '../../host/index.ts'
import { type WalkedRoute, walkRoute } from '../routes/route-walk.ts'

export interface WalkLimit {
  /** How long the nodes on the way may take to answer, all together. */
  readonly timeoutMs?: number | undefined
}

export async function withWalk(
  running: RunningFabric,
  own: Explanation,
  { timeoutMs }: WalkLimit = {},
): Promise<Explanation> {
  const { name: target, verdict } = own
  if (verdict === 'local') return own
  const walked = await walkRoute(running, target, { timeoutMs, asksSiblings: true })
  const { arrives, end } = walked
  const walk = walkOf(walked, target)
  if (end === undefined) return { ...own, walk }
  // The name may be mistyped, and then nothing is broken.
  const wasRouted = running.fabric.routing.lostRoutes.lastHop(target, undefined) !== undefined
  const isForeign = end.reason === 'not_allowed'
  if (verdict === 'unknown' && !wasRouted && (isCauseUnknown(end) || isForeign)) return own
  if (arrives || provesNothing(end)) {
    const lost = {
      reason: 'its route was lost, and none of its nodes is known',
      next: ['mpreg doctor'],
    }
    return { ...own, ...(verdict === 'unknown' && wasRouted && lost), walk }
  }
  const isKnownHere = verdict === 'no_way'
  return {
    ...own,
    verdict: 'no_way',
    reason: isKnownHere ? own.reason : 'a message for it does not get there',
    ...(verdict === 'unknown' && { next: ['mpreg doctor'] }),
    walk,
  }
}

/** Asks each node up to the chosen one whether it would admit the call, and runs nothing. */
export async function withAdmission(
  running: RunningFabric,
  own: Explanation,
  { fun, timeoutMs }: WalkLimit & { readonly fun: string },
): Promise<Explanation> {
  const chosen = own.candidates.find((one) => one.chosen)
  const last = running.removed.lastOf(fun)
  const [node, target] = chosen ? [chosen.id, chosen.cluster_id] : [last?.node_id, last?.cluster_id]
  if (!target || target === running.host.settings.clusterId) return own
  const walked = await walkRoute(running, target, { fun, node, timeoutMs })
  const { end } = walked
  // A function that has gone needs no route, unless a node on the way is the reason.
  if (chosen === undefined && (end === undefined || isCauseUnknown(end))) return own
  const walk = walkOf(walked, target)
  const isRefused = end !== undefined && !walked.arrives && !provesNothing(end)
  return isRefused && own.verdict === 'runs_there'
    ? { ...own, verdict: 'unreachable', walk }
    : { ...own, walk }
}

/** One late answer does not prove that calls fail. */
function provesNothing({ reason }: RouteBreak): boolean {
  return reason === 'unseen' || reason === 'silent'
}

function walkOf({ end, hops }: WalkedRoute, target: string): NonNullable<Explanation['walk']> {
  if (end === undefined)
    return { outcome: 'arrives', hops, summary: `A call reaches cluster ${target}.` }
  const { cause, remedy } = routeBreakWords(end, target)
  const summary = `${cause.charAt(0).toUpperCase()}${cause.slice(1)}.`
  const at = { node_id: end.node_id, cluster_id: end.cluster_id }
  return { outcome: end.reason, hops, ...(!end.is_out_of_time && { at }), summary, remedy }
}

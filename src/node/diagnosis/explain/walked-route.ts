/** Adds what the hops of a route answer to this node's own explanation of that route. */
import { type Explanation, isCauseUnknown, routeBreakWords } from '../../../core/telemetry/index.ts'
import type { RunningFabric } from '../../host/index.ts'
import { walkRoute } from '../routes/route-walk.ts'

export async function withWalk(running: RunningFabric, own: Explanation): Promise<Explanation> {
  const { name: target, verdict } = own
  if (verdict === 'local') return own
  const { arrives, end, hops } = await walkRoute(running, target)
  if (end === undefined) {
    const summary = `A call reaches cluster ${target}.`
    return { ...own, walk: { outcome: 'arrives', hops, summary } }
  }
  // The name may be mistyped, and then nothing is broken.
  const wasRouted = running.fabric.routing.lostRoutes.lastHop(target, undefined) !== undefined
  if (verdict === 'unknown' && !wasRouted && (isCauseUnknown(end) || end.reason === 'not_allowed'))
    return own
  const { cause, remedy } = routeBreakWords(end, target)
  const summary = `${cause.charAt(0).toUpperCase()}${cause.slice(1)}.`
  const at = { node_id: end.node_id, cluster_id: end.cluster_id }
  const walk = { outcome: end.reason, hops, at, summary, remedy }
  // One late answer does not prove that calls fail.
  if (arrives || end.reason === 'unseen' || end.reason === 'silent') {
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

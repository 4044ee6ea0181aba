/** Selects the linked node of a cluster that gets the message. */
import { compareCodePoints } from '../../../wire/index.ts'
import type { PlannerPeer } from './ports.ts'

/**
 * Assumed load of a node that has not reported any: higher than all reported ones, except of nodes
 * in trouble.
 */
const LOAD_UNKNOWN = 1_000

/** The one with less load first, then the nearer one, then by name. */
function comparePeers(a: PlannerPeer, b: PlannerPeer): number {
  const load = (a.loadScore ?? LOAD_UNKNOWN) - (b.loadScore ?? LOAD_UNKNOWN)
  if (load !== 0) return load
  const nearA = a.rttMs ?? Number.POSITIVE_INFINITY
  const nearB = b.rttMs ?? Number.POSITIVE_INFINITY
  return nearA === nearB ? compareCodePoints(a.nodeId, b.nodeId) : nearA - nearB
}

/** The best of the peers that are eligible. */
export function bestPeer(
  peers: Iterable<PlannerPeer>,
  isEligible: (nodeId: string) => boolean,
): string | undefined {
  let best: PlannerPeer | undefined
  for (const peer of peers)
    if (isEligible(peer.nodeId) && (best === undefined || comparePeers(peer, best) < 0)) best = peer
  return best?.nodeId
}

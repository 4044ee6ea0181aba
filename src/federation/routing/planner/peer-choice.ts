/** Selects which linked node of a cluster receives a message. */
import { compareCodePoints } from '../../../core/wire/index.ts'
import type { PlannerPeer } from './ports.ts'

/**
 * The load assumed for a node that has not reported one. It is higher than any reported load,
 * except those of nodes whose status is not `ok`.
 */
const LOAD_UNKNOWN = 1_000

/** Orders peers by lower load, then by shorter round-trip time, then by node id. */
function comparePeers(a: PlannerPeer, b: PlannerPeer): number {
  const load = (a.loadScore ?? LOAD_UNKNOWN) - (b.loadScore ?? LOAD_UNKNOWN)
  if (load !== 0) return load
  const nearA = a.rttMs ?? Number.POSITIVE_INFINITY
  const nearB = b.rttMs ?? Number.POSITIVE_INFINITY
  return nearA === nearB ? compareCodePoints(a.nodeId, b.nodeId) : nearA - nearB
}

/** Returns the id of the best eligible peer. */
export function bestPeer(
  peers: Iterable<PlannerPeer>,
  isEligible: (nodeId: string) => boolean,
): string | undefined {
  let best: PlannerPeer | undefined
  for (const peer of peers)
    if (isEligible(peer.nodeId) && (best === undefined || comparePeers(peer, best) < 0)) best = peer
  return best?.nodeId
}

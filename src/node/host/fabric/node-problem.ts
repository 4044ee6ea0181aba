/**
 * Returns why an announced node is currently not a candidate for any work, or undefined if it is
 * one.
 */
import type { ExplainedReason } from '../../../core/telemetry/index.ts'
import type { Fabric } from './fabric.ts'

export function nodeProblem(
  { catalog, membership, peers }: Pick<Fabric, 'catalog' | 'membership' | 'peers'>,
  id: string,
): ExplainedReason | undefined {
  if (peers.departures.isDeparted(id))
    return { code: 'node_departed', text: 'its node has left the fabric' }
  const state = membership.stateOf(id)
  if (state === 'failed' || state === 'left')
    return { code: `node_${state}`, text: `its node has ${state}` }
  if (peers.sender.isConnected(id) || peers.statusOf(id)?.status !== 'disconnected')
    return undefined
  // A node that is not suspected and whose record is still live must be linked to some node, even
  // if not to this one, so it is reachable.
  if (state !== 'suspect' && catalog.isVersioned(id)) return undefined
  return { code: 'node_disconnected', text: 'its node is disconnected' }
}

/**
 * Returns the node that a key belongs to, which is the one with the highest weight for that key
 * (rendezvous hashing). All callers that know the same nodes choose the same one, and when a node
 * joins or leaves only its own keys move.
 */

import type { FabricHost } from '../../../cluster/contract/index.ts'
import { hash64, mixed32 } from '../../../core/base/index.ts'

export function rendezvous(key: string, nodes: Iterable<string>): string | undefined {
  const [own] = hash64(key)
  let best: string | undefined
  let highest = -1
  for (const node of nodes) {
    const weight = mixed32(own ^ hash64(node)[0])
    if (weight < highest || (weight === highest && best !== undefined && node > best)) continue
    best = node
    highest = weight
  }
  return best
}

/**
 * Returns this node and all reachable nodes of its cluster that offer a function.
 * @param fabric The fabric, or undefined before the node has started.
 */
export function nodesWith(
  fun: string,
  self: string,
  clusterId: string,
  fabric: Pick<FabricHost, 'catalog' | 'nodeProblem'> | undefined,
): Set<string> {
  const entries = fabric?.catalog.functionsNamed(fun) ?? []
  const reached = entries.filter(
    ({ cluster_id, node_id }) =>
      cluster_id === clusterId && fabric?.nodeProblem(node_id) === undefined,
  )
  return new Set([self, ...reached.map(({ node_id }) => node_id)])
}

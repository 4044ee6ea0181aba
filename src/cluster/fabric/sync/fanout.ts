/**
 * Selects the receivers of a rumor. A few peers are enough to reach every node in about log N
 * steps, regardless of how the nodes are linked.
 *
 * Each node forwards a rumor once. With k targets per node, a fraction of about e^-k of the nodes
 * is missed. Those nodes catch up through digest comparison.
 *
 * The choice is symmetric: both ends of a link give it the same rank, and each node chooses its
 * highest-ranked links. A rumor therefore often arrives from one of the node's own targets, which
 * need not be sent it again. The ranks change every few seconds, so that no node is missed for
 * long.
 */
import { hash64, mixed32 } from '../../../core/base/index.ts'

/**
 * How long the ranks stay the same, in milliseconds. It is shorter than the interval between a
 * node's heartbeats, so consecutive heartbeats take different paths.
 */
const RANK_LIFETIME_MS = 10_000

/** Returns the number of targets of one rumor in a fabric of `nodes` nodes. */
export function fanoutOf(nodes: number): number {
  return Math.max(3, Math.ceil(Math.log(Math.max(1, nodes))) + 1)
}

/**
 * Returns a function that ranks this node's link to a peer. Both ends compute the same rank unless
 * their clocks differ.
 * @param wallSeconds The current time in Unix seconds.
 */
export function linkRanks(nodeId: string, wallSeconds: number): (peer: string) => number {
  const [own] = hash64(nodeId)
  const turn = Math.floor((wallSeconds * 1_000) / RANK_LIFETIME_MS)
  return (peer) => mixed32((own ^ hash64(peer)[0]) + Math.imul(turn, 0x9e3779b1))
}

/**
 * Returns the `count` highest-ranked peers with the best one last, followed by one peer from each
 * cluster that they do not cover. Clusters may be connected by only a few links, and the choice
 * must not miss those.
 */
export function chooseTargets(
  peers: readonly string[],
  count: number,
  clusterOf: (peer: string) => string | undefined,
  rankOf: (peer: string) => number,
): string[] {
  if (peers.length <= count) return [...peers]
  const ranked = peers
    .map((peer) => ({ peer, rank: rankOf(peer) }))
    .sort((a, b) => b.rank - a.rank)
    .map(({ peer }) => peer)
  const targets = ranked.slice(0, count).reverse()
  const clusters = new Set(targets.map(clusterOf))
  for (const peer of ranked.slice(count)) {
    const cluster = clusterOf(peer)
    if (clusters.has(cluster)) continue
    clusters.add(cluster)
    targets.push(peer)
  }
  return targets
}

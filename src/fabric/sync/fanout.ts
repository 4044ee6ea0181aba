/**
 * Selects the receivers of news: a few peers, so that every node is reached in about log N steps,
 * whatever the links.
 *
 * Each node passes news on once. With k targets each, a share of about e^-k of the nodes is missed;
 * they find out by comparing.
 *
 * The choice is mutual: both ends of a link give it the same rank, and a node chooses the links
 * that rank highest. So news often comes from one of its own targets, which then need not get it.
 * The ranks change every few seconds, so that nobody is missed for long.
 */
import { hash64, mixed32 } from '../../base/index.ts'

/**
 * How long ranks stand, ms: less than from one beat of a node to its next, which then take other
 * ways.
 */
const RANKS_STAND_MS = 10_000

/** Number of targets of one piece of news in a fabric of `nodes` nodes. */
export function fanoutOf(nodes: number): number {
  return Math.max(3, Math.ceil(Math.log(Math.max(1, nodes))) + 1)
}

/**
 * The rank of the link between two nodes, the same at both unless their clocks differ.
 * @param wallSeconds Unix seconds
 */
export function linkRanks(nodeId: string, wallSeconds: number): (peer: string) => number {
  const [own] = hash64(nodeId)
  const turn = Math.floor((wallSeconds * 1_000) / RANKS_STAND_MS)
  return (peer) => mixed32((own ^ hash64(peer)[0]) + Math.imul(turn, 0x9e3779b1))
}

/**
 * `count` of the peers, the best last, then one of every cluster that is not among theirs: clusters
 * may be connected by few links, and the choice must not miss those.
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

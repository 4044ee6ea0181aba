/**
 * Reports which nodes know the fewest peers, which are known to the fewest peers, and which are
 * marked as departed. These are the nodes to investigate when discovery fails.
 */
import { finalMetrics, type NodeState } from './discovery-sample.ts'

const LISTED_MAX = 10

export function distributionOf(states: readonly NodeState[]) {
  const byKnown = states
    .map(({ discovered_function_catalog: known, node_id }) => ({
      node_id,
      discovered_peers: known.length,
    }))
    .sort((a, b) => a.discovered_peers - b.discovered_peers)
  const seenBy = countedIn(states.map(({ discovered_function_catalog: known }) => known))
  for (const { node_id: id } of states) if (!seenBy.has(id)) seenBy.set(id, 0)
  const peers = [...seenBy]
    .map(([peer_id, count]) => ({ peer_id, seen_by_nodes: count }))
    .sort((a, b) => b.seen_by_nodes - a.seen_by_nodes)
  const marked = countedIn(
    states.map(({ departed_peers: departed }) => departed.map(({ node_url: url }) => url)),
  )
  const lowest = byKnown
    .slice(0, LISTED_MAX)
    .flatMap(({ node_id: id }) => states.find((state) => state.node_id === id) ?? [])
  return {
    lowest_nodes: byKnown.slice(0, LISTED_MAX),
    highest_nodes: byKnown.toReversed().slice(0, LISTED_MAX),
    most_frequent_peers: peers.slice(0, LISTED_MAX),
    least_frequent_peers: peers.toReversed().slice(0, LISTED_MAX),
    local_function_counts: states
      .map(({ local_function_count: count, node_id }) => ({ node_id, count }))
      .slice(0, LISTED_MAX),
    refresh_task_states: states
      .map(({ catalog_refresh_running, node_id, node_refresh_running }) => ({
        node_id,
        catalog_refresh_running,
        node_refresh_running,
      }))
      .slice(0, LISTED_MAX),
    node_departed_counts: states
      .map(({ departed_peers: departed, node_id }) => ({
        node_id,
        departed_peer_count: departed.length,
      }))
      .sort((a, b) => b.departed_peer_count - a.departed_peer_count)
      .slice(0, LISTED_MAX),
    most_marked_departed_peers: [...marked]
      .map(([peer_id, count]) => ({ peer_id, marked_by_nodes: count }))
      .sort((a, b) => b.marked_by_nodes - a.marked_by_nodes)
      .slice(0, LISTED_MAX),
    missing_peers_for_lowest_nodes: lowest.map((state) => ({
      node_id: state.node_id,
      missing_peers: missingPeers(state, states).slice(0, LISTED_MAX),
    })),
    final_node_metrics: lowest.map(finalMetrics),
    zero_local_function_nodes: states
      .flatMap(({ local_function_count: count, node_id }) => (count === 0 ? [node_id] : []))
      .slice(0, LISTED_MAX),
    seed_dial_lines: lowest.flatMap(seedLines).slice(0, LISTED_MAX),
  }
}

/** Returns the other nodes for which the given node has not discovered any function. */
export function missingPeers(
  { discovered_function_catalog: known, node_id: self }: NodeState,
  states: readonly NodeState[],
): string[] {
  return states.flatMap(({ node_id: id }) => (id === self || known.includes(id) ? [] : [id]))
}

function countedIn(lists: readonly (readonly string[])[]): Map<string, number> {
  const counts = new Map<string, number>()
  for (const id of lists.flat()) counts.set(id, (counts.get(id) ?? 0) + 1)
  return counts
}

function seedLines({
  active_connections: links,
  dial_state: dials,
  node_id: id,
}: NodeState): string[] {
  const now = Date.now() / 1000
  return dials
    .filter(({ source }) => source === 'seed')
    .map(
      ({
        candidate,
        consecutive_failures: failures,
        last_success_at: success,
        next_attempt_at: next,
      }) => {
        const wait = next === null ? 'none' : `${Math.max(0, next - now).toFixed(1)}s`
        return `${id} seed=${candidate} connected=${links.includes(candidate)} failures=${failures} last_success_at=${success ?? 'never'} next_attempt_in=${wait}`
      },
    )
}

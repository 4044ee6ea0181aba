/**
 * Takes one sample of all nodes in a fabric: how much each node has discovered, summarised as
 * minimum, mean and maximum.
 */
import type { SocketFabric } from '../../testing/index.ts'
import { rounded } from '../report.ts'
import { hopsFrom, type Links } from './reach.ts'

export type NodeState = NonNullable<ReturnType<ReturnType<SocketFabric['node']>['debugSnapshot']>>

/** The number of hops that a gossip message travels in a small fabric. */
const GOSSIP_HOP_LIMIT = 5

const measures = {
  discovered_function_catalog: (node) => node.discovered_function_catalog.length,
  discovered_node_catalog: (node) => node.discovered_node_catalog.length,
  discovered_peer_directory: (node) => node.discovered_peer_directory.length,
  active_connections: (node) => node.active_connections.length,
  target_hint: (node) => node.target_hint,
  desired_connections: (node) => node.desired_connections,
  connected_ratio: (node) => node.connected_ratio,
  pending_messages: (node) => node.gossip.pending_messages,
  pending_catalog_messages: (node) => node.gossip.pending_catalog_updates,
  pending_catalog_unique_updates: (node) => node.gossip.pending_catalog_updates,
  // Always zero, because duplicate updates are merged when they arrive.
  pending_catalog_duplicate_updates: () => 0,
  recent_messages: (node) => node.gossip.recent_messages,
  function_ttl_seconds: (node) => node.function_entries.ttl_seconds,
  function_age_seconds: (node) => node.function_entries.age_seconds,
  function_entry_count: (node) => node.function_entries.count,
  gossip_interval: (node) => node.gossip.adaptive_interval,
  gossip_fanout: (node) => node.gossip.fanout,
  reachable_within_hop_limit: (node, links) =>
    [...hopsFrom(node.node_id, links).values()].filter(
      (hops) => hops > 0 && hops <= GOSSIP_HOP_LIMIT,
    ).length,
  reachable_total: (node, links) => hopsFrom(node.node_id, links).size - 1,
} satisfies Record<string, (node: NodeState, links: Links) => number>

export type Measure = keyof typeof measures
export const allMeasures = Object.keys(measures) as Measure[]

type Part = 'min' | 'avg' | 'max'

/**
 * The convergence threshold: how many peers a node must have discovered, and how many nodes must
 * have done so.
 */
export interface Threshold {
  readonly min_discovered_peers: number
  readonly min_nodes_meeting_threshold: number
}

export interface DiscoverySample extends Partial<Record<`${Part}_${Measure}`, number>> {
  /** The time since the first node became ready. */
  readonly elapsed_seconds: number
  readonly nodes_meeting_function_threshold: number
  readonly nodes_meeting_node_threshold: number
  readonly nodes_meeting_peer_directory_threshold: number
  readonly gossip_hop_limit: number
}

export function statesOf(fabric: SocketFabric): NodeState[] {
  return fabric.nodes.flatMap((node) => node.debugSnapshot() ?? [])
}

export function linksOf(states: readonly NodeState[]): Links {
  return new Map(states.map(({ active_connections: links, node_id: id }) => [id, links]))
}

export function discoverySample(
  states: readonly NodeState[],
  { min_discovered_peers: enough }: Threshold,
  elapsedSeconds: number,
  names: readonly Measure[] = allMeasures,
): DiscoverySample {
  const links = linksOf(states)
  const figures = names.flatMap((name) => {
    const values = states.map((state) => measures[name](state, links))
    // The minimum, mean and maximum are undefined when there are no nodes.
    if (values.length === 0) return []
    const mean = values.reduce((sum, value) => sum + value, 0) / values.length
    return [
      [`min_${name}`, rounded(Math.min(...values))],
      [`avg_${name}`, rounded(mean)],
      [`max_${name}`, rounded(Math.max(...values))],
    ]
  })
  const meeting = (name: Measure): number =>
    states.filter((state) => measures[name](state, links) >= enough).length
  return {
    elapsed_seconds: elapsedSeconds,
    nodes_meeting_function_threshold: meeting('discovered_function_catalog'),
    nodes_meeting_node_threshold: meeting('discovered_node_catalog'),
    nodes_meeting_peer_directory_threshold: meeting('discovered_peer_directory'),
    gossip_hop_limit: GOSSIP_HOP_LIMIT,
    ...Object.fromEntries(figures),
  }
}

export function meets(
  sample: DiscoverySample,
  { min_nodes_meeting_threshold: enough }: Threshold,
): boolean {
  return sample.nodes_meeting_function_threshold >= enough
}

/** Returns the metrics of one node at the end of the run. */
export function finalMetrics(state: NodeState) {
  const links = linksOf([state])
  const names = allMeasures.slice(0, allMeasures.indexOf('pending_catalog_unique_updates'))
  return {
    node_id: state.node_id,
    ...(Object.fromEntries(
      names.map((name) => [name, rounded(measures[name](state, links))]),
    ) as Record<Measure, number>),
  }
}

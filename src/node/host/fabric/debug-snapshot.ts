/**
 * The fabric as the control plane of one node sees it, for tools that compare the views of many
 * nodes.
 */
import type { RunningFabric } from './running-fabric.ts'

export type DebugSnapshot = ReturnType<typeof debugSnapshot>

/** @param name The name of the node. */
export function debugSnapshot({ fabric, host, nodeId }: RunningFabric, name: string) {
  const { announcer, catalog, dialing, gossip, peers } = fabric
  const owners = new Set<string>()
  const described = new Set<string>()
  const functions = new Set<string>()
  const entries = { count: 0, ttl_seconds: Number.POSITIVE_INFINITY, age_seconds: 0 }
  let own = 0
  const now = host.env.clock.wall()
  catalog.each(({ entry, kind }) => {
    if (kind === 'nodes') described.add(entry.node_id)
    if (kind !== 'functions') return
    owners.add(entry.node_id)
    functions.add(entry.identity.name)
    if (entry.node_id === nodeId) own++
    const { advertised_at: at, ttl_seconds: ttl } = catalog.announced(entry)
    entries.count++
    entries.ttl_seconds = Math.min(entries.ttl_seconds, ttl)
    entries.age_seconds = Math.max(entries.age_seconds, now - at)
  })
  const others = (ids: Iterable<string>): string[] => [...ids].filter((id) => id !== nodeId)
  const { connected_ratio, desired_connections } = dialing.snapshot()
  const { scheduler_stats: schedule, state_info: state } = gossip.statistics()
  // A single task renews both the function entries and the node descriptor.
  const { running } = announcer.snapshot()
  return {
    node_id: nodeId,
    name,
    cluster_id: host.settings.clusterId,
    /** Other nodes for which this node knows at least one function. */
    discovered_function_catalog: others(owners),
    /** Other nodes whose descriptor this node has. */
    discovered_node_catalog: others(described),
    discovered_peer_directory: others([...peers.directory.nodes()].map((entry) => entry.node_id)),
    /** Nodes with an open link, whichever side opened it. */
    active_connections: peers.links().map((link) => link.node_url),
    /** Estimated number of other nodes. */
    target_hint: peers.views.targetHint(),
    desired_connections,
    connected_ratio,
    dial_state: dialing.explain(),
    gossip: {
      pending_messages: state.pending_messages,
      /** Counts distinct updates, because duplicates are merged on arrival. */
      pending_catalog_updates: gossip.pendingCatalogUpdates,
      recent_messages: state.recent_messages,
      adaptive_interval: schedule.adaptive_interval,
      fanout: schedule.fanout,
    },
    /**
     * The shortest TTL of any function entry and the longest time since one was renewed, in
     * seconds. Both are 0 if there are no entries.
     */
    function_entries: entries.count === 0 ? { count: 0, ttl_seconds: 0, age_seconds: 0 } : entries,
    departed_peers: peers.departures.list(),
    catalog_refresh_running: running,
    node_refresh_running: running,
    local_function_count: own,
    known_functions: [...functions],
  }
}

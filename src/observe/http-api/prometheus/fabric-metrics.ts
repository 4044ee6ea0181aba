/** The control plane metrics: federation links, peers, membership, gossip, catalog and routes. */
import {
  counter,
  counterBy,
  gauge,
  gaugeBy,
  type MetricSection,
  metricTable,
} from '../../../core/telemetry/index.ts'
import type { FabricCounts } from './figures.ts'
import type { MetricSources } from './sources.ts'

/**
 * Wraps a reader of control plane counters. The metric is omitted until the control plane is
 * running.
 */
function fabric<T>(read: (counts: FabricCounts) => T): (sources: MetricSources) => T | undefined {
  return ({ figures }) =>
    figures.node.fabric === undefined ? undefined : read(figures.node.fabric)
}

const links = fabric((of) => of.peers.links)
const dialing = fabric((of) => of.dialing)
const gossip = fabric((of) => of.gossip)
const catalog = fabric((of) => of.catalog)
const routes = fabric((of) => of.routing.routes.statistics)

const CATALOG_KINDS = [
  'functions',
  'topics',
  'queues',
  'services',
  'caches',
  'cache_profiles',
  'nodes',
] as const

export const fabricMetrics: readonly MetricSection<MetricSources>[] = [
  {
    title: 'Federation',
    metrics: [
      {
        ...gaugeBy(
          'cluster',
          'cluster_health_score_ratio',
          'Health of each known cluster, 0 to 1.',
          ({ clusters }) =>
            Object.values(clusters).map((cluster) => [cluster.cluster_id, cluster.health_score]),
        ),
        overflow: 'lowest',
      },
      gaugeBy('cluster', 'cluster_nodes', 'Nodes known of each cluster.', ({ clusters }) =>
        Object.values(clusters).map((cluster) => [cluster.cluster_id, cluster.node_count]),
      ),
      gaugeBy(
        'cluster',
        'federation_links',
        'Links to nodes of each cluster.',
        ({ connections }) => connections.connections_by_cluster,
      ),
      gauge(
        'federation_links_healthy',
        'Links in good health.',
        ({ connections }) => connections.active_connections,
      ),
      gauge(
        'federation_success_ratio',
        'Share of requests over links that succeeded, 0 to 1.',
        ({ connections }) => connections.connection_success_rate / 100,
      ),
      gauge(
        'federation_round_trip_seconds',
        'Mean round trip over the links.',
        ({ connections: { average_connection_latency_ms: ms } }) => ms && ms / 1000,
      ),
      counterBy(
        'verdict',
        'federation_decisions',
        'Connections of nodes of other clusters, by the verdict of the federation policy; absent when emit_federation_metrics is off.',
        ({ figures }) => figures.federationDecisions,
      ),
      gauge(
        'federation_cross_cluster_latency_p95_seconds',
        '95th percentile of latencies between clusters.',
        ({ unified }) => unified.correlation_metrics.cross_cluster_latency_p95_ms / 1000,
      ),
    ],
  },
  {
    title: 'Peers and membership',
    metrics: [
      ...metricTable(gauge, links, { peers: ['Nodes linked to this one.', 'peers'] }),
      ...metricTable(
        gauge,
        fabric((of) => of.peers.directory),
        {
          peer_directory_nodes: ['Nodes known to exist.', 'nodes'],
          peer_directory_clusters: ['Clusters known to exist.', 'clusters'],
        },
      ),
      ...metricTable(counter, links, {
        peer_frames_sent: ['Frames sent to peers.', 'frames_sent'],
        peer_sends_failed: ['Frames that could not be sent to a peer.', 'sends_failed'],
        peer_sends_refused_by_breaker: [
          'Frames not sent because a circuit breaker was open.',
          'sends_refused_by_breaker',
        ],
        peer_links_replaced: ['Links replaced by a newer one to the same node.', 'links_replaced'],
      }),
      ...metricTable(gauge, dialing, {
        dial_targets: ['Nodes that this node should be linked to.', 'targets'],
        dial_targets_connected: ['Dial targets that this node is linked to.', 'connected'],
      }),
      ...metricTable(counter, dialing, {
        dial_rounds: ['Decisions about which nodes to dial.', 'rounds_total'],
      }),
      gaugeBy(
        'state',
        'members',
        'Nodes by their state in failure detection.',
        fabric(({ membership: { membership_counts: of } }) => [
          ['alive', of.alive_nodes] as const,
          ['suspect', of.suspect_nodes] as const,
          ['failed', of.failed_nodes] as const,
        ]),
      ),
      ...metricTable(
        counter,
        fabric((of) => of.membership.membership_stats),
        {
          members_suspected: ['Times a node was suspected.', 'nodes_suspected'],
          members_recovered: ['Times a suspicion was lifted.', 'nodes_recovered'],
          members_failed: ['Times a node was declared failed.', 'nodes_failed'],
          membership_refutations: [
            'Times this node refuted that it had failed.',
            'refutations_sent',
          ],
        },
      ),
      counterBy(
        'outcome',
        'membership_probes',
        'Probes of other nodes, by outcome.',
        fabric(({ membership: { probe_stats: of } }) => [
          ['answered', of.probe_successes] as const,
          ['failed', of.probe_failures] as const,
        ]),
      ),
      gauge(
        'membership_local_health',
        'Lifeguard health of this node: 0 if it keeps up, higher if it is slow.',
        fabric((of) => of.membership.awareness.local_health),
      ),
      counter(
        'membership_pauses',
        'Pauses of the whole process.',
        fabric((of) => of.membership.pauses_total),
      ),
    ],
  },
  {
    title: 'Gossip and catalog',
    metrics: [
      ...metricTable(
        counter,
        fabric((of) => of.gossip.protocol_stats),
        {
          gossip_messages_sent: ['Gossip messages sent.', 'messages_sent'],
          gossip_messages_received: ['Gossip messages received.', 'messages_received'],
          gossip_cycles: ['Rounds of gossip.', 'gossip_cycles'],
        },
      ),
      ...metricTable(counter, gossip, {
        gossip_messages_rate_limited: [
          'Gossip messages ignored because their sender sent too many.',
          'rate_limited',
        ],
        gossip_messages_unreadable: [
          'Gossip messages that could not be read.',
          'unreadable_messages',
        ],
      }),
      ...metricTable(
        counter,
        fabric((of) => of.sync),
        {
          sync_rounds: ['Times the catalog was compared with a peer.', 'rounds'],
          sync_differences: ['Comparisons that showed a difference.', 'digests_different'],
          sync_entries_sent: ['Catalog entries sent to peers that lacked them.', 'entries_sent'],
          sync_entries_received: ['Catalog entries received from peers.', 'entries_received'],
        },
      ),
      gaugeBy(
        'kind',
        'catalog_entries',
        'Entries of the catalog, by kind.',
        fabric((of) => CATALOG_KINDS.map((kind) => [kind, of.catalog[kind]])),
      ),
      ...metricTable(gauge, catalog, {
        catalog_owners: ['Nodes that have entries in the catalog.', 'owners'],
        catalog_entries_hidden: [
          'Entries hidden because their node is unreachable.',
          'hidden_entries',
        ],
        catalog_tombstones: ['Removals remembered.', 'tombstones'],
      }),
      ...metricTable(counter, catalog, {
        catalog_deltas_applied: ['Changes to the catalog applied.', 'deltas_applied'],
      }),
      counterBy(
        'reason',
        'catalog_entries_refused',
        'Entries refused, by reason.',
        fabric((of) => of.catalog.refused),
      ),
    ],
  },
  {
    title: 'Routes',
    metrics: [
      ...metricTable(gauge, routes, {
        routes: ['Routes to other clusters.', 'routes_active_total'],
        route_destinations: ['Clusters there is a route to.', 'destinations_tracked'],
      }),
      ...metricTable(counter, routes, {
        route_announcements_accepted: [
          'Announcements of routes accepted.',
          'announcements_accepted',
        ],
        route_announcements_rejected: [
          'Announcements of routes rejected.',
          'announcements_rejected',
        ],
      }),
      counterBy(
        'reason',
        'route_rejections',
        'Announcements of routes rejected, by reason.',
        fabric((of) => of.routing.routes.statistics.rejection_reasons),
      ),
      ...metricTable(counter, routes, {
        route_withdrawals_applied: ['Withdrawals of routes applied.', 'withdrawals_applied'],
        route_hold_down_rejects: [
          'Routes rejected shortly after their withdrawal.',
          'hold_down_rejects',
        ],
        route_suppression_rejects: [
          'Routes rejected because they are unstable.',
          'suppression_rejects',
        ],
        routes_purged: ['Routes that expired.', 'routes_purged'],
      }),
      ...metricTable(gauge, routes, {
        route_convergence_average_seconds: [
          'Mean time from the first announcement of a destination to its latest change.',
          'convergence_seconds_avg',
        ],
      }),
      counter(
        'route_plans',
        'Decisions about the next node of a message.',
        fabric((of) => of.routing.planner.plans_total),
      ),
      counterBy(
        'reason',
        'route_plans_by_reason',
        'Next-hop decisions, by reason.',
        fabric((of) => of.routing.planner.by_reason),
      ),
    ],
  },
]

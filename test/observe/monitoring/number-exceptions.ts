/**
 * Lists the numbers that no event of the scenario changes. Some are constant while a node runs, and
 * others need rarer or more disruptive events.
 */

const on = (path: string, prefix: string, ...fields: readonly string[]) =>
  fields.map((field) => `${path} ${prefix}${field}`)

const graphMonitor = (part: string, ...fields: readonly string[]) =>
  on('/topology/analysis', `analysis.graph_monitor.${part}.`, ...fields)
const resolver = (...fields: readonly string[]) =>
  on('/discovery/cache', 'resolver_cache.', ...fields)
/** The kinds of catalog entry that do not occur in the scenario. */
const ABSENT_KINDS = ['cache_profiles', 'caches', 'queues', 'services']

/**
 * The constant numbers, grouped by the reason why they are constant. They may first appear during
 * the scenario, but must not change after that.
 */
export const CONSTANT: Readonly<Record<string, readonly string[]>> = {
  'where the node listens, since it started': [
    '/ monitoring_port',
    ...on('/transport/endpoints', 'transport_endpoints.', 'assignments[].port', 'last_updated'),
  ],
  'how many routes the service has': ['/endpoints total_endpoints'],
  'a setting': [
    ...on(
      '/diagnosis',
      'diagnosis.settings.',
      'fabric_catalog_ttl_seconds',
      'fabric_route_announce_interval_seconds',
      'fabric_route_ttl_seconds',
      'fabric_routing_max_hops',
      'gossip_interval_seconds',
      'send_buffer_bytes_max',
      'peer_message_bytes_max',
    ),
    ...on(
      '/discovery/summary',
      'summary_export.',
      'hold_down_seconds',
      'interval_seconds',
      'store_forward_max_messages',
      'store_forward_seconds',
    ),
  ],
  'how the graph of clusters is watched': [
    ...graphMonitor(
      'cache_manager.thresholds',
      'health_change',
      'latency_change',
      'load_change',
      'reliability_change',
    ),
    ...graphMonitor('cache_manager.thresholds', 'utilization_change'),
    ...graphMonitor(
      'metrics_collector.collection_status',
      'active_collectors',
      'collection_interval',
    ),
    ...graphMonitor('optimizer.optimization_status', 'optimization_interval'),
  ],
  'when the node started': graphMonitor('monitoring_status', 'start_time'),
  'a node knows clusters, no hubs': graphMonitor(
    'graph_statistics.node_types',
    'global_hub',
    'local_hub',
    'regional_hub',
  ),
  'what was asked for': on('/metrics/timeseries', '', 'duration_hours', 'resolution_minutes'),
  'every policy of this scene applies; settings are taken up at once': [
    '/config configuration.policies.compliance_percent',
    '/config/policies policies.compliance_percent',
    '/config configuration.version_info.pending_changes',
  ],
  'no threshold has this severity': ['/alerts severity_breakdown.info'],
  'a cluster without a link to it is not listed, and the own one is there while the node is': [
    '/health federation_health.unavailable_clusters',
    '/health/summary health_summary.cluster_counts.unavailable',
  ],
  'there is no queue and no cache: none of their events can happen': [
    ...on(
      '/metrics/unified',
      'unified_metrics.correlation_metrics.',
      'pubsub_to_cache_events',
      'pubsub_to_queue_events',
      'queue_to_cache_events',
      'rpc_to_cache_events',
      'rpc_to_queue_events',
    ),
    '/metrics/unified unified_metrics.overall_health.systems_unavailable',
  ],
  'there is no queue, no cache and no service that a resolver could hold': ABSENT_KINDS.flatMap(
    (kind) =>
      resolver(
        `entry_counts.${kind}`,
        `stats.last_seed_counts.${kind}`,
        `stats.last_prune_counts.${kind}`,
        `stats.last_delta_counts.${kind}_added`,
        `stats.last_delta_counts.${kind}_removed`,
      ),
  ),
  'a resolver follows the catalog of its own process, which tells of nothing invalid':
    resolver('stats.deltas_invalid'),
}

/**
 * Refers to another test that changes these numbers, by its file and by a text that the file
 * contains.
 */
export interface Elsewhere {
  readonly names: readonly string[]
  readonly file: string
  /** The title of the test, or the member that it checks. */
  readonly text: string
}

export const ELSEWHERE: readonly Elsewhere[] = [
  {
    names: on(
      '/diagnosis',
      'diagnosis.failures[].',
      ...['callers', 'callers_failed', 'calls', 'calls_since', 'failed', 'last_at', 'since'],
    ),
    file: 'src/core/telemetry/doctor/facts/failing-functions.test.ts',
    text: 'calls: 12, failed: 12, callers: 1, callers_failed: 1',
  },
  {
    names: on('/diagnosis', 'diagnosis.alerts[].contributor.', 'last_at'),
    file: 'src/node/diagnosis/thresholds/contributors.test.ts',
    text: 'facts: { last_at: NOW, shares }',
  },
  {
    names: on('/diagnosis', 'diagnosis.members.', 'failed', 'total'),
    file: 'test/cluster/fabric/losses.test.ts',
    text: 'This side sees 5 of 7 nodes',
  },
  {
    names: on('/diagnosis', 'diagnosis.peers[].dial.', 'last_at'),
    file: 'src/cluster/fabric/dialing/dial-loop.test.ts',
    text: 'last_attempt_at: 1_700_000_000',
  },
  {
    // This number may reach its final value before the test first reads it.
    names: graphMonitor('metrics_collector.metrics_statistics', 'success_rate'),
    file: 'src/federation/routing/graph/metric-collector.test.ts',
    text: 'update_successes: 0, success_rate: 0',
  },
  {
    names: [...resolver('stats.deltas_skipped')],
    file: 'src/federation/discovery/resolver/resolver.test.ts',
    text: 'deltas_skipped: 1',
  },
  {
    names: resolver('stats.last_delta_counts.topics_added'),
    file: 'src/federation/discovery/streams/delta-stream.test.ts',
    text: 'counts: { topics_added: 1 }',
  },
  {
    names: resolver(
      ...['functions', 'nodes', 'topics'].map((kind) => `stats.last_prune_counts.${kind}`),
    ),
    file: 'src/federation/discovery/resolver/resolver.test.ts',
    text: 'last_prune_counts: { functions: 1 }',
  },
  {
    names: [
      ...on(
        '/discovery/cache',
        'summary_cache.stats.',
        'messages_invalid',
        'messages_skipped',
        'summaries_expired',
      ),
    ],
    file: 'src/federation/discovery/summaries/summary-store.test.ts',
    text: 'summaries_expired: 1',
  },
  {
    names: ['/discovery/summary summary_export.hold_downs_total'],
    file: 'src/federation/discovery/summaries/summary-export.test.ts',
    text: 'hold_downs_total).toBe(2)',
  },
  {
    names: [
      ...on('/topology', 'topology.federation.links[].', 'jitter_ms', 'packet_loss'),
      ...graphMonitor(
        'metrics_collector.recent_metrics_by_type',
        'bandwidth',
        'jitter',
        'packet_loss',
      ),
    ],
    file: 'src/node/host/fabric/graph-sources.test.ts',
    text: "said('packet_loss')",
  },
  {
    names: [
      ...graphMonitor('metrics_collector.metrics_statistics', 'collection_errors', 'error_rate'),
      ...graphMonitor(
        'metrics_collector.metrics_statistics.refused_by_reason',
        ...['out_of_range', 'too_old', 'too_uncertain', 'unknown_element'],
      ),
    ],
    file: 'src/federation/routing/graph/metric-collector.test.ts',
    text: 'too_uncertain: 1',
  },
  {
    names: [
      ...graphMonitor(
        'cache_manager.invalidations_by_reason',
        ...['latency', 'reliability', 'usability', 'utilization'].map(
          (what) => `edge_${what}_change`,
        ),
        ...['health', 'healthiness', 'load'].map((what) => `node_${what}_change`),
        'edge_removed',
      ),
      ...graphMonitor('cache_manager', 'paths_dropped'),
    ],
    file: 'src/federation/routing/graph/path-invalidation.test.ts',
    text: 'invalidations_by_reason',
  },
  {
    names: graphMonitor('graph_statistics', 'health_ratio'),
    file: 'src/federation/routing/graph/federation-graph.test.ts',
    text: 'health_ratio',
  },
  {
    names: [
      ...graphMonitor(
        'optimizer.optimization_history',
        'total_optimizations',
        ...[
          'add_parallel_connection',
          'add_redundancy',
          'add_redundant_connection',
          'load_balancing',
        ].map((type) => `optimizations_by_type.${type}`),
      ),
      ...graphMonitor('optimizer', 'current_suggestions', 'suggestions_by_priority.*'),
    ],
    file: 'src/federation/routing/graph/graph-optimizer.test.ts',
    text: 'suggestions_by_priority',
  },
  {
    names: on('/discovery/policy', 'policy.', 'access_total', 'audit_total', 'rule_count'),
    file: 'test/tools/cli/discovery-policy.test.ts',
    text: 'rule_count: 1, audit_total: 4, access_total: 4',
  },
  {
    names: [
      '/health federation_health.degraded_clusters',
      '/health/summary health_summary.cluster_counts.degraded',
    ],
    file: 'test/observe/monitoring/one-verdict.system.test.ts',
    text: 'degraded_clusters',
  },
  {
    names: ['/alerts severity_breakdown.warning'],
    file: 'src/observe/diagnosis/alerts/alerts.test.ts',
    text: "severity: 'warning'",
  },
  {
    names: ['/metrics/unified unified_metrics.correlation_metrics.circuit_breaker_events'],
    file: 'src/cluster/fabric/peers/peers.test.ts',
    text: 'sends_refused_by_breaker',
  },
  {
    names: on(
      '/routing/metrics',
      'route_metrics.',
      'announcements_rejected',
      'convergence_seconds_avg',
      'convergence_seconds_max',
      'hold_down_rejects',
      'routes_purged',
      'suppression_rejects',
      'withdrawals_applied',
      'withdrawals_received',
    ),
    file: 'src/federation/routing/path-vector/route-table.test.ts',
    text: 'suppression_rejects',
  },
  {
    names: [
      ...on(
        '/routing/link-state',
        'link_state.',
        'area_mismatch_rejects',
        'stats.entries_expired',
        'stats.updates_filtered',
      ),
      '/routing/link-state link_state.stats.updates_rejected',
      '/routing/trace trace.link_state_hint.area_mismatch_rejects',
    ],
    file: 'src/federation/routing/link-state/link-state.test.ts',
    text: 'updates_filtered',
  },
]

/**
 * Numbers that are present only sometimes. Bottlenecks appear while the machine is busy enough, and
 * the processor time and memory behind them are covered by their own events. Suggestions appear
 * briefly when a cluster is already known but its link is not. Denials appear once a caller has
 * been refused.
 */
export const NOT_ALWAYS_THERE: readonly string[] = [
  // These describe a link that was closed, a stall beside busy threads or garbage collection, and
  // calls that time out.
  ...on(
    '/diagnosis',
    'diagnosis.',
    'peers[].link.last_disconnect_code',
    'process.stalls[].own_threads_ms',
    'process.stalls[].garbage_collection.forced_ms',
    'process.stalls[].garbage_collection.total_ms',
    'short_deadline.seconds',
  ),
  // This number appears when no single function accounts for half of a metric.
  ...on('/diagnosis', 'diagnosis.alerts[].contributor.', 'failed', 'seen_at[]', 'shares[].share'),
  ...on('/diagnosis', 'diagnosis.alerts[].contributor.', 'queues[].share'),
  ...['cpu', 'memory'].flatMap((what) =>
    on(
      '/performance/bottlenecks',
      `bottlenecks.${what}_bottlenecks[].`,
      'current_value',
      'threshold_value',
    ),
  ),
  ...on(
    '/topology/analysis',
    'analysis.suggestions[].',
    'estimated_improvement',
    'implementation_cost',
    'priority',
  ),
  // These numbers appear after a full garbage collection.
  ...on('/diagnosis', 'diagnosis.process.', 'heap_kept_bytes', 'heap_limit_bytes'),
  // These numbers appear when pings are slow on a busy machine.
  ...on('/diagnosis', 'diagnosis.slow_clusters[].', 'limit_ms', 'round_trip_ms', 'since'),
]

/**
 * Events that metrics declare, but that are too rare or too disruptive for the scenario. Each one
 * maps to the test that triggers it.
 */
export const RARE_EVENTS: Readonly<Record<string, Omit<Elsewhere, 'names'>>> = {
  'a cluster in trouble': {
    file: 'test/cluster/fabric/recovery.system.test.ts',
    text: 'mpreg_recovery_steps_total',
  },
  'a followed request': {
    file: 'test/core/client/followed-calls.test.ts',
    text: 'mpreg_commands_parts_total',
  },
  'a member is elected': {
    file: 'test/coordination/coordination.test.ts',
    text: 'mpreg_raft_leader_changes_total',
  },
  'a program changes the state of a Raft group': {
    file: 'test/coordination/default-group.test.ts',
    text: 'mpreg_raft_group_commands_applied_total',
  },
  'a key is set': {
    file: 'test/coordination/coordination.test.ts',
    text: 'mpreg_coordination_keys',
  },
  'hubs are used': {
    file: 'test/cluster/fabric/hub-processes.long.test.ts',
    text: 'mpreg_hub_links',
  },
  'the node runs with --processes': {
    file: 'test/node/multiprocess/lifecycle.system.test.ts',
    text: 'mpreg_machine_restarts_total',
  },
  jobs: {
    file: 'test/observe/monitoring/job-numbers.test.ts',
    text: 'mpreg_queue_jobs_blocked: 1',
  },
  'messages with keys': {
    file: 'test/observe/monitoring/job-numbers.test.ts',
    text: 'messages_held: 1',
  },
  presence: {
    file: 'test/observe/monitoring/job-numbers.test.ts',
    text: 'mpreg_presence_members: 1',
  },
  users: { file: 'test/cluster/users/changing-rights.test.ts', text: 'mpreg_user_connections' },
  'a member too many': { file: 'test/core/client/presence.test.ts', text: 'refused: 2' },
  'a list of members too long': {
    file: 'src/core/pubsub/presence/watched-topic.test.ts',
    text: 'omitted: 1',
  },
  'a lost change of presence': {
    file: 'src/core/pubsub/presence/topic-watches.test.ts',
    text: 'gaps).toBe(1)',
  },
  'a transaction': { file: 'test/extras/ledger/node.system.test.ts', text: 'mpreg_ledger_height' },
  'a refused transaction': {
    file: 'test/extras/ledger/node.system.test.ts',
    text: 'mpreg_ledger_refusals_total 1',
  },
  'a proposal': {
    file: 'test/cluster/fabric/proposals.test.ts',
    text: 'mpreg_proposals_ended_total',
  },
  'services are registered': {
    file: 'test/federation/dns/gateway.test.ts',
    text: 'mpreg_services_registered',
  },
  'a source lists nodes': {
    file: 'test/federation/autodiscovery/nodes.system.test.ts',
    text: 'mpreg_discovery_source_nodes',
  },
  'a source does not answer': {
    file: 'src/federation/autodiscovery/finder.test.ts',
    text: 'counts.errors',
  },
  'a DNS question': {
    file: 'test/federation/dns/gateway.test.ts',
    text: 'mpreg_dns_questions_total',
  },
  'change of another namespace': {
    file: 'src/federation/discovery/resolver/resolver.test.ts',
    text: 'deltas_skipped: 1',
  },
  'unusable summary': {
    file: 'src/federation/discovery/summaries/summary-store.test.ts',
    text: 'summaries_expired: 1',
  },
  'quick changes of a namespace': {
    file: 'src/federation/discovery/summaries/summary-export.test.ts',
    text: 'hold_downs_total).toBe(2)',
  },
  'namespace rules applied': { file: 'test/node/app/discovery.test.ts', text: 'policy_rules: 1' },
  'more viewers than counters': {
    file: 'src/cluster/authorization/access.test.ts',
    text: 'expect(limit.evictedEarly).toBe(1)',
  },
  notification: {
    file: 'src/observe/diagnosis/alerts/notifier.test.ts',
    text: 'sent: 1, failed: 1',
  },
  'too many notifications': {
    file: 'src/observe/diagnosis/alerts/notifier.test.ts',
    text: 'rate_limited',
  },
  'a problem that is a warning': {
    file: 'test/observe/monitoring/one-verdict.system.test.ts',
    text: "new Set(['degraded'])",
  },
  'measured work': {
    file: 'test/observe/monitoring/work-metrics.system.test.ts',
    text: 'const SERIES',
  },
  statement: {
    file: 'test/observe/monitoring/database-levels.system.test.ts',
    text: 'mpreg_database_',
  },
  warning: { file: 'src/observe/diagnosis/alerts/alerts.test.ts', text: "severity: 'warning'" },
  'unreachable owner': {
    file: 'src/cluster/fabric/catalog/owner-updates.test.ts',
    text: 'hidden_entries',
  },
  'request of a refused cluster': {
    file: 'src/node/host/sessions/admission.test.ts',
    text: 'function_not_allowed',
  },
  'flood of gossip': { file: 'src/cluster/fabric/gossip/gossip.test.ts', text: 'rate_limited' },
  'unreadable gossip': {
    file: 'src/cluster/fabric/gossip/gossip.test.ts',
    text: 'unreadable_messages',
  },
  'silent node': {
    file: 'src/cluster/fabric/membership/membership.test.ts',
    text: 'nodes_recovered',
  },
  'late answers': { file: 'src/cluster/fabric/membership/awareness.test.ts', text: 'local_health' },
  'node not ready': {
    file: 'test/observe/monitoring/http.test.ts',
    text: "checks: [{ name: 'listening', ok: false",
  },
  'second link to a node': {
    file: 'src/cluster/fabric/peers/peers.test.ts',
    text: 'links_replaced',
  },
  'broken link': {
    file: 'src/cluster/fabric/peers/peers.test.ts',
    text: 'sends_refused_by_breaker',
  },
  'full backlog': { file: 'src/core/pubsub/exchange.test.ts', text: 'dropped_total' },
  'publication without a route': {
    file: 'src/core/pubsub/forwarding.test.ts',
    text: 'that has no route is counted',
  },
  'slow link': { file: 'src/core/pubsub/forwarding.test.ts', text: 'copies_waiting' },
  'publication by way of another node': {
    file: 'src/core/pubsub/forwarding.test.ts',
    text: 'along a line of three clusters',
  },
  'refused route': {
    file: 'src/federation/routing/path-vector/route-table.test.ts',
    text: 'suppression_rejects',
  },
  'expired route': {
    file: 'src/federation/routing/path-vector/route-table.test.ts',
    text: 'convergence_seconds',
  },
  'lost node': { file: 'test/observe/monitoring/rare-numbers.test.ts', text: 'calls_lost' },
  'answer without a route': {
    file: 'test/observe/monitoring/rare-numbers.test.ts',
    text: 'replies_undeliverable',
  },
  'change during a partition': {
    file: 'test/observe/monitoring/rare-numbers.test.ts',
    text: 'sync_differences',
  },
  'message of a system': {
    file: 'src/cluster/fabric/message-router.test.ts',
    text: 'that cannot be sent is counted',
  },
  'message that strays': {
    file: 'src/core/rpc/forwarding/headers.test.ts',
    text: 'refuse a node that is in the path already',
  },
  'too many requests': {
    file: 'src/core/rpc/execution/executor.test.ts',
    text: 'requests_overloaded',
  },
  'busy workers': { file: 'test/node/app/worker-pool.test.ts', text: 'waiting' },
  'unreadable message': {
    file: 'src/core/rpc/forwarding/forwarder.test.ts',
    text: 'snapshot().malformed',
  },
  'frame for a system': {
    file: 'test/node/custom-systems/shared-counter.test.ts',
    text: 'counter-add',
  },
  'answer that is too large': {
    file: 'test/core/interop/one-node.test.ts',
    text: 'when a result is larger than a message may be',
  },
  'refused connection': {
    file: 'test/core/transport/access.test.ts',
    text: 'network.snapshot().refused',
  },
  'nodes of other clusters': {
    file: 'src/node/diagnosis/thresholds/telemetry.test.ts',
    text: 'are counted by verdict, unless that is switched off',
  },
  'lost log line': {
    file: 'src/node/host/runtime/stream-sink.test.ts',
    text: 'loses records when the reader is gone',
  },
  error: { file: 'src/core/telemetry/log.test.ts', text: 'ERROR' },
  'lost acknowledgement': {
    file: 'test/jobs/queue/queue-federation.test.ts',
    text: 'requests_duplicate).toBeGreaterThanOrEqual(1)',
  },
  'message for a queue elsewhere': {
    file: 'test/jobs/queue/queue-federation.test.ts',
    text: 'passed_on).toBeGreater',
  },
  'message that clusters vote on': {
    file: 'src/jobs/server/remote/cross-cluster/cluster-sends.test.ts',
    text: 'dispatches: { delivered: 1 }',
  },
  'message about a queue that ends here': {
    file: 'src/jobs/server/remote/federation.test.ts',
    text: 'sends_refused: 1',
  },
  refusal: { file: 'src/cluster/authorization/access.test.ts', text: 'viewer_denied: 2' },
}

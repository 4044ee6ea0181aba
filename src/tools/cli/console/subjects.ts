/**
 * The subjects of `show`. Each defines the path to request, its filters, and the columns of its
 * table. The `json` filter always prints the whole response.
 */

export interface Subject {
  readonly name: string
  readonly about: string
  /** The name must be typed in full, because its beginning already stands for another subject. */
  readonly isWhole?: true
  /**
   * The path on the monitoring service, where `{own}` stands for the connected node. If it is
   * absent, the user must name one of `parts`.
   */
  readonly path?: string
  /** Keywords that select a different path. */
  readonly parts?: Readonly<Record<string, string>>
  /** Keywords that set a query parameter to a fixed value. */
  readonly switches?: Readonly<Record<string, readonly [parameter: string, value: string]>>
  /** Keywords that take a value, each mapped to the query parameter that it sets. */
  readonly filters?: Readonly<Record<string, string>>
  /**
   * Describes a name that directly follows the subject. The name is sent as `parameter` if that is
   * set. Otherwise it replaces `{own}` or is appended to the path.
   */
  readonly named?: {
    readonly kind: string
    readonly parameter?: string
    readonly isOptional?: true
  }
  /**
   * The dotted paths of the response fields that supply the rows. Each field is a list of rows or a
   * single row, and all rows go into one table.
   */
  readonly rows?: readonly string[]
  /**
   * The fields of a row to show as columns. A dotted path selects a nested field, and may pass
   * through lists.
   */
  readonly columns?: readonly string[]
  /** The columns by list name, for responses that contain one of several possible lists. */
  readonly columnsOf?: Readonly<Record<string, readonly string[]>>
  /** Whether the rows are problems, which are printed in the format of `mpreg doctor`. */
  readonly areProblems?: true
  /** The message to print if there are no rows. */
  readonly none?: string
}

const LIMIT = { limit: 'limit' } as const
const OF_CLUSTER = { cluster: 'cluster_id' } as const
const SYSTEMS = ['unified', 'rpc', 'pubsub', 'queue', 'cache', 'transport'] as const
const LOADS = ['calls_per_second', 'failed_percent', 'p95_ms', 'messages_waiting'] as const
const FUNCTION_COLUMNS = [
  'name',
  'versions',
  'status',
  'nodes',
  'clusters',
  ...LOADS.slice(0, 3),
  'refused',
]
const QUEUE_COLUMNS = [
  'name',
  'cluster_id',
  'status',
  'summary',
  'waiting',
  'in_flight',
  'consumers',
  'dead_letters',
]
const WORK_COLUMNS = ['per_second', 'failed_percent', 'p95_ms', 'lost_per_second']

export const subjects: readonly Subject[] = [
  {
    name: 'health',
    about: 'The health of the fabric, clusters and nodes, with the causes',
    path: '/mgmt/v1/health',
    switches: { unhealthy: ['only', 'unhealthy'] },
    filters: { ...OF_CLUSTER, node: 'node_id', ...LIMIT },
    rows: ['fabric', 'clusters', 'nodes'],
    columns: ['scope', 'name', 'status', 'causes.text'],
  },
  {
    name: 'problems',
    about: 'Current problems, the most severe first',
    path: '/mgmt/v1/problems',
    filters: { state: 'state', severity: 'severity', ...LIMIT },
    rows: ['problems'],
    areProblems: true,
    none: 'No problem is known.',
  },
  {
    name: 'topology',
    about: 'Clusters, and the links between them',
    path: '/mgmt/v1/topology',
    filters: LIMIT,
  },
  {
    name: 'nodes',
    about: 'All nodes with their latest metrics',
    path: '/mgmt/v1/nodes',
    filters: { ...OF_CLUSTER, region: 'region', status: 'status', ...LIMIT },
    rows: ['nodes'],
    columns: ['name', 'cluster_id', 'status', 'reason', ...LOADS],
    none: 'There is no such node.',
  },
  {
    name: 'node',
    about: 'One node: its links, its work, and what other nodes observed',
    path: '/mgmt/v1/nodes',
    named: { kind: 'node' },
  },
  {
    name: 'version',
    about: 'The software version of each node',
    path: '/mgmt/v1/nodes',
    filters: { ...OF_CLUSTER, ...LIMIT },
    rows: ['nodes'],
    columns: ['name', 'cluster_id', 'version', 'started_at'],
  },
  {
    name: 'catalog',
    about: 'The functions, topics, queues and other resources of the fabric',
    path: '/mgmt/v1/catalog',
    named: { kind: 'type', parameter: 'type', isOptional: true },
    filters: { name: 'name', ...OF_CLUSTER, ...LIMIT },
    columnsOf: {
      functions: FUNCTION_COLUMNS,
      topics: ['pattern', 'subscribers', 'nodes', 'clusters', 'messages_per_second'],
      queues: QUEUE_COLUMNS,
    },
  },
  {
    name: 'functions',
    about: 'All functions with their versions and metrics',
    path: '/mgmt/v1/catalog?type=functions',
    filters: { name: 'name', ...OF_CLUSTER, ...LIMIT },
    rows: ['functions'],
    columns: FUNCTION_COLUMNS,
    none: 'There is no such function.',
  },
  {
    name: 'queues',
    about: 'All queues with their backlog and consumers',
    isWhole: true,
    path: '/mgmt/v1/catalog?type=queues',
    filters: { name: 'name', ...OF_CLUSTER, ...LIMIT },
    rows: ['queues'],
    columns: QUEUE_COLUMNS,
    none: 'There is no such queue.',
  },
  {
    name: 'work',
    about: 'Rate, failures, latency and losses, measured where the work ran',
    isWhole: true,
    path: '/mgmt/v1/work',
    filters: {
      kind: 'kind',
      name: 'name',
      node: 'node',
      program: 'program',
      by: 'by',
      last: 'last',
    },
    rows: ['work'],
    columns: ['kind', 'name', 'operation', 'label', ...WORK_COLUMNS],
    none: 'No such work was measured.',
  },
  {
    name: 'graph',
    about: 'Which callers use which functions, queues and topics',
    path: '/mgmt/v1/work/graph',
    filters: { last: 'last' },
    rows: ['edges'],
    columns: ['from', 'to', ...WORK_COLUMNS],
    none: 'Nothing was called, sent or published.',
  },
  {
    name: 'deploys',
    about: 'The deploys, setting changes, starts and actions that charts mark',
    isWhole: true,
    path: '/mgmt/v1/work/changes',
    filters: { last: 'last' },
    rows: ['changes'],
    columns: ['at', 'kind', 'summary'],
    none: 'Nothing has changed.',
  },
  {
    name: 'resources',
    about: 'How full the bounded resources are',
    isWhole: true,
    path: '/mgmt/v1/work/resources',
    rows: ['resources'],
    columns: ['node', 'resource', 'name', 'used', 'limit', 'setting'],
    none: 'No node reports a bounded resource.',
  },
  {
    name: 'queue',
    about: 'One queue: its consumers and dead letters',
    path: '/mgmt/v1/queues',
    named: { kind: 'queue' },
  },
  {
    name: 'routes',
    about: 'The route to each cluster',
    path: '/mgmt/v1/routes',
    filters: { cluster: 'destination', ...LIMIT },
    rows: ['routes'],
    columns: ['to', 'path', 'reason', 'seen_by'],
    none: 'No other cluster is known.',
  },
  {
    name: 'link-state',
    about: 'The map of links between clusters, and who reports them',
    path: '/mgmt/v1/link-state',
    filters: { area: 'area', ...LIMIT },
    rows: ['entries'],
    columns: [
      'origin',
      'area',
      'creator',
      'advertised_at',
      'neighbors.cluster_id',
      'neighbors.latency_ms',
    ],
    none: 'Link-state routing is off, or no node has reported its links yet.',
  },
  {
    name: 'consensus',
    about: 'The members of the group that keeps locks and shared settings',
    path: '/mgmt/v1/catalog?type=coordination_members',
    filters: OF_CLUSTER,
    rows: ['coordination_members'],
    columns: ['name', 'cluster_id', 'state', 'since', 'term', 'committed', 'applied'],
    none: 'No node is a member of a coordination group.',
  },
  {
    name: 'transport',
    about: 'The addresses on which the node listens',
    path: '/transport/endpoints',
  },
  {
    name: 'alerts',
    about: 'Unacknowledged alerts. Add history to include past alerts',
    path: '/alerts',
    parts: { history: '/alerts/history' },
    rows: ['active_alerts', 'alert_history'],
    columns: ['severity', 'timestamp', 'state', 'message', 'alert_id'],
    none: 'There is no alert.',
  },
  {
    name: 'audit',
    about: 'The audit log. Add last N for the latest N records',
    path: '/mgmt/v1/audit',
    filters: { last: 'limit', text: 'text', outcome: 'outcome' },
    rows: ['records'],
    columns: ['at', 'actor', 'text', 'undo', 'id'],
    none: 'No changes were made in the last week.',
  },
  {
    name: 'silences',
    about: 'Silences, which suppress notifications during planned work',
    path: '/mgmt/v1/silences',
    rows: ['silences'],
    columns: ['subject', 'id', 'until', 'by', 'reason'],
    none: 'Nothing is silenced.',
  },
  {
    name: 'changes',
    about: 'Automatic changes and changes made by people in the last 24 hours',
    path: '/mgmt/v1/events/history',
    filters: { last: 'last', ...LIMIT },
    rows: ['changes'],
    columns: ['at', 'text', 'actor', 'cluster_id'],
    none: 'Nothing has changed.',
  },
  {
    name: 'clients',
    about: 'The connected clients',
    path: '/mgmt/v1/clients',
    filters: { node: 'node', text: 'text', ...LIMIT },
    rows: ['clients'],
    columns: [
      'client_id',
      'program',
      'address',
      'node_name',
      'credential',
      'connected_at',
      'calls',
    ],
    none: 'No such client is connected.',
  },
  {
    name: 'calls',
    about: 'Calls that were refused, failed or were slow',
    path: '/mgmt/v1/calls',
    filters: { outcome: 'outcome', ...LIMIT },
    rows: ['calls'],
    columns: ['at', 'function', 'caller', 'outcome', 'duration_ms', 'reason', 'id'],
    none: 'No such call is known.',
  },
  {
    name: 'metrics',
    about: 'Rates, latencies and errors of a system',
    parts: Object.fromEntries(SYSTEMS.map((system) => [system, `/metrics/${system}`])),
  },
  {
    name: 'discovery',
    about: 'The state of discovery on this node',
    parts: Object.fromEntries(
      ['lag', 'cache', 'policy', 'summary'].map((part) => [part, `/discovery/${part}`]),
    ),
  },
  { name: 'dns', about: 'The DNS gateway and its queries', path: '/dns/metrics' },
  {
    name: 'persistence',
    about: 'The data that the node has stored',
    path: '/metrics/persistence',
  },
  {
    name: 'running-config',
    about: 'The current settings of a node, by default the connected one',
    path: '/mgmt/v1/nodes/{own}/settings',
    named: { kind: 'node', isOptional: true },
    rows: ['settings.settings'],
    columns: ['name', 'value', 'from'],
  },
  {
    name: 'differences',
    about: 'Settings that differ between the nodes of a cluster',
    path: '/mgmt/v1/settings/differences',
    rows: ['differences'],
    columns: ['name', 'values.value', 'values.nodes'],
    none: 'The nodes that answer have the same settings.',
  },
  {
    name: 'actions',
    about: 'The actions that you are allowed to run',
    path: '/mgmt/v1/actions',
    rows: ['actions'],
    columns: ['subject', 'name', 'description', 'undone_by'],
    none: 'No action is allowed: pass the monitoring token of an operator.',
  },
  { name: 'whoami', about: 'Your identity and permissions on this node', path: '/mgmt/v1/whoami' },
]

/** The subjects of `trace`. */
export const traces: readonly Subject[] = [
  {
    name: 'request',
    about: 'Where a call spent its time. Give its request id or trace id',
    path: '/mgmt/v1/timelines',
    named: { kind: 'request' },
    rows: ['spans'],
    columns: ['node_name', 'name', 'started_at', 'duration_ms', 'error'],
    none: 'No node has kept a span of this request.',
  },
  {
    name: 'route',
    about: 'The routes to a cluster that the node compares',
    path: '/routing/trace',
    named: { kind: 'cluster', parameter: 'destination' },
    filters: { avoid: 'avoid' },
  },
]

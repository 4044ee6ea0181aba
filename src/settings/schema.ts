/**
 * Every setting of a node, declared once: kind, default, one line of help, command-line option.
 *
 * Keys are camelCase here and in code, snake_case of the same in a file. The types {@link Settings}
 * and {@link SettingsInput}, the checks, the options of `mpreg server start` and the settings guide
 * all follow from this table; to add a setting, add a line. A section is a subsystem: a node that
 * was built without it warns about settings that would have no effect.
 */
import { logLevels } from '../telemetry/index.ts'
import {
  addressOrRange,
  bearerToken,
  boolean,
  bytes,
  callback,
  clusterId,
  type Fields,
  host,
  integer,
  list,
  nullable,
  number,
  type Optional,
  oneOf,
  oneOfElse,
  openUrl,
  optional,
  path,
  port,
  type Resolved,
  record,
  refine,
  seconds,
  secret,
  setting,
  string,
  text,
  url,
  urlToken,
} from './kinds.ts'
import { namespaces } from './name-kinds.ts'
import type { Place } from './report.ts'
import {
  areaPolicy,
  autoDiscovery,
  coordinationRight,
  federation,
  linkCosts,
  namespaceRule,
  noSources,
  notifierConfig,
  optionalScope,
  peerUrl,
  persistence,
  routeKeyProvider,
  routeKeyRegistry,
  routePolicy,
  routePolicyDirectory,
  routeSecurity,
  routeSigner,
  routeStability,
  scopeList,
  strictIsolation,
  tenantCredential,
  tokenRight,
} from './structures.ts'

const MIB = 1024 * 1024

/**
 * Called with the allocated port; may be asynchronous. Its failure is logged and changes nothing.
 */
export type PortCallback = (port: number) => void | Promise<void>

const nodeUrls = list(url('ws', 'wss', 'tcp', 'tcps'))
const names = list(text())
/** A count, rate or window that is off at 0; a negative value is read as 0. */
const countOrOff = refine(integer(), offBelowZero)
const secondsOrOff = refine(seconds(), offBelowZero)
/** A period that must not be shorter than a second; a smaller value is read as 1. */
const secondsFromOne = refine(seconds(), (value) => Math.max(1, value))

const node = {
  host: setting(
    host(),
    '127.0.0.1',
    'Address to listen on. Address and port form the node id `ws://<host>:<port>`.',
    { flag: '--host <address>' },
  ),
  port: optional(port(), 'Port to listen on; 0 or null: the first free port from 10000 to 16000.', {
    flag: '--port <number>',
  }),
  name: setting(
    string(),
    'NO NAME PROVIDED',
    'Display name, and publisher of the messages that the node itself publishes.',
    { flag: '--name <name>', flagDefault: 'MPREG Server' },
  ),
  release: optional(
    nullable(text()),
    'Release of the application, such as a version or a commit. Its work is measured by release, and a new release is listed as a change.',
  ),
  clusterId: setting(clusterId(), 'default-cluster', 'Cluster the node belongs to.', {
    flag: '--cluster-id <id>',
  }),
  resources: optional(names, 'Resources that the node announces.', { flag: '--resource <name>' }),
  advertisedUrls: optional(
    nodeUrls,
    'URLs announced to other nodes instead of the node id: behind address translation, or with a wildcard host.',
    { flag: '--advertised-url <url>' },
  ),
  drainSeconds: setting(
    seconds({ min: 0 }),
    0,
    'How long a node that is to stop may stay, out of service: other nodes of its cluster take over, and what it has begun ends. 0: it stops at once.',
  ),
  supervised: optional(
    nullable(boolean()),
    'Whether something starts the process again when it ends, so that operators can restart the node. Null: the node finds out whether systemd, a container engine or pm2 does.',
  ),
  onPortAssigned: optional(nullable(callback<PortCallback>()), 'Called with the allocated port.'),
} satisfies Fields

const logging = {
  logLevel: setting(
    oneOf(logLevels, { anyCase: true }),
    'INFO',
    'Write lines of this level and above.',
  ),
  logDebugScopes: optional(list(string()), 'Also write DEBUG lines of these scopes.'),
  logFormat: setting(
    oneOf(['text', 'json'], { anyCase: true }),
    'text',
    'Format of a line: text for people and existing tools, or one JSON object.',
  ),
} satisfies Fields

const transport = {
  listen: optional(
    nodeUrls,
    'More addresses to listen on, such as `wss://0.0.0.0:9443` or `tcp://127.0.0.1:9001`; port 0: any free one.',
  ),
  tlsOnly: optional(
    boolean(),
    'Use only TLS on the network: `port` is a `wss` listener, the node id begins with `wss://`, and the node dials no plain address. Plain listeners need a loopback address.',
  ),
  tlsCertFile: optional(
    nullable(path()),
    'PEM file with the certificate of the node, for its `wss` and `tcps` listeners and towards peers.',
  ),
  tlsKeyFile: optional(nullable(path()), 'PEM file with the private key of that certificate.'),
  tlsCaFile: optional(
    nullable(path()),
    'File with certificate authorities (PEM, DER). For dialled nodes they are trusted in addition to those of the system; for client certificates only they are trusted.',
  ),
  tlsVerifyPeers: setting(boolean(), true, 'Check certificate and host name of dialled nodes.'),
  tlsRequireClientCert: optional(
    boolean(),
    'Admit only connections with a valid client certificate to `wss` and `tcps` listeners.',
  ),
  allowedOrigins: optional(
    names,
    'Web pages whose scripts may connect, in addition to those of this machine: `https://example.org`, `https://*.example.org`.',
  ),
  authTokens: optional(
    record(urlToken()),
    'Accepted bearer tokens, each under a name for logs. If any token or key is set, connections without one are rejected.',
  ),
  apiKeys: optional(
    record(secret()),
    'Accepted API keys (`X-API-Key`), each under a name for logs.',
  ),
  authTokenFile: optional(
    nullable(path()),
    'File with more bearer tokens, one `name:token` per line.',
  ),
  tokenKeyFiles: optional(
    list(path()),
    'Files with the keys of signed tokens, the same on all nodes: a secret of 32 characters or more, or an Ed25519 key as PEM. The first signs, all of them check.',
  ),
  tokenAudience: optional(
    nullable(text()),
    'The `aud` claim that signed tokens get and must have, the same on all nodes. Without it, a token that names any audience is refused.',
  ),
  trustedProxies: optional(
    list(addressOrRange()),
    'Addresses or CIDR ranges of reverse proxies whose `X-Forwarded-For`, `X-Forwarded-Proto` and `Forwarded` headers are believed. Requests from them never count as local.',
  ),
  tokenRights: optional(
    record(tokenRight),
    'What the holders of tokens and keys may do, by name; `emea/pages` is the client `pages` of the cluster `emea`. Tokens that are not listed may do all in the fabric, and those with lists only what these say.',
  ),
  peerAuthTokens: optional(
    record(bearerToken()),
    'Bearer tokens that admit nodes, each under a name for logs. If any of these or `peer_api_keys` is set, `auth_tokens` and `api_keys` admit clients only.',
  ),
  peerApiKeys: optional(
    record(secret()),
    'API keys (`X-API-Key`) that admit nodes, each under a name for logs.',
  ),
  peerAuthToken: optional(
    nullable(bearerToken()),
    'Bearer token that the node shows to dialled nodes: one of their `peer_auth_tokens`.',
  ),
  peerApiKey: optional(
    nullable(secret()),
    'API key that the node shows to dialled nodes: one of their `peer_api_keys`.',
  ),
  connectionsMax: setting(
    integer({ min: 1 }),
    20_000,
    'Open connections of one listener; further ones are rejected.',
  ),
  clientMessageBytesMax: setting(bytes(), 20 * MIB, 'Largest message of a client.'),
  peerMessageBytesMax: setting(bytes(), 20 * MIB, 'Largest message of another node.'),
  streamBytesMax: setting(bytes(), 100 * MIB, 'Largest message in pieces (TCP).'),
  sendBufferBytesMax: setting(
    bytes(),
    32 * MIB,
    'Largest amount of unsent notifications of one connection; beyond it the connection is closed as too slow. Answers and frames between nodes may take four times as much, and then only the large ones fail.',
  ),
} satisfies Fields

const peers = {
  peers: optional(
    list(peerUrl),
    'Nodes to connect to at start, and to stay connected to. `dns+srv://` and `dns+ws://` stand for all nodes that the DNS lists (see docs/deploy/discovery.md).',
    { flag: '--peer <url>' },
  ),
  connect: optional(
    nullable(url('ws', 'wss', 'tcp', 'tcps')),
    'One more node to connect to at start.',
    { flag: '--connect <url>' },
  ),
  goodbyeReconnectGraceSeconds: setting(
    seconds(),
    5,
    'Time for which a node that said goodbye is rejected; 0 or less: none.',
  ),
} satisfies Fields

const gossip = {
  gossipInterval: setting(
    seconds({ above: 0 }),
    5,
    'Time between comparisons of the catalog with a neighbour; most periods of the control plane follow from it.',
  ),
  fabricCatalogTtlSeconds: setting(
    seconds({ above: 0 }),
    120,
    'Lifetime of what the node announces, unless it is refreshed.',
  ),
  fabricRoutingMaxHops: setting(integer({ min: 1 }), 5, 'Largest number of hops of a message.'),
  cacheRegion: setting(string(), 'local', 'Region of the node, for the cache and for discovery.', {
    flag: '--cache-region <name>',
  }),
  nodeScope: setting(optionalScope(), 'zone', 'How far the node is visible to discovery queries.'),
  nodeTags: optional(names, 'Tags of the node in the catalog.'),
  topicScope: setting(
    optionalScope(),
    'zone',
    'How far topics of the node are visible to discovery queries.',
  ),
  topicTags: optional(names, 'Tags of these topics in the catalog.'),
  rpcSpecGossipMode: setting(
    oneOfElse(['summary', 'full'], 'summary', { anyCase: true }),
    'summary',
    'What the node announces of a function: a summary, or its whole specification.',
  ),
  rpcSpecGossipNamespaces: optional(
    namespaces(),
    'Namespaces whose whole specifications are announced; empty: all.',
  ),
  rpcSpecGossipMaxBytes: optional(
    nullable(bytes()),
    'Largest announced specification; null: any size.',
  ),
} satisfies Fields

const federationSettings = {
  federationConfig: setting(
    federation,
    strictIsolation,
    'Which other clusters the node connects to; by default none.',
  ),
} satisfies Fields

const routing = {
  fabricRoutingEnabled: setting(
    boolean(),
    true,
    'Pass on what is for other nodes: calls, publications, Raft messages. Without it, calls reach only nodes that this one is linked to.',
  ),
  fabricRouteTtlSeconds: setting(
    seconds({ above: 0 }),
    30,
    "Lifetime of the node's own route announcement.",
  ),
  fabricRouteAnnounceIntervalSeconds: setting(
    seconds({ above: 0 }),
    10,
    'Time between route announcements.',
  ),
  fabricRoutePolicy: optional(
    nullable(routePolicy),
    'Which announced routes are accepted, and how routes are scored.',
  ),
  fabricRouteExportPolicy: optional(
    nullable(routePolicy),
    'Which routes are announced; null: all.',
  ),
  fabricRouteNeighborPolicies: optional(
    nullable(routePolicyDirectory),
    'Which routes are accepted from each neighbouring cluster.',
  ),
  fabricRouteExportNeighborPolicies: optional(
    nullable(routePolicyDirectory),
    'Which routes are announced to each neighbouring cluster.',
  ),
  fabricRouteStability: optional(
    nullable(routeStability),
    'Damping of unstable routes; null: off.',
  ),
  fabricRouteTags: optional(names, 'Tags on the routes the node announces.'),
  fabricHubs: optional(
    nodeUrls,
    'URLs of the hubs, the same list on all nodes. Nodes of clusters without a hub link to two of them, and reach all other clusters that way.',
  ),
  fabricRouteFallbackNeighbor: setting(
    boolean(),
    true,
    'If there is no route, hand the message to a neighbour that may have one.',
  ),
  fabricRouteLinkCosts: optional(
    linkCosts,
    'Known properties of the links to neighbouring clusters, by cluster.',
  ),
  fabricRouteSecurityConfig: optional(
    nullable(routeSecurity),
    'Requirements for signatures; null: existing ones must be valid.',
  ),
  fabricRouteSigner: optional(
    nullable(routeSigner),
    'Key that signs the announcements of the node; null: they are not signed.',
  ),
  fabricRouteKeyRegistry: optional(nullable(routeKeyRegistry), 'Public keys known from the start.'),
  fabricRouteKeyFile: optional(
    nullable(path()),
    'JSON file with more public keys, in the form of `fabric_route_key_registry`; read again when it changes.',
  ),
  fabricRouteKeyProvider: optional(
    nullable(routeKeyProvider()),
    'Refreshes the registry from elsewhere, in place of a file.',
  ),
  fabricRouteKeysPinned: setting(
    boolean(),
    true,
    'Gossip cannot change keys that were configured or provided here.',
  ),
  fabricRouteKeyRefreshIntervalSeconds: setting(
    secondsFromOne,
    60,
    'Time between calls of the key provider, or checks of the key file; at least 1.',
  ),
  fabricRouteKeyTtlSeconds: setting(seconds({ above: 0 }), 120, 'Lifetime of a key announcement.'),
  fabricRouteKeyAnnounceIntervalSeconds: setting(
    seconds({ above: 0 }),
    60,
    'Time between key announcements.',
  ),
  fabricLinkStateMode: setting(
    oneOfElse(['disabled', 'prefer', 'only'], 'disabled'),
    'disabled',
    'Link-state routes: not computed, used first, or the only ones.',
  ),
  fabricLinkStateTtlSeconds: setting(seconds({ above: 0 }), 30, 'Lifetime of a link-state update.'),
  fabricLinkStateAnnounceIntervalSeconds: setting(
    seconds({ above: 0 }),
    10,
    'Time between link-state updates.',
  ),
  fabricLinkStateEcmpPaths: setting(
    integer({ min: 1 }),
    1,
    'Number of equally good paths that share the traffic.',
  ),
  fabricLinkStateArea: optional(
    nullable(text()),
    'Area the node is in, and default area of the policy.',
  ),
  fabricLinkStateAreaPolicy: optional(
    nullable(areaPolicy),
    'How several areas exchange link state.',
  ),
} satisfies Fields

const rpc = {
  rpcRequestTimeoutSeconds: setting(
    seconds({ above: 0 }),
    30,
    'Longest duration of a request, including everything it waits for.',
  ),
  rpcBalancing: setting(
    oneOf(['adaptive', 'least_connections']),
    'adaptive',
    'How calls are spread over the replicas of a function on other nodes. `adaptive` avoids replicas that are slow or fail. `least_connections` sends each call to the node with the fewest clients.',
  ),
  rpcRequestsPerConnectionMax: setting(
    integer({ min: 1 }),
    1000,
    'Running requests of one connection; further ones are rejected.',
  ),
  rpcErrorDetailsStack: optional(
    boolean(),
    'Include stack traces in the details of errors. They show file paths, so use this only for debugging.',
  ),
  rpcWorkerThreadsMax: optional(
    nullable(integer({ min: 0 })),
    'Threads for functions that run in a worker; null: one fewer than the machine has cores, 0: none.',
  ),
} satisfies Fields

const pubsub = {
  pubsubSubscriptionsPerConnectionMax: setting(
    integer({ min: 1 }),
    1000,
    'Subscriptions of one connection; further ones are rejected.',
  ),
  pubsubBacklogBytesMax: setting(
    bytes({ min: 0 }),
    64 * MIB,
    'Publications kept for later subscribers; the oldest go first.',
  ),
  pubsubBacklogRetentionSeconds: setting(
    seconds({ min: 0 }),
    3600,
    'How long these publications are kept.',
  ),
  pubsubBacklogMessagesPerTopicMax: setting(
    integer({ min: 0 }),
    1000,
    'How many of them are kept for each topic.',
  ),
  pubsubReservedTopicsProtected: optional(
    boolean(),
    'Reject publications of clients on topics under `mpreg.`.',
  ),
} satisfies Fields

const cache = {
  enableDefaultCache: optional(boolean(), 'Run a cache.', { flag: '--enable-cache' }),
  enableCacheFederation: optional(boolean(), 'Share the cache with other clusters.', {
    flag: '--enable-cache-federation',
  }),
  cacheLatitude: setting(number({ min: -90, max: 90 }, 'degrees'), 0, 'Latitude of the node.', {
    flag: '--cache-latitude <degrees>',
  }),
  cacheLongitude: setting(number({ min: -180, max: 180 }, 'degrees'), 0, 'Longitude of the node.', {
    flag: '--cache-longitude <degrees>',
  }),
  cacheCapacityMb: setting(integer({ min: 1 }, 'MiB'), 512, 'Size of the cache.', {
    flag: '--cache-capacity-mb <number>',
  }),
  cacheMembers: optional(
    nodeUrls,
    'Nodes that decide about entries for operations with consistency `strong`, the same list on all of them. Without it these operations fail.',
  ),
} satisfies Fields

const queue = {
  enableDefaultQueue: optional(boolean(), 'Run queues on this node.', { flag: '--enable-queue' }),
  queuePreset: setting(
    oneOf(['reliable', 'standard', 'high-throughput']),
    'reliable',
    'Defaults of new queues. `reliable`: long timeouts, and you must create each queue. `standard`, `high-throughput`: the first message also creates one.',
  ),
  jobOutcomeSeconds: setting(
    seconds({ min: 1 }),
    86_400,
    'How long a queue keeps the result or error of a job that has ended.',
  ),
  jobOutcomesMax: setting(
    integer({ min: 1 }),
    10_000,
    'How many of these outcomes each queue keeps. The oldest make room.',
  ),
} satisfies Fields

const persistenceSettings = {
  persistenceConfig: setting(
    persistence,
    null,
    'Where state is stored beyond the life of the process; null: nowhere.',
  ),
} satisfies Fields

const raft = {
  coordinationMembers: optional(
    nodeUrls,
    'Nodes that agree on locks, leaders and shared settings, the same list on all of them. Three survive the loss of one, five that of two.',
  ),
  coordinationRights: optional(
    list(coordinationRight),
    'Who may change or read which shared settings and locks. Without a rule for them, everyone may; whoever shows `discovery_admin_token` always may.',
  ),
  raftMembers: optional(
    nodeUrls,
    'Nodes whose programs share a state by `node.raft`, the same list on all of them. Nodes of the Python implementation can be among them.',
  ),
  fabricRaftRequestTimeoutSeconds: setting(
    seconds({ above: 0 }),
    1,
    'Longest wait for the answer to a Raft message.',
  ),
} satisfies Fields

const discovery = {
  discoveryResolverMode: optional(
    boolean(),
    'Answer queries from a separate copy of the catalog, and cache the answers.',
  ),
  discoveryResolverNamespaces: optional(namespaces(), 'Namespaces followed; empty: all.'),
  discoveryResolverSeedOnStart: setting(boolean(), true, 'Start with the entries of the catalog.'),
  discoveryResolverPruneIntervalSeconds: setting(
    seconds(),
    30,
    'Time between removals of expired entries; 0 or less: never.',
  ),
  discoveryResolverResyncIntervalSeconds: setting(
    seconds(),
    0,
    'Time between full comparisons; 0 or less: never.',
  ),
  discoveryResolverQueryCacheEnabled: setting(boolean(), true, 'Cache answers to queries.'),
  discoveryResolverQueryTtlSeconds: setting(
    seconds({ min: 0 }),
    10,
    'How long an answer is fresh.',
  ),
  discoveryResolverQueryStaleSeconds: setting(
    seconds({ min: 0 }),
    20,
    'How long a stale answer may be returned while a new one is computed.',
  ),
  discoveryResolverQueryNegativeTtlSeconds: setting(
    seconds({ min: 0 }),
    5,
    'How long an empty answer is fresh.',
  ),
  discoveryResolverQueryCacheMaxEntries: setting(
    integer({ min: 0 }),
    1000,
    'Largest number of cached answers; 0: none.',
  ),
  discoverySummaryResolverMode: optional(
    boolean(),
    'Follow the service summaries of other clusters.',
  ),
  discoverySummaryResolverNamespaces: optional(namespaces(), 'Namespaces followed; empty: all.'),
  discoverySummaryResolverPruneIntervalSeconds: setting(
    secondsFromOne,
    30,
    'Time between removals of expired summaries; at least 1.',
  ),
  discoverySummaryResolverScopes: optional(
    scopeList(),
    'Scopes followed; empty: all, and summaries without a scope.',
  ),
  discoveryPolicyEnabled: optional(boolean(), 'Apply the namespace rules.'),
  discoveryPolicyDefaultAllow: setting(
    boolean(),
    true,
    'Allow everything in a namespace without a rule.',
  ),
  discoveryPolicyRules: optional(list(namespaceRule), 'Who may announce and see which namespace.'),
  discoveryTenantMode: optional(boolean(), 'Assign connections to tenants.'),
  discoveryTenantAllowRequestOverride: setting(
    boolean(),
    true,
    'Let a request name its tenant if its connection has none.',
  ),
  discoveryTenantDefaultId: optional(nullable(text()), 'Tenant of connections without one.'),
  discoveryTenantHeader: optional(
    refine(nullable(string()), (header) => header?.trim().toLowerCase() || null),
    'Header in which a trusted proxy names the tenant; used only if no tenant credentials are set.',
  ),
  discoveryTenantCredentials: optional(list(tenantCredential), 'Tokens of tenants.'),
  discoveryAdminToken: optional(
    nullable(secret()),
    'Token required to change policies and DNS entries. Null: clients of the own cluster need none, and tenants and other clusters cannot change them.',
  ),
  discoveryAccessAuditMaxEntries: setting(countOrOff, 500, 'Number of recorded denials.'),
  discoveryAccessAuditGrants: optional(
    boolean(),
    'Also record who was shown what, in as many entries again.',
  ),
  discoverySummaryExportEnabled: optional(boolean(), "Export summaries of the cluster's services."),
  discoverySummaryExportIntervalSeconds: setting(
    seconds(),
    30,
    'Time between exports; 0 or less: once, at start.',
  ),
  discoverySummaryExportNamespaces: optional(namespaces(), 'Namespaces exported; empty: all.'),
  discoverySummaryExportScope: setting(
    optionalScope(),
    'global',
    'Scope of the exported summaries; null or blank: none.',
  ),
  discoverySummaryExportIncludeUnscoped: setting(
    boolean(),
    true,
    'Also export them without a scope.',
  ),
  discoverySummaryExportHoldDownSeconds: setting(
    seconds({ min: 0 }),
    0,
    'Shortest time between two changed exports of a namespace.',
  ),
  discoverySummaryExportStoreForwardSeconds: setting(
    seconds({ min: 0 }),
    0,
    'How long exports are kept for later subscribers; 0: they are not kept.',
  ),
  discoverySummaryExportStoreForwardMaxMessages: setting(
    integer({ min: 0 }),
    100,
    'How many exports are kept.',
  ),
  discoveryRateLimitRequestsPerMinute: setting(
    countOrOff,
    0,
    'Largest number of queries of one viewer in the window, for each command and namespace; 0: no limit.',
  ),
  discoveryRateLimitWindowSeconds: setting(secondsOrOff, 60, 'Length of that window; 0: no limit.'),
  discoveryRateLimitMaxKeys: setting(
    integer({ min: 1 }),
    2000,
    'Largest number of counters; the least recently used make room.',
  ),
} satisfies Fields

const dns = {
  dnsGatewayEnabled: optional(boolean(), 'Answer DNS queries from the catalog.'),
  dnsListenHost: optional(nullable(host()), 'Address of the gateway; null: `host`.'),
  dnsUdpPort: optional(port(), 'UDP port; 0 or null: that of TCP, or any free one.'),
  dnsTcpPort: optional(port(), 'TCP port; 0 or null: that of UDP, or any free one.'),
  dnsZones: setting(refine(list(string()), dnsNames), ['mpreg'], 'Zones the gateway answers for.'),
  dnsMinTtlSeconds: setting(secondsFromOne, 1, 'Shortest life of an answer; at least 1.'),
  dnsMaxTtlSeconds: setting(seconds(), 60, 'Longest life of an answer; at least the shortest.'),
  dnsAllowExternalNames: optional(boolean(), 'Answer for names outside the zones.'),
  dnsRefuseExternalNames: optional(
    boolean(),
    'Refuse questions about names outside the zones; false: answer that they do not exist.',
  ),
  dnsNameAddresses: optional(
    boolean(),
    'Give SRV records names that resolvers can look up, where the target is an address; false: the address itself, as Python nodes do.',
  ),
  dnsClientQuestionsPerSecondMax: setting(
    integer({ min: 0 }),
    0,
    'Questions a second that one client address may ask; 0: no limit.',
  ),
  dnsViewerClusterId: optional(
    nullable(text()),
    'Cluster on whose behalf the gateway queries; null: `cluster_id`.',
  ),
  dnsViewerTenantId: optional(nullable(text()), 'Tenant on whose behalf the gateway queries.'),
} satisfies Fields

const proposals = {
  enableProposals: optional(
    boolean(),
    'Let programs propose values to the nodes of the cluster, and vote on them.',
  ),
} satisfies Fields

const ledger = {
  enableLedger: optional(
    boolean(),
    'Keep a chain of signed records that nobody can change unnoticed.',
    { flag: '--enable-ledger' },
  ),
} satisfies Fields

const recovery = {
  recoverySlowRoundTripMs: setting(
    number({ above: 0 }),
    300,
    'Round trip, in milliseconds, above which another cluster counts as slow: its functions are then called only if no faster cluster has them.',
  ),
} satisfies Fields

const autodiscovery = {
  autoDiscovery: setting(
    autoDiscovery,
    noSources,
    'Registries in which the node finds other nodes and clusters, and registers its own.',
  ),
} satisfies Fields

const monitoring = {
  monitoringEnabled: setting(boolean(), true, 'Serve health, metrics and topology over HTTP.', {
    flag: '--monitoring',
  }),
  callGraph: setting(
    boolean(),
    true,
    'Link calls, sends and publications to the function or handler that makes them. On Node.js 22 this slows the promises of the whole process.',
  ),
  monitoringPort: optional(
    port(),
    'Port of the monitoring service; 0 or null: the first free port from 50000 to 55000.',
    { flag: '--monitoring-port <number>' },
  ),
  monitoringHost: optional(nullable(host()), 'Address of the monitoring service; null: `host`.', {
    flag: '--monitoring-host <address>',
  }),
  monitoringEnableCors: setting(
    boolean(),
    true,
    'Let web pages of other origins read the monitoring service.',
    { flag: '--monitoring-cors' },
  ),
  monitoringToken: optional(
    nullable(bearerToken()),
    'Bearer token for reading and changing; null: none.',
    { flag: '--monitoring-token <token>' },
  ),
  monitoringReadToken: optional(
    nullable(bearerToken()),
    'Bearer token for reading only; null: none.',
    { flag: '--monitoring-read-token <token>' },
  ),
  monitoringRequireToken: setting(
    boolean(),
    true,
    'Require the token for every change, and from other machines also for reading. If off, anyone who can reach the port can read and change the node.',
    { flag: '--monitoring-require-token' },
  ),
  monitoringTls: optional(
    boolean(),
    'Serve it over HTTPS, with `tls_cert_file`. With `tls_ca_file`, a client certificate counts as a token of its name: see `role` in `token_rights`.',
  ),
  monitoringLocalAccess: setting(
    boolean(),
    true,
    'Let programs of this machine read and acknowledge without a token, where the service listens on a loopback address.',
  ),
  alertPreset: setting(
    oneOf(['default', 'production', 'development']),
    'default',
    'Limits above which alerts fire.',
  ),
  alerting: setting(
    notifierConfig(),
    null,
    'Who gets alerts: channels, routing rules, escalation policies, templates (see docs/operate/monitoring.md); null: nobody, alerts are only shown and logged.',
  ),
  onMonitoringPortAssigned: optional(
    nullable(callback<PortCallback>()),
    'Called with the allocated port.',
  ),
} satisfies Fields

const management = {
  mgmtEnabled: optional(
    boolean(),
    'Serve what changes nodes below `/mgmt/v1`, to operators and admins. Reading there needs no setting.',
  ),
  mgmtDisabledActions: optional(
    names,
    'Actions that nobody can do through this node or to it: `queue.purge`, or `queue` for all on queues. `mpreg act` lists them.',
  ),
  auditDays: setting(
    integer({ min: 1 }),
    90,
    'Days for which the node keeps the records of who changed what.',
  ),
  mgmtAllowInsecure: optional(
    boolean(),
    'Accept such changes, and sign-ins to the dashboard, over plain HTTP from other machines.',
  ),
} satisfies Fields

const tracing = {
  otlpEndpoint: optional(
    nullable(
      openUrl(
        'give the collector its key by the environment variable OTEL_EXPORTER_OTLP_HEADERS',
        'http',
        'https',
      ),
    ),
    'Collector of the traces (OTLP over HTTP), such as `http://127.0.0.1:4318`; null: none, but an SDK of the application is used.',
    { flag: '--otlp <url>' },
  ),
  tracingSampleRatio: setting(
    number({ min: 0, max: 1 }),
    1,
    'Share of requests and publications that start a trace, if they have none yet; for a busy node use 0.01.',
    { flag: '--tracing-sample-ratio <number>' },
  ),
} satisfies Fields

/** The subsystems of a node in the order of the guide, each with its settings. */
export const sections = {
  node: { title: 'Node', fields: node },
  logging: { title: 'Logging', fields: logging },
  transport: { title: 'Connections: listeners, TLS, access, limits', fields: transport },
  peers: { title: 'Peers', fields: peers },
  gossip: { title: 'Catalog and gossip', fields: gossip },
  federation: { title: 'Federation', fields: federationSettings },
  routing: { title: 'Routing', fields: routing },
  rpc: { title: 'Requests', fields: rpc },
  pubsub: { title: 'Publish and subscribe', fields: pubsub },
  queue: { title: 'Queues', fields: queue },
  cache: { title: 'Cache', fields: cache },
  persistence: { title: 'Persistence', fields: persistenceSettings },
  raft: { title: 'Raft', fields: raft },
  discovery: { title: 'Discovery', fields: discovery },
  dns: { title: 'DNS gateway', fields: dns },
  proposals: { title: 'Proposals', fields: proposals },
  ledger: { title: 'Ledger', fields: ledger },
  recovery: { title: 'Recovery of other clusters', fields: recovery },
  autodiscovery: { title: 'Finding nodes and clusters', fields: autodiscovery },
  monitoring: { title: 'Monitoring', fields: monitoring },
  management: { title: 'Management', fields: management },
  tracing: { title: 'Tracing', fields: tracing },
} satisfies Record<string, { title: string; fields: Fields }>

export type Subsystem = keyof typeof sections

/** All settings in one. */
export const settingFields = {
  ...node,
  ...logging,
  ...transport,
  ...peers,
  ...gossip,
  ...federationSettings,
  ...routing,
  ...rpc,
  ...pubsub,
  ...queue,
  ...cache,
  ...persistenceSettings,
  ...raft,
  ...discovery,
  ...dns,
  ...proposals,
  ...ledger,
  ...recovery,
  ...autodiscovery,
  ...monitoring,
  ...management,
  ...tracing,
}

/** A node's settings as it runs with them: complete, checked, normalised. */
export interface Settings extends Resolved<typeof settingFields> {}

/**
 * What code gives to create a node: any part of the settings. Undefined and null mean "the
 * default".
 */
export interface SettingsInput extends Optional<typeof settingFields> {}

export type FederationConfig = Settings['federationConfig']
/** @internal */
export type PersistenceConfig = NonNullable<Settings['persistenceConfig']>

function offBelowZero(value: number, place: Place): number {
  if (value < 0) place.warn(`${value} is read as 0`)
  return Math.max(0, value)
}

/** Zone names without outer blanks and dots, in lower case. */
function dnsNames(given: readonly string[]): readonly string[] {
  const zones = given.map((zone) =>
    zone
      .trim()
      .toLowerCase()
      .replace(/^\.+|\.+$/g, ''),
  )
  return [...new Set(zones.filter((zone) => zone !== ''))]
}

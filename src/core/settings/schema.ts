/**
 * Every setting of a node, declared once with its kind, default, one line of help, and command-line
 * option.
 *
 * Keys are camelCase here and in code, and snake_case in a file. The types {@link Settings} and
 * {@link SettingsInput}, the validation, the options of `mpreg server start` and the settings guide
 * are all derived from this table, so adding a setting takes one entry. Each section is a
 * subsystem. A node that was built without a subsystem warns about settings that would have no
 * effect.
 */
import { defaultsRule } from '../base/index.ts'
import { logLevels } from '../telemetry/index.ts'
import {
  coordinationRight,
  namespaceRule,
  optionalScope,
  scopeList,
  tenantCredential,
  tokenRight,
} from './access-structures.ts'
import { notifierConfig } from './alert-structures.ts'
import { federation, strictIsolation } from './federation-structures.ts'
import {
  addressOrRange,
  bearerToken,
  boolean,
  bytes,
  callback,
  clusterId,
  type Fields,
  host,
  hostPattern,
  integer,
  type Kind,
  list,
  nullable,
  number,
  type OptionalInput,
  oneOf,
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
import { namespaces, serviceName } from './name-kinds.ts'
import {
  areaPolicy,
  linkCosts,
  routeKeyProvider,
  routeKeyRegistry,
  routePolicy,
  routePolicyDirectory,
  routeSecurity,
  routeSigner,
  routeStability,
} from './route-structures.ts'
import { autoDiscovery, noSources, peerUrl } from './source-structures.ts'
import { databaseUrl, persistence } from './storage-structures.ts'

const MIB = 1024 * 1024

/**
 * A callback that receives the allocated port. It may be asynchronous. If it fails, the error is
 * logged and has no other effect.
 */
export type PortCallback = (port: number) => void | Promise<void>

const nodeUrls = list(url('ws', 'wss', 'tcp', 'tcps'))
const names = list(text())
/** A count, rate or window that 0 disables. */
const countOrOff = integer({ min: 0 })
const secondsOrOff = seconds({ min: 0 })
/** A period of at least one second. A smaller value is treated as 1. */
const secondsFromOne = refine(seconds(), (value) => Math.max(1, value))
const defaultsKind: Kind<'0.8'> = {
  ...oneOf(['0.8']),
  refusesNull: true,
  check: (raw, place) =>
    defaultsRule.holds(raw) ? '0.8' : place.badValue(`must be ${defaultsRule.wanted}`),
}

const node = {
  defaults: setting(defaultsKind, '0.8', 'Has no effect. Any other value is refused.'),
  development: optional(
    boolean(),
    'Runs the node for a developer: it listens only on loopback, keeps its state in `.mpreg` unless it has other storage, and lets local processes see payloads and make changes. It is refused if `NODE_ENV` is `production`.',
  ),
  host: setting(
    host(),
    '127.0.0.1',
    'Address to listen on. The host and the port form the node id, `ws://<host>:<port>`. With `database_url`, the default is all interfaces.',
    { flag: '--host <address>' },
  ),
  port: optional(
    port(),
    'Port to listen on. With 0 or null, the node takes the first free port from 10000 to 16000.',
    {
      flag: '--port <number>',
    },
  ),
  name: setting(
    string(),
    'NO NAME PROVIDED',
    'Display name of the node. It is also the publisher name on messages that the node itself publishes.',
    { flag: '--name <name>', flagDefault: 'MPREG Server' },
  ),
  service: optional(
    nullable(serviceName()),
    "Name that the instances of one application share, such as `inventory`. Only they are compared with each other. The default comes from the application's package and program.",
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
    'URLs that other nodes should connect to instead of the node id. They take the first URL with the best protocol, in the order `wss`, `ws`, `tcps`, `tcp`. Set this behind NAT, or if `host` is a wildcard address.',
    { flag: '--advertised-url <url>' },
  ),
  advertisedHost: optional(
    nullable(host()),
    'Address or host name in the id of a node that listens on all interfaces. With null, it is the name of the machine. With `database_url`, it is the address that leads to the database.',
  ),
  drainSeconds: setting(
    seconds({ min: 0 }),
    0,
    'Maximum time that a stopping node spends draining. It finishes its running work while other nodes take the new work. With 0, it does not drain, but its running calls, handlers and steps still get 30 seconds.',
  ),
  supervised: optional(
    nullable(boolean()),
    'Whether a supervisor restarts the process when it exits, which the restart action requires. With null, the node detects systemd, container engines and pm2.',
  ),
  onPortAssigned: optional(nullable(callback<PortCallback>()), 'Called with the allocated port.'),
} satisfies Fields

const logging = {
  logLevel: setting(
    oneOf(logLevels, { anyCase: true }),
    'INFO',
    'Lowest level of the lines that are logged.',
  ),
  logDebugScopes: optional(list(string()), 'Also write DEBUG lines of these scopes.'),
  logFormat: setting(
    oneOf(['text', 'json'], { anyCase: true }),
    'text',
    'Format of log lines: plain text, or one JSON object per line.',
  ),
  withholdErrorMessages: optional(
    nullable(boolean()),
    'Keep only the class, code and place of an error outside the record of its job: in logs, measurements, alerts and traces, and for readers. It is on by default if the node has encryption keys.',
  ),
} satisfies Fields

const transport = {
  listen: optional(
    nodeUrls,
    'Additional addresses to listen on, such as `wss://0.0.0.0:9443` or `tcp://127.0.0.1:9001`. Port 0 selects any free port.',
  ),
  tlsOnly: optional(
    boolean(),
    'Use only TLS on the network: `port` is a `wss` listener, the node id begins with `wss://`, and the node dials no plain address. Plain listeners need a loopback address.',
  ),
  tlsCertFile: optional(
    nullable(path()),
    'PEM file with the certificate that the node presents on its `wss` and `tcps` listeners and to its peers.',
  ),
  tlsKeyFile: optional(nullable(path()), 'PEM file with the private key of that certificate.'),
  tlsCaFile: optional(
    nullable(path()),
    'File with certificate authorities (PEM or DER). Outgoing connections trust them in addition to the system authorities. Client certificates are verified against this file only.',
  ),
  tlsVerifyPeers: setting(
    boolean(),
    true,
    'Verify the certificate and host name of nodes that this node connects to.',
  ),
  tlsRequireClientCert: optional(
    boolean(),
    'Admit only connections with a valid client certificate to `wss` and `tcps` listeners.',
  ),
  allowedOrigins: optional(
    names,
    'Browser origins that may connect, in addition to local ones, such as `https://example.org` or `https://*.example.org`.',
  ),
  anonymousAccess: optional(
    list(oneOf(['clients', 'nodes', 'web'])),
    "Who gets in without a credential, from any host: `clients` or also `nodes` on the node's own ports, and clients of an attached server with `web`. `token_rights.anonymous` limits such clients. By default, only local processes get in, and only on the own ports of a node that has no tokens.",
  ),
  authTokens: optional(
    record(urlToken()),
    'Accepted bearer tokens, as a map from a name for logs to the token. They admit clients, never nodes. If any token or API key is set, local processes need one too.',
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
    'Files with the keys for signed tokens (JWTs), the same on all nodes. Each holds a secret of at least 32 characters, or an Ed25519 key in PEM format. The first key signs, and all keys verify.',
  ),
  tokenAudience: optional(
    nullable(text()),
    'The `aud` claim that new signed tokens get and that presented tokens must have. Use the same value on all nodes. If it is not set, tokens with an audience are rejected.',
  ),
  trustedProxies: optional(
    list(addressOrRange()),
    'Addresses or CIDR ranges of reverse proxies whose `X-Forwarded-For`, `X-Forwarded-Proto` and `Forwarded` headers are trusted. Requests from them never count as local.',
  ),
  tokenRights: optional(
    record(tokenRight),
    'Permissions of tokens and API keys, by name. `emea/pages` means the client `pages` of the cluster `emea`. A token that is not listed may do everything in the fabric. A token with lists may do only what they allow.',
  ),
  peerAuthTokens: optional(
    record(bearerToken()),
    'Bearer tokens that admit nodes, each under a name for logs. They must differ from the credentials of clients.',
  ),
  peerApiKeys: optional(
    record(secret()),
    'API keys (`X-API-Key`) that admit nodes, each under a name for logs.',
  ),
  peerAuthToken: optional(
    nullable(bearerToken()),
    'Bearer token that this node sends when it connects to another node. It must be in the `peer_auth_tokens` of that node.',
  ),
  peerApiKey: optional(
    nullable(secret()),
    'API key that this node sends when it connects to another node. It must be in the `peer_api_keys` of that node.',
  ),
  connectionsMax: setting(
    integer({ min: 1 }),
    20_000,
    'Maximum number of open connections per listener. Further connections are rejected.',
  ),
  clientMessageBytesMax: setting(
    bytes(),
    20 * MIB,
    'Maximum size of a message from a client, not counting 400 bytes for its caller and its trace id.',
  ),
  peerMessageBytesMax: setting(bytes(), 20 * MIB, 'Maximum size of a message from another node.'),
  streamBytesMax: setting(
    bytes(),
    100 * MIB,
    'Maximum size of a message that is sent in chunks over TCP.',
  ),
  sendBufferBytesMax: setting(
    bytes(),
    32 * MIB,
    'Maximum size of the unsent notifications of one connection. Above it, the connection is closed as too slow. Replies and frames between nodes may use four times as much; above that, only large ones fail.',
  ),
} satisfies Fields

const peers = {
  peers: optional(
    list(peerUrl),
    'Nodes to connect to at start and to stay connected to. A `dns+srv://` or `dns+ws://` URL expands to all nodes that DNS lists (see docs/advanced/discovery.md).',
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
    'How long a node that said goodbye is prevented from reconnecting. A value of 0 or less turns this off.',
  ),
} satisfies Fields

const gossip = {
  gossipInterval: setting(
    seconds({ above: 0 }),
    5,
    'Time between catalog comparisons with a neighbour. Most other intervals of the control plane are derived from it.',
  ),
  fabricCatalogTtlSeconds: setting(
    seconds({ above: 0 }),
    120,
    'How long the catalog entries of this node stay valid without being refreshed.',
  ),
  fabricRoutingMaxHops: setting(
    integer({ min: 1 }),
    5,
    'Maximum number of hops that a message may take.',
  ),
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
    oneOf(['summary', 'full'], { anyCase: true }),
    'summary',
    'What the node announces of a function: a summary, or its whole specification.',
  ),
  rpcSpecGossipNamespaces: optional(
    namespaces(),
    'Namespaces whose whole specifications are announced. Empty means all.',
  ),
  rpcSpecGossipMaxBytes: optional(
    nullable(bytes()),
    'Maximum size of an announced function specification. Null means no limit.',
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
    'Forward calls, publications and Raft messages for other nodes. If this is off, calls reach only directly connected nodes.',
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
    'Which routes are announced. Null means all.',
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
    'Damping of unstable routes. Null means off.',
  ),
  fabricRouteTags: optional(names, 'Tags on the routes the node announces.'),
  fabricHubs: optional(
    nodeUrls,
    'URLs of the hubs. Use the same list on all nodes. A node in a cluster without a hub connects to two hubs, and reaches the clusters that `federation_config` accepts through them.',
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
    'Requirements for route signatures. With null, signatures are optional, but must be valid if present.',
  ),
  fabricRouteSigner: optional(
    nullable(routeSigner),
    'Key that signs the announcements of the node. With null, they are not signed.',
  ),
  fabricRouteKeyRegistry: optional(
    nullable(routeKeyRegistry),
    'Public keys that the node trusts at start.',
  ),
  fabricRouteKeyFile: optional(
    nullable(path()),
    'JSON file with more public keys, in the form of `fabric_route_key_registry`; read again when it changes.',
  ),
  fabricRouteKeyProvider: optional(
    nullable(routeKeyProvider()),
    'Provider that refreshes the key registry from an external source, instead of a key file.',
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
    oneOf(['disabled', 'prefer', 'only']),
    'disabled',
    'Whether link-state routes are disabled, preferred over other routes, or used exclusively.',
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
    'Maximum duration of a request, including everything that it waits for.',
  ),
  rpcBalancing: setting(
    oneOf(['adaptive', 'least_connections']),
    'adaptive',
    'How calls are spread over the replicas of a function on other nodes. `adaptive` avoids replicas that are slow or fail. `least_connections` sends each call to the node with the fewest clients.',
  ),
  rpcRequestsPerConnectionMax: setting(
    integer({ min: 1 }),
    1000,
    'Maximum number of concurrent requests per connection. Further requests are rejected.',
  ),
  rpcErrorDetailsStack: optional(
    boolean(),
    'Include stack traces in the details of errors. They show file paths, so use this only for debugging.',
  ),
  rpcWorkerThreadsMax: optional(
    nullable(integer({ min: 0 })),
    'Maximum number of worker threads for functions. Null means the number of cores minus one, and 0 means no threads.',
  ),
} satisfies Fields

const pubsub = {
  pubsubSubscriptionsPerConnectionMax: setting(
    integer({ min: 1 }),
    1000,
    'Maximum number of subscriptions per connection. Further subscriptions are rejected.',
  ),
  pubsubBacklogBytesMax: setting(
    bytes({ min: 0 }),
    64 * MIB,
    'Maximum size of the backlog, which keeps publications for later subscribers. The oldest are dropped first.',
  ),
  pubsubBacklogRetentionSeconds: setting(
    seconds({ min: 0 }),
    3600,
    'How long publications stay in the backlog.',
  ),
  pubsubBacklogMessagesPerTopicMax: setting(
    integer({ min: 0 }),
    1000,
    'Maximum number of publications in the backlog for each topic.',
  ),
  pubsubReservedTopicsProtected: setting(
    boolean(),
    true,
    'Reject publications of clients on topics under `mpreg.`, where nodes report discovery changes and the results of calls.',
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
    'Nodes that serve cache operations with consistency `strong`. Use the same list on all of them. Without this setting, such operations fail.',
  ),
} satisfies Fields

const queue = {
  enableDefaultQueue: optional(
    boolean(),
    'Enable queues on this node. If the setting is left out, the first `declareQueue` enables them. If it is set to `false`, the node never has queues.',
    { flag: '--enable-queue' },
  ),
  queuePreset: setting(
    oneOf(['reliable', 'standard', 'high-throughput']),
    'reliable',
    'Defaults for new queues. With `reliable`, timeouts are long and you must create each queue. With `standard` or `high-throughput`, sending to a missing queue creates it.',
  ),
  jobOutcomeSeconds: setting(
    seconds({ min: 1 }),
    86_400,
    'How long a queue keeps the result or error of a job that has ended.',
  ),
  jobOutcomesMax: optional(
    nullable(integer({ min: 1 })),
    'Maximum number of job results and errors that each queue keeps. The oldest are dropped first. By default, a queue with a storage keeps all of them for `job_outcome_seconds`, and a queue without one keeps 10,000.',
  ),
  jobUnreadCharactersMax: setting(
    integer({ min: 0 }),
    128_000_000,
    'Maximum total text of the ended jobs that a queue in memory keeps while its oldest result has not been read. Otherwise it keeps 32 million characters.',
  ),
} satisfies Fields

const persistenceSettings = {
  databaseUrl: optional(
    databaseUrl,
    'URL of the PostgreSQL database that identical replicas share. They find each other through it, and keep queues, locks and shared settings there (see docs/deploy/replicas.md). It takes the place of `persistence_config`. An empty value counts as unset.',
    { flag: '--database-url <url>' },
  ),
  databaseConnectionsMax: optional(
    nullable(integer({ min: 2 })),
    'Maximum number of connections that this node opens to PostgreSQL, including one that is reserved for heartbeats and leases. With null, it is between 3 and 10, so that all nodes together take about 60 % of what the server admits.',
  ),
  persistenceConfig: setting(
    persistence,
    null,
    'Where the node stores state that must survive a restart. With null, nothing is stored, and if `NODE_ENV` is `production`, the node refuses to hold a queue, a workflow, a ledger or personal tokens.',
  ),
} satisfies Fields

const raft = {
  coordinationMembers: optional(
    nodeUrls,
    'Nodes that agree on locks, leaders and shared settings. Use the same list on all of them. Three members tolerate one failure, and five tolerate two.',
  ),
  coordinationRights: optional(
    list(coordinationRight),
    'Who may change or read which shared settings and locks. Keys that match no rule are open to everyone. A caller with `discovery_admin_token` always has access.',
  ),
  raftMembers: optional(
    nodeUrls,
    'Nodes that replicate application state with `node.raft`. Use the same list on all of them. Python nodes can be members.',
  ),
  fabricRaftRequestTimeoutSeconds: setting(
    seconds({ above: 0 }),
    1,
    'Timeout for the reply to a Raft message.',
  ),
} satisfies Fields

const discovery = {
  discoveryResolverMode: optional(
    boolean(),
    'Answer queries from a separate copy of the catalog, and cache the answers.',
  ),
  discoveryResolverNamespaces: optional(
    namespaces(),
    'Namespaces that the resolver tracks. An empty list means all.',
  ),
  discoveryResolverSeedOnStart: setting(boolean(), true, 'Start with the entries of the catalog.'),
  discoveryResolverPruneIntervalSeconds: setting(
    seconds(),
    30,
    'Time between removals of expired entries. 0 or less means never.',
  ),
  discoveryResolverResyncIntervalSeconds: setting(
    seconds(),
    0,
    'Time between full comparisons. 0 or less means never.',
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
    'Maximum number of cached answers. 0 means none.',
  ),
  discoverySummaryResolverMode: optional(
    boolean(),
    'Follow the service summaries of other clusters.',
  ),
  discoverySummaryResolverNamespaces: optional(
    namespaces(),
    'Namespaces that the resolver tracks. An empty list means all.',
  ),
  discoverySummaryResolverPruneIntervalSeconds: setting(
    secondsFromOne,
    30,
    'Time between removals of expired summaries; at least 1.',
  ),
  discoverySummaryResolverScopes: optional(
    scopeList(),
    'Scopes of the summaries to follow. An empty list means all, including summaries without a scope.',
  ),
  discoveryPolicyEnabled: optional(boolean(), 'Apply the namespace rules.'),
  discoveryPolicyDefaultAllow: setting(
    boolean(),
    true,
    'Allow everything in a namespace without a rule.',
  ),
  discoveryPolicyRules: optional(list(namespaceRule), 'Who may announce and see which namespace.'),
  discoveryTenantMode: optional(boolean(), 'Assign connections to tenants.'),
  discoveryTenantAllowRequestOverride: optional(
    boolean(),
    'Let a request name its tenant if its connection has none. Any such client can then see the entries of every tenant.',
  ),
  discoveryTenantDefaultId: optional(nullable(text()), 'Tenant for connections that have none.'),
  discoveryTenantHeader: optional(
    refine(nullable(string()), (header) => header?.trim().toLowerCase() || null),
    'Header in which a trusted proxy names the tenant; used only if no tenant credentials are set.',
  ),
  discoveryTenantCredentials: optional(list(tenantCredential), 'Tokens of tenants.'),
  discoveryAdminToken: optional(
    nullable(secret()),
    'Token required to change policies and DNS entries. With null, clients of the local cluster need no token, and tenants and other clusters cannot make changes.',
  ),
  discoveryAccessAuditMaxEntries: setting(
    countOrOff,
    500,
    'Maximum number of denials in the access audit.',
  ),
  discoveryAccessAuditGrants: optional(
    boolean(),
    'Also record granted access. Grants have their own list, with the same size limit as denials.',
  ),
  discoverySummaryExportEnabled: optional(boolean(), "Export summaries of the cluster's services."),
  discoverySummaryExportIntervalSeconds: setting(
    seconds(),
    30,
    'Time between exports. 0 or less means once, at start.',
  ),
  discoverySummaryExportNamespaces: optional(
    namespaces(),
    'Namespaces to export. An empty list means all.',
  ),
  discoverySummaryExportScope: setting(
    optionalScope(),
    'global',
    'Scope of the exported summaries. Null or blank means none.',
  ),
  discoverySummaryExportIncludeUnscoped: setting(
    boolean(),
    true,
    'Also export the summaries without a scope.',
  ),
  discoverySummaryExportHoldDownSeconds: setting(
    seconds({ min: 0 }),
    0,
    'Shortest time between two changed exports of a namespace.',
  ),
  discoverySummaryExportStoreForwardSeconds: setting(
    seconds({ min: 0 }),
    0,
    'How long exports are kept for later subscribers. 0 means they are not kept.',
  ),
  discoverySummaryExportStoreForwardMaxMessages: setting(
    integer({ min: 0 }),
    100,
    'How many exports are kept.',
  ),
  discoveryRateLimitRequestsPerMinute: setting(
    countOrOff,
    0,
    'Maximum number of queries of one viewer in the window, for each command and namespace. 0 means no limit.',
  ),
  discoveryRateLimitWindowSeconds: setting(
    secondsOrOff,
    60,
    'Length of the rate limit window. A value of 0 turns the limit off.',
  ),
  discoveryRateLimitMaxKeys: setting(
    integer({ min: 1 }),
    2000,
    'Maximum number of rate limit counters. The least recently used are dropped first.',
  ),
} satisfies Fields

const dns = {
  dnsGatewayEnabled: optional(boolean(), 'Answer DNS queries from the catalog.'),
  dnsListenHost: optional(nullable(host()), 'Address of the gateway. Null means `host`.'),
  dnsUdpPort: optional(
    port(),
    'UDP port. With 0 or null, the gateway uses the TCP port number, or any free port.',
  ),
  dnsTcpPort: optional(
    port(),
    'TCP port. With 0 or null, the gateway uses the UDP port number, or any free port.',
  ),
  dnsZones: setting(refine(list(string()), dnsNames), ['mpreg'], 'Zones the gateway answers for.'),
  dnsMinTtlSeconds: setting(secondsFromOne, 1, 'Minimum TTL of an answer. It is at least 1.'),
  dnsMaxTtlSeconds: setting(
    seconds(),
    60,
    'Maximum TTL of an answer. It is at least `dns_min_ttl_seconds`.',
  ),
  dnsAllowExternalNames: optional(boolean(), 'Answer for names outside the zones.'),
  dnsRefuseExternalNames: optional(
    boolean(),
    'Answer REFUSED to queries for names outside the zones. If this is off, the answer is NXDOMAIN.',
  ),
  dnsNameAddresses: optional(
    boolean(),
    'If the target of an SRV record is an IP address, give it a host name that resolvers can look up. If this is off, the record holds the address itself, as on Python nodes.',
  ),
  dnsClientQuestionsPerSecondMax: setting(
    integer({ min: 0 }),
    0,
    'Maximum queries per second from one client address. A value of 0 means no limit.',
  ),
  dnsViewerClusterId: optional(
    nullable(text()),
    'Cluster on whose behalf the gateway queries. Null means `cluster_id`.',
  ),
  dnsViewerTenantId: optional(nullable(text()), 'Tenant on whose behalf the gateway queries.'),
} satisfies Fields

const proposals = {
  enableProposals: optional(
    boolean(),
    'Let applications propose values to the nodes of the cluster, and vote on them.',
  ),
} satisfies Fields

const ledger = {
  enableLedger: optional(boolean(), 'Keep a tamper-evident chain of signed records.', {
    flag: '--enable-ledger',
  }),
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
    'Link calls, sends and publications to the function or handler that makes them.',
  ),
  detectDependencies: setting(
    boolean(),
    true,
    'Measure the requests that the process makes with `fetch`, `node:http`, database and Redis drivers, and other TCP sockets, by host.',
  ),
  insideHosts: optional(
    list(hostPattern()),
    'Further hosts that get the headers of a trace with each HTTP request, such as `api.example.org`, `*.example.org` or `100.64.0.0/10`. Hosts with a loopback or private address always do.',
  ),
  traceStatements: optional(
    boolean(),
    'Keep the text of each SQL statement in traces, without its literals and comments. Only operators see it.',
  ),
  inspectLocks: setting(
    boolean(),
    true,
    'While a query of `pg` waits, log in to its server in the same way, and read who holds the lock.',
  ),
  detectRoutes: setting(
    boolean(),
    true,
    'Measure the requests that the HTTP servers of the process answer, by route.',
  ),
  profiling: setting(
    boolean(),
    true,
    'Take a short profile of the process when a problem may be caused by its code, and for `mpreg profile`.',
  ),
  monitoringPort: optional(
    port(),
    'Port of the monitoring service. 0 or null means the first free port from 50000 to 55000.',
    { flag: '--monitoring-port <number>' },
  ),
  monitoringHost: optional(
    nullable(host()),
    'Address of the monitoring service. Null means `host`.',
    {
      flag: '--monitoring-host <address>',
    },
  ),
  monitoringEnableCors: setting(
    boolean(),
    true,
    'Let web pages of other origins read the monitoring service.',
    { flag: '--monitoring-cors' },
  ),
  monitoringToken: optional(
    nullable(bearerToken()),
    'Bearer token with admin access to the monitoring service.',
    { flag: '--monitoring-token <token>' },
  ),
  monitoringReadToken: optional(
    nullable(bearerToken()),
    'Bearer token with read-only access to the monitoring service.',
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
    'Serve the monitoring service over HTTPS, using `tls_cert_file`. With `tls_ca_file`, a client certificate gets the `role` that `token_rights` gives to its name.',
  ),
  monitoringLocalAccess: setting(
    boolean(),
    true,
    'Let local processes read and acknowledge without a token, if the monitoring service listens on a loopback address.',
  ),
  storeEvidence: optional(
    nullable(boolean()),
    'Keep traces and log lines in SQLite or PostgreSQL, so that they outlive their node (see docs/reference/evidence.md). It is on by default.',
  ),
  alertPreset: setting(
    oneOf(['default', 'production', 'development']),
    'default',
    'The set of thresholds at which alerts fire.',
  ),
  alerting: setting(
    notifierConfig(),
    null,
    'Channels, routing rules, escalation policies and templates for sending alerts (see docs/operate/alerts.md). With null, alerts are only shown and logged.',
  ),
  onMonitoringPortAssigned: optional(
    nullable(callback<PortCallback>()),
    'Called with the allocated port.',
  ),
} satisfies Fields

const management = {
  mgmtEnabled: optional(
    boolean(),
    'Let operators and admins make changes through the management API at `/mgmt/v1`. Reading works without this setting.',
  ),
  mgmtShowProgress: optional(
    boolean(),
    'Show the progress of jobs to operators and admins even without `mgmt_enabled`. It allows no changes, and shows no other data.',
  ),
  mgmtDisabledActions: optional(
    names,
    'Actions that cannot be run through this node or on it, such as `queue.purge`, or `queue` for all queue actions. `mpreg act` lists the actions.',
  ),
  auditDays: setting(
    integer({ min: 1 }),
    90,
    'Number of days for which the node keeps its audit log.',
  ),
  mgmtAllowInsecure: optional(
    boolean(),
    'Accept management changes and dashboard sign-ins from other hosts over plain HTTP.',
  ),
} satisfies Fields

const tracing = {
  otlpEndpoint: optional(
    nullable(
      openUrl(
        'put the key of the collector in the environment variable OTEL_EXPORTER_OTLP_HEADERS',
        'http',
        'https',
      ),
    ),
    'URL of the trace collector (OTLP over HTTP), such as `http://127.0.0.1:4318`. With null, the node uses the OpenTelemetry SDK of the application, if there is one.',
    { flag: '--otlp <url>' },
  ),
  otlpFromEnvironment: setting(
    boolean(),
    false,
    'Without `otlp_endpoint`, send spans to the collector that `OTEL_EXPORTER_OTLP_TRACES_ENDPOINT` or `OTEL_EXPORTER_OTLP_ENDPOINT` names.',
  ),
  tracingSampleRatio: setting(
    number({ min: 0, max: 1 }),
    1,
    'Share of requests and publications that start a trace, if they have none yet; for a busy node use 0.01.',
    { flag: '--tracing-sample-ratio <number>' },
  ),
} satisfies Fields

/** The subsystems of a node with their settings, in the order of the guide. */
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

/** The settings of all subsystems in one table. */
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

/** The settings that a node runs with. They are complete, validated and normalised. */
export interface Settings extends Resolved<typeof settingFields> {}

/**
 * The settings that an application passes to create a node. Every setting is optional. Undefined
 * selects the default, and so does null unless null is one of the setting's values.
 */
export interface SettingsInput extends OptionalInput<typeof settingFields> {}

export type FederationConfig = Settings['federationConfig']
/** @internal */
export type PersistenceConfig = NonNullable<Settings['persistenceConfig']>

/**
 * Normalises DNS zone names to lower case without surrounding whitespace or dots, and drops empty
 * and duplicate names.
 */
function dnsNames(given: readonly string[]): readonly string[] {
  const zones = given.map((zone) =>
    zone
      .trim()
      .toLowerCase()
      .replace(/^\.+|(?<!\.)\.+$/g, ''),
  )
  return [...new Set(zones.filter((zone) => zone !== ''))]
}

/**
 * The settings that have a nested structure: federation, persistence, route and link-state
 * policies, namespace rules and credentials.
 *
 * Records that are also sent between nodes (namespace rules, route keys) keep the snake_case keys
 * of the wire format, even in code.
 */

import { PostgresUrlError, parsePostgresUrl } from '../base/index.ts'
import { type NotifierConfig, NotifierConfigError, readNotifierConfig } from '../telemetry/index.ts'
import { MANAGEMENT_ROLES } from '../wire/index.ts'
import {
  boolean,
  clusterId,
  hex,
  integer,
  isObject,
  type Kind,
  list,
  nullable,
  number,
  object,
  oneOf,
  openUrl,
  optional,
  optionalClusterId,
  path,
  plugin,
  port,
  record,
  refine,
  required,
  seconds,
  secret,
  setting,
  string,
  text,
  unixSeconds,
  url,
} from './kinds.ts'
import { byCluster, exactName, namePatterns, topicPatterns } from './name-kinds.ts'
import { type Place, quote, snakeCase } from './report.ts'

const names = list(text())
const patterns = namePatterns()
const exactClusterId = refine(clusterId(), (id, place) => exactName().check(id, place))

// The federation settings define which other clusters this node connects to.

const bridge = object({
  localClusterId: setting(
    optionalClusterId(),
    '',
    'Cluster on this side. Empty means `cluster_id`.',
  ),
  remoteClusterId: required(exactClusterId, 'Cluster on the other side.'),
  allowedRemoteNodes: optional(
    list(exactName()),
    'Accepted node URLs. Empty means every node of the cluster.',
  ),
  connectionTimeoutSeconds: setting(
    seconds({ above: 0 }),
    30,
    'Timeout for connecting over this bridge.',
  ),
  retryAttempts: setting(integer({ min: 0 }), 3, 'Number of retries after a failure.'),
  healthCheckIntervalSeconds: setting(
    seconds({ above: 0 }),
    60,
    'Time between health checks of the bridge.',
  ),
  bridgeName: setting(string(), '', 'Name in logs. Empty means `bridge_<local>_to_<remote>`.'),
})

const federationSecurity = object({
  requireMutualAuthentication: optional(
    boolean(),
    'Accept foreign nodes only with a verified client certificate.',
  ),
  allowedFunctionsCrossFederation: optional(
    patterns,
    'If not empty, other clusters may use only these functions, such as `shop.*`.',
  ),
  blockedFunctionsCrossFederation: optional(
    patterns,
    'Functions that other clusters may not use, such as `queue_*`; takes precedence over the allowed ones.',
  ),
  maxCrossFederationRequestsPerMinute: optional(
    nullable(integer({ min: 0 })),
    'Maximum requests per minute from each other cluster. Null means no limit.',
  ),
  requireEncryptedConnections: optional(boolean(), 'Accept and dial foreign nodes only over TLS.'),
  connectionRateLimitPerCluster: optional(
    nullable(integer({ min: 0 })),
    'Maximum new connections per minute from each other cluster. Null means no limit.',
  ),
})

export const federation = object({
  federationMode: setting(
    oneOf(['strict_isolation', 'explicit_bridging', 'permissive_bridging']),
    'strict_isolation',
    'Accept no other cluster, only listed ones, or all.',
  ),
  localClusterId: setting(
    optionalClusterId(),
    '',
    'Id of the local cluster. Empty means `cluster_id`.',
  ),
  allowedForeignClusterIds: optional(
    patterns,
    'Clusters accepted under `explicit_bridging` without a bridge.',
  ),
  explicitBridges: optional(list(bridge), 'Bridges to other clusters.'),
  crossFederationConnectionTimeoutSeconds: setting(
    seconds({ above: 0 }),
    30,
    'Timeout for connecting to another cluster.',
  ),
  connectionRetryAttempts: setting(integer({ min: 0 }), 3, 'Number of retries after a failure.'),
  connectionHealthCheckIntervalSeconds: setting(
    seconds({ above: 0 }),
    120,
    'Time between health checks of foreign connections.',
  ),
  securityPolicy: setting(
    federationSecurity,
    defaultsOf(federationSecurity),
    'Requirements for other clusters.',
  ),
  logCrossFederationAttempts: setting(boolean(), true, 'Log accepted foreign connections at INFO.'),
  logCrossFederationWarnings: optional(
    boolean(),
    'Under `permissive_bridging`, log accepted foreign connections at WARNING instead of INFO.',
  ),
  logConnectionRejections: setting(boolean(), true, 'Log rejected connections at WARNING.'),
  emitFederationMetrics: setting(
    boolean(),
    true,
    'Count connections of nodes of other clusters in Prometheus, by verdict.',
  ),
})

export const strictIsolation = defaultsOf(federation)

// The settings for discovering nodes and clusters.

const dnsPeerUrl = url('ws', 'wss', 'tcp', 'tcps', 'dns+srv', 'dns+srv+wss', 'dns+ws', 'dns+wss')

/**
 * The URL of a node, or a DNS name that lists nodes. Errors and documentation describe it as a node
 * URL, because that is the common case.
 */
export const peerUrl = refine(
  { ...dnsPeerUrl, name: url('ws', 'wss', 'tcp', 'tcps').name },
  (value, place) => {
    const { port, protocol } = new URL(value)
    if (!/^dns\+wss?:$/.test(protocol) || port !== '') return value
    return place.badValue(
      `needs the port of the nodes, such as ${value.replace(/\/+$/, '')}:7400; only dns+srv:// gets the port from DNS`,
    )
  },
)

const webServer = refine(text(), (value, place) => {
  const parsed = URL.parse(value.includes('://') ? value : `http://${value}`)
  if (parsed !== null && /^https?:$/.test(parsed.protocol) && parsed.username === '') return value
  return place.badValue(
    'expected a host name, or a URL such as https://consul.example:8501 without user name and password',
  )
})

/**
 * The discovery protocols that each field applies to. Fields that are not listed apply to all
 * protocols.
 */
const sourceFields: Readonly<Record<string, readonly string[]>> = {
  configPath: ['static_config'],
  discoveryUrl: ['http_endpoint'],
  domain: ['dns_srv'],
  service: ['dns_srv'],
  resolverHost: ['dns_srv'],
  resolverPort: ['dns_srv'],
  useTcp: ['dns_srv'],
  timeoutSeconds: ['dns_srv'],
  host: ['consul', 'etcd', 'kubernetes'],
  port: ['consul', 'etcd', 'kubernetes'],
  serviceName: ['consul'],
  datacenter: ['consul'],
  prefix: ['etcd'],
  namespace: ['kubernetes'],
  serviceLabel: ['kubernetes'],
  tokenFile: ['kubernetes'],
  username: ['etcd'],
  password: ['etcd'],
  token: ['http_endpoint', 'consul', 'etcd'],
  caFile: ['http_endpoint', 'consul', 'etcd', 'kubernetes'],
  register: ['http_endpoint', 'consul', 'etcd'],
  registrationTtl: ['http_endpoint', 'consul', 'etcd'],
}

const discoverySource = refine(
  object({
    protocol: required(
      oneOf(['static_config', 'http_endpoint', 'dns_srv', 'consul', 'etcd', 'kubernetes']),
      'Kind of the source.',
    ),
    discoveryInterval: optional(
      nullable(seconds({ min: 0.1 })),
      'Time between queries. The default is 30 for `consul`, `etcd` and `kubernetes`, 60 for `static_config` and `http_endpoint`, and 120 for `dns_srv`.',
    ),
    register: optional(
      boolean(),
      'Also register this node as an entry point to its cluster. This works with `http_endpoint`, `consul` and `etcd`.',
    ),
    registrationTtl: optional(
      nullable(seconds({ min: 1 })),
      'How long the registration lasts without renewal. The default is 60, or 120 for `http_endpoint`.',
    ),
    configPath: optional(nullable(path()), '`static_config`: JSON file with a list `clusters`.'),
    discoveryUrl: optional(
      nullable(openUrl('put the token in the setting token', 'http', 'https')),
      '`http_endpoint`: URL that returns JSON with a list `clusters`.',
    ),
    domain: optional(
      nullable(text()),
      '`dns_srv`: domain of the records. Null means `mpreg.local`.',
    ),
    service: optional(
      nullable(text()),
      '`dns_srv`: service before the domain. Null means `_mpreg._tcp`.',
    ),
    resolverHost: optional(
      nullable(text()),
      '`dns_srv`: name server to ask. Null means the system resolver.',
    ),
    resolverPort: optional(port(), '`dns_srv`: port of the name server. Null means 53.'),
    useTcp: optional(boolean(), '`dns_srv`: ask over TCP.'),
    timeoutSeconds: optional(
      nullable(seconds({ above: 0 })),
      '`dns_srv`: timeout for a query. Null means 2.',
    ),
    host: optional(
      nullable(webServer),
      '`consul`, `etcd`, `kubernetes`: server, or its URL (`https://…`). Null means `localhost`, or the API of the Kubernetes that the node runs in.',
    ),
    port: optional(
      port(),
      'Port of the server, unless the URL contains one. Null means 8500 (`consul`), 2379 (`etcd`), 443 (`kubernetes`).',
    ),
    serviceName: optional(nullable(text()), '`consul`: service. Null means `mpreg-federation`.'),
    datacenter: optional(
      nullable(text()),
      '`consul`: data centre. Null means the data centre of the agent.',
    ),
    prefix: optional(nullable(text()), '`etcd`: key prefix. Null means `/mpreg/fabric/clusters`.'),
    namespace: optional(
      nullable(text()),
      '`kubernetes`: namespace of the services. Null means `default`.',
    ),
    serviceLabel: optional(
      nullable(text()),
      '`kubernetes`: label of the services. Null means `app=mpreg-federation`.',
    ),
    token: optional(
      nullable(secret()),
      '`http_endpoint`, `consul`, `etcd`: token that gives access.',
    ),
    username: optional(
      nullable(text()),
      '`etcd`: user name. Prefer it to `token`, because etcd tokens expire after minutes.',
    ),
    password: optional(nullable(secret()), '`etcd`: password of that user.'),
    tokenFile: optional(
      nullable(path()),
      '`kubernetes`: file with the access token. The default is the token of the pod.',
    ),
    caFile: optional(
      nullable(path()),
      'PEM file with the certificate authorities of the server. With null, the authorities of the system or the pod are used.',
    ),
  }),
  (source, place) => {
    for (const [name, protocols] of Object.entries(sourceFields)) {
      const value = source[name as keyof typeof source]
      if (value !== null && value !== false && !protocols.includes(source.protocol))
        place.setting(name).warn(`has no effect: it is for ${protocols.join(', ')}`)
    }
    const needed = { static_config: 'configPath', http_endpoint: 'discoveryUrl' }[
      source.protocol as string
    ] as 'configPath' | undefined
    if (needed === undefined || source[needed] !== null) return source
    return place
      .setting(needed)
      .problem(
        'settings_missing_key',
        `is missing: a source of the kind ${source.protocol} needs it`,
      )
  },
)

export const autoDiscovery = object({
  enabled: setting(
    boolean(),
    true,
    'Query the registries. Turn this off to stop the queries without removing the back ends.',
  ),
  backends: optional(list(discoverySource), 'The registries to query.'),
})

export const noSources = defaultsOf(autoDiscovery)

// The persistence settings.

/** The URL is treated as a secret, because it may contain a password. */
const postgresUrl = refine(secret(), (value, place) => {
  try {
    parsePostgresUrl(value)
    return value
  } catch (error) {
    if (error instanceof PostgresUrlError) return place.badValue(error.message)
    throw error
  }
})

/** An empty value counts as unset, because platforms pass on variables that nobody has set. */
export const databaseUrl: Kind<string | null, string | null> = {
  ...nullable(postgresUrl),
  check: (raw, place) =>
    raw === null || (typeof raw === 'string' && raw.trim() === '')
      ? null
      : postgresUrl.check(raw, place),
}

/**
 * Only a bare file name is accepted, so that the file stays inside the node's own data directory.
 */
const fileName = refine(text(), (value, place) => {
  if (!/[/\\]/.test(value) && !/^\.+$/.test(value)) return value
  return place.badValue(`expected the name of a file, without a directory, got ${quote(value)}`)
})

const persistenceFields = object({
  mode: setting(
    oneOf(['memory', 'sqlite', 'postgres', 'off']),
    'memory',
    'Where state is kept; `off` is the same as no `persistence_config`.',
    { flag: '--persistence-mode <mode>', flagDefault: 'off' },
  ),
  dataDir: optional(
    nullable(path()),
    'Directory of the database. With null, the node uses a state directory of the current user.',
    { flag: '--persistence-dir <directory>' },
  ),
  sqliteFilename: setting(fileName, 'mpreg.sqlite', 'Database file within `data_dir`.', {
    flag: '--persistence-sqlite-filename <name>',
  }),
  sqliteWal: setting(boolean(), true, 'Use a write-ahead log instead of a rollback journal.'),
  sqliteSynchronous: setting(
    oneOf(['OFF', 'NORMAL', 'FULL', 'EXTRA'], { anyCase: true }),
    'FULL',
    'The `synchronous` mode of SQLite, which decides when it waits for data to reach the disk.',
  ),
  postgresUrl: optional(
    nullable(postgresUrl),
    'Database of mode `postgres`: `postgres://USER:PASSWORD@HOST:PORT/DATABASE`.',
    { flag: '--persistence-postgres-url <url>' },
  ),
  sqliteForeignKeys: setting(boolean(), true, 'Enforce foreign keys.'),
})

/** The persistence configuration. Null means that state is not persisted. */
export const persistence = refine(nullable(persistenceFields), (config, place) => {
  if (config === null) return null
  if (config.mode !== 'sqlite' && config.dataDir !== null)
    place.setting('dataDir').warn('has no effect: only mode "sqlite" keeps state in a directory')
  if (config.mode === 'off') return null
  const url = place.setting('postgresUrl')
  if (config.mode === 'postgres' && config.postgresUrl === null) {
    return url.problem(
      'settings_missing_key',
      'is missing: mode "postgres" needs postgres://USER:PASSWORD@HOST:PORT/DATABASE',
    )
  }
  if (config.mode !== 'postgres' && config.postgresUrl !== null)
    url.warn('has no effect: it is for mode "postgres"')
  return config
})

// The routing settings.

export const routePolicy = object({
  weightLatency: setting(number(), 1, 'Score per millisecond of latency; the lowest score wins.'),
  weightHops: setting(number(), 10, 'Score per hop.'),
  weightCost: setting(number(), 1, 'Score per unit of cost.'),
  weightReliability: setting(
    number(),
    50,
    'Score added for an unreliable route: the full weight at reliability 0, and nothing at reliability 1.',
  ),
  weightBandwidth: setting(number(), 0.05, 'Score taken off per Mbit/s.'),
  maxHops: optional(nullable(integer({ min: 1 })), 'Longest accepted route. Null means any.'),
  allowedAdvertisers: optional(
    nullable(patterns),
    'Clusters whose announcements are accepted. Null means all, and an empty list means none.',
  ),
  allowedDestinations: optional(
    nullable(patterns),
    'Clusters routes may lead to. Null means all, and an empty list means none.',
  ),
  allowedTags: optional(
    nullable(patterns),
    'A route must have one of these tags. Null accepts all routes, and an empty list accepts none.',
  ),
  denyTags: optional(
    nullable(patterns),
    'A route with one of these tags is rejected; takes precedence over everything else.',
  ),
  deterministicTiebreakers: setting(
    list(oneOf(['hop_count', 'latency_ms', 'reliability_score', 'advertiser'])),
    ['hop_count', 'latency_ms', 'reliability_score', 'advertiser'],
    'Order in which equal scores are compared.',
  ),
})

export const routePolicyDirectory = object({
  defaultPolicy: optional(
    nullable(routePolicy),
    'Policy for clusters without an entry. Null means no filter.',
  ),
  neighborPolicies: optional(byCluster(routePolicy), 'Policy by neighbouring cluster.'),
})

export const routeStability = object({
  holdDownSeconds: setting(
    seconds({ min: 0 }),
    0,
    'Time for which a route is rejected after its withdrawal. 0 means off.',
  ),
  flapThreshold: setting(
    integer({ min: 0 }),
    0,
    'Number of withdrawals after which a route is suppressed. 0 means off.',
  ),
  suppressionWindowSeconds: setting(
    seconds({ min: 0 }),
    0,
    'Window in which withdrawals are counted, and length of the suppression. 0 means off.',
  ),
})

export const routeSecurity = object({
  requireSignatures: optional(boolean(), 'Reject unsigned announcements.'),
  allowUnsigned: setting(
    boolean(),
    true,
    'Accept unsigned announcements. This is ignored if signatures are required.',
  ),
  signatureAlgorithm: setting(oneOf(['ed25519']), 'ed25519', 'Algorithm of signatures.'),
  allowEmbeddedKeys: setting(
    boolean(),
    true,
    'Verify with the key inside the message when no key of the cluster is known.',
  ),
})

export const routeSigner = object({
  privateKey: required(
    hex(32, secret()),
    'Ed25519 private key (seed). Its public key is trusted for the local cluster, even if the registry does not list it.',
  ),
})

const routeKey = object({
  key_id: optional(
    nullable(text()),
    'Id of the key. With null, it is derived from the public key.',
  ),
  public_key: required(hex(32), 'Ed25519 public key.'),
  added_at: setting(unixSeconds({ min: 0 }), 0, 'Time at which the key was added.'),
  expires_at: optional(
    nullable(unixSeconds({ min: 0 })),
    'Time at which the key expires. Null means never.',
  ),
})

const clusterKeys = object({
  primary_key_id: optional(nullable(text()), 'Key tried first. Null means the first one.'),
  keys: optional(
    list(routeKey),
    'Public keys of the cluster. Without any, its signatures are rejected.',
  ),
})

export const routeKeyRegistry = object({
  clusters: optional(byCluster(clusterKeys), 'Public keys by cluster.'),
})

/**
 * Refreshes the registry of route keys from an external source. It receives the registry, and the
 * keys that it writes there are attributed to the provider.
 */
export interface RouteKeyProvider {
  refresh(registry: unknown): void | Promise<void>
}

/** A {@link RouteKeyProvider} in the form of a plain function. */
export type RouteKeyRefresh = RouteKeyProvider['refresh']

/**
 * The kind of a route key provider, which is either an object with a `refresh` method or that
 * function alone.
 */
export function routeKeyProvider(): Kind<RouteKeyProvider, RouteKeyProvider | RouteKeyRefresh> {
  const wanted: Kind<RouteKeyProvider, RouteKeyProvider | RouteKeyRefresh> =
    plugin<RouteKeyProvider>('refresh')
  return {
    ...wanted,
    name: 'a function, or an object with the method refresh (in code only)',
    isCodeOnly: true,
    check: (raw, place) => wanted.check(typeof raw === 'function' ? { refresh: raw } : raw, place),
  }
}

/**
 * The kind of the alerting configuration. The notifier reads it with the snake_case keys of the
 * file, but code may also use camelCase.
 */
export function notifierConfig(): Kind<NotifierConfig | null, object> {
  return {
    name: 'an object: channels, routing_rules, escalation_policies, templates',
    isOpenObject: true,
    nullable: true,
    secret: true,
    check(raw, place) {
      if (raw === null) return null
      if (!isObject(raw)) return place.wrongType('an object', raw, true)
      try {
        return readNotifierConfig(place.style === 'code' ? inFileForm(raw) : raw)
      } catch (error) {
        if (!(error instanceof NotifierConfigError)) throw error
        for (const { code, message, path } of error.problems) {
          const at = path.reduce(
            (inner: Place, step) =>
              typeof step === 'number' ? inner.item(step) : inner.field(step),
            place,
          )
          at.problem(code, message)
        }
        return undefined
      }
    },
    // Show only each channel's id and backend, because the rest contains addresses and keys.
    show: (value) =>
      value && {
        channels: value.channels.map(({ backend, channel_id }) => ({ channel_id, backend })),
      },
  }
}

/**
 * The keys nested under these fields are chosen by the user, so they are not converted to
 * snake_case.
 */
const FREE_NAMES: ReadonlySet<string> = new Set(['headers', 'metadata'])

function inFileForm(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(inFileForm)
  if (!isObject(value)) return value
  return Object.fromEntries(
    Object.entries(value).map(([key, member]) => [
      snakeCase(key),
      FREE_NAMES.has(key) ? member : inFileForm(member),
    ]),
  )
}

/**
 * The configured properties of the links to a neighbouring cluster, in addition to what is
 * measured. The field names match those of the route announcements that carry them.
 */
const linkCost = object({
  latency_ms: optional(
    nullable(number({ min: 0 }, 'milliseconds')),
    'One-way latency. Null means half of the measured round trip.',
  ),
  bandwidth_mbps: optional(
    nullable(integer({ min: 1 }, 'Mbit/s')),
    'Bandwidth. Null means unknown.',
  ),
  reliability_score: optional(
    nullable(number({ min: 0, max: 1 })),
    'Reliability from 0 to 1. With null, the measured value is used.',
  ),
  cost_score: setting(number({ min: 0 }), 0, 'Cost; larger is worse.'),
})

export const linkCosts = byCluster(linkCost)

const summaryFilter = object({
  sourceArea: required(text(), 'Area the summary comes from.'),
  targetArea: required(text(), 'Area the summary goes to.'),
  allowedNeighbors: optional(
    nullable(patterns),
    'Clusters that may be summarised. Null means all.',
  ),
  deniedNeighbors: optional(
    nullable(patterns),
    'Clusters that may not be summarised. Null means none.',
  ),
})

export const areaPolicy = object({
  localAreas: optional(names, 'Areas this node is in.'),
  defaultArea: optional(
    nullable(text()),
    'Area of neighbours without an entry. Null means `fabric_link_state_area`.',
  ),
  allowUnmappedNeighbors: setting(boolean(), true, 'Include neighbours without an entry.'),
  neighborAreas: optional(byCluster(names), 'Areas by neighbouring cluster.'),
  areaNeighborFilters: optional(record(patterns), 'Accepted clusters, by area.'),
  areaHierarchy: optional(record(text()), 'The parent of each area.'),
  summaryFilters: optional(list(summaryFilter), 'What is summarised from one area into another.'),
})

// The discovery settings.

/** Discovery scopes from the narrowest to the widest. */
const discoveryScopes = ['local', 'zone', 'region', 'global'] as const
export type DiscoveryScope = (typeof discoveryScopes)[number]

type GivenScope = DiscoveryScope | 'cluster'

/**
 * A scope name, matched case-insensitively. `cluster` is an older name for `zone`, and a blank
 * string becomes null.
 */
export function optionalScope(): Kind<DiscoveryScope | null, GivenScope | null> {
  const name = `one of ${discoveryScopes.map((scope) => `"${scope}"`).join(', ')}`
  return nullable(
    refine(
      { ...(string() as Kind<string, GivenScope>), name, choices: discoveryScopes },
      (given, place) => {
        const wanted = given.trim().toLowerCase()
        if (wanted === '') return null
        const scope = discoveryScopes.find(
          (known) => known === (wanted === 'cluster' ? 'zone' : wanted),
        )
        return scope ?? place.badValue(`expected ${name}, got ${quote(given)}`)
      },
    ),
  )
}

/** A list of scopes. Blank entries are dropped. */
export function scopeList(): Kind<
  readonly DiscoveryScope[],
  GivenScope | null | readonly (GivenScope | null)[]
> {
  const scopes = list(optionalScope())
  return {
    ...refine(scopes, (given) => given.filter((scope) => scope !== null)),
    show: (value) => value,
  }
}

const cutoverWindow = object({
  starts_at: required(unixSeconds({ above: 0 }), 'Start of the window.'),
  ends_at: optional(nullable(unixSeconds({ above: 0 })), 'End of the window. Null means open.'),
  export_scopes: optional(
    scopeList(),
    'Scopes exported in the window. Empty means those of the rule.',
  ),
  allow_summaries: optional(
    nullable(boolean()),
    'Overrides `allow_summaries` of the rule. Null means no override.',
  ),
})

export const namespaceRule = object({
  namespace: required(text(), 'Namespace; the rule covers everything below it too.'),
  owners: optional(patterns, 'Clusters that may announce entries here. Empty means all.'),
  visibility: optional(patterns, 'Clusters that may see the namespace.'),
  visibility_tenants: optional(
    patterns,
    'Tenants that may see the namespace. If both lists are empty, everyone may; `*` is every cluster or tenant.',
  ),
  export_scopes: optional(scopeList(), 'Scopes summaries may be exported to. Empty means all.'),
  allow_summaries: optional(boolean(), 'Whether summaries are exported.'),
  cutover_windows: optional(
    list(cutoverWindow),
    'Time windows in which summaries are exported. An empty list means always.',
  ),
  policy_version: optional(nullable(string()), "The operator's own label for this version."),
})

export const coordinationRight = object({
  prefix: required(
    string(),
    'Prefix of the keys and lock names that the rule covers. The longest matching prefix wins.',
  ),
  writers: required(
    patterns,
    'Names of the tokens, API keys and tenants that may set these keys and take these locks. An empty list allows no one.',
  ),
  readers: optional(
    patterns,
    'Who may read these keys and locks, in addition to the writers. An empty list allows everyone.',
  ),
})

const tokenRightFields = object({
  role: setting(
    nullable(oneOf(MANAGEMENT_ROLES)),
    null,
    'Role of the token in the dashboard and the monitoring API. With null, the token grants no additional access there.',
  ),
  call: optional(
    patterns,
    'Functions that the token may call, such as `shop.*`. Built-in functions such as `queue_send` and `kv_get` must be allowed here too.',
  ),
  publish: optional(
    topicPatterns(),
    'Topics that the token may publish to, such as `orders.*.created`.',
  ),
  subscribe: optional(
    topicPatterns(),
    'Topics that the token may subscribe to. These patterns must cover every topic that a subscription matches.',
  ),
})

export const tokenRight: typeof tokenRightFields = {
  ...tokenRightFields,
  check(raw, place) {
    const right = tokenRightFields.check(raw, place)
    if (right === undefined || right.role === null) return right
    const { call, publish, subscribe } = raw as Readonly<Record<string, unknown>>
    const hasLists = [call, publish, subscribe].some((list) => list !== undefined && list !== null)
    // Without a role, empty lists allow nothing. With a role they impose no limit, which may be a
    // surprise.
    if (hasLists && right.call.length + right.publish.length + right.subscribe.length === 0)
      place.warn(
        'does not restrict the token in the fabric: for a token with a role, empty lists set no limit',
      )
    return right
  },
}

export const tenantCredential = object({
  tenantId: required(exactName(), 'Tenant of connections with this token.'),
  token: required(secret(), 'The token, which must match exactly.'),
  scheme: setting(
    refine(string(), (scheme) => scheme.trim().toLowerCase() || 'bearer'),
    'bearer',
    '`bearer` or `api-key`.',
  ),
})

function defaultsOf<Value, Input>(kind: Kind<Value, Input>): Value {
  return Object.fromEntries(
    Object.entries(kind.fields ?? {}).map(([key, field]) => [key, field.default]),
  ) as Value
}

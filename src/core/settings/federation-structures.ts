/** The settings that define which other clusters a node connects to. */
import {
  boolean,
  clusterId,
  defaultsOf,
  integer,
  list,
  nullable,
  object,
  oneOf,
  optional,
  optionalClusterId,
  refine,
  required,
  seconds,
  setting,
  string,
} from './kinds.ts'
import { exactName, namePatterns } from './name-kinds.ts'

const exactClusterId = refine(clusterId(), (id, place) => exactName().check(id, place))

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
    namePatterns(),
    'If not empty, other clusters may use only these functions, such as `shop.*`.',
  ),
  blockedFunctionsCrossFederation: optional(
    namePatterns(),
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
    namePatterns(),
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

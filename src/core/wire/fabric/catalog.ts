/**
 * The entries of the routing catalog, and the deltas that propagate them.
 *
 * The catalog has seven tables. Each entry has an owner, a scope, tags and a lifetime. The reader
 * normalises scopes, versions and sets. It skips and reports an invalid entry, and still accepts
 * the rest of the delta.
 */
import { formatVersion, InvalidVersionError, parseVersion } from '../../base/index.ts'
import { compareCodePoints } from '../codec/canonical.ts'
import * as t from '../codec/fields.ts'
import { FrameError } from '../errors.ts'
import { DELIVERIES } from './fabric.ts'

/** The scopes, from narrowest to widest. */
export const SCOPES = ['local', 'zone', 'region', 'global'] as const
export type Scope = (typeof SCOPES)[number]

/**
 * Normalises a scope. `cluster` is a synonym for `zone`, and an unknown scope is also read as
 * `zone`.
 */
export function normalizeScope(value: unknown): Scope {
  const word = typeof value === 'string' ? value.trim().toLowerCase() : ''
  return SCOPES.find((known) => known === word) ?? 'zone'
}

const scope: t.Field<Scope> = { ...t.oneOf(SCOPES), read: normalizeScope }

/** A version field. It accepts `[v]1[.2[.3]]` and always normalises it to three numbers. */
const version: t.Field<string> = {
  ...t.id,
  read(value, reading, at) {
    try {
      return formatVersion(parseVersion(t.id.read(value, reading, at)))
    } catch (error) {
      throw error instanceof InvalidVersionError
        ? new FrameError('', `must be a version (${error.message})`)
        : error
    }
  },
}

/** The lifetime of an entry that does not specify one, in seconds. */
const CATALOG_TTL_DEFAULT_SECONDS = 30

const owner = { node_id: t.text(''), cluster_id: t.text('') }
const lifetime = { advertised_at: t.time(), ttl_seconds: t.float(CATALOG_TTL_DEFAULT_SECONDS) }
const labels = { scope, tags: t.textSet }

export const functionIdentity = t.record({ name: t.id, function_id: t.id, version })
export type FunctionIdentity = t.RecordOf<typeof functionIdentity>

export const functionEntry = t.record({
  identity: functionIdentity,
  resources: t.textSet,
  ...owner,
  ...labels,
  ...lifetime,
  rpc_summary: t.omittable(t.keptObject),
  rpc_spec: t.omittable(t.keptObject),
  spec_digest: t.omittable(t.text()),
})
export type FunctionEntry = t.RecordOf<typeof functionEntry>

export const topicEntry = t.record({
  subscription_id: t.id,
  ...owner,
  patterns: t.texts,
  ...labels,
  ...lifetime,
})
export type TopicEntry = t.RecordOf<typeof topicEntry>

const QUEUE_HEALTHS = ['healthy', 'degraded', 'unavailable'] as const
export type QueueHealth = (typeof QUEUE_HEALTHS)[number]

export const queueEntry = t.record({
  queue_name: t.text(''),
  cluster_id: t.text(''),
  node_id: t.text(''),
  delivery_guarantees: t.list(t.oneOf(DELIVERIES)),
  health: t.oneOf(QUEUE_HEALTHS, 'healthy'),
  current_subscribers: t.int(0),
  metadata: t.scalars,
  ...labels,
  ...lifetime,
})
export type QueueEntry = t.RecordOf<typeof queueEntry>

export const serviceEntry = t.record({
  name: t.text(''),
  namespace: t.text(''),
  protocol: t.text(''),
  port: t.int(0),
  targets: t.textSet,
  ...labels,
  capabilities: t.textSet,
  metadata: t.scalars,
  priority: t.int(0),
  weight: t.int(0),
  ...owner,
  ...lifetime,
})
export type ServiceEntry = t.RecordOf<typeof serviceEntry>

const CACHE_ROLES = ['coordinator', 'invalidator', 'replica', 'sync', 'monitor'] as const
export type CacheRole = (typeof CACHE_ROLES)[number]

export const cacheRoleEntry = t.record({
  role: t.oneOf(CACHE_ROLES, 'coordinator'),
  ...owner,
  ...labels,
  ...lifetime,
})
export type CacheRoleEntry = t.RecordOf<typeof cacheRoleEntry>

const coordinates = t.defaulted(t.record({ latitude: t.float(0), longitude: t.float(0) }))

export const cacheProfileEntry = t.record({
  ...owner,
  region: t.text(''),
  coordinates,
  capacity_mb: t.int(0),
  utilization_percent: t.float(0),
  avg_latency_ms: t.float(0),
  reliability_score: t.float(1),
  ...labels,
  ...lifetime,
})
export type CacheProfileEntry = t.RecordOf<typeof cacheProfileEntry>

const CONNECTION_TYPES = ['internal', 'client'] as const

const plainEndpoint = t.record({
  connection_type: t.oneOf(CONNECTION_TYPES, 'internal'),
  protocol: t.id,
  host: t.id,
  port: t.int(),
  endpoint: t.id,
})
export type TransportEndpoint = t.RecordOf<typeof plainEndpoint>

/**
 * A transport endpoint. A missing `endpoint` is derived from the protocol, host and port, and any
 * of those that are missing are derived from `endpoint`.
 */
export const transportEndpoint: t.Field<TransportEndpoint> = {
  ...plainEndpoint,
  read(value, reading, at) {
    if (typeof value !== 'object' || value === null) return plainEndpoint.read(value, reading, at)
    const given = value as Partial<TransportEndpoint>
    const [, protocol, host, port] =
      typeof given.endpoint === 'string' ? (ENDPOINT.exec(given.endpoint) ?? []) : []
    const whole = {
      ...given,
      protocol: given.protocol || protocol,
      host: given.host || host,
      port: given.port || port,
    }
    return plainEndpoint.read(
      { ...whole, endpoint: `${whole.protocol}://${whole.host}:${whole.port}` },
      reading,
      at,
    )
  },
}

const ENDPOINT = /^([^:/]+):\/\/([^/]+):(\d+)/

const endpoints = t.list(transportEndpoint)
const transportEndpoints: t.Field<readonly TransportEndpoint[]> = {
  ...endpoints,
  read: (value, reading, at) => [...endpoints.read(value, reading, at)].sort(compareEndpoints),
}

function compareEndpoints(a: TransportEndpoint, b: TransportEndpoint): number {
  return (
    compareCodePoints(a.connection_type, b.connection_type) ||
    compareCodePoints(a.protocol, b.protocol) ||
    compareCodePoints(a.host, b.host) ||
    a.port - b.port
  )
}

export const nodeEntry = t.record({
  ...owner,
  scope,
  resources: t.textSet,
  capabilities: t.textSet,
  transport_endpoints: transportEndpoints,
  tags: t.textSet,
  ...lifetime,
  region: t.omittable(t.text()),
})
export type NodeEntry = t.RecordOf<typeof nodeEntry>

/** The record declaration for the entries of each table, by table name. */
export const catalogRecords = {
  functions: functionEntry,
  topics: topicEntry,
  queues: queueEntry,
  services: serviceEntry,
  caches: cacheRoleEntry,
  cache_profiles: cacheProfileEntry,
  nodes: nodeEntry,
} as const

export const functionRemoval = t.record({
  cluster_id: t.text(''),
  node_id: t.text(''),
  identity: functionIdentity,
  resources: t.textSet,
})
export type FunctionRemoval = t.RecordOf<typeof functionRemoval>
export const queueRemoval = t.record({
  cluster_id: t.text(''),
  node_id: t.text(''),
  queue_name: t.text(''),
})
export type QueueRemoval = t.RecordOf<typeof queueRemoval>
export const serviceRemoval = t.record({
  cluster_id: t.text(''),
  node_id: t.text(''),
  namespace: t.text(''),
  name: t.text(''),
  protocol: t.text(''),
  port: t.int(0),
})
export type ServiceRemoval = t.RecordOf<typeof serviceRemoval>
export const cacheRoleRemoval = t.record({
  cluster_id: t.text(''),
  node_id: t.text(''),
  role: t.oneOf(CACHE_ROLES, 'coordinator'),
})
export type CacheRoleRemoval = t.RecordOf<typeof cacheRoleRemoval>
/** The key that identifies a cache profile or a node to remove. */
export const nodeRemoval = t.record({ cluster_id: t.text(''), node_id: t.text('') })
export type NodeRemoval = t.RecordOf<typeof nodeRemoval>

/** A set of changes to one node's view of the catalog. Apply the removals before the additions. */
export const catalogDelta = t.record({
  update_id: t.text(''),
  cluster_id: t.text(''),
  sent_at: t.time(),
  functions: t.list(functionEntry),
  function_removals: t.list(functionRemoval),
  topics: t.list(topicEntry),
  /** The ids of the removed subscriptions. */
  topic_removals: t.texts,
  queues: t.list(queueEntry),
  queue_removals: t.list(queueRemoval),
  services: t.list(serviceEntry),
  service_removals: t.list(serviceRemoval),
  caches: t.list(cacheRoleEntry),
  cache_removals: t.list(cacheRoleRemoval),
  cache_profiles: t.list(cacheProfileEntry),
  cache_profile_removals: t.list(nodeRemoval),
  nodes: t.list(nodeEntry),
  node_removals: t.list(nodeRemoval),
})
export type CatalogDelta = t.RecordOf<typeof catalogDelta>

/** All live entries of a catalog, as they are stored. */
export const catalogSnapshot = t.record({
  generated_at: t.time(),
  functions: t.list(functionEntry),
  topics: t.list(topicEntry),
  queues: t.list(queueEntry),
  services: t.list(serviceEntry),
  caches: t.list(cacheRoleEntry),
  cache_profiles: t.list(cacheProfileEntry),
  nodes: t.list(nodeEntry),
})
export type CatalogSnapshot = t.RecordOf<typeof catalogSnapshot>

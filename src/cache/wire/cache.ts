/**
 * The cache's wire formats: keys, metadata and entries as they are sent between nodes, and the
 * `cache-request` family of frames that clients use.
 *
 * Cached values are passed on as text without being interpreted.
 */
import { copiedText } from '../../core/base/index.ts'
import { refuseUnfit, wholeCharacters } from '../../core/wire/codec/carried-text.ts'
import * as t from '../../core/wire/codec/fields.ts'
import { RawJson } from '../../core/wire/codec/json.ts'
import { CACHE_KEY_VERSION_DEFAULT } from './cache-key.ts'

export const cacheKey = t.record({
  namespace: t.text(''),
  identifier: t.text(''),
  version: t.text(CACHE_KEY_VERSION_DEFAULT),
  tags: t.textSet,
})
export type CacheKey = t.RecordOf<typeof cacheKey>

export const REPLICATION_POLICIES = [
  'none',
  'geographic',
  'proximity',
  'load_based',
  'hybrid',
] as const
export type ReplicationPolicy = (typeof REPLICATION_POLICIES)[number]
export const CONSISTENCY_LEVELS = ['eventual', 'strong', 'weak'] as const
export type ConsistencyLevel = (typeof CONSISTENCY_LEVELS)[number]
export const CACHE_LEVELS = ['L1', 'L2', 'L3', 'L4'] as const
export type CacheLevel = (typeof CACHE_LEVELS)[number]

/** An unknown policy is read as the default one. */
const replicationPolicy: t.Field<ReplicationPolicy> = {
  ...t.oneOf(REPLICATION_POLICIES),
  read: (value) => REPLICATION_POLICIES.find((known) => known === value) ?? 'geographic',
}

export const cacheMetadata = t.record({
  computation_cost_ms: t.float(0),
  dependencies: t.list(cacheKey),
  /** The lifetime of the entry, or null if it never expires. */
  ttl_seconds: t.nullable(t.float()),
  replication_policy: replicationPolicy,
  access_patterns: t.rawObject,
  /** The names of regions. */
  geographic_hints: t.texts,
  quality_score: t.float(1),
  created_by: t.text(''),
  size_estimate_bytes: t.int(0),
})
export type CacheMetadata = t.RecordOf<typeof cacheMetadata>

const CACHE_OPERATION_TYPES = ['put', 'delete', 'invalidate', 'query', 'anti_entropy'] as const

/** A change to one node's cache that the other nodes replicate. */
export const cacheOperation = t.record({
  operation_type: t.oneOf(CACHE_OPERATION_TYPES),
  operation_id: t.id,
  key: cacheKey,
  timestamp: t.time(),
  source_node: t.text(''),
  vector_clock: t.clock,
  ttl_hops: t.int(5),
  value: t.raw('null'),
  metadata: t.nullable(cacheMetadata),
  /**
   * The first 16 hex digits of the SHA-256 hash of the value's canonical text. It is empty if the
   * sender does not know the hash.
   */
  value_hash: t.text(''),
  invalidation_pattern: t.text(''),
  consistency_level: t.oneOf(CONSISTENCY_LEVELS, 'eventual'),
  /**
   * How long ago the value was written. An age is sent because the nodes' clocks differ. Python
   * nodes omit it.
   */
  age_seconds: t.omittable(t.float()),
})
export type CacheOperation = t.RecordOf<typeof cacheOperation>

const cacheDigestEntry = t.record({
  key: cacheKey,
  /** The largest counter in the entry's vector clock. */
  version: t.int(0),
  timestamp: t.time(),
  value_hash: t.text(''),
  size_bytes: t.int(0),
  node_id: t.text(''),
})

/** A summary of the entries that a node holds, keyed by the text form of their keys. */
export const cacheDigest = t.record({
  node_id: t.text(''),
  timestamp: t.time(),
  entries: t.mapOf(cacheDigestEntry),
  total_entries: t.natural(0),
  total_size_bytes: t.natural(0),
  /** A hash of the digest, which receivers treat as opaque. */
  digest_hash: t.text(''),
})
export type CacheDigest = t.RecordOf<typeof cacheDigest>

/**
 * Records that an entry was written or deleted, or that entries were invalidated by a pattern. Any
 * older copy of those entries is stale.
 */
export const cacheChange = t.record({
  key: cacheKey,
  /** The invalidation pattern, or an empty string if the change affects only `key`. */
  invalidation_pattern: t.text(''),
  deleted: t.bool(false),
  timestamp: t.time(),
  source_node: t.text(''),
})
export type CacheChange = t.RecordOf<typeof cacheChange>

export const cacheEntry = t.record({
  key: cacheKey,
  value: t.raw('null'),
  metadata: t.defaulted(cacheMetadata),
  creation_time: t.time(),
  last_access_time: t.time(),
  access_count: t.natural(0),
  replication_sites: t.textSet,
  vector_clock: t.clock,
  checksum: t.text(''),
  /** The node that wrote the entry. Python nodes omit it. */
  source_node: t.omittable(t.text()),
  /** How long ago the value was written, as in {@link cacheOperation}. */
  age_seconds: t.omittable(t.float()),
})
export type CacheEntry = t.RecordOf<typeof cacheEntry>

export const CACHE_PROTOCOL_VERSION = '2.0'

const cacheOptions = t.record({
  include_metadata: t.bool(true),
  consistency_level: t.oneOf(CONSISTENCY_LEVELS, 'eventual'),
  timeout_ms: t.int(5000),
  cache_levels: { ...t.list(t.oneOf(CACHE_LEVELS)), read: readLevels },
  replication_factor: t.int(2),
  prefer_local: t.bool(true),
  max_staleness_seconds: t.float(300),
})
export type CacheOptions = t.RecordOf<typeof cacheOptions>

/** Reads a list of cache levels, ignoring unknown ones. The default is all levels. */
function readLevels(value: unknown): readonly CacheLevel[] {
  return Array.isArray(value) ? CACHE_LEVELS.filter((level) => value.includes(level)) : CACHE_LEVELS
}

const atomicOperation = t.record({
  operation_type: t.text(),
  expected_value: t.raw('null'),
  new_value: t.raw('null'),
  increment_by: t.float(0),
  ttl_seconds: t.nullable(t.float()),
  conditions: t.rawObject,
  /**
   * Absent is not the same as false. The operation fails on a missing key only if this is
   * explicitly false.
   */
  create_if_missing: t.omittable(t.bool()),
  initial_value: t.raw('null'),
})
export type AtomicOperation = t.RecordOf<typeof atomicOperation>

const structureOperation = t.record({
  structure_type: t.text(),
  operation: t.text(),
  values: t.rawArray,
  fields: t.texts,
  field_updates: t.rawObject,
  scored_values: t.list(t.record({ value: t.raw('null'), score: t.float(0) })),
  index: t.nullable(t.int()),
  range_spec: t.raw('null'),
  limit: t.nullable(t.int()),
  options: t.rawObject,
})
export type StructureOperation = t.RecordOf<typeof structureOperation>

const namespaceOperation = t.record({
  operation_type: t.text(),
  namespace: t.text(''),
  pattern: t.text('*'),
  conditions: t.rawObject,
  max_entries: t.nullable(t.int()),
  dry_run: t.bool(false),
  include_detailed_breakdown: t.bool(false),
  sample_size: t.nullable(t.int()),
  backup_format: t.text('json'),
  compression: t.bool(false),
  data: t.raw('null'),
  merge_strategy: t.text('overwrite'),
})
export type NamespaceOperation = t.RecordOf<typeof namespaceOperation>

export const cacheRequest = t.record({
  role: t.literal('cache-request'),
  u: t.text(),
  timestamp: t.time(),
  version: t.text(CACHE_PROTOCOL_VERSION),
  /**
   * This is not an enumeration, so that an unknown operation gets a cache response instead of
   * making the frame invalid.
   */
  operation: t.text(),
  key: t.omittable(cacheKey),
  options: t.defaulted(cacheOptions),
  value: t.omittable(t.raw('null')),
  metadata: t.omittable(cacheMetadata),
  invalidation_pattern: t.omittable(t.text()),
  atomic_operation: t.omittable(atomicOperation),
  structure_operation: t.omittable(structureOperation),
  namespace_operation: t.omittable(namespaceOperation),
})
export type CacheRequest = t.RecordOf<typeof cacheRequest>

const CACHE_STATUSES = ['hit', 'miss', 'error', 'partial', 'timeout', 'conflict'] as const

/**
 * An entry as clients see it. The metadata is flattened into it, and dependencies are written as
 * `namespace:identifier:version`.
 */
const cacheResponseEntry = t.record({
  key: cacheKey,
  value: t.raw('null'),
  creation_time: t.time(),
  access_count: t.natural(0),
  last_access_time: t.time(),
  computation_cost_ms: t.float(0),
  size_bytes: t.natural(0),
  dependencies: t.texts,
  ttl_seconds: t.nullable(t.float()),
})
export type CacheResponseEntry = t.RecordOf<typeof cacheResponseEntry>

export const cacheResponse = t.record({
  role: t.literal('cache-response'),
  u: t.text(),
  timestamp: t.time(),
  version: t.text(CACHE_PROTOCOL_VERSION),
  status: t.oneOf(CACHE_STATUSES),
  operation_id: t.text(''),
  cache_level: t.omittable(t.oneOf(CACHE_LEVELS)),
  entry: t.omittable(cacheResponseEntry),
  performance: t.omittable(
    t.record({ lookup_time_ms: t.float(0), network_hops: t.int(0), cache_efficiency: t.float(0) }),
  ),
  error_message: t.omittable(t.text()),
})
export type CacheResponse = t.RecordOf<typeof cacheResponse>

/** The `cache-analytics` frame, which gets no response. */
export const cacheAnalytics = t.record({
  role: t.literal('cache-analytics'),
  u: t.text(),
  timestamp: t.time(),
  version: t.text(CACHE_PROTOCOL_VERSION),
  period: t.defaulted(
    t.record({ start: t.float(0), end: t.float(0), duration_seconds: t.float(0) }),
  ),
  statistics: t.defaulted(
    t.record({ operations: t.rawObject, performance: t.rawObject, cost_savings: t.rawObject }),
  ),
})

/**
 * Decodes a `cache-request` frame, accepting `pattern` as an alias for `invalidation_pattern`.
 * @throws {FrameError} If the frame is invalid.
 */
export function decodeCacheRequest(
  parsed: Readonly<Record<string, unknown>>,
  frameText: string,
  now: number,
): CacheRequest {
  const request = t.readFrame(cacheRequest, parsed, frameText, now)
  const { pattern } = parsed
  return request.invalidation_pattern === undefined && typeof pattern === 'string' && pattern !== ''
    ? { ...request, invalidation_pattern: pattern }
    : request
}

/**
 * Prepares a value from a frame for storage in a cache. The value is made readable for every
 * receiver, and is copied because a substring would keep the whole frame in memory.
 * @param where The path of the value in the frame.
 * @throws {FrameError} If the value has numbers or nesting that not every receiver can parse.
 */
export function keptValue({ text }: RawJson, where: string): RawJson {
  refuseUnfit(text, where)
  return new RawJson(copiedText(wholeCharacters(text)))
}

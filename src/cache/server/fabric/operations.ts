/**
 * Converts copies and changes to and from their wire formats: operations that other nodes apply,
 * entries that other nodes requested, and digests of everything that a node holds.
 */
import { type Clock, copiedText, emptyClock, maxTimestamp } from '../../../core/base/index.ts'
import { RawJson } from '../../../core/wire/index.ts'
import type { CacheChange, CacheDigest, CacheEntry, CacheOperation } from '../../wire/index.ts'
import { ageSeconds, type Copy } from '../copies/copy.ts'
import { keyText, valueHash } from '../keys.ts'

const NO_VALUE = new RawJson('null')
const PLAIN = { ttl_hops: 0, consistency_level: 'eventual' } as const

/** Returns the change that a copy represents, for nodes that do not receive its value. */
export function changeOf({ key, value, writer, writtenAt }: Copy): CacheChange {
  return {
    key,
    invalidation_pattern: '',
    deleted: value === undefined,
    timestamp: writtenAt,
    source_node: writer,
  }
}

/**
 * Builds the operation that carries a copy with its value. This node sends it directly to every
 * recipient, so no node has to forward it and it needs no hash.
 */
export function putOperation(copy: Copy, id: string, now: Clock): CacheOperation {
  const { clock, key, metadata, value = NO_VALUE, writer, writtenAt } = copy
  return {
    ...PLAIN,
    operation_type: 'put',
    operation_id: id,
    key,
    timestamp: writtenAt,
    source_node: writer,
    vector_clock: clock,
    value,
    metadata,
    value_hash: '',
    invalidation_pattern: '',
    age_seconds: sentAge(copy, now),
  }
}

/**
 * Builds the operation that tells nodes that their copies are out of date. Python nodes respond by
 * removing theirs.
 */
export function changeOperation(change: CacheChange, id: string): CacheOperation {
  const { deleted, invalidation_pattern: pattern, key, source_node, timestamp } = change
  return {
    ...PLAIN,
    operation_type: deleted ? 'delete' : 'invalidate',
    operation_id: id,
    key,
    timestamp,
    source_node,
    vector_clock: emptyClock,
    value: NO_VALUE,
    metadata: null,
    value_hash: '',
    invalidation_pattern: deleted ? '' : pattern || keyText(key),
  }
}

export function changeOfOperation(operation: CacheOperation): CacheChange {
  const { invalidation_pattern: pattern, key, operation_type: type } = operation
  const isOfKey = type !== 'invalidate' || pattern === keyText(key)
  return {
    key,
    invalidation_pattern: isOfKey ? '' : pattern,
    deleted: type === 'delete',
    timestamp: operation.timestamp,
    source_node: operation.source_node,
  }
}

/** Returns the copy that an operation carries, or undefined if the operation has no metadata. */
export function copyOfOperation(operation: CacheOperation, now: Clock): Copy | undefined {
  const { metadata, source_node: writer, timestamp } = operation
  return metadata === null
    ? undefined
    : receivedCopy({ ...operation, metadata }, timestamp, writer, now)
}

type Received = Pick<CacheEntry, 'age_seconds' | 'key' | 'metadata' | 'value' | 'vector_clock'>

function receivedCopy(
  { age_seconds: age, key, metadata, value, vector_clock: clock }: Received,
  writtenAt: number,
  writer: string,
  { monotonic }: Clock,
): Copy {
  return {
    key,
    value: kept(value),
    metadata: { ...metadata, access_patterns: kept(metadata.access_patterns) },
    writtenAt,
    clock,
    writer,
    bornMs: age === undefined ? undefined : monotonic() - Math.max(0, age) * 1000,
  }
}

/**
 * Returns a copy's age in seconds, rounded to milliseconds, which is precise enough and keeps
 * messages short.
 */
function sentAge(copy: Copy, now: Clock): number {
  return Math.round(Math.max(0, ageSeconds(copy, now)) * 1000) / 1000
}

export function entryOf(copy: Copy, holder: string, now: Clock): CacheEntry {
  const { clock, key, metadata, value = NO_VALUE, writer, writtenAt } = copy
  return {
    key,
    value,
    metadata,
    creation_time: writtenAt,
    last_access_time: writtenAt,
    access_count: 0,
    replication_sites: [holder],
    vector_clock: clock,
    checksum: '',
    source_node: writer,
    age_seconds: sentAge(copy, now),
  }
}

/** @param holder The node that sent the entry. It counts as the writer if the entry names none. */
export function copyOfEntry(entry: CacheEntry, holder: string, now: Clock): Copy {
  return receivedCopy(entry, entry.creation_time, entry.source_node ?? holder, now)
}

/**
 * Returns whether a value matches its hash. Python nodes hash the value's text as they serialize
 * it. Other nodes leave the hash empty, which is always accepted.
 */
export function hasHash({ text }: RawJson, hash: string): boolean {
  return hash === '' || hash === valueHash(text)
}

/**
 * Builds a digest of the copies that have a value. Its hashes are left empty, because computing
 * them for all entries would block the node.
 */
export function digestOf(copies: Iterable<Copy>, holder: string, now: number): CacheDigest {
  const entries: CacheDigest['entries'][string][] = []
  let bytes = 0
  for (const { clock, key, value, writtenAt } of copies) {
    if (value === undefined) continue
    if (entries.length >= DIGEST_ENTRIES_MAX) break
    const size_bytes = value.text.length
    bytes += size_bytes
    entries.push({
      key,
      version: maxTimestamp(clock),
      timestamp: writtenAt,
      value_hash: '',
      size_bytes,
      node_id: holder,
    })
  }
  return {
    node_id: holder,
    timestamp: now,
    entries: Object.fromEntries(entries.map((entry) => [keyText(entry.key), entry])),
    total_entries: entries.length,
    total_size_bytes: bytes,
    digest_hash: `${entries.length}`,
  }
}

/** A digest must fit into one frame. */
const DIGEST_ENTRIES_MAX = 10_000

function kept({ text }: RawJson): RawJson {
  return new RawJson(copiedText(text))
}

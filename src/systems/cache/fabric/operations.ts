/**
 * Copies and changes as they travel: operations that others repeat, entries that others asked for,
 * digests of all a node holds.
 */
import { type Clock, copiedText, emptyClock, maxTimestamp } from '../../../base/index.ts'
import {
  type CacheChange,
  type CacheDigest,
  type CacheEntry,
  type CacheOperation,
  RawJson,
} from '../../../wire/index.ts'
import { ageSeconds, type Copy } from '../copies/copy.ts'
import { keyText, valueHash } from '../keys.ts'

const NO_VALUE = new RawJson('null')
const PLAIN = { ttl_hops: 0, consistency_level: 'eventual' } as const

/** What a copy says to those who get no value. */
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
 * The copy with its value. This node sends it to everybody itself, so nobody has to pass it on, and
 * it needs no hash.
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

/** Says that copies are out of date. Nodes of the Python implementation remove theirs. */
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

/** Undefined: the operation lacks what a copy needs. */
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

/** Milliseconds are exact enough, and short. */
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

/** @param holder counts as the writer where none is named */
export function copyOfEntry(entry: CacheEntry, holder: string, now: Clock): Copy {
  return receivedCopy(entry, entry.creation_time, entry.source_node ?? holder, now)
}

/**
 * Nodes of the Python implementation hash a value as they print it, others leave the hash empty.
 */
export function hasHash({ text }: RawJson, hash: string): boolean {
  return hash === '' || hash === valueHash(text)
}

/**
 * Of values only. Its hashes are empty: what it costs to make them for all entries would hold up
 * the node.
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

/** A digest is one frame. */
const DIGEST_ENTRIES_MAX = 10_000

function kept({ text }: RawJson): RawJson {
  return new RawJson(copiedText(text))
}

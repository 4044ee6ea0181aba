/**
 * What programs with a location manager (of the Python implementation) publish for the caches of
 * another cluster: an entry to hold there, or one that is out of date. A pinned or migrated entry
 * is one like all others here: it stays as long as it is worth its place.
 */
import { keptValue, type Message, RawJson, sliceAt } from '../../../wire/index.ts'
import type { Copy } from '../copies/copy.ts'
import { CacheInputError } from '../errors.ts'
import { type CacheKeyInit, cacheKeyOf } from '../keys.ts'
import { NO_METADATA } from '../levels.ts'

const STORING = ['replicate', 'migrate', 'pin', 'conflict_resolution']
const INVALIDATING = 'invalidate'

interface ReplicatedEntry {
  readonly key?: CacheKeyInit
  readonly metadata?: { readonly ttl_seconds?: unknown } | null
}

/**
 * Without a value: the entry is out of date.
 * @param writer who sent it.
 * @throws CacheInputError
 */
export function readReplicated(
  payload: Readonly<Record<string, unknown>>,
  { text, timestamp }: Message,
  writer: string,
): Copy {
  const { operation_type: type } = payload
  const entry = (
    typeof payload.entry === 'object' && payload.entry !== null ? payload.entry : {}
  ) as ReplicatedEntry
  const key = cacheKeyOf(entry.key)
  const copy = { key, metadata: NO_METADATA, writtenAt: timestamp, clock: {}, writer }
  if (type === INVALIDATING) return { ...copy, value: undefined }
  if (typeof type !== 'string' || !STORING.includes(type)) {
    throw new CacheInputError(`its operation_type must be ${[...STORING, INVALIDATING].join(', ')}`)
  }
  const value = sliceAt(text, ['payload', 'entry', 'value']) ?? 'null'
  if (value === 'null') throw new CacheInputError('the entry has no value')
  const ttl = entry.metadata?.ttl_seconds
  const ttl_seconds = typeof ttl === 'number' && ttl > 0 ? ttl : null
  return {
    ...copy,
    value: keptValue(new RawJson(value), 'value'),
    metadata: { ...NO_METADATA, ttl_seconds },
  }
}

/**
 * Reads the messages that applications using the Python implementation's location manager publish
 * for the caches of another cluster. A message carries an entry to store, or names one that is out
 * of date. Pinned and migrated entries get no special treatment here: they are evicted like any
 * other entry.
 */

import { type Message, RawJson, sliceAt } from '../../../core/wire/index.ts'
import { keptValue } from '../../wire/index.ts'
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
 * Converts such a message into a copy. A copy without a value means that the entry is out of date.
 * @param writer The sender of the message.
 * @throws {CacheInputError} If the message is invalid.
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

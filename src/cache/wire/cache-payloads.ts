/** The messages that the caches on different nodes exchange. */

import * as t from '../../core/wire/codec/fields.ts'
import { payloadCodec } from '../../core/wire/codec/payload-codec.ts'
import { cacheChange, cacheDigest, cacheEntry, cacheKey, cacheOperation } from './cache.ts'

/** An operation is sent to every node that has a cache, so it is serialised only once. */
const sentOperation = t.writtenOnce(cacheOperation)

const cacheOperationMessage = t.record({
  kind: t.literal('cache_operation'),
  operation: sentOperation,
  /** The target node, or null if the message is for whichever node receives it. */
  target_node: t.textOrNull,
  /**
   * Further operations for the same node. Only nodes that support lists of recent changes read
   * them.
   */
  more: t.omittable(t.list(sentOperation)),
})
export type CacheOperationMessage = t.RecordOf<typeof cacheOperationMessage>

const addressed = { request_id: t.id, reply_to: t.text(''), target_node: t.textOrNull }
const answered = { request_id: t.id, reply_to: t.text(''), responder: t.text('') }

/**
 * Checksums of the recent changes, grouped into slots by write time. Nodes with equal checksums
 * know the same changes. The range of slots includes both ends.
 */
const cacheChangeSums = t.record({ from_slot: t.int(), to_slot: t.int(), sums: t.mapOf(t.text()) })
export type CacheChangeSums = t.RecordOf<typeof cacheChangeSums>
/** A single hash over the checksums of all slots in the range. */
const cacheChangeRoot = t.record({ from_slot: t.int(), to_slot: t.int(), root: t.text() })
export type CacheChangeRoot = t.RecordOf<typeof cacheChangeRoot>
/** The checksums of the parts of each slot. An empty list stands for the whole slot. */
const cacheChangeParts = t.mapOf(t.list(t.text()))
export type CacheChangeParts = t.RecordOf<typeof cacheChangeParts>
/** All changes in the slots whose checksums differ, going back as far as `from_slot`. */
const cacheChangeList = t.record({
  from_slot: t.int(),
  slots: t.list(t.int()),
  /** For each slot that is only partly listed, the parts that are listed. */
  parts: t.omittable(t.mapOf(t.list(t.int()))),
  changes: t.list(cacheChange),
})
export type CacheChangeList = t.RecordOf<typeof cacheChangeList>

const cacheDigestRequest = t.record({
  kind: t.literal('cache_digest_request'),
  ...addressed,
  /** Requests the recent changes instead of a digest of the whole cache. */
  recent: t.omittable(cacheChangeSums),
  /**
   * Asks first whether there is any difference at all. It is sent only to nodes that support
   * comparing root hashes.
   */
  root: t.omittable(cacheChangeRoot),
  /** Requests the recent changes in particular parts of slots. */
  parts: t.omittable(cacheChangeParts),
})
export type CacheDigestRequest = t.RecordOf<typeof cacheDigestRequest>
const cacheDigestResponse = t.record({
  kind: t.literal('cache_digest_response'),
  ...answered,
  digest: t.nullable(cacheDigest),
  recent: t.omittable(cacheChangeList),
  /** The checksums of the slots, sent if the root hashes differ. */
  sums: t.omittable(cacheChangeSums),
})
export type CacheDigestResponse = t.RecordOf<typeof cacheDigestResponse>
const cacheEntryRequest = t.record({
  kind: t.literal('cache_entry_request'),
  ...addressed,
  key: cacheKey,
})
export type CacheEntryRequest = t.RecordOf<typeof cacheEntryRequest>
const cacheEntryResponse = t.record({
  kind: t.literal('cache_entry_response'),
  ...answered,
  entry: t.nullable(cacheEntry),
})
export type CacheEntryResponse = t.RecordOf<typeof cacheEntryResponse>

export const cachePayloads = payloadCodec({
  cache_operation: cacheOperationMessage,
  cache_digest_request: cacheDigestRequest,
  cache_digest_response: cacheDigestResponse,
  cache_entry_request: cacheEntryRequest,
  cache_entry_response: cacheEntryResponse,
})

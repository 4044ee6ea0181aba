/** What caches send one another. */

import * as t from '../codec/fields.ts'
import { payloadCodec } from '../codec/payload-codec.ts'
import { cacheChange, cacheDigest, cacheEntry, cacheKey, cacheOperation } from './cache.ts'

/** Every node with a cache gets it. */
const sentOperation = t.writtenOnce(cacheOperation)

const cacheOperationMessage = t.record({
  kind: t.literal('cache_operation'),
  operation: sentOperation,
  /** Null: the node that receives it. */
  target_node: t.textOrNull,
  /** Further operations for the same node. Only nodes that list recent changes read them. */
  more: t.omittable(t.list(sentOperation)),
})
export type CacheOperationMessage = t.RecordOf<typeof cacheOperationMessage>

const addressed = { request_id: t.id, reply_to: t.text(''), target_node: t.textOrNull }
const answered = { request_id: t.id, reply_to: t.text(''), responder: t.text('') }

/**
 * Recent changes by the time of writing, in slots: nodes whose sums are equal know the same ones.
 * Both ends of the range belong to it.
 */
const cacheChangeSums = t.record({ from_slot: t.int(), to_slot: t.int(), sums: t.mapOf(t.text()) })
export type CacheChangeSums = t.RecordOf<typeof cacheChangeSums>
/** One hash for all of these sums. */
const cacheChangeRoot = t.record({ from_slot: t.int(), to_slot: t.int(), root: t.text() })
export type CacheChangeRoot = t.RecordOf<typeof cacheChangeRoot>
/** Sums of the parts of slots. A slot without any is meant as a whole. */
const cacheChangeParts = t.mapOf(t.list(t.text()))
export type CacheChangeParts = t.RecordOf<typeof cacheChangeParts>
/** All changes in the slots whose sums differ, down to `from_slot`. */
const cacheChangeList = t.record({
  from_slot: t.int(),
  slots: t.list(t.int()),
  /** Of a slot that is not listed as a whole, the parts that are. */
  parts: t.omittable(t.mapOf(t.list(t.int()))),
  changes: t.list(cacheChange),
})
export type CacheChangeList = t.RecordOf<typeof cacheChangeList>

const cacheDigestRequest = t.record({
  kind: t.literal('cache_digest_request'),
  ...addressed,
  /** Asks for recent changes instead of a digest of everything. */
  recent: t.omittable(cacheChangeSums),
  /** Asks first whether there is any difference. Only for nodes that compare roots. */
  root: t.omittable(cacheChangeRoot),
  /** Asks for the recent changes in parts of slots. */
  parts: t.omittable(cacheChangeParts),
})
export type CacheDigestRequest = t.RecordOf<typeof cacheDigestRequest>
const cacheDigestResponse = t.record({
  kind: t.literal('cache_digest_response'),
  ...answered,
  digest: t.nullable(cacheDigest),
  recent: t.omittable(cacheChangeList),
  /** Below a root that differs. */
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

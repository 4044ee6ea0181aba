/**
 * Adapts deltas to their receivers. It splits them to fit a frame, removes what a receiver learns
 * through sync, and sets the timestamps that the receiver expects.
 *
 * Entries are never modified, because a delta shares them with the catalog and with every frame
 * that contains them.
 */
import {
  type CatalogDelta,
  catalogDelta,
  catalogRecords,
  encodeJson,
  textBytes,
} from '../../../core/wire/index.ts'
import { type DeltaHeader, deltaSize, draftDelta } from '../catalog/delta.ts'
import {
  CATALOG_KINDS,
  type CatalogEntry,
  type CatalogKey,
  type CatalogKind,
  REMOVALS_OF,
} from '../catalog/kinds.ts'

/**
 * The order in which kinds are sent. Nodes come first, so that a receiver that gets only the first
 * pieces of a catalog can at least find the other nodes.
 */
const SEND_ORDER: readonly CatalogKind[] = [
  'nodes',
  'functions',
  'topics',
  'services',
  'queues',
  'caches',
  'cache_profiles',
]

/** Caches the encoded size of each entry, because entries are long-lived and sent often. */
const sizes = new WeakMap<object, number>()

function entryBytes(kind: CatalogKind, entry: CatalogEntry): number {
  let bytes = sizes.get(entry)
  if (bytes === undefined) {
    const { write } = catalogRecords[kind] as { write(entry: CatalogEntry): string }
    bytes = textBytes(write(entry)) + 1
    sizes.set(entry, bytes)
  }
  return bytes
}

/**
 * Splits a delta into parts that each encode to at most `bytesMax` bytes, with all removals before
 * all additions. A delta that fits is returned unchanged. Otherwise the first part keeps the update
 * id, and the others append their part number to it.
 */
export function splitDelta(delta: CatalogDelta, bytesMax: number) {
  const empty = textBytes(catalogDelta.write(draftDelta().finish(delta))) + PART_NUMBER_BYTES
  const room = bytesMax - empty
  const parts: CatalogDelta[] = []
  /** Entries that are too large for any part. */
  const oversized: { kind: CatalogKind; entry: CatalogEntry; bytes: number }[] = []
  let draft = draftDelta()
  let used = 0

  function close(): void {
    if (draft.isEmpty) return
    const update_id =
      parts.length === 0 ? delta.update_id : `${delta.update_id}:${parts.length + 1}`
    parts.push(draft.finish({ ...header(delta), update_id }))
    draft = draftDelta()
    used = 0
  }
  function makeRoom(bytes: number): void {
    if (used + bytes > room) close()
    used += bytes
  }

  for (const kind of SEND_ORDER) {
    for (const key of delta[REMOVALS_OF[kind]] as readonly CatalogKey[]) {
      makeRoom(textBytes(encodeJson(key)) + 1)
      draft.remove(kind, key)
    }
  }
  for (const kind of SEND_ORDER) {
    for (const entry of delta[kind] as readonly CatalogEntry[]) {
      const bytes = entryBytes(kind, entry)
      if (bytes > room) {
        oversized.push({ kind, entry, bytes })
        continue
      }
      makeRoom(bytes)
      draft.add(kind, entry)
    }
  }
  if (parts.length === 0 && oversized.length === 0) return { parts: [delta], oversized }
  close()
  return { parts, oversized }
}

/** The space reserved for the `:` and the part number that are appended to an update id. */
const PART_NUMBER_BYTES = 12

/**
 * Returns the part of a delta that concerns the owners for which `keep` is true, or undefined if
 * nothing remains. Removals of subscriptions are always kept, because they do not name their owner.
 */
export function ownersPart(
  delta: CatalogDelta,
  keep: (nodeId: string) => boolean,
): CatalogDelta | undefined {
  const draft = draftDelta()
  for (const kind of CATALOG_KINDS) {
    for (const key of delta[REMOVALS_OF[kind]] as readonly CatalogKey[]) {
      if (typeof key === 'string' || keep(key.node_id)) draft.remove(kind, key)
    }
    for (const entry of delta[kind] as readonly CatalogEntry[])
      if (keep(entry.node_id)) draft.add(kind, entry)
  }
  if (draft.isEmpty) return undefined
  const part = draft.finish(header(delta))
  return deltaSize(part) === deltaSize(delta) ? delta : part
}

/**
 * Prepares a delta for nodes that do not understand heartbeats. Each entry's timestamp is advanced
 * to its owner's last heartbeat, so that the entry does not expire while the owner is alive.
 * @param aliveSince Returns the time of an owner's last heartbeat in Unix seconds, or undefined to
 *   leave its entries unchanged.
 */
export function withRefreshedTimes(
  delta: CatalogDelta,
  aliveSince: (nodeId: string) => number | undefined,
): CatalogDelta {
  const draft = draftDelta()
  for (const kind of CATALOG_KINDS) {
    for (const key of delta[REMOVALS_OF[kind]] as readonly CatalogKey[]) draft.remove(kind, key)
    for (const entry of delta[kind] as readonly CatalogEntry[]) {
      const since = aliveSince(entry.node_id)
      draft.add(
        kind,
        since !== undefined && since > entry.advertised_at
          ? { ...entry, advertised_at: since }
          : entry,
      )
    }
  }
  return draft.finish(header(delta))
}

function header({ update_id, cluster_id, sent_at }: CatalogDelta): DeltaHeader {
  return { update_id, cluster_id, sent_at }
}

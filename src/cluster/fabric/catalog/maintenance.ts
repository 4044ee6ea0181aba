/**
 * Bulk changes to the catalog: removing a departed node, pruning expired entries, applying a
 * changed policy, and restoring a snapshot.
 */
import type { CatalogDelta, CatalogSnapshot } from '../../../core/wire/index.ts'
import { applyDelta } from './apply-delta.ts'
import { type CatalogCounts, draftDelta } from './delta.ts'
import type { Batch, EntryStore } from './entry-store.ts'
import { CATALOG_KINDS, type CatalogKind } from './kinds.ts'
import type { OwnerRecord } from './owner-record.ts'

export function departNode(
  store: EntryStore,
  nodeId: string,
  clusterIds: readonly string[],
  now: number,
): CatalogDelta | undefined {
  if (nodeId === store.nodeId) return undefined
  const batch = store.begin({ kind: 'departure' }, now)
  const record = store.owners.get(nodeId)
  const { epoch, version, beat } = record ?? { epoch: 0, version: 0, beat: 0 }
  const lifetimes = epoch > 0 ? 2 : 1
  const untilMs = store.env.clock.monotonic() + lifetimes * store.ttlSeconds * 1000
  const described = record?.descriptor?.cluster_id
  if (record !== undefined) store.takeAll(batch, record)
  for (const cluster of new Set(clusterIds)) {
    if (cluster !== described) batch.draft.remove('nodes', { cluster_id: cluster, node_id: nodeId })
  }
  const stone = { reason: 'departed', departedAt: now, epoch, version, beat, untilMs } as const
  store.tombstones.set(nodeId, stone)
  return store.finish(batch, true, false).delta
}

export function prune(store: EntryStore, now: number): CatalogCounts {
  const batch = store.begin({ kind: 'expiry' }, now)
  store.tombstones.prune(store.env.clock.monotonic())
  for (const record of [...store.owners.values()]) {
    if (record === store.own) continue
    if (record.epoch === 0) pruneEntries(store, batch, record)
    else if (store.isLapsed(record)) store.lapse(batch, record)
  }
  return store.finish(batch, false, false).counts
}

/**
 * Removes the expired entries and the old remembered removals of a record.
 * @param record An unversioned record, whose entries expire individually.
 */
function pruneEntries(store: EntryStore, batch: Batch, record: OwnerRecord): void {
  const { now } = batch
  if (now > record.expiresFrom) {
    for (let at = record.size - 1; at >= 0; at--)
      if (store.isOutdated(record.entryAt(at), now)) store.take(batch, record, at)
    record.measureLifetimes()
    record.compact()
  }
  if (record.removedAt !== undefined) {
    for (const [key, removed] of record.removedAt)
      if (now > removed + store.ttlSeconds) record.removedAt.delete(key)
    if (record.removedAt.size === 0) record.removedAt = undefined
  }
  store.dropIfEmpty(record)
}

export function reviewPolicy(store: EntryStore): CatalogCounts {
  const batch = store.begin({ kind: 'policy' }, store.env.clock.wall())
  for (const record of [...store.owners.values()]) {
    if (record === store.own) continue
    for (let at = record.size - 1; at >= 0; at--) reviewEntry(store, batch, record, at)
    store.dropIfEmpty(record)
  }
  store.reveal(batch)
  return store.finish(batch, false, false).counts
}

function reviewEntry(store: EntryStore, batch: Batch, record: OwnerRecord, at: number): void {
  const kind = record.kindAt(at)
  const entry = record.entryAt(at)
  const refused = record.isHiddenAt(at) ? undefined : store.policy.refusal(kind, entry)
  if (refused === undefined) return
  store.refuse(batch, refused, kind, entry)
  if (record.epoch === 0) store.take(batch, record, at)
  else store.hide(batch, record, at)
}

export function restore(
  store: EntryStore,
  document: CatalogSnapshot,
  now: number,
): Record<CatalogKind, number> {
  const draft = draftDelta()
  for (const kind of CATALOG_KINDS)
    for (const entry of document[kind]) if (entry.node_id !== store.nodeId) draft.add(kind, entry)
  const delta = draft.finish(store.headerAt(now))
  const { counts } = applyDelta(store, delta, now, { kind: 'restore' })
  return byKind((kind) => counts[`${kind}_added`])
}

export function countersOf(store: EntryStore) {
  const stored = byKind(() => 0)
  let versioned = 0
  for (const record of store.owners.values()) {
    if (record.epoch > 0) versioned++
    for (let at = 0; at < record.size; at++) stored[record.kindAt(at)]++
  }
  return {
    ...stored,
    owners: store.owners.size,
    versioned_owners: versioned,
    hidden_entries: store.hiddenCount,
    tombstones: store.tombstones.size,
    generation: store.generation,
    ...store.counts,
    refused: { ...store.refusals },
  }
}

function byKind(countOf: (kind: CatalogKind) => number): Record<CatalogKind, number> {
  const entries = CATALOG_KINDS.map((kind) => [kind, countOf(kind)])
  return Object.fromEntries(entries) as Record<CatalogKind, number>
}

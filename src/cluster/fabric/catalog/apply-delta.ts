/**
 * Applies the deltas that arrive by gossip. A delta contains removals and timestamped entries, and
 * the latest timestamp wins.
 *
 * Any node may send a delta about any other node. However, if a node publishes a versioned record,
 * deltas about that node are accepted only from the node itself.
 */
import type { CatalogDelta, FunctionEntry } from '../../../core/wire/index.ts'
import type { Applied, CatalogRefusal, ChangeSource } from './changes.ts'
import type { Batch, EntryStore } from './entry-store.ts'
import { compareFreshness } from './freshness.ts'
import { FunctionConflictError } from './function-conflict.ts'
import {
  CATALOG_KINDS,
  type CatalogEntry,
  type CatalogKey,
  type CatalogKind,
  keyText,
  REMOVALS_OF,
} from './kinds.ts'
import { OwnerRecord, versionOfChange } from './owner-record.ts'

/**
 * Applies the removals of a delta, then its additions.
 * @param now The time at which expiry is evaluated, in Unix seconds.
 * @throws {FunctionConflictError} If the name or id of a local function is already taken.
 */
export function applyDelta(
  store: EntryStore,
  delta: CatalogDelta,
  now: number,
  source: ChangeSource,
): Applied {
  if (source.kind === 'local') refuseConflicts(store, delta.functions)
  const application = new DeltaApplication(store, delta, store.begin(source, now))
  for (const kind of CATALOG_KINDS)
    for (const key of delta[REMOVALS_OF[kind]]) application.remove(kind, key)
  for (const kind of CATALOG_KINDS) for (const entry of delta[kind]) application.add(kind, entry)
  return application.finish()
}

function refuseConflicts(store: EntryStore, functions: readonly FunctionEntry[]): void {
  for (const { node_id, identity } of functions) {
    const conflict =
      node_id === store.nodeId
        ? store.index.conflict(identity.name, identity.function_id)
        : undefined
    if (conflict !== undefined) throw new FunctionConflictError(conflict)
  }
}

class DeltaApplication {
  readonly #store: EntryStore
  readonly #delta: CatalogDelta
  readonly #batch: Batch
  readonly #ownBefore: number
  /**
   * The number of changes made to this node's own record so far. It determines the version of the
   * next change.
   */
  #ownChanges = 0
  /**
   * The keys removed from unversioned records. They are remembered so that an older announcement
   * cannot bring the entries back.
   */
  readonly #removed: [OwnerRecord, string][] = []

  constructor(store: EntryStore, delta: CatalogDelta, batch: Batch) {
    this.#store = store
    this.#delta = delta
    this.#batch = batch
    this.#ownBefore = store.own.version
    store.counts.deltas_applied++
  }

  remove(kind: CatalogKind, key: CatalogKey): void {
    const store = this.#store
    const batch = this.#batch
    // A subscription's key does not name its owner, so the owner is read from the stored
    // subscription.
    const owned = typeof key === 'string' ? store.index.topic(key) : key
    if (owned === undefined) {
      batch.draft.remove(kind, key)
      return
    }
    const { node_id: nodeId, cluster_id: owner } = owned
    const refused = this.#foreignCluster(key, owner) ?? this.#whyIgnored(nodeId)
    if (refused !== undefined) {
      store.refuse(batch, refused, kind, key)
      return
    }
    const record = store.owners.get(nodeId)
    const at = record?.find(kind, key) ?? -1
    if (record === undefined || at < 0) {
      batch.draft.remove(kind, key)
      return
    }
    if (record !== store.own && record.entryAt(at).advertised_at > batch.now) {
      store.refuse(batch, 'older', kind, key)
      return
    }
    store.take(batch, record, at)
    if (record === store.own) record.noteRemoval(kind, key, this.#nextVersion(this.#ownChanges++))
    else if (record.epoch === 0) this.#removed.push([record, keyText(kind, key)])
  }

  #foreignCluster(key: CatalogKey, owner: string): CatalogRefusal | undefined {
    if (!this.#store.policy.allowsCluster(owner)) return 'cluster_not_allowed'
    const isForeign = typeof key === 'string' && this.#delta.cluster_id !== owner
    return isForeign ? 'foreign_cluster' : undefined
  }

  add(kind: CatalogKind, entry: CatalogEntry): void {
    const store = this.#store
    const batch = this.#batch
    const refused = this.#whyRefused(kind, entry)
    if (refused !== undefined) {
      store.refuse(batch, refused, kind, entry)
      return
    }
    const known = store.owners.get(entry.node_id)
    const at = known?.find(kind, entry) ?? -1
    const outdated = known && whyOutdated(known, at, kind, entry)
    if (outdated !== undefined) {
      // Keep the entry in the resulting delta: this node already has it, but its neighbours may
      // not.
      if (outdated === 'known') batch.draft.add(kind, entry)
      store.refuse(batch, outdated, kind, entry)
      return
    }
    if (known === undefined && store.owners.size >= store.ownersMax) {
      store.refuse(batch, 'owners_max', kind, entry)
      return
    }
    const record = known ?? this.#addOwner(entry)
    if (store.put(batch, record, kind, entry, this.#versionFor(record, at))) {
      if (record === store.own) this.#ownChanges++
    } else store.dropIfEmpty(record)
  }

  #addOwner({ cluster_id, node_id }: CatalogEntry): OwnerRecord {
    const record = new OwnerRecord(node_id)
    record.cluster_id = cluster_id
    this.#store.owners.set(node_id, record)
    return record
  }

  #versionFor(record: OwnerRecord, at: number): number {
    if (record === this.#store.own) return this.#nextVersion(this.#ownChanges)
    return at < 0 ? 0 : record.versionAt(at)
  }

  #nextVersion(change: number): number {
    return versionOfChange(this.#ownBefore, change)
  }

  /**
   * Returns the reason to refuse an entry, if any, before it is compared with the owner's stored
   * entries.
   */
  #whyRefused(kind: CatalogKind, entry: CatalogEntry): CatalogRefusal | undefined {
    const store = this.#store
    const { node_id: nodeId } = entry
    const unwelcome = nodeId === store.nodeId ? undefined : store.policy.refusal(kind, entry)
    const refused = unwelcome ?? this.#whyIgnored(nodeId) ?? whyDeparted(store, entry)
    if (refused !== undefined) return refused
    return store.isOutdated(entry, this.#batch.now) ? 'expired' : undefined
  }

  /**
   * Returns the reason why this delta may not change the given node's entries, or undefined if it
   * may.
   */
  #whyIgnored(nodeId: string): CatalogRefusal | undefined {
    const store = this.#store
    const { source } = this.#batch
    if (nodeId === store.nodeId) return source.kind === 'local' ? undefined : 'own_node'
    const record = store.owners.get(nodeId)
    if (record === undefined || record.epoch === 0) return undefined
    if (store.isLapsed(record)) {
      store.lapse(this.#batch, record)
      return undefined
    }
    return source.kind === 'gossip' && source.from === nodeId ? undefined : 'versioned_owner'
  }

  finish(): Applied {
    const store = this.#store
    for (const [record, key] of this.#removed) noteRemovedKey(store, record, key, this.#batch.now)
    if (this.#ownChanges > 0) store.own.version = this.#nextVersion(this.#ownChanges - 1)
    return store.finish(this.#batch, true, false, this.#delta)
  }
}

/**
 * Returns the reason why an entry is too old to be stored in an unversioned record, or undefined if
 * it is new enough.
 */
function whyOutdated(
  record: OwnerRecord,
  at: number,
  kind: CatalogKind,
  entry: CatalogEntry,
): CatalogRefusal | undefined {
  if (at < 0) {
    const removed = record.removedAt?.get(keyText(kind, entry))
    return removed !== undefined && entry.advertised_at < removed ? 'removed' : undefined
  }
  const order = compareFreshness(entry, record.entryAt(at))
  if (order < 0) return 'older'
  return order === 0 ? 'known' : undefined
}

/** Refuses an entry that its node announced before it departed. */
function whyDeparted(store: EntryStore, entry: CatalogEntry): CatalogRefusal | undefined {
  if (entry.node_id === store.nodeId) return undefined
  const stone = store.tombstones.get(entry.node_id, store.env.clock.monotonic())
  if (stone === undefined || stone.reason === 'refused') return undefined
  return entry.advertised_at > stone.departedAt ? undefined : 'departed'
}

function noteRemovedKey(store: EntryStore, record: OwnerRecord, key: string, now: number): void {
  if (store.owners.get(record.node_id) !== record || record.epoch > 0) return
  record.removedAt ??= new Map()
  record.removedAt.delete(key)
  if (record.removedAt.size >= store.entriesPerOwnerMax)
    record.removedAt.delete(record.removedAt.keys().next().value as string)
  record.removedAt.set(key, now)
}

/**
 * Stores the entries of all owners. They are changed only through batches: begin a batch, make the
 * changes, then finish it.
 *
 * An entry is either visible or hidden. A versioned record must stay complete so that it can be
 * forwarded, even if the policy or another owner's claim hides one of its entries. The index holds
 * only visible entries. apply-delta.ts decides which changes to timestamped entries are accepted,
 * and versioned-owners.ts does the same for versioned records.
 */
import type { Env } from '../../../core/base/index.ts'
import type { FunctionEntry, NodeEntry, TopicEntry } from '../../../core/wire/index.ts'
import type { CatalogChange, CatalogDeps, CatalogOptions } from './catalog-api.ts'
import { createChangeLines } from './change-lines.ts'
import type { Applied, CatalogRefusal, ChangeSource, Refused } from './changes.ts'
import {
  CATALOG_TTL_SECONDS,
  ENTRIES_MAX,
  ENTRIES_PER_OWNER_MAX,
  OWNERS_MAX,
  REFUSALS_LISTED_MAX,
} from './constants.ts'
import { type DeltaHeader, draftDelta, emptyCounts, isAnyCounted } from './delta.ts'
import { EntryIndex } from './entry-index.ts'
import { compareFreshness, isExpired } from './freshness.ts'
import {
  type AnyEntry,
  type CatalogEntry,
  type CatalogKey,
  type CatalogKind,
  keyOf,
  sameContent,
} from './kinds.ts'
import { OwnerRecord } from './owner-record.ts'
import { type CatalogPolicy, createCatalogPolicy } from './policy.ts'
import { createTombstones } from './tombstones.ts'

/** A set of changes that is being applied and has not been finished yet. */
export type Batch = ReturnType<EntryStore['begin']>

export class EntryStore {
  readonly env: Env
  readonly nodeId: string
  readonly clusterId: string
  readonly policy: CatalogPolicy
  readonly ttlSeconds: number
  readonly entriesPerOwnerMax: number
  readonly ownersMax: number
  readonly owners = new Map<string, OwnerRecord>()
  /** The record of this node. */
  readonly own: OwnerRecord
  /** The record that was most recently received in full. */
  latestWhole: OwnerRecord | undefined
  readonly index = new EntryIndex()
  readonly tombstones = createTombstones()
  readonly refusals: Partial<Record<CatalogRefusal, number>> = {}
  readonly counts = { deltas_applied: 0, owner_updates_applied: 0, refutations: 0 }
  /** A counter that increases with every change that can affect a query. */
  generation = 0
  readonly #entriesMax: number
  /**
   * The difference between the wall clock and the monotonic clock when the store was created, in
   * seconds.
   */
  readonly #startOffset: number
  readonly #onRefused: CatalogDeps['onRefused']
  readonly #logChange: ReturnType<typeof createChangeLines>
  readonly #observers: ((change: CatalogChange) => void)[] = []
  readonly #hidden = new Map<CatalogEntry, CatalogKind>()
  #entriesTotal = 0

  constructor(deps: CatalogDeps, options: CatalogOptions) {
    const { env, nodeId, clusterId, instanceId } = deps
    this.env = env
    this.nodeId = nodeId
    this.clusterId = clusterId
    this.policy = deps.policy ?? createCatalogPolicy({ clusterId, allowedClusters: new Set() })
    this.ttlSeconds = options.ttlSeconds ?? CATALOG_TTL_SECONDS
    this.entriesPerOwnerMax = options.entriesPerOwnerMax ?? ENTRIES_PER_OWNER_MAX
    this.ownersMax = options.ownersMax ?? OWNERS_MAX
    this.#startOffset = env.clock.wall() - env.clock.monotonic() / 1000
    this.#entriesMax = options.entriesMax ?? ENTRIES_MAX
    this.#onRefused = deps.onRefused
    this.#logChange = createChangeLines(env.log)
    const own = new OwnerRecord(nodeId)
    own.cluster_id = clusterId
    own.instance_id = instanceId
    own.epoch = Math.floor(env.clock.wall() * 1000)
    own.heardAtMs = env.clock.monotonic()
    this.own = own
    this.owners.set(nodeId, own)
  }

  get hiddenCount(): number {
    return this.#hidden.size
  }

  // Batches

  begin(source: ChangeSource, now: number) {
    return {
      source,
      now,
      draft: draftDelta(),
      counts: emptyCounts(),
      refused: [] as Refused[],
      /** True if the batch can affect the result of a query. */
      isNoticeable: false,
      /** Functions or subscriptions whose names or ids became free. */
      released: [] as AnyEntry[],
    }
  }

  refuse(
    batch: Batch,
    reason: CatalogRefusal,
    kind: CatalogKind | 'owner',
    subject: CatalogEntry | CatalogKey,
  ): void {
    this.refusals[reason] = (this.refusals[reason] ?? 0) + 1
    this.reportRefused(reason, kind, subject)
    if (batch.refused.length < REFUSALS_LISTED_MAX) batch.refused.push({ reason, kind, subject })
  }

  /**
   * Reports a refusal to the `onRefused` callback without counting it. This is used for the entries
   * of a record that was refused as a whole and counted once.
   */
  reportRefused(
    reason: CatalogRefusal,
    kind: CatalogKind | 'owner',
    subject: CatalogEntry | CatalogKey,
  ): void {
    this.#onRefused?.(reason, kind, subject)
  }

  /**
   * Adds an entry to a record, or replaces the entry with the same key. If the entry may not be
   * visible, a versioned record still keeps it as a hidden entry.
   * @returns False if the entry was refused and not stored.
   */
  put(
    batch: Batch,
    record: OwnerRecord,
    kind: CatalogKind,
    entry: CatalogEntry,
    version: number,
  ): boolean {
    const at = record.find(kind, entry)
    if (at < 0) {
      const full = this.#whyFull(record)
      if (full !== undefined) {
        this.refuse(batch, full, kind, entry)
        return false
      }
    }
    const refused =
      (record === this.own ? undefined : this.policy.refusal(kind, entry)) ??
      this.#claim(kind, entry)
    if (refused !== undefined) this.refuse(batch, refused, kind, entry)
    if (refused !== undefined && version === 0) return false
    const isHidden = refused !== undefined
    const known = at < 0 ? undefined : record.entryAt(at)
    const before = known !== undefined && !record.isHiddenAt(at) ? known : undefined
    if (known === undefined) {
      record.append(kind, entry, version, isHidden)
      this.#entriesTotal++
    } else {
      this.#hidden.delete(known)
      record.replaceAt(at, entry, version, isHidden)
    }
    if (isHidden) {
      this.#hidden.set(entry, kind)
      if (before !== undefined) this.#conceal(batch, kind, before)
    } else this.#show(batch, record, kind, before, entry)
    return true
  }

  /**
   * Makes an entry visible and records the addition in the batch.
   * @param before The entry with the same key that was visible until now, if any.
   */
  #show(
    batch: Batch,
    record: OwnerRecord,
    kind: CatalogKind,
    before: CatalogEntry | undefined,
    entry: CatalogEntry,
  ): void {
    if (before === undefined) {
      this.index.add(kind, entry)
      batch.isNoticeable = true
    } else {
      this.index.replace(kind, before, entry)
      if (!batch.isNoticeable) batch.isNoticeable = !sameContent(kind, before, entry)
    }
    if (kind === 'nodes') record.descriptor = entry as NodeEntry
    batch.draft.add(kind, entry)
    batch.counts[`${kind}_added`]++
  }

  /** Removes the entry at a position of a record. */
  take(batch: Batch, record: OwnerRecord, at: number): void {
    const kind = record.kindAt(at)
    const entry = record.entryAt(at)
    const wasHidden = record.isHiddenAt(at)
    record.removeAt(at)
    this.#entriesTotal--
    if (wasHidden) {
      this.#hidden.delete(entry)
      return
    }
    this.#conceal(batch, kind, entry)
    if (record.descriptor === entry) record.descriptor = undefined
  }

  /** Removes an owner with all its entries. */
  takeAll(batch: Batch, record: OwnerRecord): void {
    for (let at = record.size - 1; at >= 0; at--) this.take(batch, record, at)
    this.owners.delete(record.node_id)
  }

  /** Deletes an unversioned record that has neither entries nor remembered removals. */
  dropIfEmpty(record: OwnerRecord): void {
    if (record.size === 0 && record.epoch === 0 && record.removedAt === undefined)
      this.owners.delete(record.node_id)
  }

  /** Hides an entry of a versioned record. */
  hide(batch: Batch, record: OwnerRecord, at: number): void {
    const kind = record.kindAt(at)
    const entry = record.entryAt(at)
    record.setHiddenAt(at, true)
    this.#hidden.set(entry, kind)
    this.#conceal(batch, kind, entry)
  }

  /**
   * Reveals the hidden entries that may now be visible. If `isWanted` is given, only entries that
   * it accepts are considered.
   */
  reveal(batch: Batch, isWanted?: (kind: CatalogKind, entry: CatalogEntry) => boolean): void {
    for (const [entry, kind] of [...this.#hidden]) {
      if (isWanted?.(kind, entry) === false) continue
      const record = this.owners.get(entry.node_id) as OwnerRecord
      if (this.policy.refusal(kind, entry) !== undefined || this.#claim(kind, entry) !== undefined)
        continue
      this.#hidden.delete(entry)
      record.setHiddenAt(record.find(kind, entry), false)
      this.index.add(kind, entry)
      batch.draft.add(kind, entry)
      batch.counts[`${kind}_added`]++
      batch.isNoticeable = true
    }
  }

  /**
   * Finishes a batch and notifies the observers.
   * @param isNews Whether to notify the observers even if no entry was added or removed.
   * @param isChanged Whether something other than entries changed.
   */
  finish(
    batch: Batch,
    isNews: boolean,
    isChanged: boolean,
    header: DeltaHeader = this.headerAt(batch.now),
  ): Applied {
    if (batch.released.length > 0) this.#revealFreed(batch)
    if (batch.isNoticeable) this.generation++
    const { counts, isNoticeable, now, refused, released, source } = batch
    const delta = batch.draft.finish(header)
    const changed = isChanged || isAnyCounted(counts)
    const applied = { counts, changed, delta, refused }
    this.#logChange(applied, source)
    if (isNews || changed) this.#notify({ delta, counts, source, now, isNoticeable, released })
    return applied
  }

  /** Returns the header for a delta that this node creates. */
  headerAt(now: number): DeltaHeader {
    return { update_id: this.env.random.ulid(), cluster_id: this.clusterId, sent_at: now }
  }

  observe(observer: (change: CatalogChange) => void): () => void {
    this.#observers.push(observer)
    return () => {
      const at = this.#observers.indexOf(observer)
      if (at >= 0) this.#observers.splice(at, 1)
    }
  }

  #notify(change: CatalogChange): void {
    for (const observer of [...this.#observers]) {
      try {
        observer(change)
      } catch (error) {
        this.env.log.scope('fabric.router').error('a catalog observer failed', error)
      }
    }
  }

  #whyFull(record: OwnerRecord): CatalogRefusal | undefined {
    if (record === this.own) return undefined
    if (record.size >= this.entriesPerOwnerMax) return 'owner_entries_max'
    return this.#entriesTotal >= this.#entriesMax ? 'entries_max' : undefined
  }

  /**
   * Tries to claim an entry's function name and id, or its subscription id. Returns the refusal
   * reason if another owner holds it, in which case the entry cannot be visible even though the
   * policy allows it. A subscription's current holder is displaced if its announcement is older.
   */
  #claim(kind: CatalogKind, entry: CatalogEntry): CatalogRefusal | undefined {
    if (kind === 'functions') {
      const { name, function_id } = (entry as FunctionEntry).identity
      return this.index.conflict(name, function_id) === undefined ? undefined : 'function_conflict'
    }
    if (kind !== 'topics') return undefined
    const holder = this.index.topic((entry as TopicEntry).subscription_id)
    if (holder === undefined || holder.node_id === entry.node_id) return undefined
    const order = compareFreshness(entry, holder) || (entry.node_id < holder.node_id ? 1 : -1)
    const isWeaker =
      holder.cluster_id !== entry.cluster_id || holder.node_id === this.nodeId || order < 0
    if (isWeaker && entry.node_id !== this.nodeId) return 'subscription_taken'
    const record = this.owners.get(holder.node_id) as OwnerRecord
    const at = record.find('topics', holder)
    this.index.remove('topics', holder)
    if (record.epoch > 0) {
      record.setHiddenAt(at, true)
      this.#hidden.set(holder, 'topics')
    } else {
      record.removeAt(at)
      this.#entriesTotal--
    }
    return undefined
  }

  /**
   * Takes an entry out of the index. Observers see this as a removal, even if the record keeps the
   * entry as hidden.
   */
  #conceal(batch: Batch, kind: CatalogKind, entry: CatalogEntry): void {
    this.index.remove(kind, entry)
    batch.draft.remove(kind, keyOf(kind, entry))
    batch.counts[`${kind}_removed`]++
    batch.isNoticeable = true
    if (kind === 'functions' || kind === 'topics') batch.released.push({ kind, entry } as AnyEntry)
  }

  /** Shows hidden entries whose name or subscription id became free in this batch. */
  #revealFreed(batch: Batch): void {
    if (this.#hidden.size === 0) return
    const freed = new Set(batch.released.flatMap(({ kind, entry }) => claimsOf(kind, entry)))
    this.reveal(batch, (kind, entry) => claimsOf(kind, entry).some((claimed) => freed.has(claimed)))
  }

  // Lifetimes

  /** Returns the milliseconds since the last heartbeat of a versioned record's owner. */
  ageMs(record: OwnerRecord): number {
    return this.env.clock.monotonic() - record.heardAtMs
  }

  /**
   * Returns the length of a record's lease, which is the longest TTL among its entries. An empty
   * record uses the catalog's TTL.
   */
  leaseMs(record: OwnerRecord): number {
    return (record.ttlMax > 0 ? record.ttlMax : this.ttlSeconds) * 1000
  }

  isLapsed(record: OwnerRecord): boolean {
    return record !== this.own && this.ageMs(record) > this.leaseMs(record)
  }

  /**
   * Returns true if an unversioned entry, such as one from a Python node, has expired. Such entries
   * are dated by their owner's clock, so expiry is also checked against monotonic time: setting
   * this host's clock forward must not expire them. Expiring an entry late is harmless, because
   * membership removes nodes that are down.
   */
  isOutdated(entry: CatalogEntry, now: number): boolean {
    return (
      isExpired(entry, now) &&
      isExpired(entry, this.#startOffset + this.env.clock.monotonic() / 1000)
    )
  }

  isLive(entry: CatalogEntry, now: number): boolean {
    return this.isLiveIn(this.owners.get(entry.node_id) as OwnerRecord, entry, now)
  }

  isLiveIn(record: OwnerRecord, entry: CatalogEntry, now: number): boolean {
    if (record === this.own) return true
    if (record.epoch === 0) return !this.isOutdated(entry, now)
    // One heartbeat renews all entries. The descriptor's TTL is the minimum, so that a short-lived
    // entry does not disappear between two heartbeats of a live node.
    return (
      this.ageMs(record) <= Math.max(entry.ttl_seconds, record.descriptor?.ttl_seconds ?? 0) * 1000
    )
  }

  /** Removes a versioned record whose lease has expired, and leaves a tombstone. */
  lapse(batch: Batch, record: OwnerRecord): void {
    const { node_id: nodeId, epoch, version, beat } = record
    const lease = this.leaseMs(record)
    this.takeAll(batch, record)
    const { clock } = this.env
    const departedAt = clock.wall() - this.ageMs(record) / 1000
    this.tombstones.set(nodeId, {
      reason: 'expired',
      departedAt,
      epoch,
      version,
      beat,
      untilMs: clock.monotonic() + 2 * lease,
    })
  }
}

/** Returns the names and ids that an entry claims exclusively, as strings. */
function claimsOf(kind: CatalogKind, entry: CatalogEntry): readonly string[] {
  if (kind === 'topics') return [`topic ${(entry as TopicEntry).subscription_id}`]
  if (kind !== 'functions') return []
  const { name, function_id } = (entry as FunctionEntry).identity
  return [`name ${name}`, `id ${function_id}`]
}

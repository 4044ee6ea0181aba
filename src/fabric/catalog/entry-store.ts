/**
 * The entries of all owners, and the one way to change them: begin a batch, fill it, finish it.
 *
 * An entry is visible or hidden: a record with versions must stay whole to be passed on, even if a
 * policy or another owner's claim hides one of its entries. The index holds visible entries only.
 * apply-delta.ts decides which changes of entries with time stamps are accepted,
 * versioned-owners.ts decides it for records with versions.
 */
import type { Env } from '../../base/index.ts'
import type { FunctionEntry, NodeEntry, TopicEntry } from '../../wire/index.ts'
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

/** One change in the making. */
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
  /** The record that came whole last. */
  latestWhole: OwnerRecord | undefined
  readonly index = new EntryIndex()
  readonly tombstones = createTombstones()
  readonly refusals: Partial<Record<CatalogRefusal, number>> = {}
  readonly counts = { deltas_applied: 0, owner_updates_applied: 0, refutations: 0 }
  /** Rises with each change that a query could see. */
  generation = 0
  readonly #entriesMax: number
  /** Unix seconds minus monotonic ones when this run began. */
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
      /** Whether a query could see a difference. */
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

  /** For an entry of a record that was refused as a whole, and counted once. */
  reportRefused(
    reason: CatalogRefusal,
    kind: CatalogKind | 'owner',
    subject: CatalogEntry | CatalogKey,
  ): void {
    this.#onRefused?.(reason, kind, subject)
  }

  /**
   * Adds an entry to a record, or replaces the one with its key. A record with versions also keeps
   * an entry that may not be visible, hidden.
   * @returns false when the entry was refused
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

  /** @param before the entry of this key that was visible until now */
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

  /** Forgets an owner without versions of which nothing is known any more. */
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

  /** Shows hidden entries that may be visible now: all, or those that `isWanted`. */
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
   * Ends a batch and notifies the observers.
   * @param isNews whether they are notified even if no entry was added or removed
   * @param isChanged whether something besides entries changed
   */
  finish(
    batch: Batch,
    isNews: boolean,
    isChanged: boolean,
    header: DeltaHeader = this.headerAt(batch.now),
  ): Applied {
    if (batch.released.length > 0) this.#revealFreed(batch)
    if (batch.isNoticeable) this.generation++
    const { counts, isNoticeable, now, refused, source } = batch
    const delta = batch.draft.finish(header)
    const changed = isChanged || isAnyCounted(counts)
    const applied = { counts, changed, delta, refused }
    this.#logChange(applied, source)
    if (isNews || changed) this.#notify({ delta, counts, source, now, isNoticeable })
    return applied
  }

  /** Of a delta that this node makes. */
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
        this.env.log.scope('fabric.router').error('an observer of the catalog failed', error)
      }
    }
  }

  #whyFull(record: OwnerRecord): CatalogRefusal | undefined {
    if (record === this.own) return undefined
    if (record.size >= this.entriesPerOwnerMax) return 'owner_entries_max'
    return this.#entriesTotal >= this.#entriesMax ? 'entries_max' : undefined
  }

  /**
   * Why an entry can not be visible although the policy allows it: another owner holds its name. An
   * older holder of a subscription yields.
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

  /** For observers an entry that is no longer visible is removed, whether it is kept or not. */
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

  /** Milliseconds since the last sign of life of a versioned owner. */
  ageMs(record: OwnerRecord): number {
    return this.env.clock.monotonic() - record.heardAtMs
  }

  /** The lease of the longest-lived entry; an empty record's is that of the catalog. */
  leaseMs(record: OwnerRecord): number {
    return (record.ttlMax > 0 ? record.ttlMax : this.ttlSeconds) * 1000
  }

  isLapsed(record: OwnerRecord): boolean {
    return record !== this.own && this.ageMs(record) > this.leaseMs(record)
  }

  /**
   * Entries without versions, as of Python nodes, are dated by the clock of their node. When the
   * clock here is set ahead, they are still alive; one that ends too late does no harm, for
   * membership removes nodes that are gone.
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
    // One beat renews all entries; an entry with a short life does not disappear between two beats
    // of a living node.
    return (
      this.ageMs(record) <= Math.max(entry.ttl_seconds, record.descriptor?.ttl_seconds ?? 0) * 1000
    )
  }

  /** Ends a versioned record whose lease is over. */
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

/** A key that only one owner may hold. */
function claimsOf(kind: CatalogKind, entry: CatalogEntry): readonly string[] {
  if (kind === 'topics') return [`topic ${(entry as TopicEntry).subscription_id}`]
  if (kind !== 'functions') return []
  const { name, function_id } = (entry as FunctionEntry).identity
  return [`name ${name}`, `id ${function_id}`]
}

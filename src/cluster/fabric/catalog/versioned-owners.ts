/**
 * Applies the versioned records that nodes exchange through sync. A record has an epoch for each
 * process, a version for each change, and a counter for each heartbeat.
 *
 * The latest state wins. A record lives until its lease expires. The lease runs from the latest
 * heartbeat and is measured on this node's own monotonic clock.
 */
import type { SelfReport } from '../../../core/wire/index.ts'
import type { StampVerdict } from './catalog-api.ts'
import type { Applied, CatalogRefusal, ChangeSource } from './changes.ts'
import type { Batch, EntryStore } from './entry-store.ts'
import { keyText, sameContent } from './kinds.ts'
import { OwnerRecord, type OwnerStamp, type OwnerUpdate } from './owner-record.ts'
import { covers, type Tombstone } from './tombstones.ts'

/** How an update relates to the stored record. */
interface Continuation {
  /** True if the node had no versioned record here, or has started a new process. */
  readonly isFirst: boolean
  /** True if the update is the start of a whole record, which replaces the stored one. */
  readonly isReset: boolean
  /** The stored version, or 0 if `isFirst` is true. */
  readonly held: number
}

/** Applies a whole record, or its changes since a version that this node holds. */
export function applyOwner(store: EntryStore, update: OwnerUpdate, source: ChangeSource): Applied {
  const batch = store.begin(source, store.env.clock.wall())
  const unchanged = (reason: CatalogRefusal): Applied => {
    store.refuse(batch, reason, 'owner', update.node_id)
    return store.finish(batch, false, false)
  }
  if (update.node_id === store.nodeId)
    return unchanged(refuteUpdate(store, update) ? 'refuted' : 'own_node')
  let record = store.owners.get(update.node_id)
  if (record !== undefined && record.epoch > 0 && store.isLapsed(record)) {
    store.lapse(batch, record)
    record = undefined
  }
  const stone = coveringTombstone(store, update)
  if (stone !== undefined) return unchanged(stone.reason === 'refused' ? 'stale' : 'departed')
  const unwelcome = store.policy.nodeRefusal(update.node_id, update.cluster_id, update.instance_id)
  if (unwelcome !== undefined) {
    for (const { entry, kind } of update.entries) store.reportRefused(unwelcome, kind, entry)
    return addRefusalTombstone(store, update, unchanged(unwelcome))
  }
  const continuation = continuationOf(store, update, record)
  if (typeof continuation === 'string') return unchanged(continuation)
  if (record === undefined) {
    if (store.owners.size >= store.ownersMax)
      return addRefusalTombstone(store, update, unchanged('owners_max'))
    record = new OwnerRecord(update.node_id)
    store.owners.set(update.node_id, record)
  }
  store.counts.owner_updates_applied++
  store.tombstones.delete(update.node_id)
  merge(store, batch, record, update, continuation)
  return store.finish(batch, false, true)
}

/**
 * Determines how an update continues the stored record.
 * @returns The continuation, or a refusal reason if the update cannot be applied. The update's
 *   heartbeat may be recorded even then.
 */
function continuationOf(
  store: EntryStore,
  update: OwnerUpdate,
  record: OwnerRecord | undefined,
): Continuation | CatalogRefusal {
  const { age_ms, beat, epoch, node_id, report, since, version } = update
  if (age_ms > leaseOf(store, update)) return 'expired'
  const known = record?.epoch ?? 0
  if (epoch < Math.max(known, 1)) return 'stale'
  const isFirst = epoch > known
  const whole = update.whole ?? (since === 0 ? version : undefined)
  const held = isFirst ? 0 : (record?.version ?? 0)
  const isReset = since === 0 && (isFirst || (whole ?? 0) > held)
  if (!isFirst) heardBeat(store, node_id, epoch, beat, age_ms, report)
  if (isReset) return { isFirst, isReset, held }
  if (isFirst) return 'gap'
  if ((whole ?? version) <= held || version <= held) return version === held ? 'known' : 'stale'
  const isGap = whole === undefined ? since > held : since !== held
  return isGap ? 'gap' : { isFirst, isReset, held }
}

function merge(
  store: EntryStore,
  batch: Batch,
  record: OwnerRecord,
  update: OwnerUpdate,
  { held, isFirst, isReset }: Continuation,
): void {
  if (isReset) keepOnly(store, batch, record, update)
  for (const removal of update.removals) {
    if (!isReset && removal.version <= held) continue
    const at = record.find(removal.kind, removal.key)
    if (at >= 0 && record.versionAt(at) < removal.version) store.take(batch, record, at)
    record.noteRemoval(removal.kind, removal.key, removal.version)
  }
  if (isFirst) {
    record.epoch = update.epoch
    record.report = undefined
    record.noteBeat(update.beat, store.env.clock.monotonic() - update.age_ms, update.report)
    record.removedAt = undefined
  }
  record.cluster_id = update.cluster_id
  record.instance_id = update.instance_id
  record.version = update.version
  if (isReset) record.forgetHistory(update.version)
  putEntries(store, batch, record, update, isFirst)
  if (isReset) {
    record.measureLifetimes()
    record.compact(store.latestWhole)
    store.latestWhole = record
  }
}

function putEntries(
  store: EntryStore,
  batch: Batch,
  record: OwnerRecord,
  update: OwnerUpdate,
  isFirst: boolean,
): void {
  for (const { kind, version, entry } of update.entries) {
    if (entry.node_id !== update.node_id) {
      store.refuse(batch, 'foreign_owner', kind, entry)
      continue
    }
    const at = record.find(kind, entry)
    // An entry with the same version as the stored one is unchanged.
    if (at >= 0 && !isFirst && record.versionAt(at) === version) continue
    store.put(batch, record, kind, entry, version)
  }
}

function leaseOf({ ttlSeconds }: EntryStore, { entries }: OwnerUpdate): number {
  return (
    entries.reduce((longest, { entry }) => Math.max(longest, entry.ttl_seconds), ttlSeconds) * 1000
  )
}

/**
 * Leaves a tombstone for a refused record, so that it is not requested again until it changes or
 * one catalog TTL has passed.
 */
function addRefusalTombstone(
  store: EntryStore,
  { node_id, epoch, version, beat }: OwnerUpdate,
  applied: Applied,
): Applied {
  const untilMs = store.env.clock.monotonic() + store.ttlSeconds * 1000
  store.tombstones.set(node_id, {
    reason: 'refused',
    departedAt: Number.NEGATIVE_INFINITY,
    epoch,
    version,
    beat,
    untilMs,
  })
  return applied
}

/** Removes the stored entries that are missing from a whole-record update. */
function keepOnly(store: EntryStore, batch: Batch, record: OwnerRecord, update: OwnerUpdate): void {
  if (record.size === 0) return
  const kept = new Set<string>()
  for (const { kind, entry } of update.entries)
    if (entry.node_id === update.node_id) kept.add(keyText(kind, entry))
  for (let at = record.size - 1; at >= 0; at--)
    if (!kept.has(keyText(record.kindAt(at), record.entryAt(at)))) store.take(batch, record, at)
}

/**
 * Records a node's heartbeat. Returns true if the heartbeat was new and renewed the lease.
 * @param heardAgeMs The time since any node first received the heartbeat.
 */
export function heardBeat(
  store: EntryStore,
  nodeId: string,
  epoch: number,
  beat: number,
  heardAgeMs: number,
  report: SelfReport | undefined,
): boolean {
  const record = store.owners.get(nodeId)
  if (
    record === undefined ||
    record === store.own ||
    record.epoch !== epoch ||
    record.epoch === 0 ||
    beat < record.beat
  )
    return false
  if (beat === record.beat) {
    // This heartbeat may first have arrived in a stamp without its report.
    if (report !== undefined && record.beatReport === undefined) record.noteReport(report)
    return false
  }
  if (heardAgeMs > store.leaseMs(record)) return false
  record.noteBeat(
    beat,
    Math.max(record.heardAtMs, store.env.clock.monotonic() - heardAgeMs),
    report,
  )
  return true
}

/**
 * Raises this node's epoch if another node holds a record of this node that the current process did
 * not write.
 */
function refuteUpdate(store: EntryStore, update: OwnerUpdate): boolean {
  const { own } = store
  if (refute(store, update)) return true
  if (update.epoch !== own.epoch || update.version !== own.version || isOwnContent(own, update))
    return false
  raiseEpoch(store, update.epoch)
  return true
}

function refute(store: EntryStore, stamp: OwnerStamp): boolean {
  const { own } = store
  const isLater =
    stamp.epoch > own.epoch ||
    (stamp.epoch === own.epoch && (stamp.version > own.version || stamp.beat > own.beat))
  if (isLater) raiseEpoch(store, stamp.epoch)
  return isLater
}

function isOwnContent(own: OwnerRecord, { since, entries }: OwnerUpdate): boolean {
  for (const { kind, version, entry } of entries) {
    const at = own.find(kind, entry)
    if (
      at < 0 ||
      own.versionAt(at) !== version ||
      !sameContent(kind, own.entryAt(at) as never, entry as never)
    )
      return false
  }
  return since > 0 || entries.length === own.size
}

function raiseEpoch(store: EntryStore, above: number): void {
  const { counts, env, own } = store
  counts.refutations++
  own.epoch = Math.max(own.epoch, above) + 1
  own.forgetHistory(own.version)
  store.finish(store.begin({ kind: 'local' }, env.clock.wall()), true, false)
}

/**
 * Compares a stamp from another node with the state held here, so that the caller can decide how to
 * respond.
 * @param stampAgeMs The time since any node first received the stamp's heartbeat.
 */
export function judge(store: EntryStore, stamp: OwnerStamp, stampAgeMs: number): StampVerdict {
  if (stamp.node_id === store.nodeId) return refute(store, stamp) ? 'stale' : 'known'
  const record = store.owners.get(stamp.node_id)
  if (record !== undefined && record.epoch > 0) {
    const isRepeated = stamp.epoch === record.epoch && stamp.beat <= record.beat
    const isOver = stampAgeMs > store.leaseMs(record) || (isRepeated && store.isLapsed(record))
    return isOver ? 'unwanted' : compareWith(record, stamp)
  }
  if (coveringTombstone(store, stamp) !== undefined) return 'unwanted'
  return stampAgeMs > store.ttlSeconds * 1000 ? 'unwanted' : 'content'
}

function compareWith(record: OwnerRecord, { beat, epoch, version }: OwnerStamp): StampVerdict {
  if (epoch !== record.epoch) return epoch > record.epoch ? 'content' : 'stale'
  if (version !== record.version) return version > record.version ? 'content' : 'stale'
  if (beat === record.beat) return 'known'
  return beat > record.beat ? 'beat' : 'stale'
}

/**
 * Returns this node's latest stamp for the same owner, even if the owner's record has ended. It is
 * the reply to a node that holds a different stamp.
 */
export function counterStamp(store: EntryStore, stamp: OwnerStamp): OwnerStamp | undefined {
  const record = store.owners.get(stamp.node_id)
  if (record !== undefined && record.epoch > 0) return record.stamp()
  const stone = coveringTombstone(store, stamp)
  if (stone === undefined || stone.reason === 'refused') return undefined
  return {
    node_id: stamp.node_id,
    epoch: stone.epoch,
    version: stone.version + 1,
    beat: stone.beat,
  }
}

function coveringTombstone(store: EntryStore, stamp: OwnerStamp): Tombstone | undefined {
  const stone = store.tombstones.get(stamp.node_id, store.env.clock.monotonic())
  return stone !== undefined && covers(stone, stamp) ? stone : undefined
}

/**
 * The record of one node: its entries of all kinds and, if the node versions them, the version at
 * which each entry last changed.
 *
 * A process may hold a million records (a thousand simulated nodes that each know a thousand
 * others), so the layout is compact. A record is two arrays of equal length. One holds the entries,
 * which are shared with the other nodes in the process that know them. The other holds one packed
 * number per entry, and is shared between the records of nodes with similar offers. A small record
 * is searched linearly, while a large one has a map.
 */

import type { SelfReport } from '../../../core/wire/index.ts'
import { CHANGES_PER_VERSION_MAX, REMOVALS_REMEMBERED_MAX } from './constants.ts'
import {
  type AnyEntry,
  type AnyKey,
  CATALOG_KINDS,
  type CatalogEntry,
  type CatalogKey,
  type CatalogKind,
  type EntryOfKind,
  hasKey,
  keyText,
} from './kinds.ts'

/** Identifies one state of a versioned record. */
export interface OwnerStamp {
  readonly node_id: string
  /**
   * The start time of the owner's process, in Unix milliseconds. The owner raises it if another
   * node holds a later record from an earlier process.
   */
  readonly epoch: number
  /** Increases with every change of the content. */
  readonly version: number
  /**
   * The heartbeat counter. It increases with every renewal of the lease, independently of the
   * content.
   */
  readonly beat: number
}

/** Identifies the content of a record at one point in time. */
export type RecordState = Pick<OwnerStamp, 'epoch' | 'version'>

/** An entry and the version at which it last changed. */
export type OwnerChange = AnyEntry & { readonly version: number }

/** A removed key, and the version at which it was removed. */
export type OwnerRemoval = AnyKey & { readonly version: number }

/** A whole versioned record, or the changes made to it after version `since`. */
export interface OwnerUpdate extends OwnerStamp {
  readonly cluster_id: string
  readonly instance_id: string
  /**
   * Milliseconds since the heartbeat was first received, summed over all the nodes that relayed it.
   */
  readonly age_ms: number
  /** The self-report that the node sent with its heartbeat. */
  readonly report?: SelfReport
  /** The version that these changes start from, or 0 if they start from an empty record. */
  readonly since: number
  /**
   * The version of the complete record. It is set on every piece of a record that is sent in full.
   * A node that holds an older version starts again from the first piece.
   */
  readonly whole?: number
  readonly entries: readonly OwnerChange[]
  readonly removals: readonly OwnerRemoval[]
}

/**
 * A record with more entries than this gets a lookup map. The map takes twice as much memory as the
 * rest of the record, and each node holds a record of every other node. The threshold avoids the
 * map for nodes that offer little more than the functions common to all nodes.
 */
const SCANNED_MAX = 64

// Each entry's packed number is `version * 16 + hidden * 8 + kind`.
const KIND_BITS = 7
const HIDDEN_BIT = 8
const VERSION_UNIT = 16

const KIND_CODES: { readonly [K in CatalogKind]: number } = Object.fromEntries(
  CATALOG_KINDS.map((kind, code) => [kind, code]),
) as Record<CatalogKind, number>

export class OwnerRecord {
  readonly node_id: string
  cluster_id = ''
  instance_id = ''
  /**
   * The record's epoch, or 0 if the node does not version its entries. In that case each entry
   * expires by its own timestamp.
   */
  epoch = 0
  version = 0
  beat = 0
  /**
   * The estimated time at which any node first received the latest heartbeat, in monotonic
   * milliseconds.
   */
  heardAtMs = 0
  /** The node's most recent self-report, not yet parsed. */
  report: SelfReport | undefined
  /**
   * When `report` was first received, measured like {@link heardAtMs}. The two are equal if the
   * report came with the latest heartbeat.
   */
  reportedAtMs = 0
  /** The longest TTL among the entries, in seconds. */
  ttlMax = 0
  /** The earliest time at which an unversioned entry can expire, in Unix seconds. */
  expiresFrom = Number.POSITIVE_INFINITY
  /** The visible node descriptor. */
  descriptor: EntryOfKind['nodes'] | undefined
  /** The oldest version from which the history of changes is complete. */
  historyFrom = 0
  /** The remembered removals, in ascending order of version. Only a versioned record has them. */
  removals: OwnerRemoval[] | undefined
  /**
   * The keys removed from an unversioned record, as `keyText` strings, with the time of each
   * removal in Unix seconds.
   */
  removedAt: Map<string, number> | undefined

  #entries: CatalogEntry[] = []
  #stamps: number[] = []
  /**
   * True if other records may share the `#stamps` array, which must then be copied before it is
   * changed.
   */
  #areStampsShared = false
  #positions: Map<string, number> | undefined

  constructor(nodeId: string) {
    this.node_id = nodeId
  }

  get size(): number {
    return this.#entries.length
  }

  entryAt(at: number): CatalogEntry {
    return this.#entries[at] as CatalogEntry
  }

  kindAt(at: number): CatalogKind {
    return CATALOG_KINDS[(this.#stamps[at] as number) & KIND_BITS] as CatalogKind
  }

  /**
   * Returns true if an entry is hidden. A hidden entry is kept so that it can be forwarded, but
   * this node does not use it because of the policy or another owner's claim.
   */
  isHiddenAt(at: number): boolean {
    return ((this.#stamps[at] as number) & HIDDEN_BIT) !== 0
  }

  versionAt(at: number): number {
    return Math.floor((this.#stamps[at] as number) / VERSION_UNIT)
  }

  /** Returns the position of the entry with this key, or -1 if there is none. */
  find(kind: CatalogKind, key: CatalogKey | CatalogEntry): number {
    if (this.#positions !== undefined) return this.#positions.get(keyText(kind, key)) ?? -1
    const code = KIND_CODES[kind]
    for (let at = 0; at < this.#entries.length; at++) {
      if (
        ((this.#stamps[at] as number) & KIND_BITS) === code &&
        hasKey(kind, this.#entries[at] as CatalogEntry, key)
      )
        return at
    }
    return -1
  }

  /** Adds an entry whose key is not in the record yet. */
  append(kind: CatalogKind, entry: CatalogEntry, version: number, hidden: boolean): void {
    const at = this.#entries.length
    this.#entries.push(entry)
    this.#ownStamps().push(stampOf(kind, version, hidden))
    if (this.#positions !== undefined) this.#positions.set(keyText(kind, entry), at)
    else if (at >= SCANNED_MAX)
      this.#positions = new Map(
        this.#entries.map((known, i) => [keyText(this.kindAt(i), known), i]),
      )
    this.#noteLifetime(entry)
  }

  /** Replaces the entry at a position with one that has the same key. */
  replaceAt(at: number, entry: CatalogEntry, version: number, hidden: boolean): void {
    this.#setStamp(at, stampOf(this.kindAt(at), version, hidden))
    this.#entries[at] = entry
    this.#noteLifetime(entry)
  }

  setHiddenAt(at: number, hidden: boolean): void {
    this.#setStamp(at, stampOf(this.kindAt(at), this.versionAt(at), hidden))
  }

  /**
   * Removes an entry by moving the last entry into its position. Iterate backwards when removing
   * entries in a loop.
   */
  removeAt(at: number): void {
    this.#positions?.delete(keyText(this.kindAt(at), this.entryAt(at)))
    const entry = this.#entries.pop() as CatalogEntry
    const stamp = this.#ownStamps().pop() as number
    if (at < this.#entries.length) {
      this.#entries[at] = entry
      this.#setStamp(at, stamp)
      this.#positions?.set(keyText(this.kindAt(at), entry), at)
    }
  }

  /**
   * Releases the unused capacity of the arrays.
   * @param like Another record. If its packed numbers equal this record's, the two share one array.
   */
  compact(like?: OwnerRecord): void {
    this.#entries = this.#entries.slice()
    if (like !== undefined && like !== this && sameNumbers(this.#stamps, like.#stamps)) {
      this.#stamps = like.#stamps
      this.#areStampsShared = true
      like.#areStampsShared = true
    } else if (!this.#areStampsShared) this.#stamps = this.#stamps.slice()
  }

  #setStamp(at: number, stamp: number): void {
    if (this.#stamps[at] !== stamp) this.#ownStamps()[at] = stamp
  }

  #ownStamps(): number[] {
    if (this.#areStampsShared) this.#stamps = this.#stamps.slice()
    this.#areStampsShared = false
    return this.#stamps
  }

  /** Recomputes `ttlMax` and `expiresFrom`. Between calls, these bounds only widen. */
  measureLifetimes(): void {
    this.ttlMax = 0
    this.expiresFrom = Number.POSITIVE_INFINITY
    for (const entry of this.#entries) this.#noteLifetime(entry)
  }

  noteRemoval(kind: CatalogKind, key: CatalogKey, version: number): void {
    this.removals ??= []
    this.removals.push({ kind, key, version } as OwnerRemoval)
    if (this.removals.length > REMOVALS_REMEMBERED_MAX) {
      // Removals are grouped by kind, so the last one dropped does not necessarily have the highest
      // version.
      for (const gone of this.removals.splice(0, REMOVALS_REMEMBERED_MAX / 4))
        this.historyFrom = Math.max(this.historyFrom, gone.version)
    }
  }

  forgetHistory(from: number): void {
    this.removals = undefined
    this.historyFrom = from
  }

  stamp(): OwnerStamp {
    return { node_id: this.node_id, epoch: this.epoch, version: this.version, beat: this.beat }
  }

  /** The self-report that came with the latest heartbeat, if any. */
  get beatReport(): SelfReport | undefined {
    return this.reportedAtMs === this.heardAtMs ? this.report : undefined
  }

  /**
   * Records a heartbeat and its self-report.
   * @param atMs When any node first received the heartbeat, in monotonic milliseconds.
   */
  noteBeat(beat: number, atMs: number, report: SelfReport | undefined): void {
    this.beat = beat
    this.heardAtMs = atMs
    if (report !== undefined) this.noteReport(report)
  }

  /** Records the self-report that belongs to the latest heartbeat. */
  noteReport(report: SelfReport): void {
    this.report = report
    this.reportedAtMs = this.heardAtMs
  }

  /** Returns the changes after `since`, or undefined if there are none. */
  updateSince(since: RecordState | undefined, ageMs: number): OwnerUpdate | undefined {
    const { node_id, cluster_id, instance_id, epoch, version, beat } = this
    const isSameEpoch = since?.epoch === epoch
    if (since !== undefined && (since.epoch > epoch || (isSameEpoch && since.version >= version)))
      return undefined
    const isContinued = isSameEpoch && since.version > 0 && since.version >= this.historyFrom
    const from = isContinued ? since.version : 0
    const entries: OwnerChange[] = []
    for (let at = 0; at < this.#entries.length; at++) {
      const changed = this.versionAt(at)
      if (changed > from)
        entries.push({
          kind: this.kindAt(at),
          version: changed,
          entry: this.entryAt(at),
        } as OwnerChange)
    }
    const removals =
      from === 0 ? [] : (this.removals ?? []).filter((removal) => removal.version > from)
    const report = this.beatReport
    const update = {
      node_id,
      cluster_id,
      instance_id,
      epoch,
      version,
      beat,
      age_ms: Math.round(ageMs),
      ...(report !== undefined && { report }),
      since: from,
      entries,
      removals,
    }
    return from === 0 ? { ...update, whole: version } : update
  }

  #noteLifetime({ advertised_at, ttl_seconds }: CatalogEntry): void {
    if (ttl_seconds > this.ttlMax) this.ttlMax = ttl_seconds
    if (advertised_at + ttl_seconds < this.expiresFrom)
      this.expiresFrom = advertised_at + ttl_seconds
  }
}

function stampOf(kind: CatalogKind, version: number, hidden: boolean): number {
  return version * VERSION_UNIT + (hidden ? HIDDEN_BIT : 0) + KIND_CODES[kind]
}

function sameNumbers(a: readonly number[], b: readonly number[]): boolean {
  return a.length === b.length && a.every((number, at) => number === b[at])
}

/** Returns the version number for the change at `index` in a batch that starts after `version`. */
export function versionOfChange(version: number, index: number): number {
  return version + 1 + Math.floor(index / CHANGES_PER_VERSION_MAX)
}

/**
 * Splits an update into consecutive updates that each fit a size limit. Every piece ends at a
 * version boundary, so a receiver that got only the first pieces holds an earlier state of the
 * record and requests the rest. The changes of a single version are never split, even if they
 * exceed the limit.
 *
 * @param sizeOf Returns the size of one change or removal, in any unit.
 * @param sizeMax The maximum size of one piece, in the same unit.
 */
export function splitOwnerUpdate(
  update: OwnerUpdate,
  sizeOf: (change: OwnerChange | OwnerRemoval) => number,
  sizeMax: number,
): OwnerUpdate[] {
  const changes = [...update.entries, ...update.removals].sort((a, b) => a.version - b.version)
  const pieces: OwnerUpdate[] = []
  let since = update.since
  let entries: OwnerChange[] = []
  let removals: OwnerRemoval[] = []
  let size = 0
  for (let from = 0; from < changes.length;) {
    const { version } = changes[from] as OwnerChange | OwnerRemoval
    let to = from
    let added = 0
    for (; to < changes.length && changes[to]?.version === version; to++)
      added += sizeOf(changes[to] as OwnerChange | OwnerRemoval)
    if (size > 0 && size + added > sizeMax) {
      const end = (changes[from - 1] as OwnerChange | OwnerRemoval).version
      pieces.push({ ...update, since, version: end, entries, removals })
      since = end
      entries = []
      removals = []
      size = 0
    }
    for (const change of changes.slice(from, to)) {
      if ('entry' in change) entries.push(change)
      else removals.push(change)
    }
    size += added
    from = to
  }
  pieces.push({ ...update, since, entries, removals })
  return pieces
}

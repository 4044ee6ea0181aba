/**
 * The record of one node: its entries of all kinds and, if the node versions them, the version at
 * which each last changed.
 *
 * A process may hold a million of these (a thousand simulated nodes that each know a thousand), so
 * a record is two arrays of equal length: the entries, shared with the other nodes that know them,
 * and one number for each. Records of nodes that offer alike share the numbers too. A small record
 * is searched entry by entry; a large one has a map.
 */

import type { SelfReport } from '../../wire/index.ts'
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

/** Names one state of a versioned record. */
export interface OwnerStamp {
  readonly node_id: string
  /**
   * Unix milliseconds of the process start; higher when another node held a later record of an
   * earlier process.
   */
  readonly epoch: number
  /** Rises with each change of the content. */
  readonly version: number
  /** Rises with each renewal of the lease; does not depend on the content. */
  readonly beat: number
}

/** The content of a record at one time. */
export type RecordState = Pick<OwnerStamp, 'epoch' | 'version'>

/** An entry and the version at which it last changed. */
export type OwnerChange = AnyEntry & { readonly version: number }

/** A removed key, and the version at which it was removed. */
export type OwnerRemoval = AnyKey & { readonly version: number }

/** A versioned record, or what changed in it after `since`. */
export interface OwnerUpdate extends OwnerStamp {
  readonly cluster_id: string
  readonly instance_id: string
  /** Milliseconds since the beat was first received, summed over all the nodes it passed. */
  readonly age_ms: number
  /** What the node reported of itself with its beat. */
  readonly report?: SelfReport
  /** The version these changes start from; 0 = from nothing. */
  readonly since: number
  /**
   * On every piece of a record that is sent whole: the version of the whole. A node that has an
   * older one starts again with the first piece.
   */
  readonly whole?: number
  readonly entries: readonly OwnerChange[]
  readonly removals: readonly OwnerRemoval[]
}

/**
 * A record with more entries than this has a map. That takes twice the memory of the rest, and each
 * node has a record of every other: those without much besides the functions that all nodes have do
 * without.
 */
const SCANNED_MAX = 64

// A stamp number is version * 16 + hidden * 8 + kind.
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
  /** 0: the node does not version its entries; each expires by its own time stamp. */
  epoch = 0
  version = 0
  beat = 0
  /** Monotonic milliseconds at which any node first received the beat, as far as known. */
  heardAtMs = 0
  /** What the node last reported of itself, unread. */
  report: SelfReport | undefined
  /** Of that report, like {@link heardAtMs}: the same when it came with the latest beat. */
  reportedAtMs = 0
  /** Seconds of the longest-lived entry. */
  ttlMax = 0
  /** No entry without version expires before this, in Unix seconds. */
  expiresFrom = Number.POSITIVE_INFINITY
  /** The visible node descriptor. */
  descriptor: EntryOfKind['nodes'] | undefined
  /** Changes are known from this version on. */
  historyFrom = 0
  /** By rising version; only for a versioned record. */
  removals: OwnerRemoval[] | undefined
  /** Key texts removed from an unversioned record, with the Unix seconds of their removal. */
  removedAt: Map<string, number> | undefined

  #entries: CatalogEntry[] = []
  #stamps: number[] = []
  /** Other records may use the numbers: they are copied before a change. */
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
   * A hidden entry: kept for other nodes but not offered here, because of a policy or another
   * owner's claim.
   */
  isHiddenAt(at: number): boolean {
    return ((this.#stamps[at] as number) & HIDDEN_BIT) !== 0
  }

  versionAt(at: number): number {
    return Math.floor((this.#stamps[at] as number) / VERSION_UNIT)
  }

  /** Position of the entry with this key; -1 = none. */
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

  /** Adds an entry whose key is not there. */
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

  /** Puts an entry in the place of one with the same key. */
  replaceAt(at: number, entry: CatalogEntry, version: number, hidden: boolean): void {
    this.#setStamp(at, stampOf(this.kindAt(at), version, hidden))
    this.#entries[at] = entry
    this.#noteLifetime(entry)
  }

  setHiddenAt(at: number, hidden: boolean): void {
    this.#setStamp(at, stampOf(this.kindAt(at), this.versionAt(at), hidden))
  }

  /**
   * The last entry takes the place of the removed one: walk backwards when removing while walking.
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
   * Releases the spare room of the arrays.
   * @param like a record whose numbers may be the same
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

  /** Recomputes the bounds on lifetimes; otherwise they only widen. */
  measureLifetimes(): void {
    this.ttlMax = 0
    this.expiresFrom = Number.POSITIVE_INFINITY
    for (const entry of this.#entries) this.#noteLifetime(entry)
  }

  noteRemoval(kind: CatalogKind, key: CatalogKey, version: number): void {
    this.removals ??= []
    this.removals.push({ kind, key, version } as OwnerRemoval)
    if (this.removals.length > REMOVALS_REMEMBERED_MAX) {
      // They are grouped by kind, so the latest of the dropped ones need not be the last.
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

  /** What the node reported with its latest beat. */
  get beatReport(): SelfReport | undefined {
    return this.reportedAtMs === this.heardAtMs ? this.report : undefined
  }

  /** @param atMs when any node first received the beat */
  noteBeat(beat: number, atMs: number, report: SelfReport | undefined): void {
    this.beat = beat
    this.heardAtMs = atMs
    if (report !== undefined) this.noteReport(report)
  }

  /** Of the latest beat. */
  noteReport(report: SelfReport): void {
    this.report = report
    this.reportedAtMs = this.heardAtMs
  }

  /** The changes after `since`; undefined when there are none. */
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

/** The version number of the `index`-th change of a batch that starts after `version`. */
export function versionOfChange(version: number, index: number): number {
  return version + 1 + Math.floor(index / CHANGES_PER_VERSION_MAX)
}

/**
 * Cuts an update into a series of updates that each fit and each continue the previous one. Every
 * piece ends at a version, so a receiver that got only the first ones has an earlier state of the
 * record and requests the rest. A version that does not fit alone is not cut.
 *
 * @param sizeOf size of one change or removal in any unit
 * @param sizeMax of one piece, in that unit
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
  for (let from = 0; from < changes.length; ) {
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

/**
 * Manages this node's own entries. Changes are collected until `commit`, which applies them as one
 * batch and returns the delta for other nodes.
 *
 * Changing a function's version or resources changes its key. Replacing all entries of a kind
 * therefore removes the obsolete keys in the same delta that adds the new ones, so that no node
 * keeps calling a function that no longer exists.
 */
import type { FunctionEntry, SelfReport } from '../../../core/wire/index.ts'
import type { Commit, LocalOwner } from './catalog-api.ts'
import type { Applied } from './changes.ts'
import type { EntryStore } from './entry-store.ts'
import { type FunctionConflict, FunctionConflictError } from './function-conflict.ts'
import {
  type AnyEntry,
  type AnyKey,
  type CatalogKind,
  type EntryOfKind,
  type KeyOfKind,
  keyOf,
  keyText,
  sameContent,
} from './kinds.ts'
import { type OwnerRecord, versionOfChange } from './owner-record.ts'

export type LocalChange = AnyEntry | AnyKey

export class OwnEntries implements LocalOwner {
  readonly #store: EntryStore
  readonly #record: OwnerRecord
  #pending = new PendingChanges()

  constructor(store: EntryStore) {
    this.#store = store
    this.#record = store.own
  }

  get nodeId(): string {
    return this.#store.nodeId
  }

  get version(): number {
    return this.#record.version
  }

  get epoch(): number {
    return this.#record.epoch
  }

  get beat(): number {
    return this.#record.beat
  }

  set<K extends CatalogKind>(kind: K, entry: EntryOfKind[K]): void {
    this.#set(kind, entry, this.#record.find(kind, entry))
  }

  /**
   * Queues an entry for the next commit, unless it equals the announced one.
   * @param at The position of the announced entry with the same key, or -1 if there is none.
   */
  #set<K extends CatalogKind>(kind: K, entry: EntryOfKind[K], at: number): void {
    const { clusterId, nodeId } = this.#store
    if (entry.node_id !== nodeId || entry.cluster_id !== clusterId) {
      throw new TypeError(
        `${nodeId} of ${clusterId} cannot announce an entry of ${entry.node_id} of ${entry.cluster_id}`,
      )
    }
    if (kind === 'functions') this.#refuseConflict(entry as FunctionEntry)
    const known = at < 0 ? undefined : (this.#record.entryAt(at) as EntryOfKind[K])
    const isAnnounced = known?.ttl_seconds === entry.ttl_seconds && sameContent(kind, known, entry)
    if (!isAnnounced)
      this.#pending.set(keyText(kind, entry), { kind, entry } as unknown as LocalChange)
    else if (!this.#pending.isEmpty) this.#pending.delete(keyText(kind, entry))
  }

  remove<K extends CatalogKind>(kind: K, key: KeyOfKind[K]): void {
    const text = keyText(kind, key)
    if (this.#record.find(kind, key) >= 0)
      this.#pending.set(text, { kind, key } as unknown as LocalChange)
    else this.#pending.delete(text)
  }

  replace<K extends CatalogKind>(
    kind: K,
    wanted: readonly EntryOfKind[K][],
  ): FunctionConflictError[] {
    // This runs periodically, also on an idle node. Positions are stable until the commit, and
    // cheaper to compare than keys.
    const record = this.#record
    const positions = wanted.map((entry) => record.find(kind, entry))
    const kept = new Set(positions)
    for (let at = 0; at < record.size; at++) {
      if (record.kindAt(at) === kind && !kept.has(at))
        this.remove(kind, keyOf(kind, record.entryAt(at) as EntryOfKind[K]))
    }
    const conflicts: FunctionConflictError[] = []
    for (const [index, entry] of wanted.entries()) {
      try {
        this.#set(kind, entry, positions[index] as number)
      } catch (error) {
        if (!(error instanceof FunctionConflictError)) throw error
        conflicts.push(error)
      }
    }
    return conflicts
  }

  commit(): Commit {
    const changes = this.#pending.all()
    this.#pending = new PendingChanges()
    return { ...this.#apply(changes), version: this.#record.version }
  }

  clear(): Commit {
    this.#pending = new PendingChanges()
    for (let at = 0; at < this.#record.size; at++) {
      const kind = this.#record.kindAt(at)
      this.remove(kind, keyOf(kind, this.#record.entryAt(at)))
    }
    return this.commit()
  }

  renew(report?: SelfReport): void {
    this.#record.noteBeat(this.#record.beat + 1, this.#store.env.clock.monotonic(), report)
  }

  entries<K extends CatalogKind>(kind: K): EntryOfKind[K][] {
    const found: EntryOfKind[K][] = []
    for (let at = 0; at < this.#record.size; at++)
      if (this.#record.kindAt(at) === kind) found.push(this.#record.entryAt(at) as EntryOfKind[K])
    return found
  }

  /**
   * Throws if a function's name or id is taken. Pending changes are considered too, because they
   * may remove the entry that holds the name or id, or add one that takes it.
   */
  #refuseConflict({ identity: { name, function_id } }: FunctionEntry): void {
    const added = this.#pending.conflict(name, function_id)
    if (added !== undefined) throw new FunctionConflictError(added)
    const found = this.#store.index.conflict(name, function_id)
    if (found !== undefined && !this.#isPendingRemoval(found))
      throw new FunctionConflictError(found)
  }

  /** Returns true if the pending changes remove every entry of the conflicting function. */
  #isPendingRemoval({ kind, taken, mappedTo }: FunctionConflict): boolean {
    for (const entry of this.#store.index.functions.all(kind === 'name' ? taken : mappedTo)) {
      const isOwn = entry.node_id === this.nodeId
      const change = isOwn ? this.#pending.get(keyText('functions', entry)) : undefined
      if (change === undefined || 'entry' in change) return false
    }
    return true
  }

  #apply(changes: readonly LocalChange[]): Applied {
    const store = this.#store
    const own = this.#record
    const batch = store.begin({ kind: 'local' }, store.env.clock.wall())
    const before = own.version
    let count = 0
    // Apply removals first, so that a released name can be taken again in the same batch.
    for (const change of changes) {
      const at = 'entry' in change ? -1 : own.find(change.kind, change.key)
      if (at < 0 || 'entry' in change) continue
      store.take(batch, own, at)
      own.noteRemoval(change.kind, change.key, versionOfChange(before, count++))
    }
    for (const change of changes) {
      if (!('entry' in change)) continue
      if (store.put(batch, own, change.kind, change.entry, versionOfChange(before, count))) count++
    }
    if (count === 0) {
      const delta = batch.draft.finish(store.headerAt(batch.now))
      return { counts: batch.counts, changed: false, delta, refused: [] }
    }
    own.version = versionOfChange(before, count - 1)
    return store.finish(batch, true, true)
  }
}

/**
 * The uncommitted changes, by key. The names and ids of the functions among them are indexed, so
 * that checking a new function for conflicts does not scan every change.
 */
class PendingChanges {
  readonly #changes = new Map<string, LocalChange>()
  /**
   * For the name of each function being added, its id and the number of pending entries with that
   * name and id.
   */
  readonly #named = new Map<string, { readonly functionId: string; entries: number }>()
  readonly #nameOfId = new Map<string, string>()

  get isEmpty(): boolean {
    return this.#changes.size === 0
  }

  get(key: string): LocalChange | undefined {
    return this.#changes.get(key)
  }

  all(): LocalChange[] {
    return [...this.#changes.values()]
  }

  set(key: string, change: LocalChange): void {
    this.delete(key)
    this.#changes.set(key, change)
    if (change.kind !== 'functions' || !('entry' in change)) return
    const { function_id: functionId, name } = change.entry.identity
    const known = this.#named.get(name)
    if (known !== undefined) known.entries++
    else this.#named.set(name, { functionId, entries: 1 })
    this.#nameOfId.set(functionId, name)
  }

  delete(key: string): void {
    const change = this.#changes.get(key)
    if (change === undefined) return
    this.#changes.delete(key)
    if (change.kind !== 'functions' || !('entry' in change)) return
    const { function_id: functionId, name } = change.entry.identity
    const known = this.#named.get(name)
    if (known === undefined || --known.entries > 0) return
    this.#named.delete(name)
    this.#nameOfId.delete(functionId)
  }

  conflict(name: string, functionId: string): FunctionConflict | undefined {
    const mappedTo = this.#named.get(name)?.functionId
    if (mappedTo !== undefined && mappedTo !== functionId)
      return { kind: 'name', taken: name, mappedTo }
    const holder = this.#nameOfId.get(functionId)
    return holder === undefined || holder === name
      ? undefined
      : { kind: 'id', taken: functionId, mappedTo: holder }
  }
}

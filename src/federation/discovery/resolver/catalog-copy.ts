/**
 * A resolver's catalog. It is a copy of the fabric's catalog that follows its changes, limited to
 * the namespaces that the operator configured.
 *
 * Entries live as long as they do in the fabric. If a node is tracked by heartbeats, its entries
 * last while the heartbeats continue. Other entries expire by their own timestamps. Entries without
 * a namespace, such as nodes and caches, are always followed. The copy is bounded, because it never
 * holds more than the fabric's catalog, which is itself bounded.
 */

import { literalPrefix, summaryOfEntry } from '../../../cluster/authorization/index.ts'
import {
  type AnyEntry,
  CATALOG_KINDS,
  type Catalog,
  type CatalogChange,
  type CatalogCounts,
  type CatalogEntry,
  type CatalogKey,
  type CatalogKind,
  type EntryOfKind,
  keyText,
  REMOVALS_OF,
} from '../../../cluster/fabric/index.ts'
import type { Clock } from '../../../core/base/index.ts'
import {
  type CatalogDelta,
  type EntryCounts,
  type NodeEntry,
  namespaceMatches,
  namespaceOf,
} from '../../../core/wire/index.ts'
import type { CatalogSource } from '../catalog-source.ts'

/** When an operation last ran, in Unix seconds, and the counts that it produced. */
interface LastRun<C> {
  readonly at: number | null
  readonly counts?: C
}

type FollowedCatalog = Pick<Catalog, 'announced' | 'beatAgeMs' | 'each' | 'isVersioned'>

const NEVER = { at: null } as const

export class CatalogCopy implements CatalogSource {
  readonly isCopy = true
  readonly #namespaces: readonly string[]
  readonly #clock: Pick<Clock, 'wall'>
  readonly #fabric: FollowedCatalog
  readonly #nodeId: string
  readonly #tables = Object.fromEntries(
    CATALOG_KINDS.map((kind) => [kind, new Map<string, CatalogEntry>()]),
  ) as Readonly<Record<CatalogKind, Map<string, CatalogEntry>>>
  #generation = 0
  #applied = 0
  #skipped = 0
  #lastDelta: LastRun<CatalogCounts> & Partial<Pick<CatalogDelta, 'update_id' | 'cluster_id'>> =
    NEVER
  #lastSeed: LastRun<EntryCounts> = NEVER
  #lastPrune: LastRun<EntryCounts> = NEVER

  /**
   * @param namespaces The namespaces to follow, including their descendants. An empty list follows
   *   all namespaces.
   */
  constructor(
    clock: Pick<Clock, 'wall'>,
    nodeId: string,
    fabric: FollowedCatalog,
    namespaces: readonly string[],
  ) {
    this.#clock = clock
    this.#nodeId = nodeId
    this.#fabric = fabric
    this.#namespaces = namespaces
  }

  /** A counter that increases with each change. */
  get generation(): number {
    return this.#generation
  }

  /** Applies a catalog change. Returns false if it affects nothing that this copy follows. */
  apply({ counts, delta }: Pick<CatalogChange, 'delta' | 'counts'>): boolean {
    let touched = 0
    for (const kind of CATALOG_KINDS) {
      const table = this.#tables[kind]
      for (const key of delta[REMOVALS_OF[kind]]) {
        const at = tableKeyOf(kind, key)
        const known = table.get(at)
        // A node's table key does not include its cluster, so the cluster is compared separately.
        if (known === undefined || (typeof key !== 'string' && known.cluster_id !== key.cluster_id))
          continue
        table.delete(at)
        touched++
      }
      for (const entry of delta[kind]) {
        const at = tableKeyOf(kind, entry)
        if (this.#isFollowed({ kind, entry } as AnyEntry)) table.set(at, entry)
        // The entry may have been followed before it moved to other namespaces, so remove any old
        // copy.
        else if (!table.delete(at)) continue
        touched++
      }
    }
    if (touched === 0) {
      this.#skipped++
      return false
    }
    this.#applied++
    this.#generation++
    this.#lastDelta = {
      at: this.#clock.wall(),
      counts,
      update_id: delta.update_id,
      cluster_id: delta.cluster_id,
    }
    return true
  }

  /** Replaces the copy with the current contents of the fabric's catalog. */
  seed(): void {
    for (const table of Object.values(this.#tables)) table.clear()
    this.#fabric.each((listed) => {
      if (this.#isFollowed(listed))
        this.#tables[listed.kind].set(tableKeyOf(listed.kind, listed.entry), listed.entry)
    })
    this.#generation++
    this.#lastSeed = {
      at: this.#clock.wall(),
      counts: this.#counted((kind) => this.#tables[kind].size),
    }
  }

  /** Removes expired entries. */
  prune(): void {
    const now = this.#clock.wall()
    const counts = this.#counted((kind) => {
      const table = this.#tables[kind]
      const before = table.size
      for (const [at, entry] of table) if (!this.#isLive(entry, now)) table.delete(at)
      return before - table.size
    })
    this.#generation++
    this.#lastPrune = { at: now, counts }
  }

  list<K extends CatalogKind>(kind: K): readonly EntryOfKind[K][] {
    const now = this.#clock.wall()
    const entries = [...this.#tables[kind].values()] as EntryOfKind[K][]
    return entries.filter((entry) => this.#isLive(entry, now))
  }

  node(id: string): NodeEntry | undefined {
    const entry = this.#tables.nodes.get(id)
    return entry !== undefined && this.#isLive(entry, this.#clock.wall())
      ? (entry as NodeEntry)
      : undefined
  }

  /**
   * Returns an entry as it appears in responses, with the time at which its node was last known to
   * be alive.
   */
  announced<E extends CatalogEntry>(entry: E): E {
    return this.#fabric.announced(entry)
  }

  /**
   * Seconds since the copy was last known to be current; undefined if it never was. A heartbeat of
   * another node counts like a delta, because it confirms that the node's entries have not changed.
   */
  lagSeconds(): number | undefined {
    const { at } = this.#lastDelta
    let lag = at === null ? Number.POSITIVE_INFINITY : this.#clock.wall() - at
    for (const id of this.#tables.nodes.keys()) {
      const ageMs = id === this.#nodeId ? undefined : this.#fabric.beatAgeMs(id)
      if (ageMs !== undefined) lag = Math.min(lag, ageMs / 1000)
    }
    return Number.isFinite(lag) ? lag : undefined
  }

  snapshot() {
    return {
      entry_counts: this.#counted((kind) => this.#tables[kind].size),
      stats: {
        deltas_applied: this.#applied,
        /** Deltas that affected none of the followed namespaces. */
        deltas_skipped: this.#skipped,
        last_delta_id: this.#lastDelta.update_id ?? null,
        last_delta_cluster: this.#lastDelta.cluster_id ?? null,
        last_delta_at: this.#lastDelta.at,
        ...(this.#lastDelta.counts && { last_delta_counts: this.#lastDelta.counts }),
        last_seed_at: this.#lastSeed.at,
        ...(this.#lastSeed.counts && { last_seed_counts: this.#lastSeed.counts }),
        last_prune_at: this.#lastPrune.at,
        ...(this.#lastPrune.counts && { last_prune_counts: this.#lastPrune.counts }),
      },
    }
  }

  #isFollowed(listed: AnyEntry): boolean {
    if (this.#namespaces.length === 0) return true
    const names = namespacesOf(listed)
    const isNamed = (filter: string) => names?.some((name) => namespaceMatches(filter, name))
    return names === undefined || this.#namespaces.some(isNamed)
  }

  #isLive(entry: CatalogEntry, now: number): boolean {
    return (
      entry.node_id === this.#nodeId ||
      this.#fabric.isVersioned(entry.node_id) ||
      now <= entry.advertised_at + entry.ttl_seconds
    )
  }

  #counted(count: (kind: CatalogKind) => number): EntryCounts {
    return Object.fromEntries(
      CATALOG_KINDS.map((kind) => [kind, count(kind)]),
    ) as unknown as EntryCounts
  }
}

/** Returns an entry's namespaces, or undefined for kinds of entry that have none. */
function namespacesOf({ entry, kind }: AnyEntry): readonly string[] | undefined {
  switch (kind) {
    case 'functions':
      return [
        summaryOfEntry(entry).namespace,
        namespaceOf(entry.identity.name) || entry.identity.name,
      ]
    case 'queues':
      return [namespaceOf(entry.queue_name) || entry.queue_name]
    case 'services':
      return [entry.namespace || entry.name]
    case 'topics':
      return entry.patterns.map(literalPrefix)
    default:
      return undefined
  }
}

/**
 * Returns an entry's key in its table. Nodes are keyed by node id alone, and subscriptions by their
 * own id.
 */
function tableKeyOf(kind: CatalogKind, key: CatalogKey | CatalogEntry): string {
  if (typeof key === 'string') return key
  if (kind === 'topics') return (key as { readonly subscription_id: string }).subscription_id
  return kind === 'nodes' ? key.node_id : `${key.node_id} ${keyText(kind, key)}`
}

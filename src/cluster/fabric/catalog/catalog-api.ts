/** The catalog's interface: its queries, updates and reports. It is implemented in catalog.ts. */
import type { Env, VersionConstraint } from '../../../core/base/index.ts'
import type {
  CacheProfileEntry,
  CacheRole,
  CacheRoleEntry,
  CatalogDelta,
  CatalogSnapshot,
  FunctionEntry,
  NodeEntry,
  QueueEntry,
  SelfReport,
  ServiceEntry,
  TopicEntry,
} from '../../../core/wire/index.ts'
import type { Applied, CatalogRefusal, ChangeSource } from './changes.ts'
import type { CatalogCounts } from './delta.ts'
import type { FunctionConflict, FunctionConflictError } from './function-conflict.ts'
import type {
  AnyEntry,
  CatalogEntry,
  CatalogKey,
  CatalogKind,
  EntryOfKind,
  KeyOfKind,
} from './kinds.ts'
import type { OwnerStamp, OwnerUpdate } from './owner-record.ts'
import type { CatalogPolicy } from './policy.ts'

export interface CatalogChange {
  readonly delta: CatalogDelta
  readonly counts: CatalogCounts
  readonly source: ChangeSource
  /** The time at which the change is evaluated, in Unix seconds. */
  readonly now: number
  /** True if the change can affect the result of a query. False if it only renews lifetimes. */
  readonly isNoticeable: boolean
  /** The functions and subscriptions that were removed. The delta has only their keys. */
  readonly released?: readonly AnyEntry[]
}

export interface FunctionQuery {
  readonly name?: string | undefined
  readonly functionId?: string | undefined
  readonly constraint?: VersionConstraint | null | undefined
  /** The resources that a function must offer. All of them are required. */
  readonly resources?: readonly string[] | undefined
  readonly clusterId?: string | undefined
  readonly nodeId?: string | undefined
}

export interface NodeQuery {
  readonly clusterId?: string | undefined
  readonly nodeId?: string | undefined
  readonly resources?: readonly string[] | undefined
  readonly capabilities?: readonly string[] | undefined
}

export interface ServiceQuery {
  readonly namespace?: string | undefined
  readonly name?: string | undefined
  readonly protocol?: string | undefined
  readonly port?: number | undefined
  readonly clusterId?: string | undefined
  readonly nodeId?: string | undefined
}

/**
 * The result of comparing a record's stamp, received from another node, with what this node holds.
 */
export type StampVerdict =
  /** The stamp names a record, or a version of a record, that this node lacks. */
  | 'content'
  /** The stamp names a heartbeat that this node has not received. */
  | 'beat'
  /** The stamp matches the state that this node holds. */
  | 'known'
  /**
   * The stamp is older than the state that this node holds. If the record's owner is sent a stamp
   * newer than its own, it raises its epoch.
   */
  | 'stale'
  /** The record has ended, was refused, or is too old to accept. */
  | 'unwanted'

export interface CatalogDeps {
  readonly env: Env
  readonly nodeId: string
  readonly clusterId: string
  readonly instanceId: string
  /** Decides which entries are accepted. By default, only entries of this node's cluster are. */
  readonly policy?: CatalogPolicy
  /** Called for every entry, removal or record that was refused. */
  onRefused?(
    reason: CatalogRefusal,
    kind: CatalogKind | 'owner',
    subject: CatalogEntry | CatalogKey,
  ): void
}

export interface CatalogOptions {
  /** Defaults to {@link CATALOG_TTL_SECONDS}. */
  readonly ttlSeconds?: number
  readonly entriesMax?: number
  readonly entriesPerOwnerMax?: number
  readonly ownersMax?: number
}

export interface HeardReport {
  readonly report: SelfReport
  /**
   * When the report was first received by any node, expressed in milliseconds on this node's
   * monotonic clock.
   */
  readonly reportedAtMs: number
  /** The start time of the reporting node, in Unix milliseconds by that node's own clock. */
  readonly epoch: number
}

export interface Commit {
  readonly counts: CatalogCounts
  readonly changed: boolean
  /** The changes, for nodes that use deltas. */
  readonly delta: CatalogDelta
  readonly version: number
}

export interface LocalOwner {
  readonly nodeId: string
  readonly version: number
  readonly epoch: number
  readonly beat: number
  /**
   * Adds or updates an entry. The change takes effect at the next commit, and only if the entry
   * differs from the announced one.
   * @throws {FunctionConflictError} If the function's name or id is already taken.
   */
  set<K extends CatalogKind>(kind: K, entry: EntryOfKind[K]): void
  remove<K extends CatalogKind>(kind: K, key: KeyOfKind[K]): void
  /**
   * Replaces all entries of a kind. Functions whose name or id is already taken are skipped, and
   * their conflicts are returned.
   */
  replace<K extends CatalogKind>(
    kind: K,
    entries: readonly EntryOfKind[K][],
  ): FunctionConflictError[]
  /** Applies the pending changes as a single batch. */
  commit(): Commit
  /** Removes everything. */
  clear(): Commit
  /**
   * Records a heartbeat, which tells other nodes that this node is alive. No entry changes.
   * @param report This node's self-report, which travels with the heartbeat.
   */
  renew(report?: SelfReport): void
  entries<K extends CatalogKind>(kind: K): EntryOfKind[K][]
}

export interface Catalog {
  /** What this node itself offers. */
  readonly local: LocalOwner
  /**
   * Applies the removals of a delta, then its additions. Observers are called even if nothing
   * changed.
   * @param now The time at which expiry is evaluated, in Unix seconds. For a delta from the
   *   network, pass its `sent_at`, so that moderate clock skew does not expire its entries.
   * @throws {FunctionConflictError} If the name or id of a local function is already taken.
   */
  applyDelta(delta: CatalogDelta, now: number, source: ChangeSource): Applied
  applyOwner(update: OwnerUpdate, source: ChangeSource): Applied
  /**
   * Returns true if the catalog holds a versioned record of the node and its lease has not expired.
   */
  isVersioned(nodeId: string): boolean
  /** Returns the instance id of the process that owns the node's versioned record. */
  instanceOf(nodeId: string): string | undefined
  /**
   * Visits the stamps of all versioned records, including this node's own record once it has
   * content. A stamp is valid only during the callback.
   */
  eachStamp(visit: (stamp: OwnerStamp) => void): void
  ownerStamp(nodeId: string): OwnerStamp | undefined
  /**
   * Returns the changes to a record after `since`, or the whole record. Returns undefined if there
   * are no changes or the record is unknown.
   */
  ownerState(
    nodeId: string,
    since: { readonly epoch: number; readonly version: number } | undefined,
  ): OwnerUpdate | undefined
  /**
   * Compares a stamp from another node with the state held here, so that the caller can decide how
   * to respond.
   */
  judge(stamp: OwnerStamp, ageMs: number): StampVerdict
  /**
   * Returns this node's latest stamp for the same owner, even if the owner's record has ended. It
   * is the reply to a node that holds a different stamp. If this node considers the owner gone, the
   * owner raises its epoch when it receives the returned stamp.
   */
  counterStamp(stamp: OwnerStamp): OwnerStamp | undefined
  /** Records a node's heartbeat. Returns true if the heartbeat was new and renewed the lease. */
  heardBeat(
    nodeId: string,
    epoch: number,
    beat: number,
    ageMs: number,
    report?: SelfReport,
  ): boolean
  /**
   * Returns the self-report that came with the node's latest heartbeat. It is forwarded together
   * with that heartbeat.
   */
  beatReport(nodeId: string): SelfReport | undefined
  /**
   * Returns the node's most recent self-report, or undefined if it never sent one. The result is a
   * live object, so read it immediately and do not keep it.
   */
  reportOf(nodeId: string): HeardReport | undefined
  /** Returns the milliseconds since the node's latest heartbeat was first received by any node. */
  beatAgeMs(nodeId: string): number | undefined

  findFunctions(query: FunctionQuery): FunctionEntry[]
  /** Returns every live entry for the function with this name. */
  functionsNamed(name: string): FunctionEntry[]
  functionNames(): Iterable<string>
  /**
   * Returns the conflict with a function that already has this name or id, or undefined if there is
   * none.
   */
  functionConflict(name: string, functionId: string): FunctionConflict | undefined
  matchTopics(topic: string): TopicEntry[]
  topic(subscriptionId: string): TopicEntry | undefined
  queues(name: string, clusterId?: string): QueueEntry[]
  services(query?: ServiceQuery): ServiceEntry[]
  cacheRoles(role: CacheRole, clusterId?: string): CacheRoleEntry[]
  cacheProfiles(query?: {
    readonly clusterId?: string | undefined
    readonly nodeId?: string | undefined
  }): CacheProfileEntry[]
  nodes(query?: NodeQuery): NodeEntry[]
  node(nodeId: string): NodeEntry | undefined
  /** Whether a node has a live function. */
  offersFunctions(nodeId: string): boolean
  /** Returns the live entries of a node. */
  entriesOf(nodeId: string): AnyEntry[]
  list<K extends CatalogKind>(kind: K): EntryOfKind[K][]
  /** Visits the live entries of all kinds without copying them. */
  each(visit: (entry: AnyEntry) => void, isWanted?: (nodeId: string) => boolean): void
  /**
   * Returns the entry as it is sent to nodes that rely on timestamps. Its timestamp is the time of
   * its owner's latest heartbeat.
   */
  announced<E extends CatalogEntry>(entry: E): E
  /**
   * A counter that increases with every change that can affect a query. An entry that expires does
   * not increase it until the entry is pruned.
   */
  readonly generation: number

  /**
   * Removes a node that has announced its departure, and refuses its older announcements for one
   * catalog TTL (two if the node had a versioned record).
   * @param clusterIds The clusters for which a removal of the node's descriptor is generated, even
   *   if this catalog holds no such descriptor.
   * @returns The removals to send to other nodes, or undefined if `nodeId` is this node.
   */
  departNode(nodeId: string, clusterIds: readonly string[], now: number): CatalogDelta | undefined
  /** Admits a departed node again. Called after contact with a new process of that node. */
  welcome(nodeId: string): void
  /**
   * Deletes expired entries and records. It is meant to be called from a timer.
   * @param now The current time in Unix seconds.
   */
  prune(now: number): CatalogCounts
  /**
   * Applies the current policy to all entries. An entry that is no longer allowed is removed, or
   * only hidden if it belongs to a versioned record, which must stay complete.
   */
  reviewPolicy(): CatalogCounts
  /**
   * Returns the live entries in the form in which they are persisted or sent to a new neighbour.
   */
  snapshotDocument(now: number): CatalogSnapshot
  /**
   * Loads the entries of a snapshot, skipping this node's own. Returns the number of entries
   * accepted from each table.
   */
  restore(document: CatalogSnapshot, now: number): Record<CatalogKind, number>
  /**
   * Registers an observer. Observers are called after every change, in order of registration.
   * Returns a function that removes the observer.
   */
  observe(observer: (change: CatalogChange) => void): () => void
  snapshot(): CatalogCountersSnapshot
}

export type CatalogCountersSnapshot = Readonly<Record<CatalogKind, number>> & {
  readonly owners: number
  readonly versioned_owners: number
  readonly hidden_entries: number
  readonly tombstones: number
  readonly generation: number
  readonly deltas_applied: number
  readonly owner_updates_applied: number
  readonly refutations: number
  readonly refused: Readonly<Partial<Record<CatalogRefusal, number>>>
}

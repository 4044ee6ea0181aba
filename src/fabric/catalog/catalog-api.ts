/** The catalog's interface: its queries, its changes and its reports. catalog.ts implements it. */
import type { Env, VersionConstraint } from '../../base/index.ts'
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
} from '../../wire/index.ts'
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
  /** Unix seconds at which the change is judged. */
  readonly now: number
  /** Whether a query could see a difference: false when the change only renews lifetimes. */
  readonly isNoticeable: boolean
}

export interface FunctionQuery {
  readonly name?: string | undefined
  readonly functionId?: string | undefined
  readonly constraint?: VersionConstraint | null | undefined
  /** All of them must be offered. */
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

/** What to do with the stamp of a record that another node sent. */
export type StampVerdict =
  /** It names a record, or a version of it, that this node lacks. */
  | 'content'
  /** It names a beat that this node has not received. */
  | 'beat'
  /** It names the state that this node has. */
  | 'known'
  /**
   * It is older than the state that this node has. An owner that is sent the newer stamp raises its
   * epoch.
   */
  | 'stale'
  /** The record has ended, was refused, or is too old to accept. */
  | 'unwanted'

export interface CatalogDeps {
  readonly env: Env
  readonly nodeId: string
  readonly clusterId: string
  readonly instanceId: string
  /** Default: the own cluster only. */
  readonly policy?: CatalogPolicy
  /** Called for every entry, removal or record that was refused. */
  onRefused?(
    reason: CatalogRefusal,
    kind: CatalogKind | 'owner',
    subject: CatalogEntry | CatalogKey,
  ): void
}

export interface CatalogOptions {
  /** Default {@link CATALOG_TTL_SECONDS}. */
  readonly ttlSeconds?: number
  readonly entriesMax?: number
  readonly entriesPerOwnerMax?: number
  readonly ownersMax?: number
}

export interface HeardReport {
  readonly report: SelfReport
  /** By the monotonic clock of this node: when any node first received it. */
  readonly reportedAtMs: number
  /** Unix milliseconds of the start of the node that reports, by its own clock. */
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
   * Takes effect with the next commit, and only if the content differs from the announced one.
   * @throws FunctionConflictError
   */
  set<K extends CatalogKind>(kind: K, entry: EntryOfKind[K]): void
  remove<K extends CatalogKind>(kind: K, key: KeyOfKind[K]): void
  /**
   * Makes these the only entries of the kind. Functions whose name or id is taken are left out, and
   * their conflicts returned.
   */
  replace<K extends CatalogKind>(
    kind: K,
    entries: readonly EntryOfKind[K][],
  ): FunctionConflictError[]
  /** Applies the collected changes as one. */
  commit(): Commit
  /** Removes everything. */
  clear(): Commit
  /**
   * Announces that this node still lives; nothing else changes.
   * @param report what it reports of itself
   */
  renew(report?: SelfReport): void
  entries<K extends CatalogKind>(kind: K): EntryOfKind[K][]
}

export interface Catalog {
  /** What this node itself offers. */
  readonly local: LocalOwner
  /**
   * Removals first, then additions. Observers are called even when nothing changed.
   * @param now Unix seconds at which expiry is judged; for a delta from the network its `sent_at`,
   *   so that moderate clock skew voids nothing
   * @throws FunctionConflictError for a local function whose name or id is taken
   */
  applyDelta(delta: CatalogDelta, now: number, source: ChangeSource): Applied
  applyOwner(update: OwnerUpdate, source: ChangeSource): Applied
  /** Whether the node is known by a versioned record with a lease. */
  isVersioned(nodeId: string): boolean
  /** The process behind a versioned record. */
  instanceOf(nodeId: string): string | undefined
  /**
   * Visits the stamps of all versioned records, the own one included once it has content. A stamp
   * is valid during the visit only.
   */
  eachStamp(visit: (stamp: OwnerStamp) => void): void
  ownerStamp(nodeId: string): OwnerStamp | undefined
  /**
   * The changes after `since`, or the whole record; undefined when there are none or the record is
   * not known.
   */
  ownerState(
    nodeId: string,
    since: { readonly epoch: number; readonly version: number } | undefined,
  ): OwnerUpdate | undefined
  /** What to do about a stamp that another node sent. */
  judge(stamp: OwnerStamp, ageMs: number): StampVerdict
  /**
   * The latest state, here, of the owner of a stamp, ended or not: the answer to a node that holds
   * another one. An owner that counts as gone here raises its epoch when it gets this stamp.
   */
  counterStamp(stamp: OwnerStamp): OwnerStamp | undefined
  /** True when the beat was new and renewed the lease. */
  heardBeat(
    nodeId: string,
    epoch: number,
    beat: number,
    ageMs: number,
    report?: SelfReport,
  ): boolean
  /** What the node reported of itself with its latest beat: passed on with it. */
  beatReport(nodeId: string): SelfReport | undefined
  /**
   * What the node last reported of itself; undefined: it never did. To be read at once, not kept.
   */
  reportOf(nodeId: string): HeardReport | undefined
  /** Milliseconds since any node first received the beat. */
  beatAgeMs(nodeId: string): number | undefined

  findFunctions(query: FunctionQuery): FunctionEntry[]
  /** Every live endpoint of a name. */
  functionsNamed(name: string): FunctionEntry[]
  functionNames(): Iterable<string>
  /** The function that already has this name or id; undefined when both are free. */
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
  /** Live entries of a node. */
  entriesOf(nodeId: string): AnyEntry[]
  list<K extends CatalogKind>(kind: K): EntryOfKind[K][]
  /** Live entries of all kinds, without copying. */
  each(visit: (entry: AnyEntry) => void, isWanted?: (nodeId: string) => boolean): void
  /**
   * The entry for nodes that use time stamps: with the latest sign of life of its owner as its
   * time.
   */
  announced<E extends CatalogEntry>(entry: E): E
  /** Rises with each change that a query could see, except expiry between two prunings. */
  readonly generation: number

  /**
   * Removes a node that said goodbye and keeps its older announcements out for one catalog TTL.
   * @param clusterIds clusters whose descriptor of the node is removed even where none is known
   *   here
   * @returns the removals, for the others; undefined for the own node
   */
  departNode(nodeId: string, clusterIds: readonly string[], now: number): CatalogDelta | undefined
  /** Admits a departed node again, after a new process of it was met. */
  welcome(nodeId: string): void
  /**
   * Deletes what has expired. Meant for a timer.
   * @param now Unix seconds
   */
  prune(now: number): CatalogCounts
  /**
   * Applies the present policy: an entry that it no longer allows is removed, or hidden where its
   * record must stay whole.
   */
  reviewPolicy(): CatalogCounts
  /** Live entries, as they are stored or sent to a new neighbour. */
  snapshotDocument(now: number): CatalogSnapshot
  /** Number of entries taken from each table. Entries of this node are left out. */
  restore(document: CatalogSnapshot, now: number): Record<CatalogKind, number>
  /** Called in order of registration after every change. Returns a function that stops that. */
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

/**
 * Announces what this node offers, both when that changes and again before the entries expire.
 *
 * Other components own the data (the function registry, the exchange, the queues). They provide
 * functions to read it, and report when it may have changed. All changes made in one turn of the
 * event loop become one delta. Peers that track this node by its versioned record only need a
 * periodic heartbeat. Peers that rely on timestamps are sent every entry again with a new
 * timestamp.
 */
import { afterAbout, type Cancel, type Env } from '../../../core/base/index.ts'
import {
  type CacheProfileEntry,
  type CacheRoleEntry,
  type CatalogDelta,
  compareCodePoints,
  type FunctionEntry,
  type NodeEntry,
  type QueueEntry,
  type SelfReport,
  type ServiceEntry,
  type TopicEntry,
} from '../../../core/wire/index.ts'
import {
  catalogIntervalSeconds,
  jitterFraction,
  nodeIntervalSeconds,
  type Pace,
  refreshAgeSeconds,
} from './announcement-pace.ts'
import type { Catalog, LocalOwner } from './catalog-api.ts'
import { draftDelta } from './delta.ts'
import { FunctionConflictError } from './function-conflict.ts'
import {
  CATALOG_KINDS,
  type CatalogEntry,
  type CatalogKind,
  type EntryOfKind,
  keyOf,
} from './kinds.ts'

/**
 * An entry that has not been announced yet. The announcer adds the owner and the timestamp. The
 * catalog's TTL applies unless the entry sets its own.
 */
export type Offer<E extends CatalogEntry> = Omit<
  E,
  'node_id' | 'cluster_id' | 'advertised_at' | 'ttl_seconds'
> & {
  readonly ttl_seconds?: number
}

/** Accessors for what this node currently offers. They are called for each announcement. */
export interface Offers {
  functions(): readonly Offer<FunctionEntry>[]
  node(): Offer<NodeEntry>
  topics(): readonly Offer<TopicEntry>[]
  queues(): readonly Offer<QueueEntry>[]
  services(): readonly Offer<ServiceEntry>[]
  /** Returns this node's cache role. Present only when cache federation is enabled. */
  cacheRole?(): Offer<CacheRoleEntry> | undefined
  /** Returns this node's cache profile. Present only when the node has a cache. */
  cacheProfile?(): Offer<CacheProfileEntry> | undefined
  /**
   * Returns true if this node is withholding entries of this kind, as it does while draining. If
   * the method is absent, nothing is withheld.
   */
  holdsBack?(kind: CatalogKind): boolean
}

export interface AnnouncerDeps {
  readonly env: Env
  readonly catalog: Pick<Catalog, 'local'>
  readonly offers: Offers
  /** Sends a change to the nodes that rely on timestamps. */
  publish(delta: CatalogDelta): void
  /** Estimated number of nodes in the fabric, this one included. */
  targetHint(): number
  /** Catalog messages waiting to be gossiped. */
  queuedMessages(): number
}

export interface AnnouncerOptions {
  readonly nodeId: string
  readonly clusterId: string
  readonly ttlSeconds: number
  readonly gossipIntervalSeconds: number
}

const SHORT_LIVED = 'short-lived services'
/**
 * The shortest renewal interval. It keeps a service with a TTL below one second from causing a
 * storm of announcements.
 */
const RENEWAL_MS_MIN = 333

/**
 * The kinds that the catalog loop refreshes. Topics, the node descriptor and the cache profile have
 * their own intervals.
 */
const REFRESHED: readonly CatalogKind[] = ['functions', 'services', 'queues', 'caches']

export class Announcer {
  readonly #deps: AnnouncerDeps
  readonly #options: AnnouncerOptions
  readonly #local: LocalOwner
  /** Lengthens this node's intervals a little, so that nodes started together drift apart. */
  readonly #jitter: number
  #isRunning = false
  readonly #timers = new Map<string, Cancel>()
  /** Kinds to check at the end of the turn. */
  readonly #touched = new Set<CatalogKind>()
  #cancelFlush: Cancel | undefined
  /**
   * For each kind, the monotonic time in milliseconds at which all its entries were last announced.
   */
  readonly #announcedAtMs = new Map<CatalogKind, number>()
  #report: () => SelfReport | undefined = () => undefined
  #conflicts = new Set<string>()
  readonly #counters = {
    changes_published: 0,
    refreshes_published: 0,
    entries_refreshed: 0,
    beats: 0,
  }

  constructor(deps: AnnouncerDeps, options: AnnouncerOptions) {
    this.#deps = deps
    this.#options = options
    this.#local = deps.catalog.local
    this.#jitter = 1 + jitterFraction(options.nodeId)
  }

  /** Announces everything this node offers, and from then on every change. */
  start(): void {
    if (this.#isRunning) return
    this.#isRunning = true
    this.beat()
    this.#announceChanges(CATALOG_KINDS)
    const { env, offers } = this.#deps
    const { ttlSeconds } = this.#options
    for (const kind of CATALOG_KINDS) this.#announcedAtMs.set(kind, env.clock.monotonic())
    // With a heartbeat every quarter of the TTL, a lease survives the loss of three heartbeats in a
    // row.
    const quarterTtl = (): number => Math.max(1, ttlSeconds / 4)
    this.#repeat(
      'catalog',
      () => catalogIntervalSeconds(this.#pace()),
      () => this.#refreshOffers(),
    )
    this.#repeat(
      'node',
      () => nodeIntervalSeconds(this.#pace()),
      () => this.#checkOrRefresh('nodes'),
    )
    this.#repeat(
      'topics',
      () => Math.max(1, ttlSeconds / 2),
      () => this.#checkOrRefresh('topics'),
    )
    this.#repeat('beat', quarterTtl, () => this.beat())
    if (offers.cacheProfile !== undefined)
      this.#repeat('cache_profiles', quarterTtl, () => this.#checkOrRefresh('cache_profiles'))
  }

  /** Stops announcing without withdrawing this node's entries. */
  stop(): void {
    this.#isRunning = false
    for (const cancel of this.#timers.values()) cancel()
    this.#timers.clear()
    this.#cancelFlush?.()
    this.#cancelFlush = undefined
    this.#touched.clear()
  }

  /** Stops announcing and withdraws everything. */
  depart(): void {
    this.stop()
    const { changed: isChanged, delta } = this.#local.clear()
    if (isChanged) this.#deps.publish(delta)
  }

  /**
   * Reports that the entries of a kind may have changed. They are checked at the end of the current
   * turn. Has no effect before `start`.
   */
  changed(kind: CatalogKind): void {
    if (!this.#isRunning) return
    this.#touched.add(kind)
    this.#flushSoon()
  }

  /**
   * Reports a new or changed entry, which is announced at the end of the current turn. The cost
   * does not depend on the number of other entries.
   */
  offer<K extends CatalogKind>(kind: K, item: Offer<EntryOfKind[K]>): void {
    if (!this.#isRunning) return
    if (this.#deps.offers.holdsBack?.(kind) === true) {
      this.changed(kind)
      return
    }
    try {
      this.#local.set(kind, this.#toOwnEntry(kind, item))
    } catch (error) {
      if (!(error instanceof FunctionConflictError)) throw error
      // Schedule a check of all functions, which records their conflicts.
      this.#touched.add(kind)
    }
    this.#flushSoon()
  }

  /** Reports that an entry is no longer offered. */
  withdraw<K extends CatalogKind>(kind: K, item: Offer<EntryOfKind[K]>): void {
    if (!this.#isRunning) return
    this.#local.remove(kind, keyOf(kind, this.#toOwnEntry(kind, item)))
    if (kind === 'functions' && this.#conflicts.size > 0) this.#touched.add(kind)
    this.#flushSoon()
  }

  /** Sets the source of this node's self-report, which is attached to every later heartbeat. */
  reportWith(source: () => SelfReport | undefined): void {
    this.#report = source
  }

  /**
   * Issues a heartbeat. It is also called ahead of schedule when the self-report has changed. Has
   * no effect before `start`.
   */
  beat(): void {
    if (!this.#isRunning) return
    this.#local.renew(this.#report())
    this.#counters.beats++
  }

  /**
   * Announces every entry again, as if other nodes had never seen it. Has no effect before `start`.
   * @returns The number of entries announced.
   */
  announceAgain(): number {
    if (!this.#isRunning) return 0
    this.#announceChanges(CATALOG_KINDS)
    this.beat()
    return this.#refresh(CATALOG_KINDS)
  }

  /** Checks the reported changes immediately instead of at the end of the turn. */
  flush(): void {
    if (this.#cancelFlush === undefined) return
    this.#cancelFlush()
    this.#cancelFlush = undefined
    const kinds = [...this.#touched]
    this.#touched.clear()
    this.#announceChanges(kinds)
  }

  snapshot() {
    return {
      running: this.#isRunning,
      ...this.#counters,
      /**
       * The number of local functions that cannot be announced because their name or id belongs to
       * another function in the fabric.
       */
      functions_in_conflict: this.#conflicts.size,
    }
  }

  /** Calls `run` repeatedly, recomputing the interval before each wait. */
  #repeat(name: string, intervalSeconds: () => number, run: () => void): void {
    const arm = (): void => {
      const ms = intervalSeconds() * this.#jitter * 1000
      const cancel = afterAbout(this.#deps.env.timers, ms, () => {
        run()
        if (this.#isRunning) arm()
      })
      this.#timers.set(name, cancel)
    }
    arm()
  }

  #pace(): Pace {
    const { ttlSeconds, gossipIntervalSeconds } = this.#options
    return {
      ttlSeconds,
      gossipIntervalSeconds,
      hint: Math.max(1, this.#deps.targetHint()),
      queued: this.#deps.queuedMessages(),
    }
  }

  // Changes

  #flushSoon(): void {
    this.#cancelFlush ??= this.#deps.env.timers.after(0, () => this.flush())
  }

  /**
   * Updates this node's record and announces the changes, if there are any, together with this
   * node's descriptor.
   */
  #announceChanges(kinds: readonly CatalogKind[]): boolean {
    for (const kind of kinds) this.#reconcile(kind)
    const { changed: isChanged, delta } = this.#local.commit()
    if (!isChanged) return false
    const nodes = delta.nodes.length > 0 ? delta.nodes : this.#stamped('nodes')
    this.#deps.publish({ ...delta, nodes })
    this.#counters.changes_published++
    if (delta.services.length + delta.service_removals.length > 0) this.#renewServices()
    return true
  }

  /** Compares the entries of a kind that are currently offered with those that were announced. */
  #reconcile<K extends CatalogKind>(kind: K): void {
    const offered = this.#offered(kind) as readonly Offer<EntryOfKind[K]>[]
    const entries = offered.map((item) => this.#toOwnEntry(kind, item))
    const conflicts = this.#local.replace(kind, entries)
    if (kind === 'functions') this.#recordConflicts(conflicts)
  }

  #offered(kind: CatalogKind): readonly Offer<CatalogEntry>[] {
    const { offers } = this.#deps
    if (kind === 'nodes') return [offers.node()]
    if (kind !== 'caches' && kind !== 'cache_profiles') return offers[kind]()
    const only = kind === 'caches' ? offers.cacheRole?.() : offers.cacheProfile?.()
    return only === undefined ? [] : [only]
  }

  #toOwnEntry<K extends CatalogKind>(kind: K, item: Offer<EntryOfKind[K]>): EntryOfKind[K] {
    const { clusterId, nodeId, ttlSeconds } = this.#options
    const entry = {
      ...item,
      node_id: nodeId,
      cluster_id: clusterId,
      advertised_at: this.#deps.env.clock.wall(),
      ttl_seconds: item.ttl_seconds ?? ttlSeconds,
    } as unknown as EntryOfKind[K]
    if (kind !== 'functions') return entry
    return { ...entry, resources: [...(entry as FunctionEntry).resources].sort(compareCodePoints) }
  }

  /**
   * Records the current conflicts and logs the new ones. A function whose name is taken by another
   * node stays local until the name is free. Every check of the functions tries to announce it
   * again.
   */
  #recordConflicts(found: readonly FunctionConflictError[]): void {
    const before = this.#conflicts
    this.#conflicts = new Set(found.map(({ message }) => message))
    const log = this.#deps.env.log.scope('fabric.router')
    for (const message of this.#conflicts)
      if (!before.has(message)) log.warn(`a local function is not announced: ${message}`)
  }

  // Refreshing entries for nodes that rely on timestamps

  #refreshOffers(): void {
    this.#announceChanges(REFRESHED)
    const dueMs = refreshAgeSeconds(this.#options.ttlSeconds, this.#pace().hint) * 1000
    const nowMs = this.#deps.env.clock.monotonic()
    this.#refresh(REFRESHED.filter((kind) => nowMs - (this.#announcedAtMs.get(kind) ?? 0) >= dueMs))
  }

  /** Checks a kind for unreported changes, and refreshes its entries if there are none. */
  #checkOrRefresh(kind: CatalogKind): void {
    if (!this.#announceChanges([kind])) this.#refresh([kind])
  }

  /**
   * Announces all entries of these kinds again with new timestamps.
   * @returns The number of entries refreshed.
   */
  #refresh(kinds: readonly CatalogKind[]): number {
    const { env } = this.#deps
    const draft = draftDelta()
    const before = this.#counters.entries_refreshed
    for (const kind of kinds) {
      this.#announcedAtMs.set(kind, env.clock.monotonic())
      for (const entry of this.#stamped(kind)) {
        draft.add(kind, entry)
        this.#counters.entries_refreshed++
      }
    }
    const refreshed = this.#counters.entries_refreshed - before
    if (draft.isEmpty) return refreshed
    if (!kinds.includes('nodes'))
      for (const entry of this.#stamped('nodes')) draft.add('nodes', entry)
    const update_id = env.random.ulid()
    const cluster_id = this.#options.clusterId
    this.#deps.publish(draft.finish({ update_id, cluster_id, sent_at: env.clock.wall() }))
    this.#counters.refreshes_published++
    return refreshed
  }

  /**
   * Schedules extra refreshes for services whose TTL is shorter than the catalog's. Without them,
   * nodes that rely on timestamps would expire those services between two regular announcements.
   */
  #renewServices(): void {
    const { ttlSeconds } = this.#options
    this.#timers.get(SHORT_LIVED)?.()
    this.#timers.delete(SHORT_LIVED)
    const shortest = this.#local
      .entries('services')
      .reduce((life, { ttl_seconds }) => Math.min(life, ttl_seconds), ttlSeconds)
    if (shortest === ttlSeconds) return
    const ms = Math.max(RENEWAL_MS_MIN, (shortest * 1000) / 3)
    const cancel = this.#deps.env.timers.after(ms, () => {
      this.#refresh(['services'])
      this.#renewServices()
    })
    this.#timers.set(SHORT_LIVED, cancel)
  }

  /**
   * Returns copies of the announced entries of a kind, stamped with the current time. The versioned
   * record is left untouched, so nodes that track it see no change.
   */
  #stamped<K extends CatalogKind>(kind: K): EntryOfKind[K][] {
    const advertised_at = this.#deps.env.clock.wall()
    return this.#local.entries(kind).map((entry) => ({ ...entry, advertised_at }))
  }
}

/**
 * Announces what this node offers, whenever that changes and again before it expires.
 *
 * Other parts own the data (function registry, exchange, queues): they provide functions to read
 * it, and report when it may have changed. All changes of one turn become one delta. Nodes that
 * know this one by its versioned record only need a sign of life now and then; those that use time
 * stamps get everything again, with new ones.
 */
import { afterAbout, type Cancel, type Env } from '../../base/index.ts'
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
} from '../../wire/index.ts'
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
 * An entry before it is announced: the announcer adds owner and time. The catalog's TTL holds
 * unless the entry has its own.
 */
export type Offer<E extends CatalogEntry> = Omit<
  E,
  'node_id' | 'cluster_id' | 'advertised_at' | 'ttl_seconds'
> & {
  readonly ttl_seconds?: number
}

/** What this node offers now, read for each announcement. */
export interface Offers {
  functions(): readonly Offer<FunctionEntry>[]
  node(): Offer<NodeEntry>
  topics(): readonly Offer<TopicEntry>[]
  queues(): readonly Offer<QueueEntry>[]
  services(): readonly Offer<ServiceEntry>[]
  /** With cache federation. */
  cacheRole?(): Offer<CacheRoleEntry> | undefined
  /** With a cache. */
  cacheProfile?(): Offer<CacheProfileEntry> | undefined
  /** Whether this node has more of a kind than it offers now; absent: no. */
  holdsBack?(kind: CatalogKind): boolean
}

export interface AnnouncerDeps {
  readonly env: Env
  readonly catalog: Pick<Catalog, 'local'>
  readonly offers: Offers
  /** Sends a change to the nodes that use time stamps. */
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
/** A life of less than a second is no reason for a storm. */
const RENEWAL_MS_MIN = 333

/**
 * The kinds that the catalog loop refreshes. Topics, the node and the cache's profile have
 * intervals of their own.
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
  /** Monotonic milliseconds at which all entries of a kind were last announced. */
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
    // A lease survives the loss of three beats in a row.
    const quarterTtl = (): number => Math.max(1, ttlSeconds / 4)
    this.#repeat(
      'catalog',
      () => catalogIntervalSeconds(this.#pace()),
      () => this.#refreshOffers(),
    )
    this.#repeat(
      'node',
      () => nodeIntervalSeconds(this.#pace()),
      () => this.#lookAgain('nodes'),
    )
    this.#repeat(
      'topics',
      () => Math.max(1, ttlSeconds / 2),
      () => this.#lookAgain('topics'),
    )
    this.#repeat('beat', quarterTtl, () => this.beat())
    if (offers.cacheProfile !== undefined)
      this.#repeat('cache_profiles', quarterTtl, () => this.#lookAgain('cache_profiles'))
  }

  /** Stops announcing without a goodbye. */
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
   * Reports that the entries of a kind may have changed; they are checked before the turn ends. Has
   * no effect before the start.
   */
  changed(kind: CatalogKind): void {
    if (!this.#isRunning) return
    this.#touched.add(kind)
    this.#flushSoon()
  }

  /**
   * Reports a new or changed entry. It is announced before the turn ends, and the cost does not
   * depend on the other entries.
   */
  offer<K extends CatalogKind>(kind: K, item: Offer<EntryOfKind[K]>): void {
    if (!this.#isRunning) return
    if (this.#deps.offers.holdsBack?.(kind) === true) {
      this.changed(kind)
      return
    }
    try {
      this.#local.set(kind, this.#own(kind, item))
    } catch (error) {
      if (!(error instanceof FunctionConflictError)) throw error
      // The check of all functions records their conflicts.
      this.#touched.add(kind)
    }
    this.#flushSoon()
  }

  /** Reports that an entry is no longer offered. */
  withdraw<K extends CatalogKind>(kind: K, item: Offer<EntryOfKind[K]>): void {
    if (!this.#isRunning) return
    this.#local.remove(kind, keyOf(kind, this.#own(kind, item)))
    if (kind === 'functions' && this.#conflicts.size > 0) this.#touched.add(kind)
    this.#flushSoon()
  }

  /** From now on each beat takes along what this node reports of itself. */
  reportWith(source: () => SelfReport | undefined): void {
    this.#report = source
  }

  /**
   * Gives a sign of life, also before its time when the report has changed. Has no effect before
   * the start.
   */
  beat(): void {
    if (!this.#isRunning) return
    this.#local.renew(this.#report())
    this.#counters.beats++
  }

  /**
   * Announces everything again, as if it were new to others.
   * @returns the number of entries. Has no effect before the start.
   */
  announceAgain(): number {
    if (!this.#isRunning) return 0
    this.#announceChanges(CATALOG_KINDS)
    this.beat()
    return this.#refresh(CATALOG_KINDS)
  }

  /** Checks the reported changes now, not at the end of the turn. */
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
       * Local functions that can not be announced, because the fabric maps their name or id
       * differently.
       */
      functions_in_conflict: this.#conflicts.size,
    }
  }

  /** An interval that is computed anew each time. */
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
   * Updates the own record and announces what changed, if anything, together with this node's
   * descriptor.
   */
  #announceChanges(kinds: readonly CatalogKind[]): boolean {
    for (const kind of kinds) this.#review(kind)
    const { changed: isChanged, delta } = this.#local.commit()
    if (!isChanged) return false
    const nodes = delta.nodes.length > 0 ? delta.nodes : this.#stamped('nodes')
    this.#deps.publish({ ...delta, nodes })
    this.#counters.changes_published++
    if (delta.services.length + delta.service_removals.length > 0) this.#renewServices()
    return true
  }

  /** Compares all entries of a kind with the announced ones. */
  #review<K extends CatalogKind>(kind: K): void {
    const offered = this.#offered(kind) as readonly Offer<EntryOfKind[K]>[]
    const entries = offered.map((item) => this.#own(kind, item))
    const conflicts = this.#local.replace(kind, entries)
    if (kind === 'functions') this.#noteConflicts(conflicts)
  }

  #offered(kind: CatalogKind): readonly Offer<CatalogEntry>[] {
    const { offers } = this.#deps
    if (kind === 'nodes') return [offers.node()]
    if (kind !== 'caches' && kind !== 'cache_profiles') return offers[kind]()
    const only = kind === 'caches' ? offers.cacheRole?.() : offers.cacheProfile?.()
    return only === undefined ? [] : [only]
  }

  #own<K extends CatalogKind>(kind: K, item: Offer<EntryOfKind[K]>): EntryOfKind[K] {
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
   * A function whose name belongs to another node stays local until the name is free; each check of
   * the functions tries again.
   */
  #noteConflicts(found: readonly FunctionConflictError[]): void {
    const before = this.#conflicts
    this.#conflicts = new Set(found.map(({ message }) => message))
    const log = this.#deps.env.log.scope('fabric.router')
    for (const message of this.#conflicts)
      if (!before.has(message)) log.warn(`a local function is not announced: ${message}`)
  }

  // Refreshing, for nodes that use time stamps

  #refreshOffers(): void {
    this.#announceChanges(REFRESHED)
    const dueMs = refreshAgeSeconds(this.#options.ttlSeconds, this.#pace().hint) * 1000
    const nowMs = this.#deps.env.clock.monotonic()
    this.#refresh(REFRESHED.filter((kind) => nowMs - (this.#announcedAtMs.get(kind) ?? 0) >= dueMs))
  }

  /** Checks for changes that were not reported, and refreshes if there are none. */
  #lookAgain(kind: CatalogKind): void {
    if (!this.#announceChanges([kind])) this.#refresh([kind])
  }

  /**
   * Announces all entries of these kinds again, with new time stamps.
   * @returns their number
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
   * Services may have a shorter life than the catalog's: nodes that go by time stamps would forget
   * them between two announcements.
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
   * The announced entries of a kind, with the present time. The record keeps its entries: for nodes
   * that follow it, nothing has changed.
   */
  #stamped<K extends CatalogKind>(kind: K): EntryOfKind[K][] {
    const advertised_at = this.#deps.env.clock.wall()
    return this.#local.entries(kind).map((entry) => ({ ...entry, advertised_at }))
  }
}

/**
 * Tracks the topics whose presence is watched on this node, and the nodes that this node follows
 * for them. The protocol is described in presence-links.ts.
 */
import type { Cancel, Env } from '../../base/index.ts'
import type { MemberRecord, PresencePayload } from '../../wire/index.ts'
import { ASK_INTERVAL_MS, LOST_ASKS_MAX, type PresenceLinks } from './presence-links.ts'
import { type MemberCounts, WatchedTopic, type Watcher } from './watched-topic.ts'

/** What this node knows about another node's members on one topic. */
interface Followed {
  /**
   * Identifies the process of the followed node. It is empty until that node's list has arrived.
   */
  run: string
  version: number
  /**
   * Whether the list has been requested again because of a gap in the versions. Further gaps then
   * need no extra request.
   */
  isRepairing: boolean
}

interface Watch {
  readonly topic: string
  readonly members: WatchedTopic
  /** The followed nodes, keyed by node id. */
  readonly followed: Map<string, Followed>
  /** The watchers that are still waiting for the member lists of other nodes. */
  readonly waiting: Map<Watcher, { isSynced: boolean; readonly cancel: Cancel }>
}

/**
 * How long a new watcher waits for the lists of other nodes. The members of a node that answers
 * later are reported as joins.
 */
const FIRST_LIST_MS = 3_000
/**
 * The grace period before a failed node's members are removed. When a partition heals, one side
 * gossips that the nodes of the other side have failed. Those nodes refute that within this time,
 * and keep their members.
 */
const REFUTATION_MS = 2_000
const TOPICS_PER_ASK_MAX = 500
/** The placeholder node id for this node. */
const HERE = ''

export class TopicWatches {
  readonly #timers: Env['timers']
  readonly #links: PresenceLinks
  readonly #ownMembersOf: (topic: string) => readonly MemberRecord[]
  readonly #watches = new Map<string, Watch>()
  /**
   * The number of poll intervals since each followed node last sent anything. This is a count
   * instead of a duration, so that a pause of this process does not remove any members.
   */
  readonly #silentIntervals = new Map<string, number>()
  /** The grace period timers of nodes that are down and whose members have not been removed yet. */
  readonly #graceTimers = new Map<string, Cancel>()
  readonly #counts: MemberCounts = { held: 0, omitted: 0 }
  #gaps = 0
  /** Cancels the poll timer, which runs only while a topic is watched. */
  #cancelInterval: Cancel | undefined

  constructor(
    timers: Env['timers'],
    links: PresenceLinks,
    ownMembersOf: (topic: string) => readonly MemberRecord[],
  ) {
    this.#timers = timers
    this.#links = links
    this.#ownMembersOf = ownMembersOf
  }

  get isEmpty(): boolean {
    return this.#watches.size === 0
  }

  /**
   * Starts watching a topic. The watcher gets the member list once the other nodes have answered,
   * and never before this call returns.
   * @returns A function that ends the watch.
   */
  watch(topic: string, watcher: Watcher): Cancel {
    const watch = this.#watches.get(topic) ?? this.#begin(topic)
    const cancel = this.#timers.after(FIRST_LIST_MS, () => this.#admit(watch, watcher))
    const waiting = { isSynced: false, cancel }
    watch.waiting.set(watcher, waiting)
    // Wait for the links to sync, so that the list reflects every join or leave that a linked node
    // has already acknowledged.
    void Promise.resolve(this.#links.synced()).then(() => {
      waiting.isSynced = true
      this.#admitIfComplete(watch)
    })
    return () => {
      cancel()
      const wasThere = watch.waiting.delete(watcher) || watch.members.watchers.delete(watcher)
      if (wasThere && watch.waiting.size + watch.members.watchers.size === 0) this.#end(watch)
    }
  }

  changedHere(topic: string, joined: readonly MemberRecord[], left: readonly string[]): void {
    this.#watches.get(topic)?.members.change(HERE, joined, left)
  }

  /** Called when the catalog shows that another node has a member on a topic. */
  announced(node: string, topic: string): void {
    const watch = this.#watches.get(topic)
    if (watch !== undefined && this.#follow(watch, node)) this.#ask(node, [watch])
  }

  receive(node: string, payload: PresencePayload<'answered' | 'change' | 'list'>): void {
    if (this.#links.isGone(node)) return
    this.#silentIntervals.delete(node)
    const watch = payload.kind === 'answered' ? undefined : this.#watches.get(payload.topic)
    if (payload.kind === 'answered' || watch === undefined) return
    this.#follow(watch, node)
    const followed = watch.followed.get(node) as Followed
    const isSameRun = followed.run === payload.run
    // Ignore outdated messages. Messages that take different routes may overtake each other.
    if (isSameRun && payload.version <= followed.version) return
    if (payload.kind === 'list') {
      watch.followed.set(node, { run: payload.run, version: payload.version, isRepairing: false })
      watch.members.replace(node, payload.members)
      this.#admitIfComplete(watch)
    } else if (isSameRun && payload.since === followed.version) {
      followed.version = payload.version
      watch.members.change(node, payload.joined, payload.left)
    } else if (!followed.isRepairing) {
      followed.isRepairing = true
      this.#gaps++
      this.#ask(node, [watch])
    }
  }

  /**
   * Called when the link to a node, or the node's state, has changed. Unless the node is down, it
   * is polled again, because it may have restarted or missed a poll.
   */
  review(node: string): void {
    if (!this.#links.isGone(node)) {
      this.#graceTimers.get(node)?.()
      this.#graceTimers.delete(node)
      this.#ask(node, this.#following(node))
    } else if (!this.#graceTimers.has(node)) {
      const cancel = this.#timers.after(REFUTATION_MS, () => this.#dropIfGone(node))
      this.#graceTimers.set(node, cancel)
    }
  }

  snapshot() {
    return {
      watched_topics: this.#watches.size,
      watched_members: this.#counts.held,
      omitted: this.#counts.omitted,
      gaps: this.#gaps,
    }
  }

  /** Ends all watches. Watchers that are still waiting get the members known so far. */
  stop(): void {
    for (const watch of [...this.#watches.values()]) {
      for (const watcher of [...watch.waiting.keys()]) this.#admit(watch, watcher)
      watch.members.watchers.clear()
      this.#end(watch)
    }
  }

  #begin(topic: string): Watch {
    const members = new WatchedTopic(this.#counts)
    const watch: Watch = { topic, members, followed: new Map(), waiting: new Map() }
    this.#watches.set(topic, watch)
    members.replace(HERE, this.#ownMembersOf(topic))
    for (const node of this.#links.nodesWith(topic)) this.announced(node, topic)
    this.#cancelInterval ??= this.#timers.every(ASK_INTERVAL_MS, () => this.#askAgain())
    return watch
  }

  /** Ends a watch. Other nodes are not told, and keep sending changes until the lease expires. */
  #end({ followed, members, topic }: Watch): void {
    followed.clear()
    members.close()
    this.#watches.delete(topic)
    if (!this.isEmpty) return
    this.#cancelInterval?.()
    this.#cancelInterval = undefined
    this.#silentIntervals.clear()
    for (const cancel of this.#graceTimers.values()) cancel()
    this.#graceTimers.clear()
  }

  /** Starts following a node. Returns false if it is already followed or is down. */
  #follow({ followed }: Watch, node: string): boolean {
    if (followed.has(node) || this.#links.isGone(node)) return false
    followed.set(node, { run: '', version: 0, isRepairing: false })
    return true
  }

  #unfollow(watch: Watch, node: string): void {
    watch.followed.delete(node)
    watch.members.replace(node, [])
    this.#admitIfComplete(watch)
  }

  #following(node: string): Watch[] {
    return [...this.#watches.values()].filter(({ followed }) => followed.has(node))
  }

  #dropIfGone(node: string): void {
    this.#graceTimers.delete(node)
    if (this.#links.isGone(node))
      for (const watch of this.#following(node)) this.#unfollow(watch, node)
  }

  #askAgain(): void {
    const byNode = new Map<string, Watch[]>()
    for (const watch of [...this.#watches.values()]) {
      this.#reviewFollowed(watch)
      for (const node of watch.followed.keys()) {
        if (!byNode.has(node)) byNode.set(node, [])
        byNode.get(node)?.push(watch)
      }
    }
    for (const node of this.#silentIntervals.keys())
      if (!byNode.has(node)) this.#silentIntervals.delete(node)
    for (const [node, watches] of byNode) {
      this.#silentIntervals.set(node, (this.#silentIntervals.get(node) ?? 0) + 1)
      this.#ask(node, watches)
    }
  }

  /**
   * Updates the set of followed nodes. A silent node is followed again from scratch: its members
   * are removed, but it is still polled.
   */
  #reviewFollowed(watch: Watch): void {
    const announced = this.#links.nodesWith(watch.topic)
    for (const [node, followed] of [...watch.followed]) {
      followed.isRepairing = false
      const isNeeded = announced.has(node) || watch.members.hasMembersAt(node)
      if (!isNeeded || this.#isSilent(node)) this.#unfollow(watch, node)
    }
    for (const node of announced) this.#follow(watch, node)
  }

  #isSilent(node: string): boolean {
    return (this.#silentIntervals.get(node) ?? 0) >= LOST_ASKS_MAX
  }

  #ask(node: string, watches: readonly Watch[]): void {
    const topics = watches.map(({ followed, topic }) => {
      const { run = '', version = 0 } = followed.get(node) ?? {}
      return { topic, run, version }
    })
    for (let at = 0; at < topics.length; at += TOPICS_PER_ASK_MAX)
      this.#links.send(node, { kind: 'ask', topics: topics.slice(at, at + TOPICS_PER_ASK_MAX) })
  }

  #admitIfComplete(watch: Watch): void {
    if (watch.waiting.size === 0) return
    for (const [node, { run }] of watch.followed) if (run === '' && !this.#isSilent(node)) return
    for (const [watcher, { isSynced }] of [...watch.waiting])
      if (isSynced) this.#admit(watch, watcher)
  }

  #admit({ members, waiting }: Watch, watcher: Watcher): void {
    waiting.get(watcher)?.cancel()
    if (waiting.delete(watcher)) members.add(watcher)
  }
}

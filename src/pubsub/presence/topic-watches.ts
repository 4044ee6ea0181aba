/**
 * The topics whose presence is watched at this node, and the nodes that it follows for them.
 * presence-links.ts describes the protocol.
 */
import type { Cancel, Env } from '../../base/index.ts'
import type { MemberRecord, PresencePayload } from '../../wire/index.ts'
import { ASK_INTERVAL_MS, LOST_ASKS_MAX, type PresenceLinks } from './presence-links.ts'
import { type MemberCounts, WatchedTopic, type Watcher } from './watched-topic.ts'

/** What is known here of one node's members on one topic. */
interface Followed {
  /** Empty until the node's list has arrived. */
  run: string
  version: number
  /** The list is asked for because of a gap; further gaps need no question of their own. */
  isRepairing: boolean
}

interface Watch {
  readonly topic: string
  readonly members: WatchedTopic
  /** By node id. */
  readonly followed: Map<string, Followed>
  /** Watchers that wait for the lists of other nodes. */
  readonly waiting: Map<Watcher, { isSynced: boolean; readonly cancel: Cancel }>
}

/** The members of a node that answers later than this arrive as joins. */
const FIRST_LIST_MS = 3_000
/**
 * When a partition heals, one side spreads that the nodes of the other have failed. They refute
 * that within this time, and keep their members.
 */
const REFUTATION_MS = 2_000
const TOPICS_PER_ASK_MAX = 500
/** Stands for this node among node ids. */
const HERE = ''

export class TopicWatches {
  readonly #timers: Env['timers']
  readonly #links: PresenceLinks
  readonly #ownMembersOf: (topic: string) => readonly MemberRecord[]
  readonly #watches = new Map<string, Watch>()
  /**
   * Intervals since each followed node last sent something. Not a time, so that a pause of this
   * process makes no member leave.
   */
  readonly #silentIntervals = new Map<string, number>()
  /** Timers of the nodes that are gone, and whose members have not left yet. */
  readonly #verdicts = new Map<string, Cancel>()
  readonly #counts: MemberCounts = { held: 0, omitted: 0 }
  #gaps = 0
  /** Runs while a topic is watched. */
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
   * The watcher gets the list once the other nodes have answered, and never before this call
   * returns.
   * @returns ends the watch
   */
  watch(topic: string, watcher: Watcher): Cancel {
    const watch = this.#watches.get(topic) ?? this.#begin(topic)
    const cancel = this.#timers.after(FIRST_LIST_MS, () => this.#admit(watch, watcher))
    const waiting = { isSynced: false, cancel }
    watch.waiting.set(watcher, waiting)
    // A join or leave that a linked node has acknowledged is in the list.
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

  /** The catalog shows a member of another node. */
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
    // Messages that take different ways may overtake each other.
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
   * A link to a node, or its state, has changed. Unless it is gone, it may be a new process, or
   * have missed a question.
   */
  review(node: string): void {
    if (!this.#links.isGone(node)) {
      this.#verdicts.get(node)?.()
      this.#verdicts.delete(node)
      this.#ask(node, this.#following(node))
    } else if (!this.#verdicts.has(node)) {
      const cancel = this.#timers.after(REFUTATION_MS, () => this.#dropIfGone(node))
      this.#verdicts.set(node, cancel)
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

  /** Those that still wait get what is known. */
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

  /** Other nodes send changes until the lease ends. */
  #end({ followed, members, topic }: Watch): void {
    followed.clear()
    members.close()
    this.#watches.delete(topic)
    if (!this.isEmpty) return
    this.#cancelInterval?.()
    this.#cancelInterval = undefined
    this.#silentIntervals.clear()
    for (const cancel of this.#verdicts.values()) cancel()
    this.#verdicts.clear()
  }

  /** False: it is followed already, or gone. */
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
    this.#verdicts.delete(node)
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

  /** A silent node is followed anew: its members leave, and it is still asked. */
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

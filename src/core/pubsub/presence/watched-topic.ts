/** The members of one topic across all nodes, merged for the watchers on this node. */
import type { PresenceReport } from '../../base/index.ts'
import type { MemberRecord } from '../../wire/index.ts'

export type MemberReport = PresenceReport<MemberRecord>

/**
 * A callback that gets the full member list first, and then each change. All watchers get the same
 * report object. It must not throw.
 */
export type Watcher = (report: MemberReport) => void

/** Counters that all watched topics of a node share. */
export interface MemberCounts {
  held: number
  /** The number of members that were left out because of a limit. */
  omitted: number
}

/** The limit exists because a member list is sent to a client as one message. */
const MEMBERS_PER_TOPIC_MAX = 10_000
const MEMBERS_MAX = 200_000

export class WatchedTopic {
  /** The watchers that have received the member list. */
  readonly watchers = new Set<Watcher>()
  readonly #counts: MemberCounts
  /**
   * The members, keyed by id. A cluster client that moves is on two nodes for a few seconds, which
   * counts as neither a join nor a leave.
   */
  readonly #members = new Map<string, { readonly member: MemberRecord; nodes: number }>()
  /** The ids of the members on each node. */
  readonly #idsAt = new Map<string, Set<string>>()
  /**
   * The reports waiting to be delivered. A delivery may close a slow connection, whose members then
   * leave. The report about that is queued here until all watchers have received the earlier one.
   */
  readonly #reports: MemberReport[] = []

  constructor(counts: MemberCounts) {
    this.#counts = counts
  }

  hasMembersAt(node: string): boolean {
    return this.#idsAt.has(node)
  }

  /** Sends the member list to a watcher, and every change from then on. */
  add(watcher: Watcher): void {
    this.watchers.add(watcher)
    watcher({ members: Array.from(this.#members.values(), ({ member }) => member) })
  }

  /** Replaces the members of one node with the given list. */
  replace(node: string, members: readonly MemberRecord[]): void {
    const ids = new Set(members.map(({ id }) => id))
    const left = [...(this.#idsAt.get(node) ?? [])].filter((id) => !ids.has(id))
    this.change(node, members, left)
  }

  change(node: string, joinedThere: readonly MemberRecord[], leftThere: readonly string[]): void {
    const ids = this.#idsAt.get(node) ?? new Set()
    const left = leftThere.filter((id) => this.#remove(ids, id))
    const joined = joinedThere.filter((member) => this.#insert(ids, member))
    if (ids.size === 0) this.#idsAt.delete(node)
    else this.#idsAt.set(node, ids)
    if (joined.length + left.length > 0) this.#report({ joined, left })
  }

  /** Releases all members. Call this when the last watcher has been removed. */
  close(): void {
    for (const ids of this.#idsAt.values()) this.#counts.held -= ids.size
    this.#idsAt.clear()
    this.#members.clear()
  }

  /** Records a member of one node. Returns true if the member is new to the topic. */
  #insert(ids: Set<string>, member: MemberRecord): boolean {
    if (ids.has(member.id)) return false
    const present = this.#members.get(member.id)
    const isFull = this.#members.size >= MEMBERS_PER_TOPIC_MAX || this.#counts.held >= MEMBERS_MAX
    if (present === undefined && isFull) {
      this.#counts.omitted++
      return false
    }
    ids.add(member.id)
    this.#counts.held++
    if (present === undefined) this.#members.set(member.id, { member, nodes: 1 })
    else present.nodes++
    return present === undefined
  }

  /** Removes a member of one node. Returns true if the member is no longer on any node. */
  #remove(ids: Set<string>, id: string): boolean {
    const present = this.#members.get(id)
    if (present === undefined || !ids.delete(id)) return false
    this.#counts.held--
    return --present.nodes === 0 && this.#members.delete(id)
  }

  #report(report: MemberReport): void {
    if (this.#reports.push(report) > 1) return
    for (const next of this.#reports) for (const watcher of this.watchers) watcher(next)
    this.#reports.length = 0
  }
}

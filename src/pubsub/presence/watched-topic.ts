/** The members of one topic on all nodes, merged for the watchers at this node. */
import type { PresenceReport } from '../../base/index.ts'
import type { MemberRecord } from '../../wire/index.ts'

export type MemberReport = PresenceReport<MemberRecord>

/** Gets all members, and then changes. Watchers share each report. Must not throw. */
export type Watcher = (report: MemberReport) => void

/** Shared by all watched topics of a node. */
export interface MemberCounts {
  held: number
  /** Members that were not taken because of a limit. */
  omitted: number
}

/** A list reaches a client as one message. */
const MEMBERS_PER_TOPIC_MAX = 10_000
const MEMBERS_MAX = 200_000

export class WatchedTopic {
  /** Those that have got the list. */
  readonly watchers = new Set<Watcher>()
  readonly #counts: MemberCounts
  /**
   * By id. A cluster client that moves is at two nodes for some seconds, and neither joins nor
   * leaves by that.
   */
  readonly #members = new Map<string, { readonly member: MemberRecord; nodes: number }>()
  /** Ids of members, by their node. */
  readonly #idsAt = new Map<string, Set<string>>()
  /**
   * A delivery may end a slow connection, whose members then leave. That report waits here until
   * all watchers have the earlier one.
   */
  readonly #reports: MemberReport[] = []

  constructor(counts: MemberCounts) {
    this.#counts = counts
  }

  hasMembersAt(node: string): boolean {
    return this.#idsAt.has(node)
  }

  /** Sends the list to a watcher, and all changes from then on. */
  add(watcher: Watcher): void {
    this.watchers.add(watcher)
    watcher({ members: Array.from(this.#members.values(), ({ member }) => member) })
  }

  /** Makes these the only members at a node. */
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

  /** To be called when the last watcher has gone. */
  close(): void {
    for (const ids of this.#idsAt.values()) this.#counts.held -= ids.size
    this.#idsAt.clear()
    this.#members.clear()
  }

  /** True: the member is new to the topic. */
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

  /** True: the member is at no node any more. */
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

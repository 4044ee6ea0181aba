/**
 * One term of one leader: how far its followers are, what that commits, who may read, and whether
 * it still leads.
 */
import { FollowerProgress, type SendingLeader } from './follower-progress.ts'
import type { RaftLog } from './log.ts'
import type { Members, Outgoing, RaftAnswer } from './messages.ts'

interface OpenRead {
  readonly id: number
  /** What has to be applied before the read. */
  readonly index: number
  /** A majority has to answer a request as late as this. */
  readonly requestId: number
}

/** A follower that answers, and does not have what others have. */
export interface LaggingFollower {
  readonly id: string
  /** Committed ones that it lacks. */
  readonly entries: number
  /** False: it follows by snapshots, since the leader does not have the entries that it needs. */
  readonly hasLog: boolean
}

/** A follower that has lacked the same entry for so long does not merely wait for its turn. */
const LAG_MS = 30_000
/** Longer than any follower takes for an answer. */
const SILENT_MS = 3_000

export class Leadership {
  readonly sinceMs: number
  /** Its first entry. What earlier leaders have committed is known once this is committed. */
  readonly firstIndex: number
  /** Who takes over; undefined: nobody is asked to. */
  successor: { readonly id: string; readonly dueMs: number; isAsked: boolean } | undefined
  readonly #id: string
  readonly #followers = new Map<string, FollowerProgress>()
  #voters: readonly string[] = []
  #reads: OpenRead[] = []
  /** A read waits for an answer to a request as late as this; 0: none does. */
  #neededRequestId = 0

  constructor(id: string, nowMs: number, firstIndex: number) {
    this.#id = id
    this.sinceMs = nowMs
    this.firstIndex = firstIndex
  }

  setMembers({ learners, voters }: Members, nowMs: number): void {
    this.#voters = voters
    const all = new Set([...voters, ...learners])
    for (const id of this.#followers.keys()) if (!all.has(id)) this.#followers.delete(id)
    for (const id of all)
      if (id !== this.#id && !this.#followers.has(id))
        this.#followers.set(id, new FollowerProgress(id, this.firstIndex - 1, nowMs))
  }

  replicate(nowMs: number, leader: SendingLeader, out: Outgoing[]): void {
    for (const follower of this.#followers.values())
      follower.replicate(nowMs, leader, this.#neededRequestId, out)
    const { successor } = this
    if (
      successor === undefined ||
      successor.isAsked ||
      this.matchIndexOf(successor.id) !== leader.log.lastIndex
    )
      return
    successor.isAsked = true
    out.push({
      to: successor.id,
      ticket: leader.nextRequestId(),
      request: { kind: 'timeout_now', term: leader.term },
    })
  }

  /**
   * @returns when the entries that the follower has stored now were sent; undefined: there were
   *   none
   */
  handleAnswer(
    from: string,
    requestId: number,
    answer: RaftAnswer,
    nowMs: number,
    log: RaftLog,
  ): number | undefined {
    const follower = this.#followers.get(from)
    if (follower?.wasSent(requestId) !== true) return undefined
    follower.lastContactMs = nowMs
    const sentMs =
      answer.kind === 'append_entries'
        ? follower.handleAppendAnswer(requestId, answer, log)
        : undefined
    if (answer.kind === 'install_snapshot') follower.handleSnapshotAnswer(requestId, answer)
    follower.lastAnsweredId = Math.max(follower.lastAnsweredId, requestId)
    return sentMs
  }

  /**
   * The last entry that a majority has stored.
   * @param storedIndex the last one that the leader itself has
   */
  majorityMatchIndex(storedIndex: number): number {
    return this.#ofMajority((id) => (id === this.#id ? storedIndex : this.matchIndexOf(id)))
  }

  matchIndexOf(id: string): number {
    return this.#followers.get(id)?.matchIndex ?? 0
  }

  lastContactMs(id: string): number | undefined {
    return this.#followers.get(id)?.lastContactMs
  }

  laggingFollowers(nowMs: number, log: RaftLog, commitIndex: number): readonly LaggingFollower[] {
    const followers = [...this.#followers.values()].filter(
      (follower) =>
        nowMs - follower.lastContactMs < SILENT_MS &&
        (follower.isWithoutLog(log) || follower.lagMs(nowMs) >= LAG_MS),
    )
    return followers.map((follower) => ({
      id: follower.id,
      entries: Math.max(0, commitIndex - follower.reachedIndex),
      hasLog: !follower.isWithoutLog(log),
    }))
  }

  /** When the leader last knew that a majority follows it. */
  majorityContactMs(nowMs: number): number {
    return this.#ofMajority((id) =>
      id === this.#id ? nowMs : (this.#followers.get(id)?.lastContactMs ?? this.sinceMs),
    )
  }

  /** @param index what is committed now */
  addRead(id: number, index: number, nextRequestId: number): void {
    this.#reads.push({ id, index: Math.max(index, this.firstIndex), requestId: nextRequestId })
    // Those that wait already are answered by what is under way; one more round of requests serves
    // all that come until it is sent.
    if (this.#neededRequestId === 0) this.#neededRequestId = nextRequestId
  }

  /** Reads of which it is certain that nobody else had taken over when they began. */
  confirmedReads(): readonly Pick<OpenRead, 'id' | 'index'>[] {
    if (this.#reads.length === 0) return this.#reads
    const requestId = this.#ofMajority((id) =>
      id === this.#id ? Number.POSITIVE_INFINITY : (this.#followers.get(id)?.lastAnsweredId ?? 0),
    )
    const open = this.#reads.findIndex((read) => read.requestId > requestId)
    const confirmed = open === -1 ? this.#reads : this.#reads.slice(0, open)
    if (confirmed.length > 0) this.#reads = open === -1 ? [] : this.#reads.slice(open)
    this.#neededRequestId = this.#reads[0]?.requestId ?? 0
    return confirmed
  }

  wakeMs(leader: SendingLeader): number {
    let wake = this.successor?.dueMs ?? Number.POSITIVE_INFINITY
    for (const follower of this.#followers.values()) wake = Math.min(wake, follower.wakeMs(leader))
    return wake
  }

  /** The largest value that a majority of the voters has reached. */
  #ofMajority(reached: (id: string) => number): number {
    const values = this.#voters.map(reached).sort((a, b) => b - a)
    return values[majorityOf(values.length) - 1] ?? Number.NEGATIVE_INFINITY
  }
}

export function majorityOf(members: number): number {
  return Math.floor(members / 2) + 1
}

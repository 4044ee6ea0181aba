/**
 * The state of a leader during one term: the followers' progress, the resulting commit index, the
 * pending reads, and whether a majority still follows it.
 */
import { FollowerProgress, type SendingLeader } from './follower-progress.ts'
import type { RaftLog } from './log.ts'
import type { Members, Outgoing, RaftAnswer } from './messages.ts'

interface OpenRead {
  readonly id: number
  /** The log index that must be applied before the read may proceed. */
  readonly index: number
  /** The read is confirmed once a majority has answered a request with at least this id. */
  readonly requestId: number
}

/** A follower that responds but lags behind the others. */
export interface LaggingFollower {
  readonly id: string
  /** The number of committed entries that the follower lacks. */
  readonly entries: number
  /**
   * False if the follower is kept up to date with snapshots, because the leader no longer has the
   * entries that it needs.
   */
  readonly hasLog: boolean
}

/**
 * A follower that has lacked the same entry for this long is really lagging, not just briefly
 * behind.
 */
const LAG_MS = 30_000
/**
 * A follower that has not responded for this long counts as unreachable. No normal answer takes
 * this long.
 */
const SILENT_MS = 3_000

export class Leadership {
  readonly sinceMs: number
  /**
   * The index of this leader's first entry. Once that entry is committed, everything that earlier
   * leaders committed is known.
   */
  readonly firstIndex: number
  /**
   * The member to which the leadership is being transferred, or undefined if no transfer is in
   * progress.
   */
  successor: { readonly id: string; readonly dueMs: number; isAsked: boolean } | undefined
  readonly #id: string
  readonly #followers = new Map<string, FollowerProgress>()
  #voters: readonly string[] = []
  #reads: OpenRead[] = []
  /** The lowest request id whose answer a pending read needs, or 0 if no read is waiting. */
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
   * Handles a follower's answer.
   * @returns When the newly acknowledged entries were sent, or undefined if the answer acknowledges
   *   none.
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
   * Returns the index of the last entry that a majority has stored.
   * @param storedIndex The index of the last entry that the leader itself has stored.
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

  /** Returns the latest time at which the leader knew that a majority was following it. */
  majorityContactMs(nowMs: number): number {
    return this.#ofMajority((id) =>
      id === this.#id ? nowMs : (this.#followers.get(id)?.lastContactMs ?? this.sinceMs),
    )
  }

  /**
   * Registers a read that waits for the leadership to be confirmed.
   * @param index The current commit index.
   */
  addRead(id: number, index: number, nextRequestId: number): void {
    this.#reads.push({ id, index: Math.max(index, this.firstIndex), requestId: nextRequestId })
    // Reads that are already waiting are confirmed by the round in flight. One further round of
    // requests serves all reads that arrive before it is sent.
    if (this.#neededRequestId === 0) this.#neededRequestId = nextRequestId
  }

  /**
   * Removes and returns the reads for which it is now certain that no other leader had taken over
   * when they began.
   */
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

  /** Returns the largest value that a majority of the voters has reached. */
  #ofMajority(reached: (id: string) => number): number {
    const values = this.#voters.map(reached).sort((a, b) => b - a)
    return values[majorityOf(values.length) - 1] ?? Number.NEGATIVE_INFINITY
  }
}

export function majorityOf(members: number): number {
  return Math.floor(members / 2) + 1
}

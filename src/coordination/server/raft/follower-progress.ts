/** Tracks what a leader knows about one follower, and decides what to send it next. */
import type { Position, RaftLog } from './log.ts'
import type { AppendAnswer, AppendRequest, Outgoing, Snapshot, SnapshotAnswer } from './messages.ts'
import type { Timing } from './timing.ts'

interface OpenRequest {
  readonly requestId: number
  readonly sentMs: number
  readonly dueMs: number
  /** The index just before the entries that were sent. */
  readonly prevIndex: number
  readonly entries: number
}

/**
 * The maximum total size of the entries in one message, in characters. Nodes refuse long messages,
 * and close a link whose backlog is too large.
 */
const ENTRIES_SIZE = 256 * 1024

/** A snapshot that is being sent in parts. */
interface Transfer {
  readonly from: Snapshot
  /** The number of characters that the follower has acknowledged. */
  offset: number
  /** What `offset` will be once the follower has acknowledged the current part. */
  sent: number
}

export interface SendingLeader {
  readonly term: number
  readonly log: RaftLog
  readonly timing: Timing
  readonly commitIndex: number
  /**
   * Returns a snapshot that covers the compacted part of the log and extends beyond `index`, or
   * undefined if there is none yet.
   */
  snapshotAfter(index: number): Snapshot | undefined
  /**
   * Whether messages include the membership. It is false for groups whose membership never changes.
   */
  readonly namesMembers: boolean
  nextRequestId(): number
}

export class FollowerProgress {
  readonly id: string
  /** The index of the last entry that the follower is known to have stored. */
  matchIndex = 0
  /** When the follower last responded in this term, in milliseconds. */
  lastContactMs: number
  /**
   * The id of the latest request that the follower answered. Whatever the answer was, it shows that
   * this leader was still the leader when the request was sent.
   */
  lastAnsweredId = 0
  /** The index of the next entry to send. */
  #nextIndex: number
  /**
   * Whether the end of the follower's log is known, so that further requests can be pipelined
   * without waiting for answers.
   */
  #isReplicating = false
  #inflight: OpenRequest[] = []
  #sentMs = Number.NEGATIVE_INFINITY
  #firstRequestId = Number.POSITIVE_INFINITY
  #lastRequestId = 0
  #sentCommit = 0
  #snapshot: Transfer | undefined
  /**
   * The last index of a snapshot that the follower received without confirming that entries can
   * follow it.
   */
  #restoredIndex = 0
  /**
   * The commit index that the follower must reach to count as caught up, and when that target was
   * set. A new target is set once the follower has reached the previous one.
   */
  #goal: { readonly index: number; readonly sinceMs: number }

  constructor(id: string, lastIndex: number, nowMs: number) {
    this.id = id
    this.#nextIndex = lastIndex + 1
    this.lastContactMs = nowMs
    this.#goal = { index: lastIndex, sinceMs: nowMs }
  }

  /**
   * The highest index that the follower's state may have reached, through entries or a snapshot.
   */
  get reachedIndex(): number {
    return Math.max(this.matchIndex, this.#restoredIndex)
  }

  /**
   * Returns how long the follower has been short of its catch-up target, or 0 if it has reached it.
   */
  lagMs(nowMs: number): number {
    return this.reachedIndex >= this.#goal.index ? 0 : nowMs - this.#goal.sinceMs
  }

  /**
   * Returns whether the follower has lost its log and needs entries that this leader no longer has,
   * so that it must receive snapshots.
   */
  isWithoutLog({ base }: RaftLog): boolean {
    return this.#restoredIndex > 0 && this.#nextIndex <= base.index
  }

  /**
   * Returns whether a request was sent during this leadership. A late answer may belong to an
   * earlier leader, even if that was the same member.
   */
  wasSent(requestId: number): boolean {
    return requestId >= this.#firstRequestId && requestId <= this.#lastRequestId
  }

  /**
   * Appends to `out` all requests that can be sent to the follower now.
   * @param neededRequestId If not 0, the follower must be sent a request with at least this id,
   *   because a read is waiting for the answer.
   */
  replicate(nowMs: number, leader: SendingLeader, neededRequestId: number, out: Outgoing[]): void {
    this.#expireRequests(nowMs)
    if (this.reachedIndex >= this.#goal.index && leader.commitIndex > this.#goal.index)
      this.#goal = { index: leader.commitIndex, sinceMs: nowMs }
    const needsSnapshot = this.#nextIndex <= leader.log.base.index
    if (needsSnapshot && this.#snapshot === undefined) {
      const from = leader.snapshotAfter(this.reachedIndex)
      if (from !== undefined) this.#snapshot = { from, offset: 0, sent: 0 }
    }
    if (this.#snapshot !== undefined) {
      if (this.#inflight.length === 0) this.#sendPart(nowMs, leader, this.#snapshot, out)
      return
    }
    if (needsSnapshot) {
      // Until a snapshot is available, send heartbeats that match any log.
      this.#nextIndex = 1
    } else {
      const window = this.#inflightMax(leader)
      while (this.#inflight.length < window && this.#nextIndex <= leader.log.lastIndex)
        this.#sendEntries(nowMs, leader, out)
    }
    if (this.#isPaused(leader)) return
    if (this.#lastRequestId < neededRequestId || nowMs >= this.#heartbeatDueMs(leader))
      this.#send(nowMs, leader, 0, out)
  }

  /** Returns when `replicate` must run next if nothing else happens. */
  wakeMs(leader: SendingLeader): number {
    const givenUpMs = this.#inflight[0]?.dueMs ?? Number.POSITIVE_INFINITY
    return this.#isPaused(leader) ? givenUpMs : Math.min(this.#heartbeatDueMs(leader), givenUpMs)
  }

  /**
   * Handles the answer to an AppendEntries request.
   * @returns When the newly acknowledged entries were sent, or undefined if the answer acknowledges
   *   none.
   */
  handleAppendAnswer(
    requestId: number,
    { conflictIndex, conflictTerm, success }: AppendAnswer,
    log: RaftLog,
  ): number | undefined {
    const open = this.#untrack(requestId)
    if (open === undefined) return undefined
    if (success) {
      this.matchIndex = Math.max(this.matchIndex, open.prevIndex + open.entries)
      this.#nextIndex = Math.max(this.#nextIndex, this.matchIndex + 1)
      this.#isReplicating = true
      return open.entries > 0 ? open.sentMs : undefined
    }
    // A later request has already been answered, so this refusal is stale.
    if (requestId < this.lastAnsweredId) return undefined
    const next = nextAfterConflict(
      { index: conflictIndex, term: conflictTerm },
      open.prevIndex,
      log,
    )
    this.#nextIndex = Math.max(1, Math.min(next, open.prevIndex))
    // `matchIndex` may go down. If this refusal overtook an earlier answer, that answer's progress
    // is rediscovered. Python members can also really lose entries.
    this.matchIndex = Math.min(this.matchIndex, this.#nextIndex - 1)
    this.#isReplicating = false
    this.#inflight = []
    return undefined
  }

  handleSnapshotAnswer(requestId: number, { success }: SnapshotAnswer): void {
    if (this.#untrack(requestId) === undefined || this.#snapshot === undefined) return
    const { from, sent } = this.#snapshot
    this.#snapshot.offset = sent
    if (success !== false && sent < from.state.length) return
    this.#snapshot = undefined
    if (success === false) return
    this.#nextIndex = from.index + 1
    // If the follower does not report whether it installed the snapshot, its next answer will show
    // it.
    if (success === true) this.matchIndex = Math.max(this.matchIndex, from.index)
    else this.#restoredIndex = from.index
  }

  /**
   * Returns when the next heartbeat is due. A new commit index makes it due sooner, but does not
   * get a message of its own, because the next entries carry it too.
   */
  #heartbeatDueMs({ commitIndex, timing }: SendingLeader): number {
    const isBehind = Math.min(commitIndex, this.matchIndex) > this.#sentCommit
    return this.#sentMs + (isBehind ? timing.heartbeatMs / 4 : timing.heartbeatMs)
  }

  #inflightMax({ timing }: SendingLeader): number {
    return this.#isReplicating ? timing.inflightMax : 1
  }

  /** Returns whether sending must pause until an answer arrives or the open request times out. */
  #isPaused(leader: SendingLeader): boolean {
    if (this.#inflight.length === 0) return false
    return (
      this.#snapshot !== undefined ||
      leader.timing.inflightMax === 1 ||
      this.#inflight.length > this.#inflightMax(leader)
    )
  }

  #sendEntries(nowMs: number, leader: SendingLeader, out: Outgoing[]): void {
    const count = leader.log.countFitting(this.#nextIndex, leader.timing.entriesMax, ENTRIES_SIZE)
    this.#send(nowMs, leader, count, out)
    this.#nextIndex += count
  }

  #send(nowMs: number, leader: SendingLeader, count: number, out: Outgoing[]): void {
    const { commitIndex, log, term, timing } = leader
    const prevLogIndex = this.#nextIndex - 1
    const request: AppendRequest = {
      kind: 'append_entries',
      term,
      prevLogIndex,
      prevLogTerm: log.termAt(prevLogIndex) ?? 0,
      entries: count === 0 ? [] : log.from(this.#nextIndex, count),
      // Limit the commit index to the entries sent. The follower's later entries may differ from
      // the leader's, and Python members would commit them without checking.
      leaderCommit: Math.min(commitIndex, prevLogIndex + count),
      confirmedIndex: this.matchIndex,
    }
    this.#sentCommit = request.leaderCommit
    this.#track(
      nowMs,
      leader.nextRequestId(),
      nowMs + timing.answerTimeoutMs(count),
      prevLogIndex,
      count,
    )
    out.push({ to: this.id, ticket: this.#lastRequestId, request })
  }

  #sendPart(nowMs: number, leader: SendingLeader, sending: Transfer, out: Outgoing[]): void {
    const { index, members, state, term } = sending.from
    const { answerTimeoutMs, entriesMax, snapshotPartMax } = leader.timing
    const data = state.slice(sending.offset, sending.offset + snapshotPartMax)
    this.#track(nowMs, leader.nextRequestId(), nowMs + answerTimeoutMs(entriesMax), index, 0)
    out.push({
      to: this.id,
      ticket: this.#lastRequestId,
      request: {
        kind: 'install_snapshot',
        term: leader.term,
        lastIncludedIndex: index,
        lastIncludedTerm: term,
        members: leader.namesMembers ? members : undefined,
        data,
        offset: sending.offset,
        done: sending.offset + data.length >= state.length,
      },
    })
    sending.sent = sending.offset + data.length
  }

  #track(
    nowMs: number,
    requestId: number,
    dueMs: number,
    prevIndex: number,
    entries: number,
  ): void {
    this.#sentMs = nowMs
    this.#lastRequestId = requestId
    this.#firstRequestId = Math.min(this.#firstRequestId, requestId)
    this.#inflight.push({ requestId, sentMs: nowMs, dueMs, prevIndex, entries })
  }

  #untrack(requestId: number): OpenRequest | undefined {
    const place = this.#inflight.findIndex((open) => open.requestId === requestId)
    if (place === -1) return undefined
    return this.#inflight.splice(place, 1)[0]
  }

  /**
   * Treats a request that was not answered in time as lost, along with everything sent after it.
   */
  #expireRequests(nowMs: number): void {
    const [first] = this.#inflight
    if (first === undefined || first.dueMs > nowMs) return
    this.#inflight = []
    this.#isReplicating = false
    // During a snapshot only the lost part is resent. A long snapshot would never arrive if each
    // loss restarted it.
    if (this.#snapshot === undefined)
      this.#nextIndex = Math.min(this.#nextIndex, first.prevIndex + 1)
  }
}

/**
 * Returns the index to continue from after a follower has refused entries, using its hint about
 * where the logs diverge.
 */
function nextAfterConflict({ index, term }: Position, refused: number, log: RaftLog): number {
  // The follower is a Python member whose log is empty, which is also the case after a snapshot.
  if (index === 0) return 1
  if (index < 0) return refused
  if (term > 0) {
    if (log.termAt(index) === term) return index + 1
    const last = log.lastIndexOfTerm(term, index)
    if (last !== undefined) return last + 1
  }
  return index
}

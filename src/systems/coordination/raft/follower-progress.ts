/** What a leader knows of one follower, and what it sends next. */
import type { Position, RaftLog } from './log.ts'
import type { AppendAnswer, AppendRequest, Outgoing, Snapshot, SnapshotAnswer } from './messages.ts'
import type { Timing } from './timing.ts'

interface OpenRequest {
  readonly requestId: number
  readonly sentMs: number
  readonly dueMs: number
  /** Before the entries that were sent. */
  readonly prevIndex: number
  readonly entries: number
}

/**
 * Characters of entries in one message: nodes refuse long ones, and close a link on which too much
 * waits.
 */
const ENTRIES_SIZE = 256 * 1024

/** A snapshot on its way, part by part. */
interface Transfer {
  readonly from: Snapshot
  /** Characters that the follower has. */
  offset: number
  /** The same once it has answered. */
  sent: number
}

export interface SendingLeader {
  readonly term: number
  readonly log: RaftLog
  readonly timing: Timing
  readonly commitIndex: number
  /**
   * Covers what the log has given up, and more than a follower has. Undefined: there is none yet.
   */
  snapshotAfter(index: number): Snapshot | undefined
  /** False: members never change, and messages do not name them. */
  readonly namesMembers: boolean
  nextRequestId(): number
}

export class FollowerProgress {
  readonly id: string
  /** The last entry that it is known to have stored. */
  matchIndex = 0
  /** Its last answer in this term, in ms. */
  lastContactMs: number
  /**
   * The latest of its requests that was answered: whatever its answer was, the leader led when the
   * request was sent.
   */
  lastAnsweredId = 0
  /** The next entry it gets. */
  #nextIndex: number
  /** Where its log ends is known, so that it can be sent more before it has answered. */
  #isReplicating = false
  #inflight: OpenRequest[] = []
  #sentMs = Number.NEGATIVE_INFINITY
  #firstRequestId = Number.POSITIVE_INFINITY
  #lastRequestId = 0
  #sentCommit = 0
  #snapshot: Transfer | undefined
  /** Its state goes up to here by a snapshot of which it has not said that entries can follow. */
  #restoredIndex = 0
  /**
   * What was committed when it last had all, and when that was: it is behind until it has as much.
   */
  #goal: { readonly index: number; readonly sinceMs: number }

  constructor(id: string, lastIndex: number, nowMs: number) {
    this.id = id
    this.#nextIndex = lastIndex + 1
    this.lastContactMs = nowMs
    this.#goal = { index: lastIndex, sinceMs: nowMs }
  }

  /** How far its state can be. */
  get reachedIndex(): number {
    return Math.max(this.matchIndex, this.#restoredIndex)
  }

  /** How long it has not had what was committed at their begin; 0: it has all. */
  lagMs(nowMs: number): number {
    return this.reachedIndex >= this.#goal.index ? 0 : nowMs - this.#goal.sinceMs
  }

  /**
   * It has lost its log, and needs entries that this leader does not have: it gets the state as a
   * whole.
   */
  isWithoutLog({ base }: RaftLog): boolean {
    return this.#restoredIndex > 0 && this.#nextIndex <= base.index
  }

  /**
   * An answer can come so late that it is one to an earlier leader, even if that was the same
   * member.
   */
  wasSent(requestId: number): boolean {
    return requestId >= this.#firstRequestId && requestId <= this.#lastRequestId
  }

  /**
   * All that can be sent now.
   * @param neededRequestId a request as late as this has to be answered; 0: none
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
      // Until there is one, it gets heartbeats that fit any log.
      this.#nextIndex = 1
    } else {
      const window = this.#inflightMax(leader)
      while (this.#inflight.length < window && this.#nextIndex <= leader.log.lastIndex)
        this.#sendEntries(nowMs, leader, out)
    }
    if (this.#mustAnswer(leader)) return
    if (this.#lastRequestId < neededRequestId || nowMs >= this.#heartbeatDueMs(leader))
      this.#send(nowMs, leader, 0, out)
  }

  /** When `replicate` has something to do although nothing happens. */
  wakeMs(leader: SendingLeader): number {
    const givenUpMs = this.#inflight[0]?.dueMs ?? Number.POSITIVE_INFINITY
    return this.#mustAnswer(leader) ? givenUpMs : Math.min(this.#heartbeatDueMs(leader), givenUpMs)
  }

  /** @returns when the entries that are stored now were sent; undefined: none were */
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
    // A later request was answered already: this answer came late, and says nothing new.
    if (requestId < this.lastAnsweredId) return undefined
    const next = nextAfterConflict(
      { index: conflictIndex, term: conflictTerm },
      open.prevIndex,
      log,
    )
    this.#nextIndex = Math.max(1, Math.min(next, open.prevIndex))
    // A refusal that overtook an earlier answer: what that one said is found out again. Members of
    // the Python implementation can lose entries, too.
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
    // Whoever does not say whether it has the snapshot shows it by its next answer.
    if (success === true) this.matchIndex = Math.max(this.matchIndex, from.index)
    else this.#restoredIndex = from.index
  }

  /** It hears of commits soon, but not by a message for each: the next entries bring them too. */
  #heartbeatDueMs({ commitIndex, timing }: SendingLeader): number {
    const isBehind = Math.min(commitIndex, this.matchIndex) > this.#sentCommit
    return this.#sentMs + (isBehind ? timing.heartbeatMs / 4 : timing.heartbeatMs)
  }

  #inflightMax({ timing }: SendingLeader): number {
    return this.#isReplicating ? timing.inflightMax : 1
  }

  /** Nothing more is sent before an answer, or until the open request counts as lost. */
  #mustAnswer(leader: SendingLeader): boolean {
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
      // What follows these entries there may be different, and members of the Python implementation
      // commit it without a look.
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

  /** What was not answered in time was lost, and so may be all that was sent after it. */
  #expireRequests(nowMs: number): void {
    const [first] = this.#inflight
    if (first === undefined || first.dueMs > nowMs) return
    this.#inflight = []
    this.#isReplicating = false
    // A part of a snapshot is sent again: a long one would never arrive if each loss began it anew.
    if (this.#snapshot === undefined)
      this.#nextIndex = Math.min(this.#nextIndex, first.prevIndex + 1)
  }
}

/**
 * Where to go on after a follower has refused entries, by what it said of the place where the logs
 * differ.
 */
function nextAfterConflict({ index, term }: Position, refused: number, log: RaftLog): number {
  // A member of the Python implementation, whose log is empty: also after a snapshot.
  if (index === 0) return 1
  if (index < 0) return refused
  if (term > 0) {
    if (log.termAt(index) === term) return index + 1
    const last = log.lastIndexOfTerm(term, index)
    if (last !== undefined) return last + 1
  }
  return index
}

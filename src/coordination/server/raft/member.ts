/**
 * One member of a Raft group, as a pure state machine (Ongaro and Ousterhout, "In Search of an
 * Understandable Consensus Algorithm", 2014; section numbers below refer to the extended version).
 * Its inputs are requests, answers and the time. Its outputs are messages, changes to store, and
 * committed entries.
 *
 * `Group` (group.ts) drives it. After one or more events, the group:
 *
 * 1. calls `tick`, sends the result of `takeMessages`, and applies that of `takeCommitted`;
 * 2. stores the result of `takeWrite` unless a write is in progress, and then calls
 *    `written`. Votes and acknowledgements are sent only after that;
 * 3. calls `tick` again at `wakeMs`.
 */
import type { Random } from '../../../core/base/index.ts'
import { RaftCounts } from './counts.ts'
import type { ElectionEvent } from './election-event.ts'
import { type LaggingFollower, Leadership, majorityOf } from './leadership.ts'
import { type Entry, LOG_START, type Position, RaftLog } from './log.ts'
import type {
  AppendAnswer,
  AppendRequest,
  Members,
  Outgoing,
  RaftAnswer,
  RaftRequest,
  Snapshot,
  SnapshotRequest,
  VoteRequest,
} from './messages.ts'
import type { RaftWrite, StoredState } from './stored-state.ts'
import { electionWaitMs, type Timing } from './timing.ts'

/** The maximum size of a snapshot, in characters. */
const SNAPSHOT_MAX = 256 * 1024 * 1024
const FIRST_REQUEST_ID_MAX = 2 ** 40
/**
 * The upper limit of the extra delay before a leader that stepped down for lack of a majority
 * becomes a candidate again.
 */
const STEP_DOWN_WAIT_MS_MAX = 2_000

export type Role = 'follower' | 'candidate' | 'leader'

export interface MemberOptions {
  readonly id: string
  readonly random: Random
  /**
   * Returns the time in Unix seconds. It is used only to timestamp entries for people who read the
   * log.
   */
  readonly wall: () => number
  readonly timing: Timing
  /**
   * Whether the group may contain Python members. In such a mixed group the membership never
   * changes, the log is never compacted, and elections have no pre-vote.
   */
  readonly isMixed?: boolean
  readonly observe?: (event: ElectionEvent, nowMs: number) => void
}

export type NewEntry = Omit<Entry, 'term' | 'index'>

/** A safety property of Raft (figure 3) has been violated. The member must stop. */
export class BrokenInvariant extends Error {
  override readonly name: string = 'BrokenInvariant'
}

/**
 * The storage was replaced by an older copy, for example from a backup. Acknowledged entries are
 * missing, and possibly a vote too, so the member must not vote again.
 */
export class OlderLogError extends BrokenInvariant {
  constructor(confirmed: number, last: number) {
    super(
      `its stored log is an older copy: it ends at entry ${last}, and this member has confirmed ${confirmed}`,
    )
  }
}

export class Member {
  readonly id: string
  readonly log: RaftLog
  term: number
  votedFor: string | null
  role: Role = 'follower'
  leader: string | null = null
  commitIndex: number
  members: Members
  readonly counts = new RaftCounts()
  /** The number of consecutive elections that this member started and did not win. */
  lostElections = 0
  /** When the last message from a leader arrived. */
  leaderContactMs = Number.NEGATIVE_INFINITY
  readonly #options: MemberOptions
  /**
   * The membership with which the group was founded. Later changes are in the log and in snapshots.
   */
  readonly #initialMembers: Members
  #snapshot: Snapshot | undefined
  /**
   * In a mixed group, a recent snapshot for followers that need entries which this member does not
   * have. It is not persisted.
   */
  #followerSnapshot: Snapshot | undefined
  #needsSnapshot = false
  /** The leader's state, or undefined if this member is not the leader. */
  #leadership: Leadership | undefined
  #votes = new Set<string>()
  /**
   * Whether `#votes` belongs to a pre-vote, in which the candidate starts a new term only if a
   * majority would vote for it (section 9.6 of Ongaro's thesis).
   */
  #isPreVote = false
  #electionTimeoutMs = Number.POSITIVE_INFINITY
  #electionStartedMs = Number.NEGATIVE_INFINITY
  /**
   * Request ids start at a random number, so that late answers to requests from before a restart
   * match no current request.
   */
  #lastRequestId: number
  /** The index of the last entry that `takeCommitted` has returned. */
  #deliveredIndex: number
  /** The snapshot that is being received in parts. */
  #incomingSnapshot:
    | { readonly from: string; readonly position: Position; text: string }
    | undefined
  #messages: Outgoing[] = []
  /** The number of writes that `takeWrite` has returned. */
  #version = 0
  #storedVersion = 0
  /** The index of the first entry that the next write replaces. */
  #changedFrom: number | undefined
  #isChanged = false
  #isSnapshotNew = false
  #writtenLast: Position
  #storedLast: Position
  #afterWrite: {
    readonly version: number
    readonly term: number
    readonly then: (nowMs: number) => void
  }[] = []

  constructor(options: MemberOptions, stored: StoredState) {
    this.#options = options
    this.id = options.id
    this.#lastRequestId = options.random.int(FIRST_REQUEST_ID_MAX)
    this.term = stored.term
    this.votedFor = stored.votedFor
    this.#initialMembers = stored.members
    this.#snapshot = stored.snapshot
    const isWhole = stored.entries[0]?.index === 1
    this.log = new RaftLog(isWhole ? LOG_START : (stored.snapshot ?? LOG_START), stored.entries)
    this.members = this.#latestMembers()
    this.commitIndex = stored.snapshot?.index ?? 0
    this.#deliveredIndex = this.commitIndex
    this.#storedLast = { index: this.log.lastIndex, term: this.log.lastTerm }
    this.#writtenLast = this.#storedLast
  }

  get isVoter(): boolean {
    return this.members.voters.includes(this.id)
  }

  get leadership(): Leadership | undefined {
    return this.#leadership
  }

  /**
   * The number of votes received in the current election, or in the election that this leader won.
   */
  get votesReceived(): number {
    return this.#votes.size
  }

  /** The index of the last entry that the newest snapshot covers. */
  get snapshotIndex(): number {
    return this.#snapshot?.index ?? 0
  }

  /** The state that a new `Member` needs in order to continue as this one. */
  get state(): StoredState {
    const { log, term, votedFor } = this
    const entries = log.from(log.base.index + 1)
    return { term, votedFor, members: this.#initialMembers, snapshot: this.#snapshot, entries }
  }

  /** Returns the group's membership as of a log index. */
  membersAt(index: number): Members {
    if (this.#options.isMixed) return this.#initialMembers
    const change = this.log.at(this.#lastConfigIndex(index))
    return change === undefined
      ? (this.#snapshot?.members ?? this.#initialMembers)
      : (JSON.parse(change.command) as Members)
  }

  /**
   * Starts the election timeout.
   * @param isFirst Whether the timeout expires immediately, because the group has just been
   *   founded.
   */
  start(nowMs: number, isFirst = false): void {
    this.#resetElectionTimeout(nowMs)
    if (isFirst) this.#electionTimeoutMs = nowMs
  }

  handleRequest(nowMs: number, from: string, requestId: number, request: RaftRequest): void {
    if (request.kind === 'pre_vote') return this.#handlePreVote(nowMs, from, requestId, request)
    if (request.kind === 'request_vote') this.counts.votes_requested++
    else if (request.kind === 'append_entries') this.counts.append_entries_received++
    if (request.kind === 'request_vote' && !request.isHandover && this.#hasLiveLeader(nowMs)) return
    if (request.term > this.term) this.#becomeFollower(nowMs, request.term)
    switch (request.kind) {
      case 'request_vote':
        return this.#handleRequestVote(nowMs, from, requestId, request)
      case 'append_entries':
        return this.#handleAppendEntries(nowMs, from, requestId, request)
      case 'install_snapshot':
        return this.#handleInstallSnapshot(nowMs, from, requestId, request)
      case 'timeout_now':
        if (request.term === this.term && this.role === 'follower' && this.isVoter)
          this.#becomeCandidate(nowMs, true)
    }
  }

  handleAnswer(nowMs: number, from: string, requestId: number, answer: RaftAnswer): void {
    if (answer.term > this.term && !(answer.kind === 'pre_vote' && answer.granted))
      return this.#becomeFollower(nowMs, answer.term)
    if (answer.kind === 'pre_vote' || answer.kind === 'request_vote') {
      const isAsked =
        this.role === 'candidate' &&
        this.#isPreVote === (answer.kind === 'pre_vote') &&
        answer.granted
      if (isAsked && (answer.kind === 'pre_vote' || answer.term === this.term))
        this.#recordVote(nowMs, from)
      return
    }
    if (answer.term !== this.term || this.#leadership === undefined) return
    if (answer.kind === 'append_entries') this.counts.append_entries_sent++
    const sentMs = this.#leadership.handleAnswer(from, requestId, answer, nowMs, this.log)
    if (sentMs !== undefined)
      this.counts.sample('average_log_replication_latency_ms', nowMs - sentMs)
  }

  /**
   * Appends new entries to the leader's log.
   * @returns The index of the first entry, or undefined if this member is not the leader or is
   *   transferring its leadership.
   */
  propose(entries: readonly NewEntry[]): number | undefined {
    if (this.#leadership === undefined || this.#leadership.successor !== undefined) return undefined
    const first = this.log.lastIndex + 1
    for (const entry of entries) this.#appendNew(entry)
    return first
  }

  /**
   * Adds or removes one member (section 4.1 of the thesis).
   * @returns False if this member is not the leader, an earlier change is not committed yet, or no
   *   entry of this term has been committed.
   */
  changeMembers(nowMs: number, members: Members): boolean {
    const leadership = this.#leadership
    if (
      leadership === undefined ||
      this.#options.isMixed ||
      countDifferences(this.members.voters, members.voters) > 1
    )
      return false
    if (this.commitIndex < Math.max(leadership.firstIndex, this.#lastConfigIndex())) return false
    this.#appendNew(this.#ownEntry('config', JSON.stringify(members)))
    this.members = members
    leadership.setMembers(members, nowMs)
    return true
  }

  /**
   * Returns the followers that respond but have lacked entries for a long time or have lost their
   * log. The list is empty unless this member is the leader.
   */
  laggingFollowers(nowMs: number): readonly LaggingFollower[] {
    return this.#leadership?.laggingFollowers(nowMs, this.log, this.commitIndex) ?? []
  }

  /**
   * Starts a linearizable read (section 8), which `leadership.confirmedReads` returns once it is
   * confirmed.
   * @returns False if this member is not the leader.
   */
  requestRead(id: number): boolean {
    this.#leadership?.addRead(id, this.commitIndex, this.#lastRequestId + 1)
    return this.#leadership !== undefined
  }

  /**
   * Starts a leadership transfer (section 3.10 of the thesis).
   * @param to The successor. Defaults to the most up-to-date of the voters that respond.
   */
  transferLeadership(nowMs: number, to?: string): boolean {
    const leadership = this.#leadership
    const { liveLeaderMs, voteTimeoutMs } = this.#options.timing
    if (leadership === undefined || this.#options.isMixed) return false
    const answering = this.members.voters.filter(
      (id) =>
        id !== this.id &&
        nowMs - (leadership.lastContactMs(id) ?? Number.NEGATIVE_INFINITY) < liveLeaderMs,
    )
    const successor =
      to ?? answering.sort((a, b) => leadership.matchIndexOf(b) - leadership.matchIndexOf(a))[0]
    if (successor === undefined || !answering.includes(successor)) return false
    leadership.successor = { id: successor, dueMs: nowMs + voteTimeoutMs, isAsked: false }
    return true
  }

  /** Makes the leader a follower. An election follows, which this member may win again. */
  stepDown(nowMs: number): void {
    if (this.role !== 'leader') return
    this.lostElections = 0
    this.#becomeFollower(nowMs, this.term)
  }

  /** Replaces the applied entries of the log with a snapshot (section 7). */
  compact(snapshot: Snapshot): void {
    if (snapshot.index <= this.snapshotIndex) return
    this.counts.snapshots_created++
    // Python members cannot continue from a snapshot, so a mixed group keeps its log. The snapshot
    // only speeds up the next start.
    if (!this.#options.isMixed || this.log.base.index > 0) return this.#installSnapshot(snapshot)
    this.#snapshot = snapshot
    this.#isSnapshotNew = true
    this.#isChanged = true
  }

  /** Whether a follower needs a new snapshot of the applied state; see {@link offerSnapshot}. */
  get needsSnapshot(): boolean {
    return this.#needsSnapshot
  }

  /**
   * @param snapshot A snapshot that is only sent to followers. The log is unchanged, and nothing is
   *   stored.
   */
  offerSnapshot(snapshot: Snapshot): void {
    this.counts.snapshots_created++
    this.#followerSnapshot = snapshot
    this.#needsSnapshot = false
  }

  /**
   * Handles every timeout that has passed, advances the commit index, and sends followers the
   * entries that they lack.
   */
  tick(nowMs: number): void {
    const leadership = this.#leadership
    if (leadership === undefined) {
      if (nowMs >= this.#electionTimeoutMs) this.#electionTimedOut(nowMs)
      if (this.#leadership !== undefined) this.tick(nowMs)
      return
    }
    this.#advanceCommitIndex(leadership)
    if (this.members.learners.length > 0) this.#promoteLearner(nowMs, leadership)
    // A leader that has been removed from the group continues to lead until that change is
    // committed (section 4.2.2 of the thesis).
    const isRemoved = !this.isVoter && this.commitIndex >= this.#lastConfigIndex()
    const quorumTimeoutMs = this.#options.timing.quorumTimeoutMs(nowMs - leadership.sinceMs)
    if (isRemoved || nowMs - leadership.majorityContactMs(nowMs) > quorumTimeoutMs) {
      this.#becomeFollower(nowMs, this.term)
      this.#electionTimeoutMs = Math.max(
        this.#electionTimeoutMs,
        nowMs + Math.min(STEP_DOWN_WAIT_MS_MAX, quorumTimeoutMs),
      )
      return
    }
    if (leadership.successor !== undefined && nowMs >= leadership.successor.dueMs)
      leadership.successor = undefined
    leadership.replicate(nowMs, this.#senderState, this.#messages)
  }

  wakeMs(nowMs: number): number {
    const leadership = this.#leadership
    if (leadership === undefined) return this.#electionTimeoutMs
    const quorumTimeoutMs =
      leadership.majorityContactMs(nowMs) +
      this.#options.timing.quorumTimeoutMs(nowMs - leadership.sinceMs) +
      1
    return Math.min(
      leadership.wakeMs(this.#senderState),
      this.members.voters.length > 1 ? quorumTimeoutMs : Number.POSITIVE_INFINITY,
    )
  }

  takeMessages(): readonly Outgoing[] {
    const out = this.#messages
    this.#messages = []
    return out
  }

  /**
   * Returns what has been committed since the last call. If there is a snapshot from the leader, it
   * replaces everything applied before, and the entries follow it.
   */
  takeCommitted(): { readonly snapshot: Snapshot | undefined; readonly entries: readonly Entry[] } {
    const isBehind = this.#deliveredIndex < this.log.base.index
    const snapshot = isBehind ? this.#snapshot : undefined
    const from = isBehind ? this.log.base.index : this.#deliveredIndex
    this.#deliveredIndex = Math.max(from, this.commitIndex)
    return {
      snapshot,
      entries:
        this.#deliveredIndex === from ? [] : this.log.from(from + 1, this.#deliveredIndex - from),
    }
  }

  /** Returns the changes that must be persisted, or undefined if there are none. */
  takeWrite(): RaftWrite | undefined {
    if (!this.#isChanged) return undefined
    const from = this.#changedFrom
    const write: RaftWrite = {
      term: this.term,
      votedFor: this.votedFor,
      from,
      entries: from === undefined ? [] : this.log.from(from),
      snapshot: this.#isSnapshotNew ? this.#snapshot : undefined,
      coveredIndex: this.log.base.index,
    }
    this.#isChanged = false
    this.#isSnapshotNew = false
    this.#changedFrom = undefined
    this.#writtenLast = { index: this.log.lastIndex, term: this.log.lastTerm }
    this.#version++
    return write
  }

  /** Called when the most recent result of `takeWrite` has been persisted. */
  written(nowMs: number): void {
    this.#storedVersion = this.#version
    this.#storedLast = this.#writtenLast
    const ready = this.#afterWrite.filter(({ version }) => version <= this.#storedVersion)
    if (ready.length === 0) return
    this.#afterWrite = this.#afterWrite.slice(ready.length)
    // Votes and acknowledgements of an earlier term are void.
    for (const { term, then } of ready) if (term === this.term) then(nowMs)
    this.tick(nowMs)
  }

  // --- Elections ---

  #electionTimedOut(nowMs: number): void {
    // Do not start an election while a write is pending. The leader is waiting for this member's
    // disk, and a candidate's own vote would have to wait for it too.
    const isStoring = this.leader !== null && this.#storedVersion < this.#version
    if (!this.isVoter || isStoring) return this.#resetElectionTimeout(nowMs)
    const isLost = this.role === 'candidate' && !this.#isPreVote
    if (isLost) this.#loseElection(nowMs)
    if (this.#options.isMixed) {
      if (!isLost) return this.#becomeCandidate(nowMs, false)
      this.role = 'follower'
      return this.#resetElectionTimeout(nowMs)
    }
    this.#resetVotes(nowMs, true)
    this.#requestVotes('pre_vote', this.term + 1, false)
    this.#recordVote(nowMs, this.id)
  }

  #resetVotes(nowMs: number, isPolling: boolean): void {
    this.role = 'candidate'
    this.leader = null
    this.#isPreVote = isPolling
    this.#votes = new Set()
    const { isMixed, random, timing } = this.#options
    this.#electionTimeoutMs =
      nowMs + (isMixed ? timing.voteTimeoutMs : electionWaitMs(timing, random))
  }

  #loseElection(nowMs: number): void {
    this.lostElections++
    this.counts.elections_lost++
    this.#options.observe?.({ type: 'lost', votes: this.#votes.size }, nowMs)
  }

  #becomeCandidate(nowMs: number, isHandover: boolean): void {
    this.#electionStartedMs = nowMs
    this.counts.elections_started++
    this.term++
    this.votedFor = this.id
    this.#isChanged = true
    this.#resetVotes(nowMs, false)
    this.#options.observe?.({ type: 'campaign' }, nowMs)
    // The candidate's own vote must be stored before it counts.
    this.#whenStored((atMs) => {
      if (this.role !== 'candidate') return
      this.#requestVotes('request_vote', this.term, isHandover)
      this.#recordVote(atMs, this.id)
    }, nowMs)
  }

  #requestVotes(kind: VoteRequest['kind'], term: number, isHandover: boolean): void {
    const { lastIndex: lastLogIndex, lastTerm: lastLogTerm } = this.log
    for (const to of this.members.voters)
      if (to !== this.id)
        this.#messages.push({
          to,
          ticket: ++this.#lastRequestId,
          request: { kind, term, lastLogIndex, lastLogTerm, isHandover },
        })
  }

  #recordVote(nowMs: number, from: string): void {
    if (!this.members.voters.includes(from)) return
    this.#votes.add(from)
    if (this.#votes.size < majorityOf(this.members.voters.length)) return
    if (this.#isPreVote) this.#becomeCandidate(nowMs, false)
    else this.#becomeLeader(nowMs)
  }

  #becomeLeader(nowMs: number): void {
    this.role = 'leader'
    this.leader = this.id
    this.#electionTimeoutMs = Number.POSITIVE_INFINITY
    this.#leadership = new Leadership(this.id, nowMs, this.log.lastIndex + 1)
    this.#leadership.setMembers(this.members, nowMs)
    this.#appendNew(this.#ownEntry('noop', 'null'))
    this.lostElections = 0
    this.counts.elections_won++
    this.counts.sample('average_election_duration_ms', nowMs - this.#electionStartedMs)
    this.#options.observe?.({ type: 'won', votes: this.#votes.size }, nowMs)
  }

  /**
   * Returns whether the leader has been heard from recently. If so, votes are refused, so that a
   * member that was cut off does not disrupt the leader (section 6).
   */
  #hasLiveLeader(nowMs: number): boolean {
    const { liveLeaderMs } = this.#options.timing
    return (
      liveLeaderMs > 0 &&
      this.leader !== null &&
      (this.role === 'leader' || nowMs - this.leaderContactMs < liveLeaderMs)
    )
  }

  #handlePreVote(nowMs: number, to: string, requestId: number, request: VoteRequest): void {
    const granted =
      request.term > this.term &&
      !this.#hasLiveLeader(nowMs) &&
      this.log.isUpToDate(lastEntryOf(request))
    this.#messages.push({
      to,
      ticket: requestId,
      answer: { kind: 'pre_vote', term: granted ? request.term : this.term, granted },
    })
  }

  /**
   * Grants at most one vote per term, and only to a candidate whose log is at least as up to date
   * (sections 5.2 and 5.4.1).
   */
  #handleRequestVote(nowMs: number, to: string, requestId: number, request: VoteRequest): void {
    const isFree = this.votedFor === null || this.votedFor === to
    const granted =
      request.term === this.term && isFree && this.log.isUpToDate(lastEntryOf(request))
    if (granted) {
      this.counts.votes_granted++
      if (this.votedFor !== to) this.#isChanged = true
      this.votedFor = to
      this.#resetElectionTimeout(nowMs)
    }
    this.#answer(nowMs, to, requestId, { kind: 'request_vote', term: this.term, granted })
  }

  /**
   * Reverts to follower, as a leader or candidate must when it sees a higher term or another leader
   * in its own term (section 5.1).
   * @param term The new term, which is at least the current one.
   */
  #becomeFollower(nowMs: number, term: number): void {
    const was = this.role
    if (was === 'candidate' && !this.#isPreVote) this.#loseElection(nowMs)
    if (term > this.term) {
      this.term = term
      this.votedFor = null
      this.#isChanged = true
    }
    this.leader = null
    // A follower keeps its election timeout, so that a candidate that cannot win does not delay the
    // others.
    if (was === 'follower') return
    this.role = 'follower'
    this.#leadership = undefined
    this.#followerSnapshot = undefined
    this.#needsSnapshot = false
    this.#votes = new Set()
    this.#resetElectionTimeout(nowMs)
    this.#options.observe?.({ type: 'followed', was }, nowMs)
  }

  #resetElectionTimeout(nowMs: number): void {
    const { random, timing } = this.#options
    this.#electionTimeoutMs = Math.max(
      nowMs + electionWaitMs(timing, random),
      this.#electionStartedMs + timing.backOffMs(this.lostElections),
    )
  }

  // --- Followers ---

  /**
   * Accepts the entries if the log contains the entry that precedes them, and otherwise reports
   * where the logs diverge (section 5.3).
   */
  #handleAppendEntries(
    nowMs: number,
    from: string,
    requestId: number,
    request: AppendRequest,
  ): void {
    if (request.term < this.term)
      return this.#answer(nowMs, from, requestId, this.#appendAnswer(false))
    this.#acceptLeader(nowMs, from)
    const { confirmedIndex = 0, entries, leaderCommit, prevLogIndex, prevLogTerm } = request
    if (confirmedIndex > this.log.lastIndex)
      throw new OlderLogError(confirmedIndex, this.log.lastIndex)
    const { base } = this.log
    // All entries that a snapshot covers are committed, so they match the leader's.
    const known = prevLogIndex < base.index ? base.term : this.log.termAt(prevLogIndex)
    if (known === undefined) {
      // The log is too short. No entry has term 0, so the leader continues at this index.
      return this.#answer(nowMs, from, requestId, {
        ...this.#appendAnswer(false),
        conflictIndex: this.log.lastIndex + 1,
        conflictTerm: 0,
      })
    }
    if (prevLogIndex >= base.index && known !== prevLogTerm) {
      const conflictIndex = Math.max(
        this.log.firstIndexOfTermAt(prevLogIndex),
        this.commitIndex + 1,
      )
      return this.#answer(nowMs, from, requestId, {
        ...this.#appendAnswer(false),
        conflictIndex,
        conflictTerm: known,
      })
    }
    for (const entry of entries) this.#appendEntry(entry)
    this.counts.append_entries_success++
    const matchIndex = prevLogIndex + entries.length
    this.commitIndex = Math.max(this.commitIndex, Math.min(leaderCommit, matchIndex))
    this.#answer(nowMs, from, requestId, { ...this.#appendAnswer(true), matchIndex })
  }

  #appendAnswer(success: boolean): AppendAnswer {
    if (!success) this.counts.append_entries_failure++
    return {
      kind: 'append_entries',
      term: this.term,
      success,
      matchIndex: 0,
      conflictIndex: -1,
      conflictTerm: -1,
    }
  }

  /**
   * Appends an entry from the leader. An existing entry with the same index but another term is
   * removed, along with all later entries (section 5.3).
   */
  #appendEntry(entry: Entry): void {
    if (entry.index <= this.log.base.index) return
    const known = this.log.termAt(entry.index)
    if (known === entry.term) return
    if (known !== undefined) {
      if (entry.index <= this.commitIndex)
        throw new BrokenInvariant(
          `the leader of term ${this.term} has another entry ${entry.index} than the one committed here`,
        )
      this.log.truncateFrom(entry.index)
      this.members = this.#latestMembers()
    }
    this.counts.log_entries_replicated++
    this.#appendToLog(entry)
  }

  /** Collects the parts of a snapshot, and then replaces the log with it (section 7). */
  #handleInstallSnapshot(
    nowMs: number,
    from: string,
    requestId: number,
    request: SnapshotRequest,
  ): void {
    const answer = (success: boolean) =>
      this.#answer(nowMs, from, requestId, { kind: 'install_snapshot', term: this.term, success })
    if (request.term < this.term) return answer(false)
    this.#acceptLeader(nowMs, from)
    const position = { index: request.lastIncludedIndex, term: request.lastIncludedTerm }
    if (position.index <= this.commitIndex) return answer(true)
    if (request.offset === 0) this.#incomingSnapshot = { from, position, text: '' }
    const received = this.#incomingSnapshot
    const isOfSame = received?.from === from && received.position.index === position.index
    // An earlier offset is accepted, because the latest part is sent again if its answer was lost.
    if (received === undefined || !isOfSame || request.offset > received.text.length) {
      this.#incomingSnapshot = undefined
      return answer(false)
    }
    received.text = received.text.slice(0, request.offset) + request.data
    if (received.text.length > SNAPSHOT_MAX) {
      this.#incomingSnapshot = undefined
      return answer(false)
    }
    if (!request.done) return answer(true)
    this.#incomingSnapshot = undefined
    this.commitIndex = position.index
    this.counts.snapshots_installed++
    this.#installSnapshot({
      ...position,
      members: request.members ?? this.members,
      state: received.text,
    })
    answer(true)
  }

  /** Accepts the sender of entries or of a snapshot in the current term as the leader. */
  #acceptLeader(nowMs: number, leader: string): void {
    // Two leaders in one term are tolerated in a mixed group, because Python members can vote twice
    // in a term.
    if (this.role === 'leader' && !this.#options.isMixed)
      throw new BrokenInvariant(`${leader} leads term ${this.term}, as this member does`)
    if (this.role !== 'follower') this.#becomeFollower(nowMs, this.term)
    this.lostElections = 0
    this.leader = leader
    this.leaderContactMs = nowMs
    this.#resetElectionTimeout(nowMs)
  }

  // --- Log and storage ---

  #appendNew(entry: NewEntry): void {
    this.#appendToLog({ ...entry, term: this.term, index: this.log.lastIndex + 1 })
  }

  #ownEntry(type: NewEntry['type'], command: string): NewEntry {
    const { random, wall } = this.#options
    return { type, command, clientId: this.id, requestId: random.ulid(), timestamp: wall() }
  }

  #appendToLog(entry: Entry): void {
    this.log.append(entry)
    this.#changedFrom = Math.min(this.#changedFrom ?? entry.index, entry.index)
    this.#isChanged = true
    if (entry.type === 'config' && !this.#options.isMixed)
      this.members = JSON.parse(entry.command) as Members
  }

  #installSnapshot(snapshot: Snapshot): void {
    const next = snapshot.index + 1
    const isContinued = this.log.termAt(snapshot.index) === snapshot.term
    if (!isContinued) this.#changedFrom = next
    else if (this.#changedFrom !== undefined) this.#changedFrom = Math.max(this.#changedFrom, next)
    this.log.compactTo(snapshot)
    this.#snapshot = snapshot
    this.#isSnapshotNew = true
    this.#isChanged = true
    this.members = this.#latestMembers()
  }

  /**
   * A membership change takes effect as soon as its entry is in the log, whether or not it is
   * committed (section 4.1 of the thesis).
   */
  #latestMembers(): Members {
    return this.membersAt(this.log.lastIndex)
  }

  /** Returns the index of the last membership change, or 0 if the log contains none. */
  #lastConfigIndex(before = this.log.lastIndex): number {
    if (this.#options.isMixed) return 0
    for (let index = before; index > this.log.base.index; index--)
      if (this.log.at(index)?.type === 'config') return index
    return 0
  }

  #advanceCommitIndex(leadership: Leadership): void {
    const index = leadership.majorityMatchIndex(
      this.#storedLast.term === this.term ? this.#storedLast.index : 0,
    )
    // Entries of earlier terms are committed only indirectly, by a later entry of the current term
    // (figure 8).
    if (index > this.commitIndex && this.log.termAt(index) === this.term) this.commitIndex = index
  }

  /**
   * Promotes a learner to voter once it has all committed entries (section 4.2.1 of the thesis).
   * Only one is promoted at a time.
   */
  #promoteLearner(nowMs: number, leadership: Leadership): void {
    const { learners, voters } = this.members
    const ready = learners.find((id) => leadership.matchIndexOf(id) >= this.commitIndex)
    if (ready !== undefined)
      this.changeMembers(nowMs, {
        voters: [...voters, ready],
        learners: learners.filter((id) => id !== ready),
      })
  }

  get #senderState() {
    return {
      term: this.term,
      log: this.log,
      timing: this.#options.timing,
      commitIndex: this.commitIndex,
      snapshotAfter: (index: number) => this.#snapshotAfter(index),
      namesMembers: !this.#options.isMixed,
      nextRequestId: () => ++this.#lastRequestId,
    }
  }

  #snapshotAfter(index: number): Snapshot | undefined {
    if (!this.#options.isMixed) return this.#snapshot
    // Python members accept no entries after a snapshot, so every update must be sent as a new
    // snapshot.
    if (this.#followerSnapshot !== undefined && this.#followerSnapshot.index > index)
      return this.#followerSnapshot
    this.#needsSnapshot = this.commitIndex > index
    return undefined
  }

  #answer(nowMs: number, to: string, requestId: number, answer: RaftAnswer): void {
    this.#whenStored(() => void this.#messages.push({ to, ticket: requestId, answer }), nowMs)
  }

  /**
   * Runs `then` once the current state has been persisted, which may be immediately. It never runs
   * if the term changes first.
   */
  #whenStored(then: (nowMs: number) => void, nowMs: number): void {
    const version = this.#isChanged ? this.#version + 1 : this.#version
    if (version <= this.#storedVersion) then(nowMs)
    else this.#afterWrite.push({ version, term: this.term, then })
  }
}

/**
 * Counts the members that are in only one of two sets. If the sets differ by at most one, any two
 * of their majorities overlap.
 */
function countDifferences(a: readonly string[], b: readonly string[]): number {
  return a.filter((id) => !b.includes(id)).length + b.filter((id) => !a.includes(id)).length
}

function lastEntryOf({ lastLogIndex, lastLogTerm }: VoteRequest): Position {
  return { index: lastLogIndex, term: lastLogTerm }
}

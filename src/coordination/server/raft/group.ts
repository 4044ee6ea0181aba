/**
 * Drives a Raft member. It feeds the member time and messages, stores and sends its output, applies
 * committed entries, and resolves the callers that are waiting for them.
 */
import type { LogScope } from '../../../core/base/index.ts'
import {
  type Cancel,
  type DeadlineHandle,
  DeadlineQueue,
  type Env,
} from '../../../core/base/index.ts'
import { OutcomeUnknownError } from '../../../core/wire/index.ts'
import { NotLeaderError, SupersededError } from '../errors.ts'
import type { MemberStore, StoredMember } from '../storage/member-store.ts'
import type { ElectionEvent } from './election-event.ts'
import type { Entry } from './log.ts'
import { BrokenInvariant, Member, type NewEntry } from './member.ts'
import type { Members, Outgoing, Snapshot } from './messages.ts'
import type { Timing } from './timing.ts'

export interface StateMachine<Result> {
  apply(command: string, index: number): Result
  /** Serializes the state. Returns undefined if no snapshot can be taken at the moment. */
  save(): string | undefined
  /** Replaces the state with a snapshot, or with the initial state if `state` is undefined. */
  restore(state: string | undefined): void
}

export interface GroupDeps<Result> {
  readonly env: Env
  readonly timing: Timing
  readonly store: Pick<MemberStore, 'write'>
  readonly machine: StateMachine<Result>
  readonly send: (message: Outgoing) => void
}

/** What a group reports to its owner. */
export interface GroupEvents {
  /** Called after entries were applied or the leader changed. */
  readonly changed: () => void
  /**
   * Called when the member cannot continue, because its storage failed or another member violated
   * the protocol.
   */
  readonly ended: (cause: unknown) => void
  /**
   * Set this if the group may contain Python members. A message that violates the protocol is then
   * refused and reported to this callback, and the member continues.
   */
  readonly refused?: (cause: Error) => void
  readonly observe?: (event: ElectionEvent, nowMs: number) => void
}

interface Waiter<Result> {
  /** The log index that must be applied before the waiter is resolved. */
  readonly index: number
  /**
   * The term of the proposed entry. It is undefined for a read, which is satisfied by any entry at
   * that index.
   */
  readonly term: number | undefined
  readonly sinceMs: number
  readonly resolve: (result: Result | undefined) => void
  readonly reject: (error: Error) => void
  deadline?: DeadlineHandle<Waiter<Result>>
}

/** A timer that fires at least this late was delayed by a blocked event loop. */
const LATE_MS = 20
/** A snapshot replaces the log after this many entries have been applied. */
const SNAPSHOT_EVERY = 20_000
/** A snapshot is also taken once the applied entries reach this total size, in characters. */
const SNAPSHOT_EVERY_SIZE = 64 * 1024 * 1024

/**
 * The minimum interval between snapshots taken for followers that cannot catch up from the log. The
 * application is blocked while it writes one.
 */
const OFFERS_APART_MS = 1_000

export class Group<Result> {
  readonly member: Member
  appliedIndex: number
  readonly #deps: GroupDeps<Result> & GroupEvents
  readonly #log: LogScope
  readonly #deadlines: DeadlineQueue<Waiter<Result>>
  /** The pending writes, by the index of their entry. */
  readonly #writes = new Map<number, Waiter<Result>>()
  /** The reads for which leadership has not been confirmed yet, by read number. */
  readonly #reads = new Map<number, Waiter<Result>>()
  /** The confirmed reads that are waiting for entries to be applied. */
  #confirmed: Waiter<Result>[] = []
  #nextRead = 1
  /** The index at which the last snapshot was taken or attempted. */
  #savedIndex: number
  /** The total size of the commands applied since the last snapshot, in characters. */
  #appliedSize = 0
  #nextOfferMs = Number.NEGATIVE_INFINITY
  #isPumping = false
  #isWriting = false
  #isEnded = false
  #cancelWake: Cancel = () => {}
  /** When the member next has work to do if no message arrives. */
  #wakeMs = Number.POSITIVE_INFINITY
  /**
   * When the timer fires, which may be earlier than `#wakeMs`. Most messages only postpone the next
   * deadline, and resetting the timer for each would cost more than an occasional needless wake-up.
   */
  #timerMs = Number.POSITIVE_INFINITY
  /** Whether the timer has fired for the wake-up time. */
  #isDue = false
  #leader: string | null = null

  constructor(deps: GroupDeps<Result> & GroupEvents, stored: StoredMember) {
    this.#deps = deps
    this.#log = deps.env.log.scope('raft.impl')
    const { env, machine, observe, refused, timing } = deps
    const isMixed = refused !== undefined
    this.member = new Member(
      {
        id: stored.id,
        random: env.random,
        wall: env.clock.wall,
        timing,
        isMixed,
        ...(observe && { observe }),
      },
      stored,
    )
    machine.restore(stored.snapshot?.state)
    this.appliedIndex = this.member.snapshotIndex
    this.#savedIndex = this.appliedIndex
    this.#deadlines = new DeadlineQueue({
      clock: env.clock,
      timers: env.timers,
      onExpire: (waiter) => this.#expired(waiter),
    })
  }

  /**
   * Starts the member, which then takes part in elections.
   * @param isFirst Whether it starts an election immediately.
   */
  start(isFirst: boolean): void {
    this.member.start(this.#now, isFirst)
    this.#pumpSoon()
  }

  receive(from: string, { answer, request, ticket }: Omit<Outgoing, 'to'>): void {
    if (this.#isEnded) return
    try {
      if (request !== undefined) this.member.handleRequest(this.#now, from, ticket, request)
      else if (answer !== undefined) this.member.handleAnswer(this.#now, from, ticket, answer)
    } catch (error) {
      if (!(error instanceof BrokenInvariant) || this.#deps.refused === undefined)
        return this.#end(error)
      this.#deps.refused(error)
    }
    this.#pumpSoon()
  }

  /**
   * Proposes a command, and resolves with the result of applying it. Rejects with `NotLeaderError`
   * or `OutcomeUnknownError`.
   */
  submit(command: string, requestId: string, timeoutMs: number): Promise<Result> {
    const entry: NewEntry = {
      type: 'command',
      command,
      clientId: this.member.id,
      requestId,
      timestamp: this.#deps.env.clock.wall(),
    }
    const index = this.#isEnded ? undefined : this.member.propose([entry])
    if (index === undefined) return Promise.reject(new NotLeaderError(this.member.leader))
    this.#pumpSoon()
    return this.#wait(this.#writes, index, index, this.member.term, timeoutMs)
  }

  /**
   * Resolves once the state machine has applied everything that was committed before the call, and
   * this member has been confirmed as still the leader.
   */
  readBarrier(timeoutMs: number): Promise<unknown> {
    const number = this.#nextRead++
    if (this.#isEnded || !this.member.requestRead(number))
      return Promise.reject(new NotLeaderError(this.member.leader))
    this.#pumpSoon()
    return this.#wait(this.#reads, number, 0, undefined, timeoutMs)
  }

  changeMembers(members: Members): boolean {
    const isChanging = !this.#isEnded && this.member.changeMembers(this.#now, members)
    this.#pumpSoon()
    return isChanging
  }

  transferLeadership(to?: string): boolean {
    const isHandingOver = !this.#isEnded && this.member.transferLeadership(this.#now, to)
    this.#pumpSoon()
    return isHandingOver
  }

  stepDown(): void {
    this.member.stepDown(this.#now)
    this.#pumpSoon()
  }

  stop(): void {
    this.#end(undefined)
  }

  #wait(
    waiting: Map<number, Waiter<Result>>,
    key: number,
    index: number,
    term: number | undefined,
    timeoutMs: number,
  ): Promise<Result> {
    return new Promise((resolve, reject) => {
      const waiter: Waiter<Result> = {
        index,
        term,
        sinceMs: this.#now,
        resolve: resolve as Waiter<Result>['resolve'],
        reject,
      }
      waiter.deadline = this.#deadlines.add(waiter, this.#now + timeoutMs)
      waiting.set(key, waiter)
    })
  }

  get #now(): number {
    return this.#deps.env.clock.monotonic()
  }

  /** Schedules one `#pump` for everything that happens in the current turn of the event loop. */
  #pumpSoon(): void {
    if (this.#isPumping || this.#isEnded) return
    this.#isPumping = true
    queueMicrotask(() => {
      this.#isPumping = false
      if (this.#isEnded) return
      try {
        this.#pump()
      } catch (error) {
        this.#end(error)
      }
    })
  }

  #pump(): void {
    const { member } = this
    // Deadlines take effect only once the timer has fired, so that messages that arrived while this
    // process was busy are read first.
    member.tick(this.#isDue ? this.#now : Math.min(this.#now, this.#wakeMs - 1))
    this.#isDue = false
    for (const message of member.takeMessages()) this.#deps.send(message)
    for (const { id, index } of member.leadership?.confirmedReads() ?? []) {
      const read = this.#reads.get(id)
      this.#reads.delete(id)
      if (read !== undefined) this.#confirmed.push({ ...read, index })
    }
    const isChanged = this.#apply()
    if (member.needsSnapshot && this.#now >= this.#nextOfferMs) this.#offerSnapshot()
    this.#write()
    if (member.role !== 'leader' && this.#reads.size > 0) this.#refuseReads()
    if (isChanged || this.#leader !== member.leader) {
      this.#leader = member.leader
      this.#logProgress()
      this.#deps.changed()
    }
    this.#wakeAt(member.wakeMs(this.#now))
  }

  #logProgress(): void {
    if (!this.#log.debugOn) return
    const { commitIndex, leader, role, term } = this.member
    this.#log.debug(`role=${role} term=${term} leader=${leader ?? '-'} commit_index=${commitIndex}`)
  }

  #apply(): boolean {
    const { entries, snapshot } = this.member.takeCommitted()
    if (snapshot !== undefined) {
      this.#deps.machine.restore(snapshot.state)
      this.appliedIndex = snapshot.index
      this.#savedIndex = snapshot.index
      this.#appliedSize = 0
    }
    for (const entry of entries) this.#applyOne(entry)
    if (this.#confirmed.length > 0) {
      const ready = this.#confirmed.filter(({ index }) => index <= this.appliedIndex)
      this.#confirmed = this.#confirmed.filter(({ index }) => index > this.appliedIndex)
      for (const waiter of ready) this.#settle(waiter)
    }
    if (
      this.appliedIndex - this.#savedIndex >= SNAPSHOT_EVERY ||
      this.#appliedSize >= SNAPSHOT_EVERY_SIZE
    )
      this.#compact()
    return snapshot !== undefined || entries.length > 0
  }

  #applyOne(entry: Entry): void {
    const { counts } = this.member
    const result =
      entry.type === 'command' ? this.#deps.machine.apply(entry.command, entry.index) : undefined
    if (entry.type === 'command') counts.commands_applied++
    this.appliedIndex = entry.index
    this.#appliedSize += entry.command.length
    const waiter = this.#writes.get(entry.index)
    if (waiter === undefined) return
    this.#writes.delete(entry.index)
    if (waiter.term !== entry.term)
      return this.#fail(waiter, new SupersededError(this.member.leader))
    counts.sample('average_command_commit_latency_ms', this.#now - waiter.sinceMs)
    this.#settle(waiter, result)
  }

  #compact(): void {
    this.#appliedSize = 0
    this.#savedIndex = this.appliedIndex
    const snapshot = this.#takeSnapshot()
    if (snapshot !== undefined) this.member.compact(snapshot)
  }

  #offerSnapshot(): void {
    this.#nextOfferMs = this.#now + OFFERS_APART_MS
    const snapshot = this.#takeSnapshot()
    if (snapshot === undefined) return
    this.member.offerSnapshot(snapshot)
    this.#pumpSoon()
  }

  /** Takes a snapshot of everything applied so far. Returns undefined if that is not possible. */
  #takeSnapshot(): Snapshot | undefined {
    const { appliedIndex: index, member } = this
    const term = member.log.termAt(index)
    const state = term === undefined ? undefined : this.#deps.machine.save()
    if (term === undefined || state === undefined) return undefined
    return { index, term, members: member.membersAt(index), state }
  }

  /**
   * Persists the member's changes, one write at a time. Changes made during a write are batched
   * into the next one.
   */
  #write(): void {
    if (this.#isWriting) return
    const write = this.member.takeWrite()
    if (write === undefined) return
    this.#isWriting = true
    this.#deps.store.write(write).then(
      () => {
        this.#isWriting = false
        if (this.#isEnded) return
        this.member.written(this.#now)
        this.#pumpSoon()
      },
      // Stop the member, because state that is only in memory must never be acknowledged.
      (error) => this.#end(error),
    )
  }

  #wakeAt(ms: number): void {
    this.#wakeMs = ms
    if (ms >= this.#timerMs) return
    this.#cancelWake()
    this.#timerMs = ms
    const wake = () => {
      this.#timerMs = Number.POSITIVE_INFINITY
      if (this.#wakeMs > ms) return this.#wakeAt(this.#wakeMs)
      this.#wakeMs = Number.POSITIVE_INFINITY
      this.#isDue = true
      this.#pumpSoon()
    }
    this.#cancelWake = this.#deps.env.timers.after(Math.max(0, ms - this.#now), () => {
      if (this.#now - ms < LATE_MS) return wake()
      // This process was stalled, so other members may only appear to be silent. Wait one more
      // turn, so that their queued messages are read first.
      this.#cancelWake = this.#deps.env.timers.after(0, wake)
    })
  }

  #refuseReads(): void {
    const reads = [...this.#reads.values()]
    this.#reads.clear()
    for (const read of reads) this.#fail(read, new NotLeaderError(this.member.leader))
  }

  #settle(waiter: Waiter<Result>, result?: Result): void {
    if (waiter.deadline !== undefined) this.#deadlines.remove(waiter.deadline)
    waiter.resolve(result)
  }

  #fail(waiter: Waiter<Result>, error: Error): void {
    if (waiter.deadline !== undefined) this.#deadlines.remove(waiter.deadline)
    waiter.reject(error)
  }

  #expired(waiter: Waiter<Result>): void {
    if (this.#writes.get(waiter.index) === waiter) this.#writes.delete(waiter.index)
    for (const [number, read] of this.#reads) if (read === waiter) this.#reads.delete(number)
    const why =
      waiter.term === undefined
        ? 'it was not confirmed in time that this member still leads'
        : 'no majority has stored the change in time'
    waiter.reject(new OutcomeUnknownError(`${why}: it may still be made`))
  }

  #end(cause: unknown): void {
    if (this.#isEnded) return
    this.#isEnded = true
    this.#cancelWake()
    const waiting = [...this.#writes.values(), ...this.#reads.values(), ...this.#confirmed]
    for (const waiter of waiting)
      this.#fail(
        waiter,
        new OutcomeUnknownError('this member has stopped: the change may still be made'),
      )
    this.#deadlines.close()
    if (cause !== undefined) this.#deps.ended(cause)
  }
}

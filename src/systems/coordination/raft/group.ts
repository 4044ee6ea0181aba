/**
 * Runs a member: gives it time and messages, stores and sends what it says, applies what is
 * committed, and answers those who wait for it.
 */
import type { LogScope } from '../../../base/index.ts'
import { type Cancel, type DeadlineHandle, DeadlineQueue, type Env } from '../../../base/index.ts'
import { OutcomeUnknownError } from '../../../wire/index.ts'
import { NotLeaderError, SupersededError } from '../errors.ts'
import type { MemberStore, StoredMember } from '../storage/member-store.ts'
import type { ElectionEvent } from './election-event.ts'
import type { Entry } from './log.ts'
import { BrokenInvariant, Member, type NewEntry } from './member.ts'
import type { Members, Outgoing, Snapshot } from './messages.ts'
import type { Timing } from './timing.ts'

export interface StateMachine<Result> {
  apply(command: string, index: number): Result
  /** Undefined: not now. */
  save(): string | undefined
  /** Undefined: from the beginning. */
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
  /** After entries were applied, or the leader changed. */
  readonly changed: () => void
  /** The member can not go on: its storage fails, or others broke the protocol. */
  readonly ended: (cause: unknown) => void
  /**
   * Members of the Python implementation may be in the group. What they do against the protocol is
   * refused and reported here, and the member goes on.
   */
  readonly refused?: (cause: Error) => void
  readonly observe?: (event: ElectionEvent, nowMs: number) => void
}

interface Waiter<Result> {
  /** What has to be applied. */
  readonly index: number
  /** Of the entry; undefined: a read, which any entry there serves. */
  readonly term: number | undefined
  readonly sinceMs: number
  readonly resolve: (result: Result | undefined) => void
  readonly reject: (error: Error) => void
  deadline?: DeadlineHandle<Waiter<Result>>
}

/** A timer that is as late as this had to wait for something that computes. */
const LATE_MS = 20
/** Entries that are applied before a snapshot takes their place. */
const SNAPSHOT_EVERY = 20_000
/** Characters of those entries. */
const SNAPSHOT_EVERY_SIZE = 64 * 1024 * 1024

/**
 * Between two snapshots for followers that can not go on with entries: the program stands still
 * while it writes one.
 */
const OFFERS_APART_MS = 1_000

export class Group<Result> {
  readonly member: Member
  appliedIndex: number
  readonly #deps: GroupDeps<Result> & GroupEvents
  readonly #log: LogScope
  readonly #deadlines: DeadlineQueue<Waiter<Result>>
  /** By the index of their entry. */
  readonly #writes = new Map<number, Waiter<Result>>()
  /** Not confirmed yet, by their number. */
  readonly #reads = new Map<number, Waiter<Result>>()
  /** Confirmed, and waiting for entries to be applied. */
  #confirmed: Waiter<Result>[] = []
  #nextRead = 1
  /** Where the last snapshot was made, or could not be. */
  #savedIndex: number
  /** Characters that were applied since the last snapshot. */
  #appliedSize = 0
  #nextOfferMs = Number.NEGATIVE_INFINITY
  #isPumping = false
  #isWriting = false
  #isEnded = false
  #cancelWake: Cancel = () => {}
  /** When the member has something to do although nothing happens. */
  #wakeMs = Number.POSITIVE_INFINITY
  /**
   * When the timer ends. That may be earlier: most messages only put off what is due, and a timer
   * for each would cost more than one that ends in vain.
   */
  #timerMs = Number.POSITIVE_INFINITY
  /** The time for which it was to wake has come. */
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
   * From now on it takes part in elections.
   * @param isFirst it begins with one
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
   * Resolves with what the command has led to.
   * @throws NotLeaderError, OutcomeUnknownError (by way of the promise)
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
   * Resolves when the state machine has all that was committed before the call, and this member
   * still leads.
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

  /** Once for all that happens in this turn. */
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
    // What is due waits for the timer: before it, all is read that has arrived while this process
    // was busy.
    member.tick(this.#isDue ? this.#now : Math.min(this.#now, this.#wakeMs - 1))
    this.#isDue = false
    for (const message of member.takeMessages()) this.#deps.send(message)
    for (const { id, index } of member.leadership?.confirmedReads() ?? []) {
      const read = this.#reads.get(id)
      this.#reads.delete(id)
      if (read !== undefined) this.#confirmed.push({ ...read, index })
    }
    const isChanged = this.#apply()
    if (member.needsSnapshot && this.#now >= this.#nextOfferMs) this.#offer()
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
    const snapshot = this.#saved()
    if (snapshot !== undefined) this.member.compact(snapshot)
  }

  #offer(): void {
    this.#nextOfferMs = this.#now + OFFERS_APART_MS
    const snapshot = this.#saved()
    if (snapshot === undefined) return
    this.member.offerSnapshot(snapshot)
    this.#pumpSoon()
  }

  /** All that is applied now; undefined: it can not be written. */
  #saved(): Snapshot | undefined {
    const { appliedIndex: index, member } = this
    const term = member.log.termAt(index)
    const state = term === undefined ? undefined : this.#deps.machine.save()
    if (term === undefined || state === undefined) return undefined
    return { index, term, members: member.membersAt(index), state }
  }

  /** One write at a time: all that comes meanwhile is in the next one. */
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
      // What is in memory and not on the disk must not be promised to anybody.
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
      // The silence of others may have been this one's: messages that wait are read before this
      // timer.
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

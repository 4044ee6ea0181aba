/**
 * Simulates the members of a Raft group in virtual time. Each has its own disk, and a clock that
 * runs at its own speed. Messages are lost, delayed or duplicated. Members are partitioned, crash,
 * and lose whatever was not on their disk. The commands that members apply are compared
 * continuously.
 */

import { createStoredForm } from '../../src/coordination/server/default-group/stored-form.ts'
import { Group } from '../../src/coordination/server/raft/group.ts'
import type { Member } from '../../src/coordination/server/raft/member.ts'
import type { Members, Outgoing } from '../../src/coordination/server/raft/messages.ts'
import { mixedTiming, RAFT_TIMES } from '../../src/coordination/server/raft/mixed-timing.ts'
import { TIMING, type Timing } from '../../src/coordination/server/raft/timing.ts'
import { LeaderService } from '../../src/coordination/server/requests/leader-service.ts'
import { CoordinationMachine, type Result } from '../../src/coordination/server/state-machine.ts'
import { MemberStore } from '../../src/coordination/server/storage/member-store.ts'
import {
  createSeededRandom,
  createVirtualTime,
  type Env,
  type Random,
  silentLog,
  type VirtualTime,
} from '../../src/core/base/index.ts'
import { SimulatedDisk } from './simulated-disk.ts'

/** One member of the group, across all its restarts. */
export class Machine {
  readonly id: string
  readonly group: SimulatedGroup
  readonly disk: SimulatedDisk
  island = 0
  /** How often a timer or a message has woken this member. */
  woken = 0
  leading: LeaderService | undefined
  machine: CoordinationMachine | undefined
  readonly #founders: Members
  /** The speed of this member's clock, relative to virtual time. */
  readonly #rate: number
  #raft: Group<readonly Result[]> | undefined
  #run = 0

  constructor(group: SimulatedGroup, id: string, founders: Members) {
    this.group = group
    this.id = id
    this.#founders = founders
    this.disk = new SimulatedDisk(group.hasJournals)
    this.#rate = 0.99 + 0.02 * group.random.next()
    this.start()
  }

  /** The Raft member, or undefined while the machine is down or loading its state from disk. */
  get member(): Member | undefined {
    return this.#raft?.member
  }

  get raft(): Group<readonly Result[]> | undefined {
    return this.#raft
  }

  get appliedIndex(): number {
    return this.#raft?.appliedIndex ?? 0
  }

  get isUp(): boolean {
    return this.#run % 2 === 1
  }

  start(): void {
    if (this.isUp) return
    const run = ++this.#run
    this.#begin(run).catch((error) => this.group.fault(`${this.id} does not start: ${error}`))
  }

  crash(): void {
    if (!this.isUp) return
    this.#run++
    this.#raft = undefined
    this.leading = undefined
    this.disk.losePower(this.group.random)
  }

  receive({ answer, request, ticket }: Outgoing, from: string): void {
    this.woken++
    this.#raft?.receive(from, { ticket, ...(request && { request }), ...(answer && { answer }) })
  }

  async #begin(run: number): Promise<void> {
    const { isMixed, random, size, storedWithinMs, time, timing } = this.group
    const rate = this.#rate
    const after = (ms: number, fn: () => void) =>
      time.timers.after(ms / rate, () => {
        if (run !== this.#run) return
        this.woken++
        fn()
      })
    const env: Env = {
      clock: { monotonic: () => time.clock.monotonic() * rate, wall: time.clock.wall },
      timers: { after, every: () => () => this.group.fault('a member counts periods') },
      random,
      log: silentLog,
    }
    const disk = this.disk.open(
      { after },
      () => (storedWithinMs > 0 && random.next() < 0.05 ? 100 : storedWithinMs) * random.next(),
    )
    const store = new MemberStore(
      disk,
      'simulated',
      silentLog,
      isMixed ? createStoredForm(env) : undefined,
    )
    const stored = (await store.load()) ?? (await store.found(this.id, this.#founders))
    const machine = new CoordinationMachine()
    let leading: LeaderService | undefined
    let applied = 0
    const raft: Group<readonly Result[]> = new Group<readonly Result[]>(
      {
        env,
        store,
        machine: {
          apply: (text, index) => {
            if (index <= applied) this.group.fault(`${this.id} applies ${index} after ${applied}`)
            applied = index
            this.group.applies(this, text, index)
            return machine.apply(text, index)
          },
          save: () => machine.save(),
          restore(text) {
            applied = 0
            machine.restore(text)
          },
        },
        timing: isMixed ? mixedTiming(size, this.id, RAFT_TIMES) : timing,
        send: (message) => run === this.#run && this.group.send(this, message),
        changed: () => run === this.#run && leading?.changed(),
        ended: (cause) =>
          run === this.#run && this.group.fault(`${this.id} cannot go on: ${cause}`),
        ...(isMixed && {
          refused: (cause: Error) =>
            this.group.fault(`${this.id} refuses a message: ${cause.message}`),
        }),
        observe: (event) => run === this.#run && event.type === 'won' && this.group.elected(this),
      },
      stored,
    )
    leading = new LeaderService(env, raft, machine)
    this.machine = machine
    this.leading = leading
    this.#raft = raft
    raft.start(false)
  }

  /** Replaces the applied entries with a snapshot, as a real member does after many entries. */
  compact(): void {
    const { appliedIndex: index, machine, member } = this
    const term = member?.log.termAt(index)
    if (member === undefined || machine === undefined || term === undefined || index === 0) return
    // Membership changes that are not yet applied stay in the log.
    member.compact({ index, term, members: member.membersAt(index), state: machine.save() })
  }
}

export interface GroupOptions {
  readonly seed: number
  readonly size?: number
  /** The fraction of messages that are lost. */
  readonly loss?: number
  readonly timing?: Timing
  /** Whether the group uses the timing and the limits of the Python implementation. */
  readonly isMixed?: boolean
  /** The minimum delay of a message. A normal message takes up to 2 ms longer. */
  readonly delayMs?: number
  /**
   * The usual maximum duration of a disk call. An occasional call takes longer, unless this value
   * is 0.
   */
  readonly storedWithinMs?: number
}

export class SimulatedGroup {
  readonly random: Random
  readonly time: VirtualTime = createVirtualTime()
  readonly timing: Timing
  readonly isMixed: boolean
  readonly size: number
  /** Whether members store their logs in separate journal files. */
  readonly hasJournals: boolean
  readonly storedWithinMs: number
  readonly machines = new Map<string, Machine>()
  readonly faults: string[] = []
  /** The entries that members have applied, by index. Each entry is a list of commands. */
  readonly commands = new Map<number, string>()
  loss: number
  onElected: (leader: Machine) => void = () => {}
  readonly #delayMs: number
  readonly #leaders = new Map<number, string>()

  constructor({
    delayMs = 0.2,
    isMixed = false,
    loss = 0,
    seed,
    size = 3,
    storedWithinMs = 2,
    timing = TIMING,
  }: GroupOptions) {
    this.random = createSeededRandom(`raft ${seed}`, () => this.nowMs)
    this.hasJournals = seed % 2 === 0
    this.timing = timing
    this.isMixed = isMixed
    this.size = size
    this.storedWithinMs = storedWithinMs
    this.loss = loss
    this.#delayMs = delayMs
    const voters = Array.from({ length: size }, (_, index) => `m${index}#`)
    for (const id of voters) this.machines.set(id, new Machine(this, id, { voters, learners: [] }))
  }

  get nowMs(): number {
    return this.time.clock.monotonic()
  }

  get up(): Machine[] {
    return [...this.machines.values()].filter(({ isUp }) => isUp)
  }

  leader(): Machine | undefined {
    const leaders = this.up.filter(({ member }) => member?.role === 'leader')
    return leaders.sort((a, b) => (b.member?.term ?? 0) - (a.member?.term ?? 0))[0]
  }

  join(id: string): void {
    this.machines.set(id, new Machine(this, id, { voters: [], learners: [] }))
  }

  async advance(ms: number): Promise<void> {
    await this.time.advance(ms)
  }

  send(from: Machine, out: Outgoing): void {
    const { random } = this
    const copies = random.next() < this.loss ? 0 : random.next() < this.loss / 4 ? 2 : 1
    for (let copy = 0; copy < copies; copy++) {
      const delay =
        random.next() < this.loss ? 2_000 * random.next() : this.#delayMs + 2 * random.next()
      this.time.timers.after(delay, () => {
        const target = this.machines.get(out.to)
        if (target?.island === from.island) target.receive(out, from.id)
      })
    }
  }

  heal(): void {
    for (const machine of this.machines.values()) {
      machine.island = 0
      machine.start()
    }
  }

  fault(text: string): void {
    this.faults.push(`${Math.round(this.nowMs)} ms: ${text}`)
  }

  applies({ id }: Machine, text: string, index: number): void {
    const known = this.commands.get(index)
    if (known === undefined) this.commands.set(index, text)
    else if (known !== text) this.fault(`${id} applies another command ${index} than others`)
  }

  /**
   * Checks that a leader never counts more entries as stored than a follower in the same term
   * actually has.
   */
  checkCounted(): void {
    for (const { id, member: leader } of this.up) {
      if (leader?.leadership === undefined) continue
      for (const { id: follower, member } of this.up) {
        const counted = leader.leadership.matchIndexOf(follower)
        if (member?.term === leader.term && counted > member.log.lastIndex)
          this.fault(
            `${id} counts entry ${counted} as stored by ${follower}, which has ${member.log.lastIndex}`,
          )
      }
    }
  }

  elected(leader: Machine): void {
    const { id, member } = leader
    const term = member?.term ?? 0
    const known = this.#leaders.get(term)
    if (known !== undefined && known !== id) this.fault(`${id} and ${known} lead term ${term}`)
    this.#leaders.set(term, id)
    this.onElected(leader)
  }
}

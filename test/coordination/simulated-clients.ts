/**
 * Simulated clients of a Raft group. They retry when they get no reply, and check the guarantees
 * that the group gives them.
 */
import type {
  CoordinationAnswers,
  CoordinationRequest,
} from '../../src/coordination/server/requests/requests.ts'
import type { Machine, SimulatedGroup } from './simulated-group.ts'

/** An operation on one key. */
interface Operation {
  readonly startMs: number
  readonly endMs: number
  /** For a read, the index of the last command that it saw. For a write, its own index. */
  readonly index: number
  /** The result of a read. */
  readonly found?: { readonly key: string; readonly value: string | undefined }
}

type Write = Extract<CoordinationRequest, { ask: 'write' }>

/** A client's belief that it holds a lock, which lasts until it learns otherwise. */
interface Belief {
  readonly holder: string
  readonly token: number
  untilMs: number
}

const ATTEMPT_MS = 400
const GIVE_UP_MS = 4_000
const LEASE_MS = 400

export class SimulatedClients {
  readonly #group: SimulatedGroup
  readonly #operations: Operation[] = []
  readonly #beliefs = new Map<string, Belief>()
  #ids = 0
  /** Set this to stop the clients from making further requests. */
  isOver = false

  constructor(group: SimulatedGroup) {
    this.#group = group
  }

  async write(key: string, value: string): Promise<boolean> {
    const startMs = this.#group.nowMs
    const id = `w${this.#ids++}`
    const answer = await this.#ask({ ask: 'write', id, expected: [], writes: [{ key, value }] })
    if (answer === undefined || !('revision' in answer)) return false
    this.#operations.push({ startMs, endMs: this.#group.nowMs, index: answer.revision })
    return true
  }

  async read(key: string): Promise<void> {
    const startMs = this.#group.nowMs
    const answer = await this.#ask({ ask: 'list', prefix: key })
    if (answer === undefined) return
    const found = { key, value: answer.values[0]?.value }
    this.#operations.push({ startMs, endMs: this.#group.nowMs, index: answer.revision, found })
  }

  /**
   * Acquires a lock and holds it for a while. Sometimes the client stays silent for longer than its
   * lease allows.
   */
  async lock(name: string): Promise<void> {
    const { random } = this.#group
    const holder = `h${this.#ids++}`
    for (let round = 0; round < 10 && !this.isOver; round++) {
      const sentMs = this.#group.nowMs
      const answer = await this.#ask({
        ask: 'acquire',
        name,
        holder,
        holders: 1,
        info: '',
        leaseMs: LEASE_MS,
        waitMs: LEASE_MS / 4,
      })
      if (answer !== undefined && answer.token > 0) this.#holds(name, holder, answer.token, sentMs)
      // Renewing slightly too late is the harder case, because the log may not yet record that the
      // lease has expired.
      await this.#pause(
        random.next() < 0.4
          ? LEASE_MS * (1 + 0.1 * random.next())
          : (LEASE_MS / 4) * random.next() ** 3,
      )
    }
    const belief = this.#beliefs.get(name)
    if (belief?.holder === holder) this.#beliefs.delete(name)
    if (random.next() < 0.7) await this.#ask({ ask: 'release', name, holder })
  }

  /**
   * One waiter stays silent until its lease expires, and asks again just as the lock is released.
   * Another waiter is queued behind it.
   */
  async lockAtTheLastMoment(name: string): Promise<void> {
    const [first, late, next] = ['first', 'late', 'next'] as const
    const acquire = async (holder: string) => {
      const sentMs = this.#group.nowMs
      const answer = await this.#ask({
        ask: 'acquire',
        name,
        holder,
        holders: 1,
        info: '',
        leaseMs: LEASE_MS,
        waitMs: 0,
      })
      if (answer !== undefined && answer.token > 0) this.#holds(name, holder, answer.token, sentMs)
    }
    await acquire(first)
    await acquire(late)
    const silentMs = this.#group.nowMs
    for (const holder of [next, first, next, first, next]) {
      await this.#pause(LEASE_MS / 6)
      await acquire(holder)
    }
    await this.#pause(silentMs + 0.99 * LEASE_MS - this.#group.nowMs)
    this.#beliefs.delete(name)
    void this.#ask({ ask: 'release', name, holder: first })
    for (let times = 0; times < 20; times++) {
      void acquire(late)
      void acquire(next)
      await this.#pause(4)
    }
  }

  /**
   * Records that a client holds the lock. It uses the lock for 80 % of the lease, counted from its
   * last answered request.
   */
  #holds(name: string, holder: string, token: number, sentMs: number): void {
    const { nowMs } = this.#group
    const untilMs = sentMs + 0.8 * LEASE_MS
    if (untilMs <= nowMs) return
    const known = this.#beliefs.get(name)
    if (known !== undefined && known.holder !== holder && known.untilMs > nowMs)
      this.#group.fault(
        `${known.holder} holds ${name} with token ${known.token}, and ${holder} gets it with ${token}`,
      )
    this.#beliefs.set(name, { holder, token, untilMs })
  }

  /** Sends a request with retries. Returns undefined if no member answered. */
  async #ask<Ask extends CoordinationRequest['ask']>(
    request: Extract<CoordinationRequest, { ask: Ask }>,
  ): Promise<CoordinationAnswers[Ask] | undefined> {
    const { random } = this.#group
    const endMs = this.#group.nowMs + GIVE_UP_MS
    do {
      // Some requests go to a leader that has been replaced but does not know it yet.
      const leaders = this.#group.up.filter(({ member }) => member?.role === 'leader')
      const machine = random.next() < 0.5 ? this.#group.leader() : random.pick(leaders)
      const answer = machine?.leading && (await this.#attempt(machine, request))
      if (answer !== undefined) return answer as CoordinationAnswers[Ask]
      await this.#pause(20 + 30 * random.next())
    } while (this.#group.nowMs < endMs && !this.isOver)
    return undefined
  }

  #attempt(machine: Machine, request: CoordinationRequest): Promise<unknown> {
    return new Promise((resolve) => {
      const cancel = this.#group.time.timers.after(ATTEMPT_MS, () => resolve(undefined))
      const settled = (answer?: unknown) => {
        cancel()
        resolve(answer)
      }
      // A reply can be lost too, in which case the client repeats the same request.
      const isLost = this.#group.random.next() < this.#group.loss
      machine.leading?.answer(request, ATTEMPT_MS).then(
        (answer) => settled(isLost ? undefined : answer),
        () => settled(),
      )
    })
  }

  #pause(ms: number): Promise<void> {
    return new Promise((resolve) => void this.#group.time.timers.after(ms, resolve))
  }

  /**
   * Checks linearizability. The log defines the order of all operations. That order agrees with
   * real time if no operation precedes one that had already ended when it began. In addition, each
   * read must return the value that the log implies.
   */
  outOfOrder(): string[] {
    const faults: string[] = []
    const byEnd = this.#operations.toSorted((a, b) => a.endMs - b.endMs)
    const byStart = this.#operations.toSorted((a, b) => a.startMs - b.startMs)
    let ended = 0
    let latest = 0
    for (const { index, startMs } of byStart) {
      for (
        let next = byEnd[ended];
        next !== undefined && next.endMs < startMs;
        next = byEnd[++ended]
      )
        latest = Math.max(latest, next.index)
      if (index < latest)
        faults.push(
          `an operation that began at ${Math.round(startMs)} ms saw command ${index}, one that had ended ${latest}`,
        )
    }
    const values = new Map<string, string>()
    const known = new Set<string>()
    const reads = this.#operations
      .filter(({ found }) => found !== undefined)
      .sort((a, b) => b.index - a.index)
    const entries = [...this.#group.commands].sort(([a], [b]) => a - b)
    const commands = entries.flatMap(([, text]) => JSON.parse(text) as readonly Partial<Write>[])
    for (const [place, command] of [...commands, {} as Partial<Write>].entries()) {
      const index = place + 1
      for (
        let read = reads.at(-1);
        read?.found !== undefined && read.index < index;
        read = reads.at(-1)
      ) {
        const { key, value } = read.found
        if (values.get(key) !== value)
          faults.push(
            `a read of ${key} at command ${read.index} found ${value}, not ${values.get(key)}`,
          )
        reads.pop()
      }
      // A command that was resent counts only once.
      if (command.writes === undefined || known.has(command.id as string)) continue
      known.add(command.id as string)
      for (const { key, value } of command.writes) values.set(key, value as string)
    }
    return faults
  }
}

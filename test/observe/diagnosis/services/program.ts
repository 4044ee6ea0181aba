/** The program of every service. It knows the world only through its surroundings. */
import type { Quirk } from './steps.ts'
import { type Edge, type Service, type System, serviceNamed } from './system.ts'

export interface Connection {
  query(statement: string, id: number): Promise<unknown>
  release(): void
}

export interface Surroundings {
  nowMs(): number
  random(): number
  sleep(ms: number): Promise<void>
  /** Keeps the process from doing anything else. */
  compute(ms: number): void
  /** Calls a service, requests its route or sends to its queue, and returns the answer. */
  ask(callee: Service, id: number, timeoutMs: number): Promise<unknown>
  /** Takes a connection from the pool of the database. */
  connect(): Promise<Connection>
  readRedis(key: string): Promise<unknown>
  askProvider(): Promise<unknown>
}

/** What an instance has served so far, by its own count. The trivial rules read this. */
export interface Tally {
  readonly begun: number
  readonly succeeded: number
  /** The time of the requests that have succeeded. */
  readonly sumMs: number
}

export const POOL = { size: 10, timeoutMs: 2_000 } as const
export const PROVIDER_TIMEOUT_MS = 3_000
const WAITING_MAX = 10
const RETRY_PAUSE_MS = 50
const HOG = { busyMs: 600, idleMs: 100 } as const

export class Program {
  readonly service: Service
  readonly #system: System
  readonly #world: Surroundings
  readonly #tally = { begun: 0, succeeded: 0, sumMs: 0 }
  /** The requests that are doing or awaiting the own work of a scarce service, in their order. */
  readonly #line: (() => void)[] = []
  #quirk: Quirk | undefined

  constructor(system: System, service: string, world: Surroundings) {
    this.service = serviceNamed(system, service)
    this.#system = system
    this.#world = world
  }

  get tally(): Tally {
    return { ...this.#tally }
  }

  misbehave(quirk: Quirk): void {
    this.#quirk = quirk
    if (quirk.is === 'hogs') void this.#compressArchives()
  }

  async serve(id: number): Promise<object> {
    const startMs = this.#world.nowMs()
    const { edges, isParallel, usesProvider, usesRedis } = this.service
    this.#tally.begun++
    if (usesRedis) await this.#world.readRedis(`entry:${id}`)
    await this.#work()
    await this.#query(id)
    const used = edges.filter(({ share }) => this.#world.random() < share)
    if (isParallel) await Promise.all(used.map((edge) => this.#use(edge, id)))
    else for (const edge of used) await this.#use(edge, id)
    if (usesProvider) await this.#world.askProvider()
    this.#tally.succeeded++
    this.#tally.sumMs += this.#world.nowMs() - startMs
    const items = [{ id, amount: 1 + (id % 7) }]
    return this.#quirk?.is === 'answersOtherwise' ? { id, page: { rows: items } } : { id, items }
  }

  async #work(): Promise<void> {
    const quirk = this.#quirk
    const ms = this.service.ownMs * (0.6 + 0.8 * this.#world.random())
    await (this.service.isScarce ? this.#inTurn(ms) : this.#world.sleep(ms))
    if (quirk?.is === 'slow') await this.#world.sleep(quirk.ms)
    if (this.#happens('hangs')) await new Promise(() => {})
    if (this.#happens('throws')) throw new RangeError('the discount is out of range')
  }

  async #inTurn(ms: number): Promise<void> {
    if (this.#line.length > WAITING_MAX) throw new Error('no worker is free')
    const turn = Promise.withResolvers<void>()
    if (this.#line.push(turn.resolve) > 1) await turn.promise
    await this.#world.sleep(ms)
    this.#line.shift()
    this.#line[0]?.()
  }

  async #query(id: number): Promise<void> {
    const { table } = this.service
    if (table === undefined) return
    const times = this.#quirk?.is === 'queriesInLoop' ? this.#quirk.times : 1
    const connection = await this.#world.connect()
    try {
      for (let done = 0; done < times; done++)
        await connection.query(`SELECT amount FROM ${table} WHERE id = $1`, id)
    } finally {
      if (!this.#happens('leaks')) connection.release()
    }
  }

  async #use(edge: Edge, id: number): Promise<number> {
    const callee = serviceNamed(this.#system, edge.callee)
    const answer = await this.#askWithRetries(callee, edge, id)
    return callee.transport === 'queue' ? 0 : (answer as { items: unknown[] }).items.length
  }

  async #askWithRetries(callee: Service, edge: Edge, id: number): Promise<unknown> {
    const quirk = this.#quirk
    const isImpatient = quirk?.is === 'impatient' && quirk.callee === callee.name
    const timeoutMs = isImpatient ? quirk.timeoutMs : edge.timeoutMs
    // This bug takes good answers for failures, and so always uses all its attempts.
    const repeats = quirk?.is === 'repeats' && quirk.callee === callee.name
    const attempts = repeats ? quirk.times : edge.attempts
    for (let attempt = 1; ; attempt++) {
      try {
        const answer = await this.#world.ask(callee, id, timeoutMs)
        if (!repeats || attempt === attempts) return answer
      } catch (error) {
        if (attempt === attempts) throw error
        await this.#world.sleep(RETRY_PAUSE_MS)
      }
    }
  }

  #happens(what: 'hangs' | 'leaks' | 'throws'): boolean {
    return this.#quirk?.is === what && this.#world.random() < this.#quirk.share
  }

  async #compressArchives(): Promise<void> {
    for (;;) {
      this.#world.compute(HOG.busyMs)
      await this.#world.sleep(0)
      await this.#world.sleep(HOG.idleMs)
    }
  }
}

/** The message names no service, so that a diagnosis cannot seem right merely by quoting it. */
export function statusError(status: number): Error {
  return new Error(`the request failed with status ${status}`)
}

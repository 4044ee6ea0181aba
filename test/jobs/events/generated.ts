/**
 * Sends a generated stream of events, with repeats, rollbacks, deploys and faults. The sender does
 * not wait for effects, so the faults meet events that are under way.
 *
 * Two workflows have random triggers, and are compared with model.ts. Three more depend on time:
 * a batch, a debounce, and a chat whose runs end after each event.
 */
import type { Client } from 'pg'
import { expect } from 'vitest'
import { createSeededRandom, type Random } from '../../../src/core/base/index.ts'
import type {
  RunContext,
  SentEvent,
  TriggerOptions,
  WorkflowOptions,
  WorkflowWorker,
} from '../../../src/index.ts'
import { FaultyClient } from '../workflows/generated/faulty-client.ts'
import { pause, type World } from '../workflows/generated/worlds.ts'
import { COLLECTING, type Delivered, judgeCollected, storedRuns } from './judge.ts'
import { DAY, type Event, Model, optionsOf, RULES, type Rule, type Run } from './model.ts'

export interface StreamOptions {
  readonly seed: number
  readonly hasFaults: boolean
  readonly rounds?: number
  /** A connection to the database of the nodes, for transactions. */
  readonly database?: Client
}

interface Committed extends Omit<Delivered, 'effects'> {
  readonly receipt: SentEvent
  /** The effects on the workflow `stopping`. */
  readonly expected: readonly string[]
}

const MODELLED = ['stopping', 'unwinding'] as const
const QUEUE = { defaultVisibilityTimeoutSeconds: 5, maxRetries: 100 }
const SENDS_PER_PHASE = 6
/** It outlasts a delivery of an event. */
const FREEZE_MS = 13_000
const PATIENCE_MS = 90_000

/**
 * Closes the world, and resolves with the longest delay of a debounce or a batch beyond its time.
 */
export async function checkStream(world: World, options: StreamOptions): Promise<number> {
  const stream = new Stream(world, options)
  try {
    return await world.settle(stream.play())
  } finally {
    for (const client of stream.clients) client.crash()
    await world.close()
  }
}

class Stream {
  readonly clients: readonly FaultyClient[]
  readonly #world: World
  readonly #options: StreamOptions
  readonly #random: Random
  readonly #models = { stopping: new Model(), unwinding: new Model() }
  readonly #workers = new Map<string, WorkflowWorker>()
  /** It includes the events that were rolled back, whose ids are still free. */
  readonly #generated: Event[] = []
  readonly #committed = new Map<string, Committed>()
  /** What the steps of the chat have handled, by their idempotency keys. */
  readonly #chat = new Map<string, Event['data']>()

  constructor(world: World, options: StreamOptions) {
    this.clients = [0, 1].map((index) => new FaultyClient(world, index))
    this.#world = world
    this.#options = options
    this.#random = createSeededRandom(options.seed, () => 0)
  }

  async play(): Promise<number> {
    const on = { event: 'a', key: 'key' }
    for (const [name, times] of Object.entries(COLLECTING))
      await this.#define(name, (_, input) => input, { on: { ...on, [name]: times } })
    await this.#define('chat', (run) => this.#answer(run), { on, receives: 'a' })
    for (const [index, name] of MODELLED.entries()) {
      await this.clients[index]?.declareQueue(`workflow.${name}`, QUEUE)
      await this.#deploy(name)
    }
    for (let round = 0; round < (this.#options.rounds ?? 4); round++) {
      await this.#deploy(this.#pick(MODELLED))
      await this.#sendSome()
      await Promise.all([this.#options.hasFaults && this.#fault(), this.#sendSome()])
    }
    // These events leave a debounce no quiet time, so only its longest wait can end it.
    for (let count = 0; count < 8; count++) {
      const { data } = this.#generate()
      await this.#store(
        [{ name: 'a', id: `steady-${count}`, data: { ...data, key: 'x' } }],
        'plain',
      )
      await pause(this.#world.env, 250)
    }
    const delivered: Delivered[] = []
    for (const { expected, receipt, ...event } of this.#committed.values()) {
      const effects = await this.#persist(() => receipt.effects({ timeoutMs: PATIENCE_MS }))
      const found = effects
        .filter(({ effect, workflow }) => workflow === 'stopping' && effect !== 'none')
        .map(({ effect, runId }) =>
          effect === 'started' && runId === event.data.key ? 'signalled' : effect,
        )
      expect(found.sort(), JSON.stringify(event)).toEqual(expected.toSorted())
      delivered.push({ ...event, effects })
    }
    return this.#persist(() => this.#judge(delivered.filter(({ name }) => name === 'a')), 2_000)
  }

  get #client(): FaultyClient {
    return this.#world.env.random.pick(this.clients) as FaultyClient
  }

  #pick<T>(all: readonly T[]): T {
    return this.#random.pick(all) as T
  }

  async #answer(run: RunContext): Promise<void> {
    const data = (await run.waitFor('a')) as Event['data']
    await run.step('answer', ({ idempotencyKey }) => void this.#chat.set(idempotencyKey, data))
  }

  async #define(
    name: string,
    work: (run: RunContext, input: unknown) => unknown,
    options: TriggerOptions & WorkflowOptions,
    client = this.#pick(this.clients),
  ): Promise<void> {
    const worker = client.workflow(name, work, {
      onError() {},
      queue: QUEUE,
      ...options,
    })
    this.#workers.set(name, worker)
    await worker.ready
  }

  /** Events and faults go on while the old and the new worker both run. */
  async #deploy(name: (typeof MODELLED)[number]): Promise<void> {
    const [model, old] = [this.#models[name], this.#workers.get(name)]
    const names = [...'abc'].filter(() => this.#random.next() < 0.85)
    const rules = Object.fromEntries(
      names.map((event): [string, Rule] => [event, this.#pick(RULES)]),
    )
    const { hasFaults } = this.#options
    // The queue's node would take these workers for its own, whose leases end with its restart.
    const client = hasFaults ? this.clients[1 - MODELLED.indexOf(name)] : undefined
    await this.#define(
      name,
      waitForCancellation,
      {
        ...optionsOf(rules),
        queue: { ...QUEUE, unwindCancelledJobs: name !== 'stopping' },
      },
      client,
    )
    model.rules = { ...model.rules, ...rules }
    if (old === undefined) return
    await Promise.all([hasFaults && this.#fault(), this.#sendSome()])
    if (hasFaults) await this.#sendSome()
    await old.stop()
    model.rules = rules
  }

  async #fault(): Promise<void> {
    const world = this.#world
    const [index, freezes] = [this.#random.int(2), this.#random.next() < 0.3]
    await pause(world.env, this.#random.int(world.isReal ? 60 : 20))
    await (freezes && world.freeze ? world.freeze(index, FREEZE_MS) : world.restart(index))
    // A deploy takes effect only when its worker can reach the queue.
    for (const client of this.clients)
      for (const name of MODELLED) await this.#persist(() => client.jobs.list(`workflow.${name}`))
  }

  async #sendSome(): Promise<void> {
    const { env } = this.#world
    for (let count = 0; count < SENDS_PER_PHASE; count++) {
      const events = Array.from({ length: this.#pick([1, 1, 2, 5]) }, () => this.#generate())
      await this.#store(events, this.#pick(['plain', 'plain', 'COMMIT', 'COMMIT', 'ROLLBACK']))
      await pause(env, this.#pick([0, 0, 0, 5, 20, 100, 400]))
    }
  }

  async #store(events: readonly Event[], way: string): Promise<void> {
    const { env } = this.#world
    const sentMs = 1000 * env.clock.wall()
    let tries = 0
    const receipts = await this.#persist(() => this.#send(events, way).finally(() => tries++))
    const times = { sentMs, confirmedMs: 1000 * env.clock.wall() }
    for (const [at, receipt] of receipts.entries()) {
      const event = events[at] as Event
      const isNew = !this.#committed.has(event.id)
      if (tries === 1 || !isNew) expect(receipt.isNew, event.id).toBe(isNew)
      if (!isNew) continue
      this.#models.unwinding.take(event)
      const expected = this.#models.stopping.take(event)
      this.#committed.set(event.id, { ...event, ...times, expected, receipt })
    }
  }

  /** A repeat has other data, which must appear nowhere. */
  #generate(): Event {
    const n = this.#generated.length
    const { id, name } =
      n > 0 && this.#random.next() < 0.2
        ? this.#pick(this.#generated)
        : { id: `${n}`, name: this.#pick([...'aabc']) }
    const event = { id, name, data: { key: this.#pick([...'xxyz']), n, isEven: n % 2 === 0 } }
    this.#generated.push(event)
    return event
  }

  /** Without a database, an invalid event at the end of the list stands for a rollback. */
  async #send(given: readonly Event[], way: string): Promise<readonly SentEvent[]> {
    const { database: transaction } = this.#options
    const { events } = this.#client
    if (transaction === undefined && way === 'ROLLBACK')
      return events.sendMany([...given, { name: 'no name', data: null }]).catch(() => [])
    if (transaction === undefined || way === 'plain') return events.sendMany(given)
    await transaction.query('BEGIN')
    const receipts = await events
      .sendMany(given, { transaction })
      .finally(() => transaction.query(way))
    return way === 'COMMIT' ? receipts : []
  }

  async #judge(events: readonly Delivered[]): Promise<number> {
    const client = this.#client
    const sorted = (runs: readonly Run[]) =>
      runs
        .map(({ input, isCancelled, signals }) => JSON.stringify({ input, signals, isCancelled }))
        .sort()
    const byKey = (all: Iterable<Event['data']>) => Object.groupBy(all, ({ key }) => key)
    expect((await client.jobs.list('workflow.chat', { open: true })).jobs).toEqual([])
    expect(byKey(this.#chat.values())).toEqual(byKey(events.map(({ data }) => data)))
    for (const name of MODELLED)
      expect(sorted(await storedRuns(client, name)), name).toEqual(sorted(this.#models[name].runs))
    return Math.max(
      judgeCollected('batch', events, await storedRuns(client, 'batch')),
      judgeCollected('debounce', events, await storedRuns(client, 'debounce')),
    )
  }

  async #persist<T>(request: () => Promise<T>, pauseMs = 250): Promise<T> {
    const { env } = this.#world
    for (const lastMs = env.clock.monotonic() + PATIENCE_MS; ; await pause(env, pauseMs)) {
      try {
        return await request()
      } catch (error) {
        if (env.clock.monotonic() > lastMs) throw error
      }
    }
  }
}

async function waitForCancellation(run: RunContext): Promise<void> {
  try {
    await run.sleep('wait', DAY)
  } finally {
    await run.sleep('clean up', 200)
  }
}

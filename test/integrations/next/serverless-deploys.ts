/**
 * Sends events through generated deploys, previews, thaws, kills and rollbacks. Whatever has
 * happened, an event that production has a trigger for starts exactly one run, and no preview works
 * on it.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { Pool } from 'pg'
import { expect } from 'vitest'
import { createSeededRandom, type Random } from '../../../src/core/base/index.ts'
import { connect } from '../../../src/postgres.ts'
import type { Deployment } from './serverless-deployment.ts'
import { rentDistantPostgres, ServerlessHost } from './serverless-host.ts'

const ACTS = ['deploy', 'skip', 'preview', 'thaw', 'kill', 'rollback', 'scheduler'] as const
const NAMES = ['a', 'b', 'c', 'd', 'e', 'f']
const EVENTS_PER_ACT = 10
const MIGRATIONS = 'mpreg.migration'
const app = new URL('./serverless-events-app.ts', import.meta.url)

/** Every act occurs once in each round. */
export async function sendThroughDeploys(seed: number, events: number): Promise<object> {
  await using database = await rentDistantPostgres(2)
  await using host = new ServerlessHost(database.url, { app, forMs: 15_000 })
  const scene = new Scene(host, database.url, seed)
  await scene.begin()
  const acts: Record<string, number> = {}
  while (scene.events < events)
    for (const act of scene.shuffled(ACTS)) {
      if (scene.events >= events) break
      acts[act] = (acts[act] ?? 0) + 1
      await scene[act]()
      await scene.emit()
    }
  host.stopScheduler()
  await scene.finish()

  const effects = host.effects().map((line) => line.split('\t'))
  const runs = new Map(effects.map(([id, run]) => [run, id]))
  expect([...runs.values()].sort(), `seed ${seed}`).toEqual(scene.sent.toSorted())
  expect(effects.filter(([, , target]) => target !== 'production')).toEqual([])
  return {
    seed,
    events: scene.events,
    runs: runs.size,
    attempts: effects.length,
    acts,
    kills: host.kills,
  }
}

class Scene {
  /** The ids of the events, and of the runs that are started directly. */
  readonly sent: string[] = []
  events = 0
  readonly #host: ServerlessHost
  readonly #databaseUrl: string
  /** The events for which each production deployment has triggers, oldest first. */
  readonly #triggers = new Map<Deployment, readonly string[]>()
  readonly #random: Random
  #isScheduling = false

  constructor(host: ServerlessHost, databaseUrl: string, seed: number) {
    this.#host = host
    this.#databaseUrl = databaseUrl
    this.#random = createSeededRandom(seed, () => 0)
  }

  shuffled<T>(all: readonly T[]): T[] {
    const left = [...all]
    return all.flatMap(() => left.splice(this.#random.int(left.length), 1))
  }

  /** A preview finds the schema one migration behind, and must leave it so. */
  async begin(): Promise<void> {
    const host = this.#host
    this.#deploy()
    await this.emit()
    await host.frozen()
    await this.#sql(
      `DELETE FROM ${MIGRATIONS} WHERE number = (SELECT max(number) FROM ${MIGRATIONS})`,
    )
    const migrations = () => this.#sql(`SELECT number FROM ${MIGRATIONS} ORDER BY number`)
    const before = await migrations()
    await using preview = host.preview({ variables: { EVENTS: 'branch' } })
    await expect(preview.call('shop.notify', ['refused'])).rejects.toThrow('is a preview')
    expect(await migrations()).toEqual(before)
    await this.deploy()
  }

  /** Production sends most events. Another application sends the last one. */
  async emit(): Promise<void> {
    const names = this.#triggers.get(this.#host.production) ?? []
    const events = Array.from({ length: EVENTS_PER_ACT }, () => {
      const id = `event-${this.events++}`
      this.sent.push(id)
      return [this.#random.pick(names) as string, id] as const
    })
    const foreign = this.#triggers.size > 1 ? events.splice(-1) : []
    await Promise.all(
      [events.slice(0, 4), events.slice(4)].map((some) => this.#host.call('shop.emit', [some])),
    )
    await using client = await connect({ databaseUrl: this.#databaseUrl })
    for (const [name, id] of foreign) await client.events.send(name, id, { id })
  }

  async deploy(): Promise<void> {
    this.#deploy()
    // A host keeps only a few idle instances.
    for (const old of [...this.#triggers.keys()].slice(1, -3)) old.evict()
  }

  /** The next deploy follows before this one has had a request. */
  async skip(): Promise<void> {
    this.#deploy()
    await this.deploy()
  }

  async preview(): Promise<void> {
    await this.#host.passTime(180_000)
    await using preview = this.#host.preview({ variables: { EVENTS: 'branch' } })
    await this.#startOn(preview)
    while (!preview.isFrozen) await sleep(20)
  }

  /** Half of these requests reach the first deployment. */
  async thaw(): Promise<void> {
    await this.#host.passTime(this.#random.next() < 0.5 ? 61_000 : 600_000)
    const old = this.#earlier()
    await this.#startOn(old)
    while (!old.isFrozen) await sleep(20)
  }

  async kill(): Promise<void> {
    const emitting = this.emit()
    await sleep(this.#random.int(600))
    for (const one of this.#triggers.keys()) one.killOne()
    await emitting
    // The events that follow are confirmed, but the time limit ends the work on them.
    this.#host.production.limitNextRequest(20 + (this.events % 60))
  }

  /** A rollback takes effect with the scheduler's next call. */
  async rollback(): Promise<void> {
    this.#host.production = this.#earlier()
    while ((await this.#host.tick()).status !== 200) await sleep(100)
  }

  async scheduler(): Promise<void> {
    this.#isScheduling = !this.#isScheduling
    if (this.#isScheduling) this.#host.startScheduler(4_000, () => this.#random.int(5_000))
    else this.#host.stopScheduler()
  }

  async finish(): Promise<void> {
    await this.#host.frozen()
    while (JSON.parse((await this.#host.tick()).text).nextDueAt !== null) await sleep(500)
  }

  #deploy(): void {
    const names = this.shuffled(NAMES).slice(0, 1 + this.#random.int(4))
    const deployment = this.#host.deploy({ variables: { EVENTS: names.join() } })
    this.#triggers.set(deployment, names)
  }

  #earlier(): Deployment {
    const others = [...this.#triggers.keys()].filter((one) => one !== this.#host.production)
    return others[this.#random.next() < 0.5 ? 0 : this.#random.int(others.length)] as Deployment
  }

  async #startOn(deployment: Deployment): Promise<void> {
    const id = `run-${this.sent.length}`
    this.sent.push(id)
    await deployment.call('shop.notify', [id])
  }

  async #sql(text: string): Promise<unknown[]> {
    const pool = new Pool({ connectionString: this.#databaseUrl, max: 1 })
    const { rows } = await pool.query(text)
    await pool.end()
    return rows
  }
}

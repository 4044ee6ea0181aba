/**
 * An application on simulated replicas, and the faults that it can have. Node 0 has the queues and
 * the clients. Nodes 1 to 3 run release r1, and a deploy replaces them by nodes 4 to 6 with r2.
 *
 * The simulator has no PostgreSQL, web server or event loop, so the rows of the database, of logins
 * and of the loop's delay are written to the table directly. All other rows come from the product's
 * own measurements.
 */

import { type Client, connectWith } from '../../../src/client.ts'
import type { Random } from '../../../src/core/base/index.ts'
import type { LevelReading, WorkTable } from '../../../src/core/telemetry/index.ts'
import { OWN_DATABASE } from '../../../src/core/wire/index.ts'
import type { TestFabric } from '../../../src/testing.ts'
import { createFabric } from '../../../src/tools/sim/index.ts'

/** For each fault, what the first problem must say, and whether a release can bring it. */
export const FAULTS = {
  'slow dependency': { says: /^[^.]*equests to rates-api.* take/, isInCode: true },
  'failing dependency': { says: /^[\d.]+ % of requests to rates-api/, isInCode: true },
  'hanging dependency': { says: /^[\d,]+ requests to rates-api have not ended/, isInCode: false },
  'unanswered runs': { says: /^[\d,]+ runs of workflow 'order' wait for signal/, isInCode: true },
  'slow step': { says: /^[^']*tep 'pack' of workflow 'order'/, isInCode: true },
  flood: { says: /^[^']*queue 'mails'.* importer/, isInCode: false },
  'stopped publications': { says: /^Publications to 'quoted'/, isInCode: true },
  'refused logins': { says: /^[\d.]+ % of logins/, isInCode: true },
  leak: { says: /^The heap of/, isInCode: true },
  'blocked loop': { says: /^The event loop of/, isInCode: true },
  'old transaction': { says: /^A transaction of reports/, isInCode: false },
  'connections taken': { says: /^\d+ of the 100 connections .* by reports/, isInCode: false },
} as const
export type FaultName = keyof typeof FAULTS

export interface AppPlan {
  readonly fault: FaultName | undefined
  /** How many times worse it gets, for the faults that have a degree. */
  readonly size: number
  readonly isOnlyInNewRelease: boolean
  readonly usualMs: number
}

const FAILURE_SHARE = 0.02
const USERS = { program: '(user)' }

export class ReplicaApp {
  readonly fabric: TestFabric
  readonly #plan: AppPlan
  readonly #random: Random
  readonly #web: Client
  readonly #importer: Client
  /** The seconds since the fault began. It is negative before that. */
  #now = Number.NEGATIVE_INFINITY

  static async start(seed: number, plan: AppPlan): Promise<ReplicaApp> {
    const programs = ['web', 'importer'].map((program) => ({ program, pid: 1, host: 'host' }))
    const fabric = await createFabric<Client>(
      { connect: (dial, options) => connectWith(dial, { ...options, program: programs.shift() }) },
      {
        ...{ nodes: 7, seed, monitored: true, start: false, network: { codecSample: 0 } },
        settings: (index) =>
          index === 0
            ? { enableDefaultQueue: true }
            : { release: releaseOf(index), drainSeconds: 5 },
      },
    )
    await fabric.start(0)
    const app = new ReplicaApp(fabric, plan, await fabric.client(0), await fabric.client(0))
    for (const queue of ['mails', 'workflow.order'])
      await fabric.settle(app.#web.declareQueue(queue))
    app.#table(0).addLevels(() => app.#databaseLevels())
    for (const index of [1, 2, 3]) await fabric.settle(app.startReplica(index))
    await fabric.advance(2_000)
    return app
  }

  constructor(fabric: TestFabric, plan: AppPlan, web: Client, importer: Client) {
    this.fabric = fabric
    this.#plan = plan
    this.#random = fabric.random('work')
    this.#web = web
    this.#importer = importer
  }

  async startReplica(index: number): Promise<void> {
    const { fabric } = this
    fabric.machine(index).memoryShare = 0.015
    await fabric.starting(index)
    await this.#sleep(index, 2_000)
    const node = fabric.node(index)
    node.register('quote', async () => {
      await node.measure('rates-api', () => this.#askRates(index))
      if (!this.#has('stopped publications', index)) node.publish('quoted', 1)
    })
    node.subscribe('quoted', () => {})
    const mailMs = this.#plan.fault === 'flood' ? 400 : 20
    node.consume('mails', () => this.#sleep(index, mailMs), { concurrency: 2 })
    const options = { concurrency: 50 }
    node.workflow(
      'order',
      async (run) => {
        await run.waitFor(this.#has('unanswered runs', index) ? 'settled' : 'paid')
        await run.step('pack', () => this.#work('slow step', index))
      },
      options,
    )
  }

  /** Runs one second with this many visits on average. */
  async second(now: number, rate: number): Promise<void> {
    const { fabric } = this
    const { fault, size } = this.#plan
    this.#now = now
    if (fault === 'flood' && now === 0)
      for (let sent = 0; sent < 1_500 + 50 * size; sent++)
        this.#importer.send('mails', 1).catch(() => {})
    for (const index of fabric.live.slice(1)) {
      if (this.#has('leak', index)) fabric.machine(index).memoryShare += size / 12_000
      this.#block(index, this.#has('blocked loop', index) ? 250 + 20 * size : 0)
    }
    for (let left = Math.floor(2 * rate * this.#random.next() + 0.5); left > 0; left--)
      this.#visit().catch(() => {})
    await fabric.advance(1_000)
  }

  #block(index: number, ms: number): void {
    const loop = this.#table(index).meter('resource', 'event_loop', { release: releaseOf(index) })
    for (let sample = 0; sample < 10; sample++) loop.done(Math.max(0, ms - this.#random.int(1_000)))
    if (ms > 0) this.fabric.stall(index, ms)
  }

  async #visit(): Promise<unknown> {
    const random = this.#random
    await this.#sleep(0, random.int(1_000))
    const index = random.pick(this.fabric.live.slice(1)) as number
    const labels = { release: releaseOf(index) }
    const logins = this.#table(index).meter('admission', 'logins', { ...labels, ...USERS })
    if (random.next() < FAILURE_SHARE * this.#factor('refused logins', index))
      return logins.lost('refused', 1, 'the token has expired')
    logins.count()
    const statementMs = this.#has('old transaction', index) ? 500 * this.#plan.size : 3
    this.#table(index).meter('database', OWN_DATABASE, labels).done(statementMs)
    const web = this.#web
    return Promise.all([
      web.call('quote'),
      web.send('mails', 1),
      random.next() < 0.3 && this.#order(),
    ])
  }

  async #order(): Promise<void> {
    const run = await this.#web.workflows.start('order', 1)
    await this.#sleep(0, 500 + this.#random.int(4_000))
    await run.signal('paid', true)
  }

  async #askRates(index: number): Promise<void> {
    if (this.#has('hanging dependency', index)) await this.#sleep(index, 600_000)
    await this.#work('slow dependency', index)
    const share = FAILURE_SHARE * this.#plan.size
    if (this.#has('failing dependency', index) && this.#random.next() < share)
      throw new Error('503')
  }

  #databaseLevels(): LevelReading[] {
    const heldSeconds = this.#has('old transaction', 0) ? this.#now : 0
    const level = (
      operation: string,
      amount: number,
      more: Partial<LevelReading>,
    ): LevelReading => ({
      ...{ kind: 'database', name: OWN_DATABASE, level: amount, ...more },
      labels: { operation, ...more.labels },
    })
    const reports = { program: 'reports' }
    return [
      level('connections', 12, { limit: 100, labels: { program: 'mpreg' } }),
      level('connections', this.#has('connections taken', 0) ? 88 : 5, { labels: reports }),
      level('transactions', Math.sign(heldSeconds), {
        oldestMs: 1000 * heldSeconds,
        labels: reports,
      }),
      level('dead_rows', this.#random.int(5_000) + 2_000 * heldSeconds, {
        labels: { key: 'message' },
      }),
    ]
  }

  #has(fault: FaultName, index: number): boolean {
    const plan = this.#plan
    return plan.fault === fault && this.#now >= 0 && (!plan.isOnlyInNewRelease || index > 3)
  }

  #factor(fault: FaultName, index: number): number {
    return this.#has(fault, index) ? this.#plan.size : 1
  }

  #work(fault: FaultName, index: number): Promise<void> {
    const spread = Math.exp(this.#random.next() + this.#random.next() - 1)
    return this.#sleep(index, this.#plan.usualMs * spread * this.#factor(fault, index))
  }

  #sleep(index: number, ms: number): Promise<void> {
    return new Promise((resolve) => this.fabric.env(index).timers.after(ms, resolve))
  }

  #table(index: number): WorkTable {
    return this.fabric.node(index).debugWork() as WorkTable
  }
}

function releaseOf(index: number): string {
  return index > 3 ? 'r2' : 'r1'
}

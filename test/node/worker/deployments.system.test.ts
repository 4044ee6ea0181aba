/** Several deployments of a worker share one database. Each instance lives in this process. */

import { setImmediate as turn } from 'node:timers/promises'
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest'
import type { TriggerOptions } from '../../../src/jobs/workflows/event-api.ts'
import { createNextNode } from '../../../src/next.ts'
import { WorkerSession } from '../../../src/node/worker/worker-session.ts'
import { connect, type DatabaseWorkerOptions } from '../../../src/postgres.ts'
import { useNewNextProcess } from '../../integrations/next/new-process.ts'
import { poolOf, startNode, useDatabase } from '../../jobs/database-client/database.ts'
import { isPostgresNeeded } from '../storage/postgres-server.ts'
import { ageDeployments } from './age-deployments.ts'

const REQUEST = { forMs: 60_000 }
const SCHEDULER = { ...REQUEST, scheduled: true }
const MINUTES_MS = 180_000

describe.runIf(isPostgresNeeded)('the deployments of a worker', () => {
  const database = useDatabase()
  afterEach(() => {
    vi.unstubAllEnvs()
    vi.restoreAllMocks()
  })

  async function project() {
    const databaseUrl = await database.another()
    const pool = poolOf(databaseUrl)
    const ran: string[] = []
    const logs = [vi.spyOn(console, 'warn'), vi.spyOn(console, 'error')]
    const configOf = async () =>
      JSON.parse(
        `${(await pool.query<{ config: string }>(`SELECT config::text FROM mpreg.queue WHERE name = 'workflow.welcome'`)).rows[0]?.config}`,
      )

    /** Starts an instance whose workflow takes these events. */
    async function instance(
      id: string,
      on: TriggerOptions['on'],
      { maxSize = 100, ...more }: DatabaseWorkerOptions & { maxSize?: number } = {},
    ) {
      const worker = await connect({ databaseUrl, release: id, ...more })
      onTestFinished(() => worker.close())
      worker.workflow('welcome', (run) => run.step('mail', () => ran.push(id) && id), {
        on,
        queue: { maxSize },
      })
      return worker
    }
    return {
      configOf,
      databaseUrl,
      instance,
      pool,
      ran,
      crons: async () =>
        (await pool.query<{ row: string }>('SELECT s::text AS row FROM mpreg.schedule s')).rows.map(
          ({ row }) => /\d+ \d+ 1 1 \*/.exec(row)?.[0],
        ),
      log: () => logs.flatMap(({ mock }) => mock.calls).join('\n'),
      pass: (ms = MINUTES_MS) => ageDeployments(databaseUrl, ms),
      triggers: async (): Promise<string[]> =>
        JSON.parse((await configOf()).triggers).map(
          ({ event, key }: { event: string; key?: string }) => (key ? `${event}:${key}` : event),
        ),
    }
  }

  it.each([
    ['with', SCHEDULER],
    ['without', REQUEST],
  ])('keep a new trigger when an old instance thaws, %s a scheduler', async (_, call) => {
    const { instance, pass, ran } = await project()
    const old = await instance('1', ['created'])
    await old.work(call)
    const next = await instance('2', ['created', 'invited'])
    await next.events.send('invited', null)
    await next.work(call)
    await pass()
    await old.work(REQUEST)
    await next.events.send('invited', null)
    await next.work(call)
    expect(ran).toEqual(['2', '2'])
  })

  it('add triggers at their first request, and remove them when the scheduler calls', async () => {
    const { instance, triggers } = await project()
    const old = await instance('1', ['created', 'gone'])
    await old.work(SCHEDULER)
    const next = await instance('2', ['created', 'invited'])
    await next.workflows.start('welcome', null)
    // The scheduler has not switched yet.
    await old.work(SCHEDULER)
    expect(await triggers()).toEqual(['created', 'gone', 'invited'])
    await next.work(SCHEDULER)
    expect(await triggers()).toEqual(['created', 'invited'])
  })

  it('take no work and change nothing once they are replaced, until a rollback', async () => {
    const { configOf, instance, log, ran, triggers } = await project()
    const old = await instance('1', ['created'], { maxSize: 1_001 })
    await old.work(SCHEDULER)
    const next = await instance('2', ['invited'], { maxSize: 1_002 })
    await next.work(SCHEDULER)
    const cold = await instance('1', ['created'], { maxSize: 1_001 })
    await cold.workflows.start('welcome', null)
    await cold.events.send('created', null)
    for (const one of [old, cold]) expect((await one.work(REQUEST)).nextDueAt).not.toBeNull()
    expect([ran, await triggers(), (await configOf()).max_size]).toEqual([[], ['invited'], 1_002])
    expect(log()).toContain('deployment 1 takes no work')

    await old.work(SCHEDULER)
    await next.work(REQUEST)
    expect([ran, await triggers()]).toEqual([['1', '1'], ['created']])
    expect((await configOf()).max_size).toBe(1_001)
  })

  it("notice the scheduler's call while they work for a request", async () => {
    const { instance, triggers } = await project()
    await (await instance('1', ['gone'])).work(SCHEDULER)
    const next = await instance('2', ['invited'])
    const [begun, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    next.consume('slow', () => {
      begun.resolve()
      return released.promise
    })
    await next.send('slow', null)
    const ofRequest = next.work(REQUEST)
    await begun.promise
    const ofScheduler = next.work(SCHEDULER)
    await expect.poll(triggers).toEqual(['invited'])
    released.resolve()
    await Promise.all([ofRequest, ofScheduler])
  })

  it("roll back if the scheduler's call meets one that is just ending", async () => {
    const { instance, triggers } = await project()
    const old = await instance('1', ['created'])
    await old.work(SCHEDULER)
    await (await instance('2', ['invited'])).work(SCHEDULER)
    const { close } = WorkerSession.prototype
    let ofScheduler: Promise<unknown> | undefined
    vi.spyOn(WorkerSession.prototype, 'close').mockImplementationOnce(async function (
      this: WorkerSession,
      result,
    ) {
      ofScheduler = old.work(SCHEDULER)
      await turn()
      return close.call(this, result)
    })
    await old.work(REQUEST)
    await ofScheduler
    expect(await triggers()).toEqual(['created'])
  })

  it('change no schedule once they are replaced, and restore theirs after a rollback', async () => {
    const { crons, instance, log } = await project()
    async function start(id: string) {
      const worker = await instance(id, [])
      await worker.workflows.schedule('welcome', 'yearly', { cron: `0 ${id} 1 1 *` })
      return worker
    }
    for (const id of ['1', '2']) await (await start(id)).work(SCHEDULER)
    expect(await (await instance('1', [])).workflows.unschedule('welcome', 'yearly')).toBe(false)
    const cold = await start('1')
    await cold.work(REQUEST)
    expect(await crons()).toEqual(['0 2 1 1 *'])
    expect(log()).toContain('changes no queue or schedule')
    await cold.work(SCHEDULER)
    expect(await crons()).toEqual(['0 1 1 1 *'])
  })

  it.each(['begins', 'joins'])(
    'restore their schedules and options while a call without forMs lasts that %s the work',
    async (how) => {
      const { crons, instance, pool } = await project()
      async function start(id: string) {
        const worker = await instance(id, [])
        await worker.declareQueue('mails', { maxSize: 1_000 + Number(id) })
        await worker.workflows.schedule('welcome', 'yearly', { cron: `0 ${id} 1 1 *` })
        return worker
      }
      for (const id of ['1', '2']) await (await start(id)).work(SCHEDULER)
      const restored = await start('1')
      const [begun, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
      onTestFinished(() => released.resolve())
      if (how === 'joins') {
        restored.consume('slow', () => {
          begun.resolve()
          return released.promise
        })
        await restored.send('slow', null)
        void restored.work(REQUEST)
        await begun.promise
      }
      expect(await crons()).toEqual(['0 2 1 1 *'])
      void restored.work()
      await expect.poll(crons).toEqual(['0 1 1 1 *'])
      const { rows } = await pool.query(`SELECT config::text FROM mpreg.queue WHERE name = 'mails'`)
      expect(JSON.stringify(rows)).toContain('1001')
    },
  )

  it.each(['work', 'start', 'event'] as const)(
    'store the schedules that follow their first %s, although they are replaced',
    async (first) => {
      const { crons, instance } = await project()
      for (const id of ['1', '2']) await (await instance(id, [])).work(SCHEDULER)
      const old = await instance('1', [])
      await old.workflows.schedule('welcome', 'yearly', { cron: '0 1 1 1 *' })
      if (first === 'work') await old.work(REQUEST)
      if (first === 'start') await old.workflows.start('welcome', null)
      if (first === 'event') await old.events.send('created', null)
      await old.workflows.schedule('welcome', 'ada', { cron: '0 9 1 1 *' })
      expect(await crons()).toEqual(['0 9 1 1 *'])
      expect(await old.workflows.unschedule('welcome', 'ada')).toBe(true)
    },
  )

  it.each([
    [['created'], ['created']],
    [undefined, []],
  ])('leave the triggers %j of production alone until they go live', async (on, before) => {
    const { instance, ran, triggers } = await project()
    const old = await instance('1', on, { deployment: { number: 1 } })
    await old.work(SCHEDULER)
    const keyed = ['created', 'invited'].map((event) => ({ event, key: 'id' }))
    const next = await instance('2', keyed, { deployment: { number: 2 } })
    await next.setUp()
    expect(await triggers()).toEqual(before)
    await old.events.send('invited', { id: 1 })
    await old.work(SCHEDULER)
    await next.events.send('invited', { id: 2 })
    await next.work(REQUEST)
    expect([ran, await triggers()]).toEqual([['2'], ['created:id', 'invited:id']])
  })

  it('give a workflow its triggers at the set-up of its first deployment', async () => {
    const { instance, triggers } = await project()
    await (await instance('1', ['created'])).setUp()
    expect(await triggers()).toEqual(['created'])
  })

  it('gate only the schedules of setup in Next.js', async () => {
    const { crons, databaseUrl, instance } = await project()
    for (const id of ['1', '2']) await (await instance(id, [])).work(SCHEDULER)
    async function start(deployment: DatabaseWorkerOptions['deployment']) {
      useNewNextProcess()
      const mpreg = createNextNode({
        databaseUrl,
        serverless: { after() {}, secret: 'unused', forMs: 60_000, deployment },
        async setup(node) {
          node.workflow('welcome', () => 1)
          await node.declareQueue('mails')
          await node.workflows.schedule('welcome', 'yearly', { cron: '0 1 1 1 *' })
        },
      })
      const node = await mpreg.node()
      return { node, [Symbol.asyncDispose]: () => node.stop() }
    }
    const ofUser = ['welcome', 'ada', { cron: '0 9 1 1 *' }] as const
    {
      await using preview = await start({ preview: true })
      await expect(preview.node.workflows.schedule(...ofUser)).rejects.toThrow('is a preview')
    }
    await using old = await start({ id: '1' })
    await old.node.workflows.schedule(...ofUser)
    expect(await crons()).toEqual(['0 9 1 1 *'])
  })

  it('stay new from their set-up until they go live', async () => {
    const { instance, pass, ran, triggers } = await project()
    const old = await instance('1', ['created'])
    await old.work(SCHEDULER)
    await (await instance('2', ['invited'])).setUp()
    await pass()
    await old.work(SCHEDULER)
    const next = await instance('2', ['invited'])
    await next.events.send('invited', null)
    await next.work(REQUEST)
    expect(ran).toEqual(['2'])
    await pass()
    await old.work(SCHEDULER)
    expect(await triggers()).toEqual(['created'])
  })

  it.each([[['created']], [undefined]])(
    'give their own events an effect while they are replaced by one with the triggers %j',
    async (on) => {
      const { instance, ran } = await project()
      await (await instance('2', on, { deployment: { number: 2 } })).work(SCHEDULER)
      const restored = await instance('1', ['invited'], { deployment: { number: 1 } })
      await restored.events.send('invited', null)
      await restored.work(SCHEDULER)
      expect(ran).toEqual(['1'])
    },
  )

  it('warn once if no scheduler tells them apart', async () => {
    const { instance, log } = await project()
    await (await instance('1', [])).work(REQUEST)
    expect(log()).toBe('')
    const next = await instance('2', [])
    for (const _ of [1, 2]) await next.work(REQUEST)
    expect(log().match(/no scheduler has called.*scheduled: true/g)).toHaveLength(1)
  })

  it('undo nothing if an old one is called for the first time late', async () => {
    const { instance, pass, triggers } = await project()
    const current = await instance('2', [
      { event: 'created', key: 'id' },
      { event: 'invited', key: 'id' },
    ])
    await current.work(SCHEDULER)
    await pass()
    await (await instance('1', ['created', 'gone'])).work(REQUEST)
    expect(await triggers()).toEqual(['created:id', 'gone', 'invited:id'])
    await pass()
    await current.work(SCHEDULER)
    expect(await triggers()).toEqual(['created:id', 'invited:id'])
  })

  it('match their own events with a trigger that they have changed, before the scheduler calls', async () => {
    const { instance, ran } = await project()
    await (await instance('1', { event: 'created', key: 'user' })).work(SCHEDULER)
    const next = await instance('2', { event: 'created', key: 'userId' })
    await next.events.send('created', { userId: 7 })
    await next.work(REQUEST)
    expect(ran).toEqual(['2'])
  })

  it('are ordered by their versions on Lambda', async () => {
    const { instance, ran, triggers } = await project()
    const version = (number: string, on: TriggerOptions['on']) => {
      vi.stubEnv('AWS_LAMBDA_FUNCTION_NAME', 'shop').stubEnv('AWS_LAMBDA_FUNCTION_VERSION', number)
      return instance(number, on, { release: 'same' })
    }
    await (await version('9', ['created'])).work(SCHEDULER)
    const late = await version('8', ['gone'])
    await late.workflows.start('welcome', null)
    await late.work(REQUEST)
    expect([ran, await triggers()]).toEqual([[], ['created']])
    await (await version('10', { event: 'created', key: 'id' })).work(REQUEST)
    expect(await triggers()).toEqual(['created:id'])
  })

  it('leave the run of a new trigger to the deployment that has it', async () => {
    const { instance, ran } = await project()
    const old = await instance('1', ['created'])
    await old.work(SCHEDULER)
    const next = await instance('2', ['created', 'invited'])
    await next.events.send('invited', null)
    await next.events.send('created', null)
    await expect.poll(() => old.work({ forMs: 4_000 }).then(() => ran)).toEqual(['1'])
    await next.work(REQUEST)
    expect(ran).toEqual(['1', '2'])
  })

  it('do not replace those of another application, or end the triggers of a node', async () => {
    const { databaseUrl, instance, pass, triggers } = await project()
    const shop = await instance('1', ['ordered'], { deployment: { application: 'shop' } })
    const blog = await instance('1', ['posted'], { deployment: { application: 'blog' } })
    for (const one of [shop, blog]) await one.work(SCHEDULER)
    await pass()
    const node = await startNode(databaseUrl)
    onTestFinished(() => node.stop())
    await node.workflow('welcome', () => 1, { on: 'typed' }).ready
    expect(await triggers()).toEqual(['ordered', 'posted', 'typed'])
    await shop.work(SCHEDULER)
    expect(await triggers()).toEqual(['ordered', 'posted', 'typed'])
  })

  describe('that are previews', () => {
    const PREVIEW = { deployment: { preview: true } }
    const REFUSED = { code: 'preview_refused' }

    it("are mere clients of production's database, and say why", async () => {
      const { configOf, crons, instance, log, pass, ran } = await project()
      const production = await instance('main', ['paid'])
      await production.work(SCHEDULER)
      const before = await configOf()
      await pass()
      vi.stubEnv('VERCEL_ENV', 'preview')
      const preview = await instance('branch', ['other'], { maxSize: 5 })
      await preview.workflows.start('welcome', null)
      expect(log()).toMatch(/deployment branch is a preview.*allowPreview/)
      await expect(preview.work(SCHEDULER)).rejects.toMatchObject(REFUSED)
      await expect(preview.setUp()).rejects.toMatchObject(REFUSED)
      expect(await preview.declareQueue('mails')).toMatchObject({ status: 'deferred' })
      await preview.workflows.schedule('welcome', 'often', { cron: '* * * * *' })
      expect([ran, await configOf(), await crons()]).toEqual([[], before, []])
      await production.work(SCHEDULER)
      expect(ran).toEqual(['main'])
    })

    it('keep a database of their own, until production uses it', async () => {
      const { instance, log, ran } = await project()
      for (const branch of ['a', 'b']) {
        const preview = await instance(branch, [branch], PREVIEW)
        await preview.events.send(branch, null)
        await preview.work(REQUEST)
      }
      expect([ran, log()]).toEqual([['a', 'b'], ''])
      await (await instance('main', [], { deployment: { preview: false } })).setUp()
      await expect((await instance('c', [], PREVIEW)).work(REQUEST)).rejects.toMatchObject(REFUSED)
    })

    it('work on any database if that is allowed, without giving it to other previews', async () => {
      const { instance, ran } = await project()
      await (await instance('main', [])).workflows.start('welcome', null)
      const deployment = { preview: true, allowPreview: true }
      await (await instance('a', [], { deployment })).work(REQUEST)
      expect(ran).toEqual(['a'])
      await expect((await instance('b', [], PREVIEW)).work(REQUEST)).rejects.toMatchObject(REFUSED)
    })
  })

  it('refuse an unknown member of the option', async () => {
    const deployment = { allowPreviews: true } as never
    await expect(connect({ databaseUrl: database.url, deployment })).rejects.toThrow(
      "deployment has no option 'allowPreviews'",
    )
  })
})

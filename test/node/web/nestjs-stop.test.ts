/** The order in which a NestJS application and its node become ready and stop. */
import { Global, Inject, Module, type ModuleMetadata } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { describe, expect, it, onTestFinished } from 'vitest'
import { MpregConsumer, MpregFunction, MpregModule, MpregSubscribe } from '../../../src/nestjs.ts'
import { addQueue } from '../../support/add-queue.ts'
import { connected, createQuietNode, startNode } from './web-world.ts'

const QUIET_APP = { logger: false, abortOnError: false } as const

function moduleOf(metadata: ModuleMetadata, { isGlobal = false } = {}) {
  const type = class {}
  Module(metadata)(type)
  if (isGlobal) Global()(type)
  return type
}

class Database {
  isOpen = true
  whileClosing = async (): Promise<void> => {}

  onModuleDestroy(): Promise<void> {
    this.isOpen = false
    return this.whileClosing()
  }
}

class Orders {
  readonly running = new Map<string, () => void>()
  readonly foundOpen: Record<string, boolean> = {}
  readonly #database: Database

  constructor(database: Database) {
    this.#database = database
  }

  async use(what: string | { payload: string }): Promise<boolean> {
    const name = typeof what === 'string' ? what : what.payload
    await new Promise<void>((resolve) => this.running.set(name, resolve))
    this.foundOpen[name] = this.#database.isOpen
    return this.#database.isOpen
  }
}
Inject(Database)(Orders, undefined, 0)
for (const mark of [MpregFunction(), MpregConsumer('jobs'), MpregSubscribe('events')])
  mark(Orders.prototype, 'use', Object.getOwnPropertyDescriptor(Orders.prototype, 'use') ?? {})

type Mpreg = ReturnType<typeof MpregModule.forRoot>
const both = { providers: [Database, Orders] }
const database = { providers: [Database], exports: [Database] }
const ARRANGEMENTS: Record<string, (mpreg: Mpreg) => ModuleMetadata> = {
  'the root module': (mpreg) => ({ imports: [mpreg], ...both }),
  'an earlier module': (mpreg) => ({ imports: [moduleOf(both), mpreg] }),
  'a later module': (mpreg) => ({ imports: [mpreg, moduleOf(both)] }),
  'a global module': (mpreg) => ({
    imports: [mpreg, moduleOf(database, { isGlobal: true })],
    providers: [Orders],
  }),
  'the root, with MPREG in a global module': (mpreg) => ({
    imports: [moduleOf({ imports: [mpreg] }, { isGlobal: true })],
    ...both,
  }),
}

async function startApp(arrange = ARRANGEMENTS['the root module']) {
  const node = await startNode({ enableDefaultQueue: true })
  await addQueue(node, 'jobs')
  node.register('ping', () => 'pong')
  const root = moduleOf(arrange?.(MpregModule.forRoot({ node })) ?? {})
  const app = await NestFactory.createApplicationContext(root, QUIET_APP)
  // Without `failFast`, a refused call would wait for the node's successor.
  const client = await connected({ url: node.url, failFast: true })
  return { app, node, orders: app.get(Orders), client }
}

describe('a NestJS application that closes', () => {
  it.each(Object.keys(ARRANGEMENTS))('finishes its work before a provider of %s', async (name) => {
    const { app, client, node, orders } = await startApp(ARRANGEMENTS[name])
    const call = client.call('use', 'call')
    await client.send('jobs', 'job')
    await client.publish('events', 'event')
    await expect.poll(() => orders.running.size).toBe(3)

    const closed = app.close()
    for (const work of ['job', 'event', 'call']) {
      // These round trips give a shutdown that does not wait the time to go on.
      for (let i = 0; i < 20; i++) await client.call('ping').catch(() => {})
      orders.running.get(work)?.()
    }
    await closed

    expect(orders.foundOpen).toEqual({ call: true, event: true, job: true })
    expect([await call, node.state]).toEqual([true, 'stopped'])
  })

  it('refuses calls from outside while providers close, and lets those use the node', async () => {
    const { app, client, node } = await startApp()
    let outcomes: unknown[] = []
    app.get(Database).whileClosing = async () => {
      const calls = [
        client.call('ping'),
        node.call('ping'),
        node.send('jobs', 1).then(() => 'sent'),
      ]
      outcomes = await Promise.all(calls.map((call) => call.catch(String)))
    }

    await app.close()

    expect(outcomes).toEqual([expect.stringContaining('the node is stopping'), 'pong', 'sent'])
  })

  it('lets its consumer handle the job that a running call waits for', async () => {
    const { app, client, node, orders } = await startApp()
    node.register('order', async () => {
      await orders.use('call')
      return (await node.submit('jobs', 'job')).result()
    })
    const call = client.call('order')
    await expect.poll(() => orders.running.size).toBe(1)

    const closed = app.close()
    await expect.poll(() => client.call('ping').catch(String)).toContain('the node is stopping')
    orders.running.get('call')?.()
    await expect.poll(() => orders.running.size).toBe(2)
    orders.running.get('job')?.()

    expect(await call).toBe(true)
    await closed
  })

  it('ends an endless stream instead of waiting for it', async () => {
    const { app, client, node } = await startApp()
    const provider = app.get(Database)
    const ended = Promise.withResolvers<boolean>()
    node.register(
      'ticks',
      async function* ({ signal }: { signal: AbortSignal }) {
        signal.addEventListener('abort', () => ended.resolve(provider.isOpen))
        yield 1
        await ended.promise
      },
      { withCall: true },
    )
    await client.stream('ticks')[Symbol.asyncIterator]().next()

    await app.close()

    expect(await ended.promise).toBe(true)
  })
})

describe('the readiness of a NestJS application', () => {
  it('begins after the last bootstrap hook, and ends before the first destroy hook', async () => {
    const node = await createQuietNode({ monitoringEnabled: true, monitoringPort: 0 })
    const statuses: number[] = []
    const probe = async () =>
      void statuses.push((await fetch(`${node.monitoringUrl}/readyz`)).status)
    const useValue = { onModuleInit: probe, onApplicationBootstrap: probe, onModuleDestroy: probe }
    const root = moduleOf({
      imports: [MpregModule.forRoot({ node })],
      providers: [{ provide: 'probe', useValue }],
    })
    const app = await NestFactory.createApplicationContext(root, QUIET_APP)
    onTestFinished(() => node.stop())

    await probe()
    await app.close()

    expect(statuses).toEqual([503, 503, 200, 503])
  })
})

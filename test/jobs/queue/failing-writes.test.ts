/** Changes of several rows on SQLite, with a fault at each of their writes. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { createVirtualEnv } from '../../../src/core/base/index.ts'
import type { Node } from '../../../src/index.ts'
import { QUEUES_PRESETS } from '../../../src/jobs/server/front/config.ts'
import {
  createMemoryData,
  LocalLimitTable,
  openMemoryStorage,
  type QueueChange,
} from '../../../src/jobs/storage/index.ts'
import type { QueueSendOptions } from '../../../src/jobs/wire/index.ts'
import { FailingDisk } from '../../node/storage/failing-disk.ts'
import { openInThread } from '../../node/storage/in-thread.ts'
import { createQueue } from '../../support/queues.ts'
import { createDiskFabric } from '../workflows/generated/failing-writes.ts'

interface Trial {
  setUp(node: Node): Promise<unknown>
  change(node: Node): Promise<unknown>
  /** Called after a kill and a new start. */
  check(node: Node, isConfirmed: boolean, pass: (ms: number) => Promise<void>): Promise<void>
}

/** Fails one write of the change, then the next one, and so on, until none is left. */
async function atEachWrite({ change, check, setUp }: Trial): Promise<void> {
  for (let afterWrites = 0; ; afterWrites++) {
    const { disk, env, fabric } = await createDiskFabric(afterWrites + 1)
    using _disk = disk
    using _fabric = fabric
    await fabric.settle(setUp(fabric.node(0)))
    // The first failure ends the group, and the second one a call that is tried alone.
    disk.fail({ error: 'io', afterWrites, share: 0.15 })
    const [{ status }] = await fabric.settle(Promise.allSettled([change(fabric.node(0))]))
    fabric.crash(0)
    disk.abandon()
    disk.repair()
    await fabric.start(0)
    const pass = (ms: number) => new Promise<void>((resolve) => env.timers.after(ms, resolve))
    await fabric.settle(check(fabric.node(0), status === 'fulfilled', pass))
    if (disk.failures === 0) return expect(afterWrites).toBeGreaterThan(1)
  }
}

describe('a write that fails', () => {
  it('lets an event reach all its workflows or none', () => {
    const names = ['bill', 'ship', 'mail']
    const define = (node: Node, ran: string[]) =>
      Promise.all(
        names.map((name) => node.workflow(name, async () => ran.push(name), { on: 'paid' }).ready),
      )
    return atEachWrite({
      setUp: (node) => define(node, []).then(() => node.call('queue_pause', 'mpreg.events')),
      change: (node) => node.events.send('paid', {}, { id: 'e1' }),
      async check(node, isConfirmed, pass) {
        const ran: string[] = []
        await define(node, ran)
        await node.call('queue_resume', 'mpreg.events')
        await pass(2_000)
        expect(ran.sort()).toEqual(isConfirmed || ran.length > 0 ? names.toSorted() : [])
      },
    })
  })

  it('deletes a queue with its routes and its pause, or leaves all of them', () =>
    atEachWrite({
      async setUp(node) {
        await node.declareQueue('mails')
        await node.call('queue_route_topic', 'orders.*', 'mails')
        await node.call('queue_pause', 'mails')
      },
      change: (node) => node.call('queue_delete', 'mails'),
      async check(node) {
        const isKept = (await node.declareQueue('mails')).status !== 'created'
        expect(node.queues?.info('mails')).toMatchObject({
          paused: isKept,
          topic_routes: isKept ? ['orders.*'] : [],
        })
      },
    }))
})

describe('a queue whose disk is full for a long time', () => {
  const FULL = { error: 'full', afterWrites: 0, share: 1 } as const

  it('completes a run afterwards, however few retries it has', async () => {
    const { disk, fabric } = await createDiskFabric(1)
    using _disk = disk
    using _fabric = fabric
    let charges = 0
    const order = fabric.node(0).workflow(
      'order',
      async (run) => {
        await run.step('charge', () => {
          if (++charges === 1) disk.fail(FULL)
        })
        return run.step('ship', () => 'shipped')
      },
      { queue: { maxRetries: 0 } },
    )
    await fabric.settle(order.ready)
    const run = await fabric.settle(fabric.node(0).workflows.start('order', null))
    await fabric.advance(11 * 60_000)
    disk.repair()
    expect(await fabric.settle(run.result())).toBe('shipped')
    expect(charges).toBe(1)
  })

  it('counts no failed attempt, delivers the other messages, and repeats none meanwhile', async () => {
    const { disk, fabric } = await createDiskFabric(1)
    using _disk = disk
    using _fabric = fabric
    const node = fabric.node(0)
    await fabric.settle(node.declareQueue('mails', { maxRetries: 0 }))
    for (const name of ['first', 'second']) await fabric.settle(node.send('mails', name))
    const queue = node.queues?.get('mails')
    const receive = async () => {
      const messages = await queue?.receive({ subscriberId: 'c', max: 1 })
      return messages?.flatMap(({ attempt, payload }) => [payload.parse(), attempt])
    }
    disk.fail(FULL)
    expect(await receive()).toEqual(['first', 1])
    await fabric.advance(40_000)
    expect(await receive()).toEqual(['second', 1])
    await fabric.advance(40_000)
    expect(await receive()).toEqual([])
    disk.repair()
    await fabric.advance(3_000)
    expect(await receive()).toEqual(['first', 1])
    await fabric.advance(40_000)
    expect(queue?.statistics().dead_letters).toBe(1)
  })

  it('keeps the delay of a rejection over a later restart', async () => {
    const env = createVirtualEnv({ seed: 1 })
    using disk = new FailingDisk(env)
    function start() {
      const storage = disk.open()
      storage.now.queues.define('q', '{}')
      const [{ messages = 0 } = {}] = storage.now.queues.queues()
      const place = { storage, messages, nowMs: () => env.clock.wall() * 1000 }
      return createQueue({ env, name: 'q', config: QUEUES_PRESETS.standard.queue, place })
    }
    async function settle<T>(answer: T, ms = 50): Promise<Awaited<T>> {
      await env.advance(ms)
      return await answer
    }
    let queue = start()
    const receive = () => settle(queue.receive({ subscriberId: 'c', max: 1 }))
    await settle(queue.sendDurably('q', 1, undefined, {}))
    disk.fail(FULL)
    const [{ message_id: id = '' } = {}] = await receive()
    await env.advance(10_000)
    const rejected = Promise.allSettled([queue.durably.reject(id, 'c', { delaySeconds: 3_600 })])
    disk.repair()
    await settle(rejected, 10_000)
    queue.close()
    disk.abandon()
    queue = start()
    expect(await receive()).toEqual([])
    await env.advance(3_600_000)
    expect(await receive()).toMatchObject([{ attempt: 1 }])
    queue.close()
  })
})

it('keeps a key behind its retry over a restart, however many messages are delayed', async () => {
  const env = createVirtualEnv({ seed: 1 })
  using disk = new FailingDisk(env)
  const data = createMemoryData()
  async function settle<T>(answer: T): Promise<Awaited<T>> {
    await env.advance(50)
    return await answer
  }
  for (const open of [() => disk.open(), () => openMemoryStorage(data)]) {
    const start = () => {
      const storage = open()
      storage.now.queues.define('q', '{}')
      const [{ messages = 0 } = {}] = storage.now.queues.queues()
      const place = { storage, messages, nowMs: () => env.clock.wall() * 1000 }
      return createQueue({ env, name: 'q', config: QUEUES_PRESETS.standard.queue, place })
    }
    let queue = start()
    const send = (payload: number, options: QueueSendOptions) =>
      queue.sendDurably('q', payload, undefined, options)
    const receive = () => settle(queue.receive({ subscriberId: 'c', max: 9 }))
    await settle(Promise.all([send(1, { order_key: 'k' }), send(2, { replace_key: 'r' })]))
    for (const { message_id: id } of await receive())
      await settle(queue.durably.reject(id, 'c', { delaySeconds: 60 }))
    await settle(Promise.all([send(3, { order_key: 'k' }), send(4, { order_key: 'r' })]))
    await settle(Promise.all(Array.from({ length: 600 }, () => send(0, { delay_seconds: 30 }))))
    queue.close()
    disk.abandon()
    queue = start()
    expect(await receive()).toEqual([])
    await env.advance(60_000)
    expect((await receive()).map(({ attempt }) => attempt).slice(0, 3)).toEqual([2, 2, 1])
    queue.close()
    disk.abandon()
  }
})

it('stores the state of a limit together with its waiters, whichever write fails', async () => {
  const env = createVirtualEnv({ seed: 1 })
  for (let round = 0; round < 12; round++) {
    using disk = new FailingDisk(env)
    const table = new LocalLimitTable(disk.open(), () => 0)
    const joined = ['a', 'b'].map((key) => ({ key, value: key }))
    disk.fail({ error: 'io', afterWrites: round % 3, share: 0.4 })
    const writing = table.write('l', {
      before: null,
      state: 's',
      expiresMs: null,
      joined,
      left: [],
    })
    const outcomes = Promise.allSettled([writing])
    await env.advance(1)
    const [{ status }] = await outcomes
    disk.repair()
    const read = table.read('l', '', 9)
    await env.advance(1)
    const stored =
      status === 'fulfilled' ? { state: 's', waiters: ['a', 'b'] } : { state: null, waiters: [] }
    expect(await read).toMatchObject(stored)
  }
})

describe('a full file', () => {
  const SENT = { rank: 0, sentMs: 1, dueMs: null, keep: true }
  const pair = (key: string, bytes: number): QueueChange => ['pair', 'n', key, 'x'.repeat(bytes)]

  function fill() {
    const directory = mkdtempSync(join(tmpdir(), 'mpreg-full-'))
    const file = { directory, filename: 'db', node: 'a', bytesMax: 2 ** 20 }
    const storage = openInThread({ ...file, synchronous: 'OFF', writeAheadLog: true })
    onTestFinished(() => storage.close().then(() => rmSync(directory, { recursive: true })))
    const { keys, queues } = storage.now
    const add = (queue = 'q') => queues.add(queue, { body: 'x'.repeat(50_000), ...SENT }).id
    const ids: number[] = []
    for (const name of ['q', 'other']) queues.define(name, '{}')
    expect(() => {
      for (;;) ids.push(add())
    }).toThrow('is full')
    const removals = ids.map((id): QueueChange => ['remove', id])
    return { add, keys, queues, removals }
  }

  it('stores nothing of a queue ahead of its failed change', () => {
    const { add, keys, queues, removals } = fill()
    const large = pair('a', 200_000)
    expect(() => queues.change('q', [large])).toThrow('is full')
    expect(() => queues.change('q', removals)).toThrow('is full')
    queues.change('other', [pair('b', 1)])
    queues.change('q', [large, ...removals], 'resuming')
    expect(keys.list('n', '', 0).map(({ key }) => key)).toEqual(['a', 'b'])
    add()
  })

  it('takes changes that free as much as they need, and keeps its limit for new messages', () => {
    const { add, queues, removals } = fill()
    queues.change('q', [pair('a', 240_000), ...removals.slice(0, 5)])
    expect(() => add('other')).toThrow('is full')
    expect(() => queues.change('other', [pair('b', 100_000)])).toThrow('is full')
  })
})

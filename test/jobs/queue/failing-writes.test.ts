/** Changes of several rows on SQLite, with a fault at each of their writes. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { createVirtualEnv } from '../../../src/core/base/index.ts'
import type { Node } from '../../../src/index.ts'
import { LocalLimitTable, type QueueChange } from '../../../src/jobs/storage/index.ts'
import { FailingDisk } from '../../node/storage/failing-disk.ts'
import { openInThread } from '../../node/storage/in-thread.ts'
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

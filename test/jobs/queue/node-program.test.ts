/**
 * An application that embeds a node sends, consumes and manages queues as a client does, but
 * without a connection.
 */
import { describe, expect, it } from 'vitest'
import { ClientClosedError, createNode, type QueueManagement } from '../../../src/index.ts'
import { createTestFabric, type TestFabric } from '../../../src/testing.ts'
import { addQueue } from '../../support/add-queue.ts'

const QUIET = { port: 0, monitoringEnabled: false, logLevel: 'CRITICAL' } as const

/** Node 0 has queues, and node 1 has none. */
async function twoNodes(): Promise<TestFabric> {
  const fabric = await createTestFabric({
    nodes: 2,
    seed: 1,
    settings: (index) => ({ enableDefaultQueue: index === 0 }),
  })
  await addQueue(fabric.node(0), 'mails', { maxRetries: 1 })
  await fabric.until(() => fabric.converged(), 10_000)
  return fabric
}

describe('a node as sender and consumer', () => {
  it.each([0, 1])(
    'sends with options, and retries messages on which its handler fails: node %i',
    async (at) => {
      using fabric = await twoNodes()
      const node = fabric.node(at)
      const got: unknown[] = []
      node.consume(
        'mails',
        ({ attempt, headers, payload }) => {
          got.push([payload, attempt, headers])
          if (payload === 'late' && attempt === 1) throw new Error('no paper')
        },
        { onError: () => {} },
      )
      await fabric.settle(node.send('mails', 'late', { delaySeconds: 5, headers: { to: 'a' } }))
      await fabric.settle(Promise.all([node.send('mails', 1), node.send('mails', 2)]))
      await fabric.advance(6_000)
      expect(got).toEqual([
        [1, 1, {}],
        [2, 1, {}],
        ['late', 1, { to: 'a' }],
        ['late', 2, { to: 'a' }],
      ])
      expect(fabric.node(0).queues?.info('mails')?.statistics.messages_acknowledged).toBe(3)
    },
  )

  it('finishes and acknowledges running handlers before it stops, and accepts no more work', async () => {
    using fabric = await twoNodes()
    const node = fabric.node(1)
    const gate = Promise.withResolvers<void>()
    const consumer = node.consume('mails', async () => {
      await gate.promise
      await node.send('mails', 'sent by the handler')
    })
    await fabric.settle(node.send('mails', 'first'))
    await fabric.until(() => consumer.running === 1, 1_000)
    const stopping = fabric.stopping(1)
    await fabric.advance(10_000)
    gate.resolve()
    await fabric.settle(stopping)
    expect(fabric.node(0).queues?.info('mails')?.statistics).toMatchObject({
      messages_acknowledged: 1,
      current_in_flight_count: 0,
      current_queue_size: 1,
    })
    await expect(node.send('mails', 'too late')).rejects.toThrow(ClientClosedError)
  })

  it('holds on to no message if it stops while its consumer is waiting', async () => {
    using fabric = await twoNodes()
    fabric.node(1).consume('mails', () => {})
    await fabric.advance(1_000)
    await fabric.stop(1)
    const { anywhere, send } = fabric.node(0)
    await fabric.settle(send('mails', 'after the stop'))
    await fabric.advance(100)
    expect(await fabric.settle(anywhere.queues.peek('mails'))).toMatchObject([{ attempts: 0 }])
  })

  it('stops after 30 s even if a handler hangs, and logs that', async () => {
    using fabric = await twoNodes()
    const consumer = fabric.node(1).consume('mails', () => new Promise(() => {}))
    await fabric.settle(fabric.node(1).send('mails', 'first'))
    await fabric.until(() => consumer.running === 1, 1_000)
    await fabric.settle(fabric.stopping(1), 32_000)
    expect(fabric.records(1).map(({ message }) => message)).toContainEqual(
      expect.stringContaining('1 message of queue mails still being handled after 30 s'),
    )
  })

  it('makes no failing calls for onFailed before it has started', async () => {
    const node = await createNode(QUIET)
    const failed = Promise.withResolvers<unknown>()
    const fail = () => Promise.reject(new Error('no paper'))
    await node.workflow('print', fail, { onFailed: failed.resolve, onError() {} }).ready
    await new Promise((resolve) => setTimeout(resolve))
    await node.start()
    await node.workflows.start('print', null)
    await failed.promise
    expect(node.snapshot().rpc.requests_failed).toBe(0)
    await node.stop()
  })

  it('consumes only once it has started, and lets timers run while it is busy', async () => {
    const node = await createNode({ ...QUIET, enableDefaultQueue: true })
    await addQueue(node, 'loop')
    await node.send('loop', 0)
    const first = Promise.withResolvers<boolean>()
    let isStarting = false
    node.consume('loop', () => {
      first.resolve(isStarting)
      return node.send('loop', 0)
    })
    await new Promise((resolve) => setImmediate(resolve))
    isStarting = true
    await node.start()
    expect(await first.promise).toBe(true)
    await new Promise((resolve) => setTimeout(resolve))
    await node.stop()
  })
})

describe('the queue management methods', () => {
  const ways: Record<string, (fabric: TestFabric) => Promise<QueueManagement>> = {
    'a client of another node': async (fabric) => (await fabric.client(1)).queues,
    'a node without queues': async (fabric) => fabric.node(1).anywhere.queues,
  }

  it.each(Object.entries(ways))('work for %s', async (_, way) => {
    using fabric = await twoNodes()
    const queues = await way(fabric)
    const node = fabric.node(0)
    const story = async (): Promise<void> => {
      await node.declareQueue('jobs', { maxRetries: 0, maxSize: undefined })
      expect(await queues.list('jobs')).toMatchObject([{ name: 'jobs', problem: null }])
      await queues.pause('jobs')
      await queues.routeTopic('orders.#', 'jobs')
      node.publish('orders.new', { id: 7 })
      const cron = { cron: '0 2 * * *', timeZone: 'Europe/Berlin', payload: { day: true } }
      const { dueAt } = await queues.schedule('jobs', 'nightly', cron)
      expect(await queues.info('jobs')).toMatchObject({
        paused: true,
        config: { max_retries: 0 },
        schedules: [{ name: 'nightly', time_zone: 'Europe/Berlin', due_at: dueAt }],
      })
      expect(await queues.peek('jobs')).toMatchObject([{ topic: 'orders.new', attempts: 0 }])

      await queues.resume('jobs')
      const failed = Promise.withResolvers<unknown>()
      const fail = (): Promise<never> => Promise.reject(new Error('no paper'))
      const consumer = node.consume('jobs', fail, { onError: failed.resolve })
      await failed.promise
      await consumer.stop()
      const dead = await queues.deadLetters('jobs', { limit: 1 })
      expect(dead).toMatchObject([{ detail: 'no paper', attempts: 1 }])
      await queues.pause('jobs')
      expect(await queues.redrive('jobs', dead[0]?.messageId)).toBe(1)
      expect(await queues.purge('jobs')).toBe(1)

      expect(await queues.unschedule('jobs', 'nightly')).toBe(true)
      expect(await queues.unrouteTopic('orders.#', 'jobs')).toBe(true)
      expect(await queues.remove('jobs')).toBe(true)
      await expect(queues.pause('jobs')).rejects.toThrow('Queue jobs does not exist')
    }
    await fabric.settle(story())
  })

  it('send a scheduled payload, and say what an invalid schedule is missing', async () => {
    using fabric = await twoNodes()
    const node = fabric.node(0)
    const queues = node.queues as NonNullable<typeof node.queues>
    const { promise, resolve } = Promise.withResolvers<unknown>()
    node.consume('mails', ({ payload }) => resolve(payload))
    await fabric.settle(queues.schedule('mails', 'tick', { cron: '* * * * * *', payload: [1] }))
    expect(await fabric.settle(promise)).toEqual([1])
    await expect(queues.schedule('mails', 'tick', {} as never)).rejects.toThrow(
      'schedule needs a cron expression',
    )
  })
})

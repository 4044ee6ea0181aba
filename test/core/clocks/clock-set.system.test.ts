/**
 * Changes the clock of a host while delays, expiries and recurring schedules are active. The
 * expected behaviour is the same as with an unchanged clock.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import type { Client } from '../../../src/client-node.ts'
import type { Node } from '../../../src/index.ts'
import { createTestFabric, type TestFabric } from '../../../src/testing.ts'
import { SimulatedGroup } from '../../coordination/simulated-group.ts'
import { addQueue } from '../../support/add-queue.ts'

const HOUR = 3_600
const SIZES: readonly (readonly [string, number])[] = [
  ['two hours', 2 * HOUR],
  ['a year', 365 * 24 * HOUR],
]
const STEPS = SIZES.flatMap(([name, seconds]) => [
  { title: `${name} ahead`, seconds },
  { title: `${name} back`, seconds: -seconds },
])

describe('a node whose clock is changed', () => {
  let fabric: TestFabric
  let node: Node
  let client: Client

  beforeAll(async () => {
    fabric = await createTestFabric({
      nodes: 3,
      seed: 1,
      settings: () => ({ enableDefaultCache: true, cacheCapacityMb: 8, enableDefaultQueue: true }),
    })
    for (const index of [0, 1, 2]) fabric.register(index, `at.${index}`, () => index)
    await fabric.until(() => fabric.converged(), 30_000)
    node = fabric.node(0)
    client = await fabric.client(0)
  })
  afterAll(() => fabric.close())

  let jumps = 0
  const nowMs = () => fabric.env(0).clock.monotonic()

  it.each(STEPS)('by $title still does everything on time', async ({ seconds, title }) => {
    const { queues } = node as Node & { readonly queues: NonNullable<Node['queues']> }
    const startMs = nowMs()
    const toMinute = Math.round(60 - (fabric.env(0).clock.wall() % 60))
    /** The times of each kind of event, in seconds from the start. */
    const came: Record<string, number[]> = {}
    const note = (what: string) => {
      came[what] = [...(came[what] ?? []), Math.round((nowMs() - startMs) / 1000)]
    }
    const consume = async (name: string, config: object, deliver = () => note(name)) => {
      await addQueue(node, name, config)
      return queues
        .get(name)
        ?.subscribe({ subscriberId: 's', topicPattern: '#', autoAcknowledge: false, deliver })
    }

    await consume('delayed', {})
    await queues.sendAnywhere('delayed', 1, { topic: 't', options: { delay_seconds: 30 } })
    await consume('not acknowledged', {
      default_acknowledgment_timeout_seconds: 20,
      max_retries: 1,
    })
    await queues.sendAnywhere('not acknowledged', 1, { topic: 't' })
    await addQueue(node, 'expires', { message_ttl_seconds: 40 })
    await queues.sendAnywhere('expires', 1, { topic: 't' })
    await consume('every minute', {})
    await fabric.settle(queues.schedule('every minute', 'tick', { cron: '* * * * *', payload: 1 }))
    await fabric.settle(client.publish('news.today', title))
    const caches = [client.cache, (await fabric.client(1)).cache]
    const read = (key: string) =>
      fabric.settle(Promise.all(caches.map((cache) => cache.get(`clock:${key}`))))
    await fabric.settle(client.cache.put('clock:kept', title))
    await fabric.settle(client.cache.put('clock:cached', title, { ttlSeconds: 52 }))

    fabric.skew(0, seconds)
    for (let second = 0; second < 120; second += 5) {
      await fabric.advance(5_000)
      if (queues.get('expires')?.statistics().messages_expired === 0) note('waits')
      for (const value of await read('cached')) if (value === title) note('cached')
      for (const index of [1, 2]) {
        expect(await fabric.call(0, `at.${index}`)).toBe(index)
        expect(await fabric.call(index, 'at.0')).toBe(0)
      }
      expect(fabric.disagreements()).toEqual([])
    }
    const missed: unknown[] = []
    await fabric.settle(
      client.subscribe('news.*', ({ payload }) => missed.push(payload), { backlogSeconds: 150 }),
    )
    await fabric.advance(1_000)
    expect(missed).toEqual([title])
    expect(await read('kept')).toEqual([title, title])
    for (const [writer, cache] of caches.entries()) {
      await fabric.settle(cache.put('clock:kept', writer))
      await fabric.advance(1_000)
      expect(await read('kept')).toEqual([writer, writer])
    }
    // The occurrences that the clock skipped arrive as one message, as if no node had been running.
    const skipped = seconds > 0 ? [expect.toSatisfy((at: number) => at <= 10)] : []
    expect(came).toEqual({
      delayed: [30],
      'not acknowledged': [0, 20],
      waits: [5, 10, 15, 20, 25, 30, 35],
      cached: [5, 10, 15, 20, 25, 30, 35, 40, 45, 50].flatMap((at) => [at, at]),
      'every minute': [...skipped, toMinute, toMinute + 60],
    })
    expect(fabric.records(0).filter(({ message }) => message.includes('clock of'))).toHaveLength(
      ++jumps,
    )
    for (const name of ['delayed', 'not acknowledged', 'expires', 'every minute'])
      await fabric.settle(node.anywhere.queues.remove(name))
  })
})

describe('a node that restarts after its clock was set back', () => {
  it('is known to all other nodes, along with its functions', async () => {
    using fabric = await createTestFabric({ nodes: 3, seed: 1 })
    for (const index of [0, 1, 2]) fabric.register(index, `at.${index}`, () => index)
    await fabric.until(() => fabric.converged(), 30_000)
    for (const [, seconds] of SIZES) {
      fabric.skew(1, -seconds)
      await fabric.restart(1)
      fabric.register(1, `new.${seconds}`, () => seconds)
      await fabric.until(() => fabric.converged(), 30_000)
      expect(fabric.disagreements()).toEqual([])
      expect(await fabric.call(2, `new.${seconds}`)).toBe(seconds)
    }
  })
})

describe('members of a coordination group whose clocks are changed', () => {
  it.each(STEPS)(
    'by $title hold a lock for exactly the duration of its lease',
    async ({ seconds }) => {
      const group = new SimulatedGroup({ seed: 1 })
      await group.advance(5_000)
      const acquire = async (holder: string) => {
        const request = { ask: 'acquire', name: 'nightly', holder, holders: 1, info: '' } as const
        const answer = group
          .leader()
          ?.leading?.answer({ ...request, leaseMs: 10_000, waitMs: 0 }, 400)
        await group.advance(500)
        return ((await answer) as { readonly token: number }).token > 0
      }
      expect(await acquire('first')).toBe(true)
      group.time.shiftWall(seconds)
      await group.advance(8_000)
      expect(await acquire('second')).toBe(false)
      expect(await acquire('first')).toBe(true)
      await group.advance(8_000)
      expect(await acquire('second')).toBe(false)
      await group.advance(3_000)
      expect(await acquire('second')).toBe(true)
      expect(group.faults).toEqual([])
    },
  )
})

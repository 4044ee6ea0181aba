/**
 * A change that a client makes through one node is visible to its next request, whichever linked
 * node receives that request.
 */
import { describe, expect, it, onTestFinished } from 'vitest'
import { createTestFabric, type TestFabric } from '../../../src/testing.ts'

async function fabricOf(seed: number): Promise<TestFabric> {
  const fabric = await createTestFabric({
    nodes: 4,
    seed,
    settings: () => ({ gossipInterval: 1, enableDefaultQueue: true }),
  })
  onTestFinished(() => fabric.close())
  expect(await fabric.until(() => fabric.converged(), 20_000)).toBe(true)
  await fabric.advance(3_000)
  return fabric
}

function announcedAt(fabric: TestFabric, index: number): string[] {
  const announced = fabric.node(index).queues?.discover() ?? []
  return announced.map(({ queue_name }) => queue_name)
}

describe.each([1, 2, 3])('a change made by a client, seed %i', (seed) => {
  it('is visible to its next call on another node: queues', async () => {
    const fabric = await fabricOf(seed)
    for (let n = 0; n < 8; n++) {
      const [here, there] = [n % 4, (n + 1 + (n % 3)) % 4]
      const queue = `jobs-${n}`
      expect(await fabric.call(here, 'queue_create', queue)).toMatchObject({ created: true })
      expect(await fabric.call(there, 'queue_receive', queue)).toEqual([])
      expect(await fabric.call(there, 'queue_send', queue, n)).toMatchObject({ success: true })
      expect(await fabric.call(there, 'queue_list', queue)).toHaveLength(1)
      expect(await fabric.call(here, 'queue_delete', queue)).toMatchObject({ deleted: true })
      expect(await fabric.call(there, 'queue_list', queue)).toEqual([])
    }
  })

  it('is visible to its next publication through another node: subscriptions and topic routes', async () => {
    const fabric = await fabricOf(seed)
    for (let n = 0; n < 8; n++) {
      const [here, there] = [n % 4, (n + 1 + (n % 3)) % 4]
      const [subscriber, publisher] = [await fabric.client(here), await fabric.client(there)]
      const got: unknown[] = []
      await fabric.settle(subscriber.subscribe([`news.${n}`], ({ payload }) => got.push(payload)))
      await fabric.settle(publisher.publish(`news.${n}`, n))
      await fabric.call(here, 'queue_create', `kept-${n}`)
      await fabric.call(here, 'queue_route_topic', `kept.${n}`, `kept-${n}`)
      await fabric.settle(publisher.publish(`kept.${n}`, n))
      await fabric.advance(500)
      expect(got, `published on ${there} for ${here}`).toEqual([n])
      expect(await fabric.call(here, 'queue_receive', `kept-${n}`)).toHaveLength(1)
    }
  })
})

describe('a queue that has just been declared', () => {
  const submit = (fabric: TestFabric, index: number, queue: string) =>
    fabric.node(index).submit(queue, 'page')

  /** Whatever another node sends to node 1 takes this long. */
  async function fabricWithSlowLink(latency: number): Promise<TestFabric> {
    const fabric = await fabricOf(6)
    for (const from of [0, 2, 3]) fabric.conditions(from, 1, { latency })
    return fabric
  }

  it.each([700, 1_500])('takes a job through a node that hears of it %i ms late', async (ms) => {
    const fabric = await fabricWithSlowLink(ms)
    const declared = await fabric.settle(fabric.node(0).declareQueue('pages'))
    expect(declared).toMatchObject({ status: 'created' })
    const job = await fabric.settle(submit(fabric, 1, 'pages'))
    expect(await fabric.settle(job.status())).toMatchObject({ state: 'waiting' })
  })

  it('is known to a slow node when it is confirmed, although earlier replies are under way', async () => {
    const fabric = await fabricWithSlowLink(700)
    const stop = fabric.env(0).timers.every(100, () => {
      fabric
        .node(0)
        .call('nobody.has.this')
        .catch(() => {})
    })
    onTestFinished(stop)
    await fabric.advance(2_000)
    await fabric.settle(fabric.node(0).declareQueue('pages'))
    expect(announcedAt(fabric, 1)).toContain('pages')
  })

  it('takes a job through a slow node before the declaration is confirmed', async () => {
    const fabric = await fabricWithSlowLink(700)
    const declaring = fabric.node(0).declareQueue('pages')
    expect(await fabric.until(() => announcedAt(fabric, 0).includes('pages'), 10_000)).toBe(true)
    await expect(fabric.settle(submit(fabric, 1, 'pages'))).resolves.toHaveProperty('id')
    await fabric.settle(declaring)
  })

  it('is confirmed although a node is frozen, and an unknown one is then still refused', async () => {
    const fabric = await fabricOf(7)
    fabric.stall(3, 60_000)
    const before = fabric.nowMs
    const [declared, refused] = await fabric.settle(
      Promise.allSettled([fabric.node(0).declareQueue('pages'), submit(fabric, 1, 'unknown')]),
    )
    expect(declared).toMatchObject({ value: { status: 'created' } })
    expect(refused).toMatchObject({ reason: { message: expect.stringMatching(/QueueNotFound/) } })
    expect(fabric.nowMs - before).toBeLessThan(10_000)
  })
})

describe('a function that has just been registered', () => {
  it('is found from every linked node', async () => {
    const fabric = await fabricOf(4)
    for (let n = 0; n < 8; n++) {
      fabric.register(n % 4, `fresh.${n}`, () => n)
      expect(await fabric.call((n + 1) % 4, `fresh.${n}`)).toBe(n)
    }
  })

  it('is looked up once before a call is refused, which counts as one refusal and takes little time', async () => {
    const fabric = await fabricOf(5)
    const before = fabric.nowMs
    await expect(fabric.call(0, 'nobody.has.this')).rejects.toMatchObject({ rpcCode: 1001 })
    expect(fabric.nowMs - before).toBeLessThan(100)
  })
})

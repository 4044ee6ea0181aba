/**
 * Checks, in virtual time, that a name refers to one queue per cluster, whichever nodes created it.
 */
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { queueSystem } from '../../../src/jobs/server/system.ts'
import type { NodeQueues } from '../../../src/node/app/index.ts'
import { createTestFabric } from '../../../src/testing.ts'
import { addQueue } from '../../support/add-queue.ts'
import { mergeAtOnce } from './merge-at-once.ts'

type Answer = Readonly<Record<string, unknown>>

async function setUp(nodes = 3, isStored = false) {
  const fabric = await createTestFabric({
    nodes,
    seed: 1,
    disks: isStored,
    settings: {
      gossipInterval: 0.5,
      enableDefaultQueue: true,
      ...(isStored && { persistenceConfig: { mode: 'memory' } }),
    },
  })
  onTestFinished(() => fabric.close())
  expect(await fabric.until(() => fabric.converged(), 60_000)).toBe(true)
  const queues = (index: number) => fabric.node(index).queues as NodeQueues
  const call = (index: number, fun: string, ...args: unknown[]) =>
    fabric.settle(fabric.call(index, fun, ...args)) as Promise<Answer>
  const holders = (name: string) =>
    fabric.live.filter((index) => queues(index).get(name) !== undefined)
  /** Receives and acknowledges all messages that one node delivers. */
  async function consumed(index: number, name: string): Promise<unknown[]> {
    const out: unknown[] = []
    for (;;) {
      const messages = (await call(index, 'queue_receive', name, 100)) as unknown as {
        readonly message_id: string
        readonly payload: unknown
      }[]
      if (messages.length === 0) return out
      for (const { message_id, payload } of messages) {
        out.push(payload)
        await call(index, 'queue_ack', name, message_id)
      }
    }
  }
  return { call, consumed, fabric, holders, queues }
}

describe('queues that nodes create at the same moment', () => {
  it('merge into one, and a consumer on any node gets what was sent to any of them', async () => {
    const { call, consumed, fabric, holders } = await setUp()
    const made = await fabric.settle(
      Promise.all([0, 1, 2].map((index) => fabric.call(index, 'queue_create', 'orders'))),
    )
    expect((made as Answer[]).filter(({ created }) => created)).toHaveLength(1)
    expect(new Set((made as Answer[]).map(({ node_id }) => node_id)).size).toBe(1)
    for (let n = 0; n < 30; n++) await call(n % 3, 'queue_send', 'orders', n)
    expect(await fabric.until(() => holders('orders').length === 1, 10_000)).toBe(true)
    expect(await consumed(0, 'orders')).toEqual(Array.from({ length: 30 }, (_, n) => n))
  })
})

describe('queues that were created during a partition', () => {
  it('merge into one with all messages in order, and keep dead letters, schedules, routes and the paused state', async () => {
    const { call, consumed, fabric, holders, queues } = await setUp(2)
    fabric.partition([0], [1])
    expect(
      await fabric.until(
        () => fabric.node(0).listPeers().length === 0 && fabric.node(1).listPeers().length === 0,
        60_000,
      ),
    ).toBe(true)
    await call(0, 'queue_create', 'jobs')
    await fabric.advance(1_000)
    await call(1, 'queue_create', 'jobs')
    for (let n = 0; n < 500; n++) await queues(1).sendAnywhere('jobs', n, { topic: 't' })
    await queues(1).sendAnywhere('jobs', 'later', { topic: 't', options: { delay_seconds: 3_600 } })
    await call(1, 'queue_route_topic', 'print.#', 'jobs')
    await call(1, 'queue_schedule', 'jobs', 'daily', '0 9 * * *', 'good morning')
    const [dead] = (await call(1, 'queue_receive', 'jobs')) as unknown as { message_id: string }[]
    await fabric.settle(
      fabric.call(1, 'queue_nack', 'jobs', dead?.message_id, 'client', null, false),
    )
    const [held] = (await call(1, 'queue_receive', 'jobs')) as unknown as { message_id: string }[]
    await call(1, 'queue_pause', 'jobs')
    fabric.heal()
    expect(
      await fabric.until(
        () => queues(0).get('jobs')?.statistics().current_queue_size === 499,
        60_000,
      ),
    ).toBe(true)
    // A change can still reach the queue on the node that gives it up.
    const daily = { time_zone: 'UTC', topic: 't', payload: 'null', options: {} }
    for (const name of ['daily', 'late'])
      await fabric
        .node(1)
        .system(queueSystem)
        ?.registry.schedule('jobs', {
          ...daily,
          name,
          cron: '0 7 * * *',
          delivery_guarantee: 'at_least_once',
        })
    // The consumer may acknowledge the message on any node.
    expect(await call(0, 'queue_ack', 'jobs', held?.message_id)).toEqual({ acknowledged: true })
    expect(await fabric.until(() => holders('jobs').length === 1, 10_000)).toBe(true)
    expect(queues(0).info('jobs')).toMatchObject({
      paused: true,
      topic_routes: ['print.#'],
      schedules: ['daily', 'late'].map((name) => ({ name, cron: '0 7 * * *' })),
      statistics: { dead_letters: 1, current_queue_size: 499 },
    })
    await call(1, 'queue_resume', 'jobs')
    expect(await consumed(1, 'jobs')).toEqual(Array.from({ length: 498 }, (_, n) => n + 2))
    expect(await call(1, 'queue_peek', 'jobs')).toMatchObject([{ payload: 'later' }])
  })
})

/**
 * Gives two nodes a queue `jobs` each, while a consumer on node 1 holds a message. The queue of
 * node 1 keeps moving to the other node until that message is acknowledged.
 */
async function setUpMove() {
  const scene = await setUp(2)
  const { call, fabric, queues } = scene
  fabric.partition([0], [1])
  const isCut = () => [0, 1].every((index) => fabric.node(index).listPeers().length === 0)
  expect(await fabric.until(isCut, 60_000)).toBe(true)
  await call(0, 'queue_create', 'jobs')
  await fabric.advance(1_000)
  await call(1, 'queue_create', 'jobs')
  await call(1, 'queue_send', 'jobs', 'held')
  const [held] = (await call(1, 'queue_receive', 'jobs')) as unknown as { message_id: string }[]
  return { ...scene, held, isMoving: () => queues(1).get('jobs')?.moves?.isLeaving === true }
}

describe('a queue whose messages are moved to another node', () => {
  it('misses no publication during the move', async () => {
    const { call, fabric, held, isMoving, queues } = await setUpMove()
    await call(1, 'queue_route_topic', 'print.#', 'jobs')
    fabric.heal()
    let published = 0
    const publish = async () => {
      fabric.node(1).publish('print.page', ++published)
      await fabric.advance(10)
    }
    while (!isMoving()) await publish()
    for (let n = 0; n < 200; n++) await publish()
    await call(1, 'queue_ack', 'jobs', held?.message_id)
    expect(await fabric.until(() => queues(1).get('jobs') === undefined, 10_000)).toBe(true)
    for (let n = 0; n < 50; n++) await publish()
    const messages = (await call(0, 'queue_peek', 'jobs', 1_000)) as unknown as {
      readonly payload: number
    }[]
    const arrived = new Set(messages.map(({ payload }) => payload))
    expect(
      Array.from({ length: published }, (_, n) => n + 1).filter((n) => !arrived.has(n)),
    ).toEqual([])
  })
})

describe('a queue that is deleted while its messages are moved to another node', () => {
  it.for([0, 1])('is gone from both nodes if the request goes to node %i', async (asked) => {
    const { call, fabric, holders, isMoving } = await setUpMove()
    fabric.heal()
    expect(await fabric.until(isMoving, 60_000)).toBe(true)
    await fabric.advance(1_000)
    expect(await call(asked, 'queue_delete', 'jobs')).toMatchObject({ deleted: true })
    await fabric.advance(30_000)
    expect(holders('jobs')).toEqual([])
    expect(await call(1, 'queue_create', 'jobs')).toMatchObject({ created: true })
    await fabric.advance(30_000)
    expect(holders('jobs')).toEqual([1])
  })

  it('can be recreated at once on its node', async () => {
    const { fabric, holders, isMoving } = await setUpMove()
    fabric.heal()
    expect(await fabric.until(isMoving, 60_000)).toBe(true)
    await fabric.node(1).system(queueSystem)?.registry.remove('jobs')
    await fabric.advance(1_000)
    await addQueue(fabric.node(1), 'jobs')
    await fabric.advance(30_000)
    expect(holders('jobs')).toEqual([0, 1])
    expect(isMoving()).toBe(false)
  })
})

describe('a queue whose node is unreachable', () => {
  it('stays listed, fails sends with the name of the node, and can be recreated only by force', async () => {
    const { call, fabric, queues } = await setUp()
    await call(0, 'queue_create', 'bills')
    fabric.partition([0], [1, 2])
    // The message is in flight when the node is lost.
    const sending = fabric.call(1, 'queue_send', 'bills', 1)
    const startedMs = fabric.nowMs
    expect(await fabric.settle(sending)).toMatchObject({
      success: false,
      error_message: expect.stringContaining(`it is on ${fabric.url(0)} (its node has failed)`),
    })
    expect(fabric.nowMs - startedMs).toBeLessThan(15_000)
    for (const waitMs of [0, 120_000]) {
      await fabric.advance(waitMs)
      expect(await call(1, 'queue_list')).toMatchObject([
        { queue_name: 'bills', node_id: fabric.url(0), away: true, problem: expect.any(String) },
      ])
      expect(await call(2, 'queue_send', 'bills', 1)).toMatchObject({
        success: false,
        error_message: expect.stringContaining(fabric.url(0)),
      })
      expect(await call(1, 'queue_create', 'bills')).toMatchObject({
        created: false,
        node_id: fabric.url(0),
        error_message: expect.stringContaining('is unreachable'),
      })
    }
    expect(
      await fabric.settle(fabric.call(1, 'queue_create', 'bills', null, null, false, true)),
    ).toMatchObject({ created: true, node_id: fabric.url(1) })
    await call(2, 'queue_send', 'bills', 'second')
    await queues(0).sendAnywhere('bills', 'first', { topic: 't' })
    fabric.heal()
    expect(await fabric.until(() => queues(0).get('bills') === undefined, 60_000)).toBe(true)
    await fabric.advance(30_000)
    await call(2, 'queue_merge', 'bills')
    await fabric.advance(5_000)
    expect(await call(2, 'queue_peek', 'bills')).toMatchObject([
      { payload: 'second' },
      { payload: 'first' },
    ])
  })

  it('does not silently come back if it was deleted in the meantime', async () => {
    const { call, fabric, queues } = await setUp()
    await call(0, 'queue_create', 'bills')
    await call(0, 'queue_send', 'bills', 'old')
    fabric.partition([0], [1, 2])
    await fabric.advance(60_000)
    await fabric.settle(fabric.call(1, 'queue_create', 'bills', null, null, false, true))
    expect(await call(2, 'queue_delete', 'bills')).toMatchObject({ deleted: true })
    expect(await call(2, 'queue_create', 'bills')).toMatchObject({ created: true })
    fabric.heal()
    await fabric.advance(60_000)
    expect(queues(2).get('bills')?.statistics().current_queue_size).toBe(0)
    expect(queues(0).get('bills')?.statistics().current_queue_size).toBe(1)
  })
})

describe('a queue that waits for the node of an older queue', () => {
  /**
   * Node 0 is lost after node 1 has moved one message to it, while node 1 is still waiting for a
   * consumer to acknowledge another.
   */
  async function setUpHeld() {
    mergeAtOnce()
    const made = await setUp()
    const { call, fabric, queues } = made
    fabric.partition([0], [1, 2])
    const apart = () => fabric.node(0).listPeers().length === 0
    expect(await fabric.until(apart, 60_000)).toBe(true)
    await fabric.advance(60_000)
    await fabric.settle(fabric.call(0, 'queue_create', 'jobs', null, null, false, true))
    await fabric.advance(1_000)
    const options = { default_visibility_timeout_seconds: 240 }
    await fabric.settle(fabric.call(1, 'queue_create', 'jobs', options, null, false, true))
    for (const payload of ['held', 'moved']) await call(1, 'queue_send', 'jobs', payload)
    const [held] = (await call(1, 'queue_receive', 'jobs')) as unknown as { message_id: string }[]
    fabric.heal()
    const isMoved = () => queues(0).get('jobs')?.statistics().current_queue_size === 1
    expect(await fabric.until(isMoved, 60_000)).toBe(true)
    // Node 1 receives the confirmation that the message has arrived.
    await fabric.advance(100)
    fabric.partition([0], [1, 2])
    await fabric.advance(20_000)
    return { ...made, held }
  }

  it('is listed with the command that lets it deliver, which works on any node', async () => {
    const { call, fabric, holders, queues } = await setUpHeld()
    const command = `mpreg queue create --force jobs --url ${fabric.url(1)}`
    expect(await call(2, 'queue_list')).toMatchObject([
      { node_id: fabric.url(0), away: true, problem: expect.stringContaining(command) },
    ])
    expect(
      await fabric.settle(fabric.call(2, 'queue_create', 'jobs', null, null, false, true)),
    ).toMatchObject({ created: false, node_id: fabric.url(1), error_message: null })
    await call(2, 'queue_send', 'jobs', 'new')
    expect(await call(2, 'queue_receive', 'jobs')).toMatchObject([{ payload: 'new' }])
    fabric.heal()
    // Consumers hold two messages, which return to the queue.
    expect(await fabric.until(() => holders('jobs').length === 1, 600_000)).toBe(true)
    expect(queues(0).get('jobs')?.statistics().current_queue_size).toBe(3)
  })

  it('leaves the name to the older queue when its last message is acknowledged', async () => {
    const { call, fabric, held, holders } = await setUpHeld()
    await call(1, 'queue_ack', 'jobs', held?.message_id)
    expect(await fabric.until(() => holders('jobs').length === 1, 10_000)).toBe(true)
    await fabric.advance(1_000)
    for (const index of [1, 2])
      expect(await call(index, 'queue_create', 'jobs')).toMatchObject({
        created: false,
        node_id: fabric.url(0),
      })
  })

  it('frees the name when it is deleted', async () => {
    const { call, fabric } = await setUpHeld()
    expect(await fabric.node(1).system(queueSystem)?.registry.remove('jobs')).toBe(true)
    await fabric.advance(1_000)
    expect(await call(1, 'queue_list')).toEqual([])
  })

  it('resumes delivering on its own after two minutes', async () => {
    const { call, fabric } = await setUpHeld()
    await fabric.advance(120_000)
    expect(await call(2, 'queue_send', 'jobs', 'new')).toMatchObject({ success: true })
    expect(await call(2, 'queue_receive', 'jobs')).toMatchObject([{ payload: 'new' }])
  })
})

describe('a message that a stored queue accepts just before its node is lost', () => {
  /** Node 2 gets no answer from the queue of node 1, and then finds an older queue at node 0. */
  async function setUpUnanswered() {
    const scene = await setUp(3, true)
    const { call, consumed, fabric, queues } = scene
    fabric.partition([0], [1, 2])
    await fabric.advance(60_000)
    await call(0, 'queue_create', 'jobs')
    await fabric.advance(1_000)
    await call(1, 'queue_create', 'jobs')
    await fabric.advance(1_000)
    const send = (messageId: string) => queues(2).sendAnywhere('jobs', messageId, { messageId })
    const queue = queues(1).get('jobs') ?? expect.unreachable()
    const accept = queue.enqueue.bind(queue)
    vi.spyOn(queue, 'enqueue').mockImplementationOnce((...message) => {
      fabric.partition([1], [0, 2])
      return accept(...message)
    })
    const first = await fabric.settle(send('m-1'))
    expect(await consumed(1, 'jobs')).toEqual(['m-1'])
    const isFound = () =>
      queues(2)
        .discover('jobs')
        .some(({ node_id }) => node_id === fabric.url(0))
    expect(await fabric.until(isFound, 60_000)).toBe(true)
    return { ...scene, first, send: (id: string) => fabric.settle(send(id)) }
  }

  it('is not resent to another queue of the same name, which still accepts other messages', async () => {
    const { consumed, fabric, first, holders, send } = await setUpUnanswered()
    const unknown = { success: false, error_message: expect.stringContaining('not known whether') }
    expect(first).toMatchObject(unknown)
    expect(await send('m-1')).toMatchObject(unknown)
    expect(await send('m-2')).toMatchObject({ success: true })
    expect(await consumed(0, 'jobs')).toEqual(['m-2'])

    fabric.heal()
    expect(await fabric.until(() => holders('jobs').length === 1, 60_000)).toBe(true)
    expect(await send('m-1')).toMatchObject({ success: true })
    expect(await consumed(0, 'jobs')).toEqual([])
  })

  it('goes to the other queue if the node stays unreachable for two minutes', async () => {
    const { consumed, fabric, send } = await setUpUnanswered()
    await fabric.advance(120_000)
    expect(await send('m-1')).toMatchObject({ success: true })
    expect(await consumed(0, 'jobs')).toEqual(['m-1'])
  })
})

describe("an application's subscriptions to a queue on its node", () => {
  it('follow the queue to another node, until the application ends them', async () => {
    const { call, fabric, holders, queues } = await setUp(2)
    fabric.partition([0], [1])
    await fabric.advance(60_000)
    await fabric.settle(fabric.call(0, 'queue_create', 'jobs', null, null, false, true))
    await fabric.advance(1_000)
    await fabric.settle(fabric.call(1, 'queue_create', 'jobs', null, null, false, true))
    const got: unknown[] = []
    const queue = queues(1).get('jobs')
    const id = queue?.subscribe({
      subscriberId: 'printer',
      topicPattern: '#',
      deliver: ({ payload }) => void got.push(payload),
    })
    fabric.heal()
    expect(await fabric.until(() => holders('jobs').length === 1, 60_000)).toBe(true)
    await call(0, 'queue_send', 'jobs', 'first')
    expect(await fabric.until(() => got.length === 1, 60_000)).toBe(true)
    queue?.unsubscribe(id ?? '')
    await fabric.advance(1_000)
    await call(0, 'queue_send', 'jobs', 'second')
    await fabric.advance(10_000)
    expect(got).toHaveLength(1)
  })
})

describe('queues that are deliberately local to a node', () => {
  it('are reported if a cluster-wide queue has the same name, until they are merged', async () => {
    const { call, fabric, holders } = await setUp()
    const divided = () =>
      fabric.live.flatMap((index) => fabric.node(index).diagnosis().divided_queues ?? [])
    await addQueue(fabric.node(0), 'own')
    await addQueue(fabric.node(1), 'own')
    await call(2, 'queue_create', 'jobs')
    const other = holders('jobs')[0] === 0 ? 1 : 0
    await addQueue(fabric.node(other), 'jobs')
    await fabric.advance(30_000)
    expect(divided()).toMatchObject([{ name: 'jobs', nodes: { length: 2 }, foreign: [] }])
    await call(2, 'queue_merge', 'jobs')
    await fabric.advance(30_000)
    expect(holders('jobs')).toHaveLength(1)
    expect(divided()).toEqual([])
  })

  it('stay separate', async () => {
    const { call, fabric, holders } = await setUp()
    await addQueue(fabric.node(0), 'own')
    await fabric.settle(fabric.call(1, 'queue_create', 'own', null, null, true))
    await fabric.advance(30_000)
    expect(holders('own')).toEqual([0, 1])
    expect(await call(2, 'queue_create', 'own')).toMatchObject({ created: false })
    await expect(call(2, 'queue_merge', 'owm')).rejects.toThrow(
      "Queue owm does not exist; did you mean 'own'?",
    )
  })
})

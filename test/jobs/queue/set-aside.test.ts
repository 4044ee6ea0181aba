/** A second queue of one name waits for an operator. In virtual time. */
import { describe, expect, it, onTestFinished } from 'vitest'
import { createTestFabric } from '../../../src/testing.ts'

const NAME = 'bills'

async function setUp({ isStored = true, monitored = false } = {}) {
  const fabric = await createTestFabric({
    nodes: 3,
    seed: 1,
    disks: isStored,
    monitored,
    settings: () => ({
      enableDefaultQueue: true,
      ...(isStored && { persistenceConfig: { mode: 'memory' } }),
    }),
  })
  onTestFinished(() => fabric.close())
  expect(await fabric.until(() => fabric.converged(), 60_000)).toBe(true)
  const call = (index: number, fun: string, ...args: unknown[]) =>
    fabric.settle(fabric.call(index, `queue_${fun}`, NAME, ...args))
  return {
    call,
    fabric,
    force: (index: number) => call(index, 'create', null, null, false, true),
    holders: () => fabric.live.filter((index) => fabric.node(index).queues?.get(NAME)),
    waiting: async (index: number) =>
      ((await call(index, 'peek', 100)) as { payload: unknown }[]).map(({ payload }) => payload),
    submit: (index: number, id: string) =>
      fabric.settle(fabric.node(index).submit(NAME, id, { messageId: id.replaceAll(' ', '-') })),
    states: async (index: number, ...ids: string[]) =>
      ((await call(index, 'job_status', ids)) as { state: string }[]).map(({ state }) => state),
    async restart(index: number) {
      fabric.crash(index)
      await fabric.start(index)
      await fabric.advance(30_000)
    },
  }
}

/** Node 0 has the job `old` and is down. Node 1 has a forced queue with the job `new`. */
async function replaced(options?: Parameters<typeof setUp>[0]) {
  const world = await setUp(options)
  const { call, fabric, force, submit } = world
  await call(0, 'create')
  await submit(0, 'old')
  await fabric.settle(fabric.call(0, 'queue_route_topic', 'bill.#', NAME))
  fabric.crash(0)
  await fabric.advance(30_000)
  await force(1)
  await submit(2, 'new')
  return world
}

async function returned(options?: Parameters<typeof setUp>[0]) {
  const world = await replaced(options)
  await world.fabric.start(0)
  await world.fabric.advance(30_000)
  return world
}

describe('a queue that returns after it was replaced', () => {
  it('delivers nothing, and the consumers of its node get the messages of the owner', async () => {
    const { fabric, holders, submit } = await replaced()
    await fabric.start(0)
    const seen: unknown[] = []
    fabric.node(0).consume(NAME, ({ payload }) => void seen.push(payload))
    await fabric.settle(fabric.node(0).declareQueue(NAME))
    await submit(0, 'first after the start')
    await fabric.advance(30_000)
    expect(seen).toEqual(['new', 'first after the start'])
    expect(holders()).toEqual([1])
  })

  it('takes nothing, and keeps its jobs and routes over restarts until it is merged', async () => {
    const { call, fabric, holders, restart, submit, waiting } = await returned()
    for (const index of [0, 1]) await restart(index)
    await submit(0, 'later')
    fabric.node(0).publish('bill.sent', 'unrouted')
    for (const index of [0, 1, 2]) expect(await waiting(index)).toEqual(['new', 'later'])
    expect(await call(2, 'merge')).toMatchObject({ node_id: fabric.url(1), not_merged: [] })
    await fabric.advance(5_000)
    await restart(0)
    fabric.node(0).publish('bill.sent', 'routed')
    await fabric.advance(1_000)
    expect(holders()).toEqual([1])
    expect(await waiting(0)).toEqual(['new', 'later', 'old', 'routed'])
    expect(await call(2, 'discard')).toMatchObject({ discarded: [] })
  })

  it('is a problem that names both commands', async () => {
    const { fabric } = await returned({ monitored: true })
    const problem = JSON.stringify(
      fabric.problems(2).find(({ code }) => code === 'queue_set_aside'),
    )
    for (const verb of ['merge', 'discard'])
      expect(problem).toContain(`mpreg queue ${verb} bills --url ${fabric.url(0)}`)
  })

  it('is discarded on request, without touching the owner', async () => {
    const { call, fabric, restart, waiting } = await returned()
    expect(await call(1, 'discard')).toEqual({ discarded: [fabric.url(0)], not_discarded: [] })
    await restart(0)
    await call(0, 'merge')
    await fabric.advance(5_000)
    expect(await waiting(0)).toEqual(['new'])
  })

  it('stays aside when the owner is deleted, and serves again only on request', async () => {
    const { call, fabric, holders, restart, waiting } = await returned()
    await call(0, 'delete')
    expect(await call(0, 'create')).toMatchObject({
      created: false,
      error_message: expect.stringContaining('mpreg queue discard bills'),
    })
    await restart(0)
    expect(holders()).toEqual([])
    await call(2, 'merge')
    await fabric.advance(5_000)
    expect(await waiting(2)).toEqual(['old'])
    expect(await call(2, 'receive')).toHaveLength(1)
  })

  it('is imported into a queue that was created later still', async () => {
    const { call, fabric, holders, submit, waiting } = await returned()
    await call(0, 'delete')
    await call(2, 'create')
    await submit(0, 'third')
    await call(0, 'merge')
    await fabric.advance(30_000)
    expect(holders()).toEqual([2])
    expect(await waiting(0)).toEqual(['third', 'old'])
  })

  it('goes aside again if the owner is lost during the import', async () => {
    const { call, fabric, holders, waiting } = await returned()
    fabric.crash(1)
    await fabric.advance(30_000)
    await call(0, 'merge')
    await fabric.advance(150_000)
    expect(holders()).toEqual([])
    await fabric.start(1)
    await fabric.advance(30_000)
    expect(await waiting(0)).toEqual(['new'])
    await call(0, 'merge')
    await fabric.advance(5_000)
    expect(await waiting(0)).toEqual(['new', 'old'])
  })

  it('serves again by force if the owner is lost, and then stays the owner', async () => {
    const { call, fabric, force, holders, waiting } = await returned()
    expect(await force(0)).toMatchObject({ error_code: 'queue_exists', node_id: fabric.url(1) })
    fabric.crash(1)
    await fabric.advance(30_000)
    expect(await force(0)).toMatchObject({ error_message: null, node_id: fabric.url(0) })
    await fabric.start(1)
    await fabric.advance(30_000)
    expect([holders(), await waiting(1)]).toEqual([[0], ['old']])
    expect(await call(2, 'receive')).toHaveLength(1)
  })

  it('leaves a declaration to another node once the owner is deleted', async () => {
    const { call, fabric, waiting } = await returned()
    await call(1, 'delete')
    expect(await call(0, 'declare')).toMatchObject({ status: 'created' })
    await call(0, 'merge')
    await fabric.advance(5_000)
    expect(await waiting(2)).toEqual(['old'])
  })

  it('is discarded although another node fails to answer', async () => {
    const { call, fabric } = await returned()
    fabric.crash(1)
    expect(await call(0, 'discard')).toMatchObject({
      discarded: [fabric.url(0)],
      not_discarded: [{ node_id: fabric.url(1) }],
    })
  })

  it('has jobs that stay unknown', async () => {
    expect(await (await returned()).states(2, 'old')).toEqual(['unknown'])
  })
})

describe('a forced queue', () => {
  it.for([true, false])('wins over two older ones (it knew the oldest: %s)', async (knew) => {
    const { call, fabric, force, holders, submit } = await setUp()
    if (knew) fabric.partition([0, 2], [1])
    else fabric.partition([0], [1], [2])
    await fabric.advance(30_000)
    for (const index of [0, 1]) {
      await call(index, 'create')
      await submit(index, `at ${index}`)
      await fabric.advance(1_000)
    }
    fabric.partition([0], [1], [2])
    await fabric.advance(30_000)
    await force(2)
    await submit(2, 'forced')
    await fabric.advance(70_000)
    fabric.heal()
    await fabric.advance(60_000)
    expect(holders()).toEqual([2])
  })
})

describe('queues that two nodes declare before they are linked', () => {
  async function linkedAfter(
    apartMs: number,
    { isUsed = true, isStored = true, hasDependent = false } = {},
  ) {
    const world = await setUp({ isStored })
    const { fabric, submit } = world
    fabric.partition([0], [1], [2])
    await fabric.advance(30_000)
    for (const index of [0, 1]) {
      await fabric.settle(fabric.node(index).declareQueue(NAME))
      if (isUsed || index === 0) await submit(index, `at ${index}`)
      await fabric.advance(100)
    }
    if (hasDependent) {
      const node = fabric.node(1)
      await fabric.settle(node.declareQueue('next'))
      const after = [node.job(NAME, 'at-1')]
      await fabric.settle(node.submit('next', null, { messageId: 'dependent', after }))
    }
    await fabric.advance(apartMs)
    fabric.heal()
    await fabric.advance(60_000)
    expect(world.holders()).toEqual([0])
    return world
  }

  it('become one queue if they meet within a minute', async () => {
    expect(await (await linkedAfter(0)).waiting(1)).toEqual(['at 0', 'at 1'])
  })

  it('become one queue if the newer one is empty', async () => {
    const { call } = await linkedAfter(70_000, { isUsed: false })
    expect(await call(1, 'discard')).toMatchObject({ discarded: [] })
  })

  it('otherwise leave the newer one aside until it is merged', async () => {
    const { call, fabric, waiting } = await linkedAfter(70_000)
    expect(await waiting(1)).toEqual(['at 0'])
    await call(0, 'merge')
    await fabric.advance(5_000)
    expect(await waiting(1)).toEqual(['at 0', 'at 1'])
  })

  it.for([
    ['merge', 'waiting', 'blocked'],
    ['discard', 'unknown', 'failed'],
  ] as const)('keep the jobs of the newer one waiting until a %s', async ([verb, own, next]) => {
    const { call, fabric, restart, states } = await linkedAfter(70_000, { hasDependent: true })
    const dependent = () => fabric.settle(fabric.call(2, 'queue_job_status', 'next', ['dependent']))
    expect(await states(2, 'at-1', 'never')).toEqual(['waiting', 'unknown'])
    fabric.crash(1)
    await restart(0)
    expect(await states(0, 'at-1')).toEqual(['waiting'])
    await fabric.start(1)
    await fabric.advance(30_000)
    expect(await dependent()).toMatchObject([{ state: 'blocked' }])
    await call(2, verb)
    await fabric.advance(60_000)
    expect(await states(2, 'at-1', 'never')).toEqual([own, 'unknown'])
    expect(await dependent()).toMatchObject([{ state: next }])
  })

  it('refuse to change a job of the newer one until the merge, and start no second', async () => {
    const { call, fabric, waiting } = await linkedAfter(70_000)
    const ask = (verb: string, more: object, id = 'at-1') => {
      const kwargs = { queue_name: NAME, job_id: id, ...more }
      return fabric.settle(fabric.node(2).callWith({ kwargs }, `queue_job_${verb}`))
    }
    const signal = { name: 'go', value: 1 }
    const start = { ...signal, payload: 'second' }
    const request = { ...signal, request_id: 'r' }
    const changes = { signal, start_or_signal: start, request, cancel: {}, retry: {} }
    for (const [verb, more] of Object.entries(changes))
      await expect.soft(ask(verb, more), verb).rejects.toThrow('mpreg queue merge bills')
    expect(await waiting(2)).toEqual(['at 0'])
    expect(await ask('signal', signal, 'at-0')).toEqual({ state: 'waiting' })
    expect(await ask('start_or_signal', start, 'other')).toMatchObject({ is_new: true })
    await call(0, 'merge')
    await fabric.advance(5_000)
    expect(await ask('start_or_signal', start)).toMatchObject({ is_new: false })
  })

  it('give up the jobs of the newer one ten minutes after its node is lost', async () => {
    const { fabric, states } = await linkedAfter(70_000)
    for (const index of [1, 2]) fabric.crash(index)
    await fabric.advance(570_000)
    expect(await states(0, 'at-1')).toEqual(['waiting'])
    await fabric.advance(60_000)
    expect(await states(0, 'at-1')).toEqual(['unknown'])
  })

  it('in memory leave the newer one aside if a separate queue is asked for', async () => {
    const { call, holders } = await linkedAfter(70_000, { isStored: false })
    const answer = await call(1, 'create', null, null, true)
    expect(answer).toMatchObject({ error_message: expect.stringContaining('set aside') })
    expect(holders()).toEqual([0])
  })

  it('in memory still have an owner when the node of the older one has gone', async () => {
    const { fabric, submit, waiting } = await linkedAfter(70_000, { isStored: false })
    fabric.crash(0)
    await fabric.advance(60_000)
    await submit(2, 'later')
    expect(await waiting(2)).toEqual(['at 1', 'later'])
  })
})

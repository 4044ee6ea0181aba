/** A call that is running when its node stops gets the time to finish, as a queue handler does. */
import { expect, it, onTestFinished } from 'vitest'
import type { SettingsInput } from '../../../src/index.ts'
import { createNode, lifecycleOf } from '../../../src/node/app/index.ts'
import { createTestFabric } from '../../../src/testing.ts'

async function setUp(nodes: number, given: SettingsInput | ((at: number) => SettingsInput) = {}) {
  const settingsAt = typeof given === 'function' ? given : () => given
  const fabric = await createTestFabric({
    nodes,
    seed: 1,
    settings: (index) => ({ rpcRequestTimeoutSeconds: 600, ...settingsAt(index) }),
  })
  const node = fabric.node(0)
  const began: number[] = []
  /** Resolves after this much virtual time, which only `run` advances. */
  const sleepers = new Map<() => void, number>()
  let nowMs = 0
  const sleep = (ms: number) => new Promise<void>((wake) => sleepers.set(wake, nowMs + ms))
  fabric.register(0, 'credit', () => 'credited')
  fabric.register(0, 'transfer', async (ms: number) => {
    began.push(ms)
    await sleep(ms)
    return node.call('credit')
  })
  async function run(ms: number): Promise<void> {
    for (const lastMs = nowMs + ms; nowMs < lastMs; nowMs += 100) {
      for (const [wake, dueMs] of sleepers) if (dueMs <= nowMs && sleepers.delete(wake)) wake()
      await fabric.advance(100)
    }
  }
  /** Resolves with the number of seconds that the stop has taken. */
  async function stop(): Promise<number> {
    const beganMs = nowMs
    void node.stop()
    while (node.state !== 'stopped') await run(100)
    return (nowMs - beganMs) / 1000
  }
  await run(1_000)
  return { fabric, node, began, sleep, run, stop, [Symbol.dispose]: () => fabric.close() }
}

const outcomeOf = (call: Promise<unknown>) => call.catch((error: Error) => error.message)

it.for([1, 2].flatMap((nodes) => [0, 2, 30].map((drainSeconds) => ({ nodes, drainSeconds }))))(
  'the calls of clients, nodes and the application finish with %o',
  async ({ drainSeconds, nodes }) => {
    using world = await setUp(nodes, { drainSeconds })
    const { fabric, node } = world
    const callers: { call(fun: string, ms: number): Promise<unknown> }[] = [
      node,
      fabric.node(nodes - 1),
      await fabric.client(0),
    ]
    const calls = callers.map((caller) => outcomeOf(caller.call('transfer', 8_000)))
    await world.run(500)

    expect(await world.stop()).toBeLessThan(10)
    expect(await fabric.settle(Promise.all(calls))).toEqual(['credited', 'credited', 'credited'])
  },
)

it('an idle node stops at once', async () => {
  using world = await setUp(1, { drainSeconds: 30 })
  expect(await world.stop()).toBeLessThan(0.5)
})

it.for([
  [0, 30],
  [45, 45],
] as const)('with drainSeconds %i, a call fails after %i s', async ([drainSeconds, seconds]) => {
  using world = await setUp(1, { drainSeconds })
  const call = outcomeOf(world.node.call('transfer', 500_000))

  expect(Math.round(await world.stop())).toBe(seconds)
  expect(await call).toMatch(/stop/)
})

it('a node that waits for a call starts no call of a client', async () => {
  using world = await setUp(1)
  const client = await world.fabric.client(0)
  void outcomeOf(world.node.call('transfer', 5_000))
  void world.node.stop()
  await world.run(1_000)

  await expect(world.fabric.settle(client.call('transfer', 1))).rejects.toMatchObject({
    isStopping: true,
  })
  expect(world.began).toEqual([5_000])
})

it('an application that keeps calling loses no call, and does not hold up the stop', async () => {
  using world = await setUp(1)
  let finished = 0
  world.fabric.register(0, 'step', () => world.sleep(2_000).then(() => finished++))
  let calls = 0
  const refusal = (async () => {
    for (; ; calls++) await world.node.call('step')
  })().catch((error: unknown) => error)
  await world.run(500)

  expect(await world.stop()).toBeLessThan(5)
  expect([await refusal, finished]).toEqual([
    expect.objectContaining({ code: 'overloaded' }),
    calls,
  ])
})

it('a call comes back through another node during the drain', async () => {
  using world = await setUp(2, { drainSeconds: 30 })
  const { fabric, node } = world
  const other = fabric.node(1)
  fabric.register(1, 'audit', () => other.call('credit'))
  fabric.register(0, 'order', () => world.sleep(5_000).then(() => node.call('audit')))
  await world.run(1_000)
  const calls = [node, other].map((caller) => outcomeOf(caller.call('order')))
  await world.run(500)

  expect(await world.stop()).toBeLessThan(7)
  expect(await fabric.settle(Promise.all(calls))).toEqual(['credited', 'credited'])
})

it('a call comes back through another node while new calls are refused', async () => {
  // Simulated nodes have no monitoring, and so pass on no trace.
  async function start(peers: string[]) {
    const node = await createNode({ port: 0, monitoringPort: 0, logLevel: 'CRITICAL', peers })
    onTestFinished(() => node.stop())
    await node.start()
    return node
  }
  const node = await start([])
  const other = await start([node.url])
  const mayGoOn = Promise.withResolvers<void>()
  onTestFinished(() => mayGoOn.resolve())
  let began = 0
  node.register('order', async () => {
    began++
    await mayGoOn.promise
    return node.call('audit')
  })
  node.register('credit', () => 'credited')
  other.register('audit', () => other.call('credit'))
  await expect.poll(() => outcomeOf(node.call('audit'))).toBe('credited')
  const calls = [node, other].map((caller) => outcomeOf(caller.call('order')))
  await expect.poll(() => began).toBe(2)

  void node.stop()
  await expect.poll(() => outcomeOf(other.call('credit'))).toContain('the node is stopping')
  mayGoOn.resolve()

  expect(await Promise.all(calls)).toEqual(['credited', 'credited'])
})

it('a node that waits for a call starts no unrelated call of another node', async () => {
  using world = await setUp(2)
  void outcomeOf(world.node.call('transfer', 5_000))
  void world.node.stop()
  await world.run(1_000)

  await expect(world.fabric.settle(world.fabric.node(1).call('transfer', 1))).rejects.toThrow()
  expect(world.began).toEqual([5_000])
})

it.for(['before', 'during'])(
  'a node that gets a function %s the stop takes all its calls',
  async (when) => {
    using world = await setUp(3)
    const { fabric } = world
    if (when === 'before') fabric.register(1, 'credit', () => 'elsewhere')
    await world.run(1_000)
    void outcomeOf(world.node.call('transfer', 9_000))
    void world.node.stop()
    await world.run(1_000)
    if (when === 'during') fabric.register(1, 'credit', () => 'elsewhere')
    await world.run(1_000)

    const calls = Array.from({ length: 8 }, () => outcomeOf(fabric.node(2).call('credit')))
    expect(await fabric.settle(Promise.all(calls))).toEqual(Array(8).fill('elsewhere'))
  },
)

it.for([
  { nodes: 1, drainSeconds: 0, isHosted: false },
  { nodes: 1, drainSeconds: 0, isHosted: true },
  { nodes: 2, drainSeconds: 0, isHosted: false },
  { nodes: 2, drainSeconds: 30, isHosted: true },
])('a call gets the result of a job that only its node consumes, with %o', async (given) => {
  using world = await setUp(given.nodes, { drainSeconds: given.drainSeconds })
  const { fabric, node } = world
  await fabric.settle(node.declareQueue('reports'))
  node.consume('reports', () => 'report')
  fabric.register(0, 'report', async () => {
    await world.sleep(2_000)
    return (await node.submit('reports', null)).result()
  })
  const call = outcomeOf(node.call('report'))
  await world.run(500)
  if (given.isHosted) void lifecycleOf(node).stopConsumersAfterCalls()

  expect(await world.stop()).toBeLessThan(5)
  expect(await call).toBe('report')
})

it.for(['in another cluster', 'with other resources'])(
  'a call gets the result of its job although its function also exists %s',
  async (where) => {
    const isFederated = where === 'in another cluster'
    using world = await setUp(3, (index) => ({
      clusterId: isFederated && index === 1 ? 'west' : 'east',
      federationConfig: { federationMode: 'permissive_bridging' },
    }))
    const { fabric, node } = world
    await fabric.settle(node.declareQueue('reports'))
    node.consume('reports', () => 'report')
    const report = () =>
      world.sleep(3_000).then(async () => (await node.submit('reports', null)).result())
    node.register('report', report, { resources: ['eu'] })
    fabric.node(1).register('report', () => 'elsewhere', { resources: [isFederated ? 'eu' : 'us'] })
    await world.run(3_000)
    const call = outcomeOf(node.call('report'))
    await world.run(500)
    void node.stop()
    await world.run(500)
    const later = Array.from({ length: 8 }, () => outcomeOf(fabric.node(2).call('report')))

    expect(await world.stop()).toBeLessThan(5)
    expect(await call).toBe('report')
    expect(await fabric.settle(Promise.all(later))).toEqual(Array(8).fill('elsewhere'))
  },
)

it('the call of a handler does not let the consumer begin further messages', async () => {
  using world = await setUp(1)
  const { fabric, node } = world
  await fabric.settle(node.declareQueue('transfers'))
  for (const ms of [3_000, 9_000, 9_001, 9_002]) await fabric.settle(node.send('transfers', ms))
  node.consume<number>('transfers', ({ payload }) => node.call('transfer', payload), {
    concurrency: 2,
  })
  await world.run(500)

  expect(await world.stop()).toBeLessThan(10)
  expect(world.began).toEqual([3_000, 9_000])
})

it('an only node with consumers starts no call of a client', async () => {
  using world = await setUp(1)
  const { fabric, node } = world
  await fabric.settle(node.declareQueue('reports'))
  node.consume('reports', () => 'report')
  const client = await fabric.client(0)
  void outcomeOf(node.call('transfer', 5_000))
  void node.stop()
  await world.run(1_000)
  void outcomeOf(client.call('transfer', 1))

  expect(await world.stop()).toBeLessThan(5)
  expect(world.began).toEqual([5_000])
})

it('the time of the drain counts towards the 30 s of a call', async () => {
  using world = await setUp(2, { drainSeconds: 20 })
  void outcomeOf(world.node.call('transfer', 500_000))

  expect(await world.stop()).toSatisfy((seconds) => seconds >= 30 && seconds < 32)
})

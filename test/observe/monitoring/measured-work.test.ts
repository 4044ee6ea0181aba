import { describe, expect, it } from 'vitest'
import { simUrl } from '../../../src/tools/sim/index.ts'
import { measuredFabric } from '../../support/measured-fabric.ts'

const examples = (row: { errors?: Record<string, { example: string }> } | undefined) =>
  Object.values(row?.errors ?? {}).map(({ example }) => example)

describe('calls', () => {
  it('are recorded where they run, by version, release, entry node and program', async () => {
    using world = await measuredFabric(2, () => ({ release: 'r7' }))
    const { fabric } = world
    async function quote(item: number) {
      await world.sleep(1, 40)
      if (item === 3) throw new TypeError(`no price for ${item}`)
    }
    fabric.register(1, 'quote', quote, { version: '1.1.0' })
    await fabric.advance(2_000)
    const shop = await world.program('shop', 0)
    // Calls of one turn cross the link in a bundle, and the last one alone.
    await fabric.settle(Promise.allSettled([1, 2, 3].map((item) => shop.call('quote', item))))
    await fabric.settle(shop.call('quote', 4))
    const rows = await world.rowsOf('quote', 'node', 'version', 'release', 'entry', 'program')
    expect(rows).toMatchObject([
      {
        node: 'n1',
        version: '1.1.0',
        release: 'r7',
        entry: 'n0',
        program: 'shop',
        count: 4,
        failures: 1,
      },
    ])
    expect(rows[0]?.total?.sum_ms).toBeCloseTo(160, -1)
    expect(examples(rows[0])).toEqual(['TypeError: no price for 3'])
  })

  it('that never ran or timed out are losses at the entry node', async () => {
    using world = await measuredFabric(2, (index) => ({
      rpcRequestTimeoutSeconds: index === 0 ? 1 : 30,
    }))
    const { fabric } = world
    fabric.register(1, 'report', () => world.sleep(1, 5_000))
    fabric.register(1, 'secret', () => 1, { authorize: () => false })
    await fabric.advance(2_000)
    const shop = await world.program('shop', 0)
    await fabric.settle(
      Promise.allSettled(['report', 'typo', 'secret'].map((fun) => shop.call(fun))),
    )
    expect(await world.rowsOf('report', 'node')).toMatchObject([
      { node: 'n1', count: 1, failures: 1 },
      { node: 'n0', operation: 'request', count: 0, losses: { abandoned: 1 } },
    ])
    expect(await world.rowsOf('typo', 'node')).toMatchObject([
      { node: 'n0', losses: { refused: 1 } },
    ])
    expect(await world.rowsOf('secret', 'node')).toMatchObject([
      { node: 'n1', count: 0, losses: { refused: 1 } },
    ])
    expect(world.changes.map(({ summary }) => summary)).toContain(
      'n0 has rpc_request_timeout_seconds = 1, while n1 has 30',
    )
  })

  it('of one request are measured one by one, and a stream by its first part', async () => {
    using world = await measuredFabric(2)
    const { fabric } = world
    fabric.register(0, 'fast', () => world.sleep(0, 10))
    fabric.register(0, 'slow', () => world.sleep(0, 300))
    fabric.register(1, 'ticks', async function* () {
      for (let tick = 0; tick < 100; tick++) yield await world.sleep(1, 50).then(() => tick)
    })
    await fabric.advance(2_000)
    const shop = await world.program('shop', 0)
    await fabric.settle(shop.request(['fast', 'slow'].map((fun) => ({ name: fun, fun }))))
    const read = async () => {
      for await (const _tick of shop.stream('ticks'));
    }
    await fabric.settle(read())
    expect((await world.rowsOf('fast'))[0]?.total?.sum_ms).toBeCloseTo(10, 0)
    expect((await world.rowsOf('slow'))[0]?.total?.sum_ms).toBeCloseTo(300, 0)
    expect((await world.rowsOf('ticks'))[0]?.total?.sum_ms).toBeCloseTo(50, 0)
  })
})

it('records publications by folded topic, and those that no subscriber hears', async () => {
  using world = await measuredFabric(2)
  const { fabric } = world
  const indexer = await world.program('indexer', 1)
  await fabric.settle(indexer.subscribe('orders.*.paid', () => {}))
  const shop = await world.program('shop', 0)
  const topics = ['orders.17.paid', 'orders.18.paid', 'order.paid']
  await fabric.settle(Promise.all(topics.map((topic) => shop.publish(topic, 1))))
  expect(await world.rowsOf('orders.*.paid', 'node', 'program')).toMatchObject([
    { operation: 'deliver', node: 'n1', program: 'indexer', count: 2 },
    { operation: 'publish', node: 'n0', program: 'shop', count: 2 },
  ])
  expect(await world.rowsOf('order.paid', 'program')).toMatchObject([
    { program: 'shop', count: 0, losses: { no_subscriber: 1 } },
  ])
})

it('records the wait for a lock, its hold, and who kept another program from it', async () => {
  using world = await measuredFabric(3, () => ({
    persistenceConfig: { mode: 'memory' },
    coordinationMembers: [0, 1, 2].map(simUrl),
  }))
  const { fabric } = world
  await fabric.advance(10_000)
  const billing = await world.program('billing', 0)
  const exporter = await world.program('export', 1)
  const held = await fabric.settle(billing.coordination.lock('invoice:17'))
  const late = exporter.coordination.lock('invoice:17', { timeoutMs: 2_000 })
  await expect(fabric.settle(late)).rejects.toThrow('was not free')
  await fabric.settle(held.release())
  const rows = (await world.rowsOf('invoice:*', 'program')).filter(({ level }) => !level)
  expect(rows).toMatchObject([
    { operation: 'acquire', program: 'billing', count: 1 },
    { operation: 'acquire', program: 'export', losses: { refused: 1 } },
    { operation: 'hold', program: 'billing', count: 1 },
  ])
  expect(examples(rows[1])[0]).toMatch(/^the lock was held by billing at /)
  expect(rows[2]?.total?.sum_ms).toBeCloseTo(2_000, -3)
  expect(await world.rowsOf('logs.write')).not.toEqual([])

  await fabric.settle(billing.coordination.lock('report:1'))
  exporter.coordination.lock('report:1', { timeoutMs: 60_000 }).catch(() => {})
  await fabric.advance(2_000)
  expect((await world.rowsOf('report:*', 'reason')).at(-1)).toMatchObject({
    operation: 'open',
    reason: 'its holder billing',
    level: 1,
  })
})

it('records the reads and loads of the cache by namespace', async () => {
  using world = await measuredFabric(1, () => ({ enableDefaultCache: true }))
  const { fabric } = world
  const fetch = () =>
    fabric.node(0).cache?.fetch('products:17', () => world.sleep(0, 30).then(() => 1))
  await fabric.settle(Promise.resolve(fetch()))
  await fabric.settle(Promise.resolve(fetch()))
  await fabric.settle((await world.program('shop', 0)).cache.get('products:18'))
  expect(await world.rowsOf('products')).toMatchObject([
    { operation: 'load', count: 2, total: { sum_ms: expect.closeTo(30, 0) } },
    { operation: 'read', count: 3 },
  ])
  expect(world.resources).toContainEqual(
    expect.objectContaining({ resource: 'cache_bytes', evicts: true }),
  )
})

it('records why a cache entry was missing', async () => {
  using world = await measuredFabric(1, () => ({ enableDefaultCache: true }))
  const { fabric } = world
  const { cache } = await world.program('shop', 0)
  await fabric.settle(cache.put('ranks:brief', 1, { ttlSeconds: 1 }))
  await fabric.advance(2_000)
  await fabric.settle(cache.get('ranks:brief'))
  await fabric.settle(cache.put('ranks:old', 1))
  await fabric.settle(cache.invalidate('ranks'))
  await fabric.settle(cache.get('ranks:old'))
  await fabric.settle(cache.get('ranks:new'))
  const loads = (await world.rowsOf('ranks', 'reason')).filter((row) => row.operation === 'load')
  expect(loads.map(({ reason }) => reason).sort()).toEqual(['expired', 'invalidated', 'unknown'])
})

it('counts a reconnection only if the same process has just lost a connection', async () => {
  using world = await measuredFabric(1)
  const { fabric } = world
  await fabric.settle((await world.program('player', 0)).close())
  await fabric.advance(1_000)
  await fabric.settle((await world.program('player', 0)).close())
  await fabric.advance(120_000)
  await world.program('player', 0)
  const rows = await world.rowsOf('player')
  expect(rows.map(({ count, operation }) => [operation, count]).sort()).toEqual([
    [undefined, 3],
    ['reconnect', 1],
  ])
})

describe('changes', () => {
  it('name a new release, version and setting after a restart, and nothing else', async () => {
    let deployed = { release: 'r1', rpcRequestTimeoutSeconds: 30 }
    using world = await measuredFabric(1, () => ({
      persistenceConfig: { mode: 'memory' },
      ...deployed,
    }))
    const { changes, fabric } = world
    async function summariesOfRestart(whileDown = () => {}) {
      await fabric.stop(0)
      changes.length = 0
      whileDown()
      await fabric.start(0)
      world.observe(0)
      return changes.map(({ summary }) => summary)
    }
    fabric.register(0, 'quote', () => 1, { version: '1.1.0' })
    await fabric.advance(1_000)
    expect(changes.at(-1)).toMatchObject({
      kind: 'version',
      summary: 'quote 1.1.0 started on n0',
      subjects: [{ kind: 'call', name: 'quote' }],
      labels: { node: 'n0', version: '1.1.0' },
    })
    expect(await summariesOfRestart()).toEqual(['n0 started'])
    deployed = { release: 'r2', rpcRequestTimeoutSeconds: 5 }
    const upgrade = () => fabric.register(0, 'quote', () => 2, { version: '1.2.0' })
    expect(await summariesOfRestart(upgrade)).toEqual([
      'n0 started with release r2, in place of r1',
      'quote 1.2.0 started on n0',
      'rpc_request_timeout_seconds changed from 30 to 5 on n0',
    ])
  })

  it('include the start of a program and its releases', async () => {
    using world = await measuredFabric(1)
    for (const release of ['2.0', '2.0', '2.1']) await world.program('mailer', 0, { release })
    expect(world.changes.filter(({ labels }) => labels.program === 'mailer')).toMatchObject([
      { kind: 'release', summary: 'mailer 2.0 started on app-host' },
      { kind: 'release', labels: { release: '2.1' } },
    ])
    expect(await world.rowsOf('mailer')).toMatchObject([{ count: 3 }])
  })
})

/** What a node lists when work gets worse in a way for which no rule was written. */
import { describe, expect, it } from 'vitest'
import { type Client, connectWith } from '../../../src/client.ts'
import { createFabric, simUrl } from '../../../src/tools/sim/index.ts'

/** Three nodes named api-0 to api-2 that can run functions, and a front node with a caller. */
async function shop(settingsOf = (_index: number) => ({})) {
  const fabric = await createFabric<Client>(
    { connect: connectWith },
    {
      nodes: 4,
      seed: 1,
      monitored: true,
      network: { codecSample: 0 },
      settings: (index) => ({
        name: index === 3 ? 'web' : `api-${index}`,
        ...settingsOf(index),
      }),
    },
  )
  const client = await fabric.client(3)
  return {
    fabric,
    client,
    [Symbol.dispose]: () => fabric.close(),
    sleep: (index: number, ms: number) =>
      new Promise<void>((resolve) => fabric.env(index).timers.after(ms, resolve)),
    /** Does the work four times a second. */
    async run(seconds: number, work: () => Promise<unknown>) {
      for (let step = 0; step < 4 * seconds; step++) {
        work().catch(() => {})
        await fabric.advance(250)
      }
    },
    listed: () => fabric.problems(3).map(({ summary }) => summary),
  }
}

describe('the list of problems', () => {
  it('names a slow version after a rolling deploy that replaced every node', async () => {
    using world = await shop()
    const { client, fabric, listed, run, sleep } = world
    const quote = () => client.call('price.quote')
    for (const index of [0, 1, 2]) fabric.register(index, 'price.quote', () => sleep(index, 8))
    await run(80, quote)
    for (const index of [3, 0, 1, 2]) {
      await fabric.stop(index)
      await fabric.start(index)
      await run(4, quote)
    }
    expect(listed()).toEqual([])
    for (const index of [0, 1, 2]) {
      await fabric.stop(index)
      fabric.unregister(index, 'price.quote')
      fabric.register(index, 'price.quote', () => sleep(index, 450), { version: '1.1.0' })
      await fabric.start(index)
    }
    await run(70, quote)
    expect(listed()).toEqual([
      expect.stringMatching(
        /^Calls of 'price.quote' .*take 4\d0 ms, up from \d(\.\d)? ms.* This began after a change at \d\d:\d\d UTC: price.quote 1.1.0 started on api-0\.$/,
      ),
    ])
  })

  it('names the bottom of a chain of calls, lists its callers below it, and ends with it', async () => {
    using world = await shop()
    const { client, fabric, listed, run, sleep } = world
    let taxMs = 5
    fabric.register(0, 'checkout', () => fabric.node(0).call('order.total'))
    fabric.register(1, 'order.total', () => fabric.node(1).call('tax.rate'))
    fabric.register(2, 'tax.rate', () => sleep(2, taxMs))
    const checkout = () => client.call('checkout')
    await run(70, checkout)
    taxMs = 2_500
    await run(70, checkout)
    expect(listed()).toEqual([
      expect.stringMatching(
        /^Calls of 'tax.rate' on api-2 take 2\.\d s, .* The cause is unknown\.$/,
      ),
    ])
    const below = fabric.problems(3)[0]?.consequences.filter(({ code }) => code === 'work_slower')
    expect(below?.map(({ subjects }) => subjects[0]?.id).sort()).toEqual([
      'checkout',
      'order.total',
    ])
    taxMs = 5
    await run(45, checkout)
    expect(listed()).toEqual([])
  })

  it('keeps the baseline when a node crashes, whichever node owns it', async () => {
    using world = await shop()
    const { client, fabric, run } = world
    const names = ['a', 'b', 'c', 'd', 'e', 'f']
    let share = 0
    const random = fabric.random('failures')
    for (const name of names) {
      fabric.register(3, name, () => {
        if (random.next() < share) throw new Error('boom')
      })
    }
    const all = () => Promise.all(names.map((name) => client.call(name)))
    await run(80, all)
    fabric.crash(0)
    share = 0.12
    await run(70, all)
    const said = fabric.problems(3).flatMap((problem) => [problem, ...problem.consequences])
    expect(said.filter(({ summary }) => summary.includes('fail, up from 0 %'))).toHaveLength(6)
  })

  it('keeps the baseline when its owner restarts between two intervals', async () => {
    using world = await shop()
    const { client, fabric, run } = world
    const names = [...'abcdefghijkl']
    let calls = 0
    let isBroken = false
    for (const name of names) {
      fabric.register(3, name, () => {
        if (isBroken && Math.floor(calls++ / names.length) % 5 === 0) throw new Error('boom')
      })
    }
    const all = () => Promise.all(names.map((name) => client.call(name)))
    await run(82, all)
    await fabric.stop(0)
    await fabric.start(0)
    isBroken = true
    await run(70, all)
    const failing = fabric.problems(3).filter(({ summary }) => summary.includes('up from 0 %'))
    expect(failing.map(({ subject }) => subject).sort()).toEqual(names)
  })

  it('does not take the work of nodes that a restarted node cannot reach for stopped', async () => {
    using world = await shop(() => ({ persistenceConfig: { mode: 'memory' } }))
    const { client, fabric, run } = world
    const names = [...'abcdefghijkl']
    for (const name of names) fabric.register(3, name, () => {})
    const all = () => Promise.all(names.map((name) => client.call(name)))
    await run(82, all)
    await fabric.stop(0)
    fabric.partition([0], [1, 2, 3])
    await fabric.start(0)
    await run(90, all)
    const said = fabric.problems(0).flatMap((problem) => [problem, ...problem.consequences])
    expect(said.filter(({ code }) => code === 'work_stopped')).toEqual([])
  })

  it('reports work that has stopped just as its owner was replaced', async () => {
    using world = await shop()
    const { client, fabric, run } = world
    const names = [...'abcdefghijkl']
    for (const name of names) fabric.register(3, name, () => {})
    await run(82, () => Promise.all(names.map((name) => client.call(name))))
    await fabric.stop(0)
    await fabric.advance(12_000)
    await fabric.start(0)
    await fabric.advance(80_000)
    const said = fabric.problems(3).flatMap(({ consequences }) => consequences)
    expect(said.filter(({ code }) => code === 'work_stopped')).toHaveLength(names.length)
  })

  it('stays healthy if a function has always been slow', async () => {
    using world = await shop()
    const { client, fabric, run, sleep } = world
    fabric.register(0, 'report.build', () => sleep(0, 1_500))
    await run(70, () => client.call('report.build'))
    expect(fabric.problems(3)).toEqual([])
  })

  it('names a function whose answers have grown, also over a hop', async () => {
    using world = await shop()
    const { client, fabric, listed, run } = world
    let size = 1_000
    fabric.register(0, 'far.list', () => 'x'.repeat(size))
    fabric.register(3, 'near.list', () => 'x'.repeat(size))
    const both = () => Promise.all([client.call('far.list'), client.call('near.list')])
    await run(70, both)
    size = 30_000
    await run(60, both)
    expect(listed().sort()).toEqual([
      expect.stringMatching(/^Answers of 'far.list' on api-0 have grown to 3\d kB each/),
      expect.stringMatching(/^Answers of 'near.list' on web have grown to 3\d kB each/),
    ])
  })

  it('does not blame a function for a deadline that is shorter than its usual time', async () => {
    using world = await shop((index) => (index === 1 ? { rpcRequestTimeoutSeconds: 1 } : {}))
    const { client, fabric, run, sleep } = world
    fabric.register(0, 'report.build', () => sleep(0, 1_500))
    await run(70, () => client.call('report.build'))
    const hasty = await fabric.client(1)
    const codes = new Set<string>()
    for (let second = 0; second < 60; second++) {
      await run(1, () => Promise.all([client.call('report.build'), hasty.call('report.build')]))
      for (const { code } of fabric.problems(3)) codes.add(code)
    }
    expect(codes).not.toContain('function_timed_out')
    expect(fabric.problems(3)[0]?.summary).toMatch(
      /up from 0 % \(0 % for other .*after 1.0 seconds/,
    )
  })

  it('names the holder of a lock for which requests wait without a time limit', async () => {
    using world = await shop(() => ({
      persistenceConfig: { mode: 'memory' },
      coordinationMembers: [0, 1, 2, 3].map(simUrl),
    }))
    const { client, fabric, listed, run } = world
    const [holder, standby] = [await fabric.client(0), await fabric.client(1)]
    await fabric.advance(10_000)
    // A standby that waits for ever is no problem.
    await fabric.settle(holder.coordination.lock('leader'))
    standby.coordination.lock('leader').catch(() => {})
    const work = async () => (await client.coordination.lock('numbers')).release()
    await run(70, work)
    expect(listed()).toEqual([])
    await fabric.settle(holder.coordination.lock('numbers'))
    await run(60, work)
    expect(listed()).toEqual([expect.stringMatching(/^Lock 'numbers' is not released by c\d/)])
  })

  it('lists an overload that retries keep going without a gap, and names their source', async () => {
    using world = await shop()
    const { client, fabric, listed, run, sleep } = world
    let serviceMs = 140
    let waiting = 0
    let line = Promise.resolve()
    fabric.register(0, 'pay', async () => {
      if (waiting >= 20) throw new Error('the vendor is busy')
      waiting++
      line = line.then(() => sleep(0, serviceMs))
      await line
      waiting--
    })
    const once = () => client.callWith({ timeoutMs: 1_000 }, 'pay')
    const pay = () => once().catch(once).catch(once).catch(once)
    await run(90, pay)
    serviceMs = 1_200
    await run(5, pay)
    serviceMs = 140
    await run(15, pay)
    for (let second = 20; second < 90; second++) {
      await run(1, pay)
      expect(listed(), `after ${second} s`).toHaveLength(1)
    }
    expect(listed()).toEqual([expect.stringMatching(/'pay' from c\S+ have risen to/)])
  })

  it('names the version that fails, and lists the rule and the alert below it', async () => {
    using world = await shop()
    const { client, fabric, run } = world
    const quote = () => client.call('price.quote')
    fabric.register(0, 'price.quote', () => 1)
    await run(70, quote)
    fabric.unregister(0, 'price.quote')
    fabric.register(0, 'price.quote', () => Promise.reject(new Error('boom')), { version: '1.1.0' })
    await run(70, quote)
    const [first, ...others] = fabric.problems(3)
    expect(others).toEqual([])
    expect(first).toMatchObject({ code: 'work_failing', severity: 'critical' })
    expect(first?.summary).toContain('price.quote 1.1.0 started on api-0')
    expect(first?.consequences.map(({ code }) => code)).toEqual([
      'function_failing',
      'alert_active',
    ])
  })

  it('has one problem for a node on which everything is slow', async () => {
    using world = await shop()
    const { client, fabric, listed, run, sleep } = world
    const names = ['pay', 'stock', 'ship', 'mail']
    let ms = 5
    for (const name of names) fabric.register(1, name, () => sleep(1, ms))
    const all = () => Promise.all(names.map((name) => client.call(name)))
    await run(70, all)
    ms = 60
    await run(60, all)
    expect(listed()).toEqual([
      expect.stringContaining('slower at the same time on api-1: mail, pay, ship and 1 more.'),
    ])
  })

  it('suggests the topic that a publisher meant, and ignores other unheard topics', async () => {
    using world = await shop()
    const { client, fabric, listed, run } = world
    const reader = await fabric.client(0)
    await fabric.settle(reader.subscribe('orders.created', () => {}))
    let topic = 'orders.created'
    const publish = () =>
      Promise.all([client.publish(topic, 1), client.publish('orders.updated', 1)])
    await run(70, publish)
    expect(listed()).toEqual([])
    topic = 'order.created'
    await run(60, publish)
    expect(listed()).toEqual([
      expect.stringMatching(/'order.created'.*Did you mean 'orders.created'\?/),
    ])
  })
})

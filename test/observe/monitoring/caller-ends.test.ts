/** A call that work makes is measured by its caller too, whatever the cluster of its callee. */
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { groupRows } from '../../../src/core/telemetry/index.ts'
import { shapeOf } from '../../../src/core/telemetry/work/shapes.ts'
import { InvalidOptionError, type WorkRow } from '../../../src/core/wire/index.ts'
import { answerBehindFailures } from '../../../src/observe/diagnosis/accounts/answers.ts'
import { Sheet } from '../../../src/observe/diagnosis/accounts/sheet.ts'
import { measuredFabric } from '../../support/measured-fabric.ts'
import { sampled } from '../../support/sampled.ts'

type World = Awaited<ReturnType<typeof measuredFabric>>

type Asker = {
  callWith(options: { timeoutMs: number }, fun: string, order: object): Promise<unknown>
}

const CHECKOUT = { kind: 'call', name: 'checkout' } as const
const PRICE = { kind: 'call', name: 'price', isChild: true } as const

/** `price` runs on n1. It takes as long as it is told, and fails if it is told to. */
async function shop(clusters = 1): Promise<World> {
  const world = await measuredFabric(2, (index) => ({
    clusterId: `c${index % clusters}`,
    ...(clusters > 1 && { federationConfig: { federationMode: 'permissive_bridging' } }),
  }))
  world.fabric.register(1, 'price', async ({ fails = false, ms = 20, answer = 1 }) => {
    await world.sleep(1, ms)
    if (fails) throw new TypeError('no price')
    return answer
  })
  await world.fabric.advance(30_000)
  return world
}

/** Runs the code once as the function `checkout` of n0. */
async function checkout(world: World, code: () => Promise<unknown>): Promise<void> {
  world.fabric.unregister(0, 'checkout')
  world.fabric.register(0, 'checkout', code)
  await world.fabric.settle(Promise.allSettled([world.fabric.node(0).call('checkout')]))
}

async function endsOf(world: World, operation = 'asked') {
  const { callerEnds } = await world.allRows()
  const rows = callerEnds.filter(({ labels }) => labels.operation === operation)
  return groupRows(rows, ['caller', 'callee', 'node']).map(({ cell, labels, name }) => ({
    name,
    ...labels,
    ...cell,
  }))
}

const childOf = (rows: readonly WorkRow[]) => Sheet.of(CHECKOUT, rows, 10).sumsOf(PRICE)

describe("the caller's end of a call", () => {
  it.each([1, 2])('has the time on the way, with %i clusters', async (clusters) => {
    using world = await shop(clusters)
    const node = world.fabric.node(0)
    world.fabric.conditions(0, 1, { latency: 100 })
    world.fabric.conditions(1, 0, { latency: 50 })
    await checkout(world, async () => {
      await node.call('price', {})
      await node.call('price', { fails: true }).catch(() => {})
    })
    const [end, ...others] = await endsOf(world)
    expect(others).toEqual([])
    expect(end).toMatchObject({ name: 'price', caller: 'call:checkout', callee: 'n1', node: 'n0' })
    expect(end).toMatchObject({ count: 2, failures: 1, tolerated: 1 })
    expect(JSON.stringify(end?.errors)).toContain('no price')

    const { callerEnds, rows } = await world.allRows()
    const sheet = Sheet.of(CHECKOUT, [...rows, ...callerEnds], 10)
    const endAt = (operation: string) =>
      sheet.sumsOf({ kind: 'call', name: 'price', operation, part: 'n1' })
    const [asked, served] = [endAt('asked'), endAt('served')]
    expect([asked.count, served.count, sheet.sumsOf(PRICE).count]).toEqual([2, 2, 2])
    expect(served.ms).toBeCloseTo(40, -1)
    expect(asked.ms - served.ms).toBeCloseTo(300, -1)
    // Either end alone is enough for the child.
    expect([childOf(rows).count, childOf(callerEnds).count]).toEqual([2, 2])
    expect(await world.rowsOf('price')).toMatchObject([{ count: 2, failures: 1 }])
  })

  it('is recorded for a client, with the node to which it is connected', async () => {
    using world = await shop()
    const client = await world.fabric.client(1)
    await checkout(world, async () => {
      const aborted = new AbortController()
      const slow = client.callWith({ signal: aborted.signal }, 'price', { ms: 500 })
      await client.call('price', {})
      aborted.abort()
      await slow.catch(() => {})
      await client.callWith({ timeoutMs: 50 }, 'price', { ms: 500 })
    })
    expect(await endsOf(world)).toMatchObject([
      { callee: 'n1', node: 'n0', count: 3, losses: { abandoned: 2 }, repeats: 1 },
    ])
  })

  it('lasts until the first part of a stream, as the end of its callee does', async () => {
    using world = await shop()
    world.fabric.register(1, 'prices', async function* () {
      for (const ms of [30, 5_000]) {
        await world.sleep(1, ms)
        yield ms
      }
    })
    const client = await world.fabric.client(1)
    await checkout(world, async () => {
      expect(await Array.fromAsync(client.stream('prices'))).toEqual([30, 5_000])
    })
    const ends = await endsOf(world)
    expect(ends).toMatchObject([{ name: 'prices', caller: 'call:checkout', count: 1 }])
    expect(ends[0]?.total?.sum_ms).toBeGreaterThanOrEqual(30)
    expect(ends[0]?.total?.sum_ms).toBeLessThan(100)
  })

  it('is recorded for a request with one command', async () => {
    using world = await shop()
    const client = await world.fabric.client(1)
    await checkout(world, async () => {
      await client.call('price', {})
      await client.request([{ name: 'a', fun: 'price', args: [{}] }])
      await client.requestFull([{ name: 'b', fun: 'price', args: [{}] }])
      await client.request([{ name: 'c', fun: 'price', args: [{}] }], { id: 'order-1' })
    })
    const ends = await endsOf(world)
    expect(ends).toMatchObject([{ name: 'price', callee: 'n1', count: 4 }])
    expect(Object.keys(ends[0]?.shapes ?? {})).toEqual([shapeOf(1)])
  })

  it.each([
    ['fails', 1],
    ['is left by its reader', undefined],
  ])('counts a stream that %s after its first part', async (how, failures) => {
    using world = await shop()
    world.fabric.register(1, 'prices', async function* () {
      yield 1
      await world.sleep(1, 50)
      throw new TypeError('no price')
    })
    const client = await world.fabric.client(1)
    await checkout(world, async () => {
      for await (const _ of client.stream('prices')) if (how !== 'fails') break
      await world.sleep(0, 100)
    })
    const ends = await endsOf(world)
    expect(ends.map((end) => [end.count, end.failures, end.losses])).toEqual([
      [1, failures, undefined],
    ])
  })

  it.each([
    { by: 'node', calls: 1, clusters: 2 },
    { by: 'node', calls: 3, clusters: 1 },
    { by: 'client', calls: 1, clusters: 1 },
  ])('tells a blocked callee from a slow link, whatever its clock: %o', async (how) => {
    using world = await shop(how.clusters)
    const { fabric } = world
    const caller: { call(fun: string, given: object): Promise<unknown> } =
      how.by === 'node' ? fabric.node(0) : await fabric.client(1)
    const calls = () =>
      Promise.all(Array.from({ length: how.calls }, () => caller.call('price', {})))
    const waitedMs = async () =>
      ((await world.rowsOf('price'))[0]?.wait?.sum_ms ?? Number.NaN) / how.calls
    fabric.skew(1, 7)
    await checkout(world, calls)
    fabric.conditions(0, 1, { latency: 200 })
    await fabric.advance(1_000)
    await checkout(world, calls)
    expect(await waitedMs()).toBeCloseTo(0)

    // The call arrives in the middle of the stall.
    fabric.stall(1, how.by === 'node' ? 500 : 300)
    await checkout(world, calls)
    expect(await waitedMs()).toBeCloseTo(300, -1)
  })

  it('is open for as long as the callee is frozen', async () => {
    using world = await shop()
    world.fabric.register(0, 'checkout', () => world.fabric.node(0).call('price', {}))
    await world.fabric.advance(
      10_000 - ((world.fabric.env(0).clock.wall() * 1000) % 10_000) + 7_000,
    )
    world.fabric.stall(1, 4_000)
    await world.fabric.settle(world.fabric.node(0).call('checkout'))
    const [open] = await endsOf(world, 'unanswered')
    expect(open).toMatchObject({ name: 'price', caller: 'call:checkout', callee: 'n1', level: 1 })
    expect(open?.oldest_ms).toBeCloseTo(3_000, -2)
    await world.fabric.advance(20_000)
    expect(await endsOf(world, 'unanswered')).toMatchObject([{ level: 1 }])
  })

  it('takes neither a fan-out nor a call that nobody awaits for a lost one', async () => {
    using world = await shop()
    const node = world.fabric.node(0)
    await checkout(world, async () => {
      const pool = [20, 35].map(async (ms) => {
        for (let turn = 0; turn < 3; turn++) await node.call('price', { ms })
      })
      await Promise.all([...pool, node.call('price', { ms: 20 })])
      const paced: Promise<unknown>[] = []
      for (let answer = 0; answer < 3; answer++) {
        paced.push(node.call('price', { answer, ms: 100 }))
        await world.sleep(0, 10)
      }
      await Promise.all(paced)
      void node.call('price', {})
    })
    const [end] = await endsOf(world)
    expect(end).toMatchObject({ count: 11 })
    expect([end?.repeats, end?.losses]).toEqual([undefined, undefined])
  })

  it('counts what a loop of attempts has got, given up and repeated', async () => {
    const outcomes = fc.array(fc.constantFrom('fails', 'timeoutMs', 'race'), { maxLength: 4 })
    const units = fc.array(fc.tuple(outcomes, fc.boolean()), { minLength: 1, maxLength: 4 })
    const property = fc.asyncProperty(units, async (drawn) => {
      using world = await shop()
      const node = world.fabric.node(0)
      const attempt = {
        fails: () => node.call('price', { fails: true }),
        timeoutMs: () => node.callWith({ timeoutMs: 45 }, 'price', { ms: 900 }),
        race: () => Promise.race([node.call('price', { ms: 900 }), world.sleep(0, 45)]),
      }
      const model = { count: 0, failures: 0, abandoned: 0, repeats: 0, tolerated: 0 }
      for (const [all, succeeds] of drawn) {
        // A loop repeats one request, and an open request is known only by its arguments.
        const tried = all.toSorted((a, b) => Number(a !== 'fails') - Number(b !== 'fails'))
        await checkout(world, async () => {
          for (const outcome of tried) await attempt[outcome]().catch(() => {})
          if (!succeeds) throw new Error('gave up')
        })
        const failures = tried.filter((one) => one === 'fails').length
        model.count += tried.length
        model.failures += failures
        model.abandoned += tried.length - failures
        model.repeats += Math.max(0, tried.length - 1)
        model.tolerated += succeeds ? tried.length : 0
      }
      const [end] = await endsOf(world)
      const { count = 0, failures = 0, losses, repeats = 0, tolerated = 0, total } = end ?? {}
      const abandoned = losses?.abandoned ?? 0
      expect({ count, failures, abandoned, repeats, tolerated }).toEqual(model)
      expect(total?.sum_ms ?? 0).toBeLessThanOrEqual(50 * count)
    })
    await fc.assert(property, { numRuns: sampled(12) })
  })

  it('has the shapes of the answers, and whether the caller has survived them', async () => {
    using world = await shop()
    const node = world.fabric.node(0)
    for (const answer of [{ sku: 'fig', cents: 3 }, { sku: 'fig' }, { 'ada@example.org': 1 }])
      await checkout(world, async () =>
        (await node.call<{ cents: number }>('price', { answer })).cents.toFixed(2),
      )
    const [end] = await endsOf(world)
    // Nodes of 0.8.0 take every kind in `answers` that they do not know for a negative one.
    expect(end).not.toHaveProperty('answers')
    expect(Object.entries(end?.shapes ?? {})).toEqual([
      [
        expect.stringMatching(/^shape \{2 fields: number, string, #..\}$/),
        { count: 1, tolerated: 1 },
      ],
      [expect.stringMatching(/^shape \{1 field: string, #..\}$/), { count: 1 }],
      ['shape map', { count: 1 }],
    ])
  })

  it.each([
    { fault: 'a changed answer', answer: { sku: 'fig', cents: [3] }, hasBug: false },
    { fault: 'a bug', answer: { sku: 'fig', cents: 3 }, hasBug: true },
    { fault: 'a bug beside a new field', answer: { sku: 'fig', cents: 3, vat: 0 }, hasBug: true },
  ])('tells whether a caller fails on its answers: $fault', async ({ answer, hasBug }) => {
    using world = await shop()
    const node = world.fabric.node(0)
    async function sheetOf(usual: object, rare: object, fails: boolean) {
      world.fabric.unregister(0, 'checkout')
      world.fabric.register(0, 'checkout', async (turn: number) => {
        const isRare = turn % 5 === 0
        const got = await node.call<{ cents: number }>('price', { answer: isRare ? rare : usual })
        if (fails && isRare) throw new RangeError('no cart')
        return got.cents.toFixed(2)
      })
      const calls = Array.from({ length: 100 }, (_, turn) => node.call('checkout', turn))
      await world.fabric.settle(Promise.allSettled(calls))
      const { callerEnds, rows } = await world.allRows()
      return Sheet.of(CHECKOUT, [...rows.splice(0), ...callerEnds.splice(0)], 10)
    }
    const usual = { sku: 'fig', cents: 3 }
    const before = await sheetOf(usual, usual, false)
    const now = await sheetOf(hasBug ? answer : usual, answer, hasBug)
    expect(now.own(undefined).failures).toBe(20)
    const found = answerBehindFailures({ before, now }, undefined)
    expect(found && [found.line.name, found.kind, found.replaced, found.share]).toEqual(
      hasBug ? undefined : ['price', shapeOf(answer), shapeOf(usual), 1],
    )
  })

  it('is not shown a second time by the views of the work', async () => {
    using world = await shop()
    await checkout(world, () => world.fabric.node(0).call('price', {}))
    await world.fabric.advance(20_000)
    const views = world.fabric.node(0).debugManagement()?.work
    const until = world.fabric.env(0).clock.wall()
    const range = { since: until - 60, until }
    const shown = await world.fabric.settle(
      Promise.all([views?.summaries({ name: 'price', all: true }, range), views?.graph(range)]),
    )
    expect(shown[0]?.work).toMatchObject([{ operation: '', count: 1 }])
    expect(shown[1]?.edges.filter(({ to }) => to === 'call:price')).toMatchObject([{ count: 1 }])
  })
})

describe('the option timeoutMs of node.callWith', () => {
  it('rejects after that many milliseconds, and the function goes on', async () => {
    using world = await shop()
    const { clock } = world.fabric.env(0)
    const startedMs = clock.monotonic()
    const late = world.fabric.node(0).callWith({ timeoutMs: 45 }, 'price', { ms: 300 })
    const ended = late.catch((error) => [error.code, Math.round(clock.monotonic() - startedMs)])
    expect(await world.fabric.settle(ended)).toEqual(['request_timeout', 45])
    const [ran, lost] = await world.rowsOf('price')
    expect(ran?.total?.sum_ms).toBeCloseTo(300, -1)
    expect(lost).toMatchObject({ operation: 'request', losses: { abandoned: 1 } })
  })

  it("has no effect on an answer in time, and does not lift the node's limit", async () => {
    using world = await shop()
    const call = (timeoutMs: number, ms: number) =>
      world.fabric.settle(world.fabric.node(0).callWith({ timeoutMs }, 'price', { ms }))
    expect(await call(100, 20)).toBe(1)
    expect(await call(Number.POSITIVE_INFINITY, 20)).toBe(1)
    expect(await world.rowsOf('price')).toMatchObject([{ count: 2 }])
    await expect(call(60_000, 40_000)).rejects.toMatchObject({ name: 'RpcError' })
  })

  it.each(['node', 'client'])('leaves a chain of callers one problem: %s', async (from) => {
    using world = await shop()
    const { fabric } = world
    const asker: Asker = from === 'node' ? fabric.node(0) : await world.program('shop', 0)
    const chain = ['page', 'cart', 'checkout', 'price']
    for (const [at, name] of chain.slice(0, -1).entries())
      fabric.register(0, name, (order: object) =>
        asker.callWith({ timeoutMs: 100 }, chain[at + 1] as string, order),
      )
    const listed = new Set<number>()
    for (let turn = 0; turn < 1_200; turn++) {
      void fabric
        .node(0)
        .call('page', { ms: turn < 900 ? 20 : 500 })
        .catch(() => {})
      await fabric.advance(100)
      if (turn >= 900 && turn % 10 === 0) listed.add(fabric.problems(0).length)
    }
    const failures = fabric.node(0).diagnosis().failures ?? []
    expect(failures.map(({ because, name }) => `${name} > ${because}`).sort()).toEqual([
      'cart > checkout',
      'checkout > price',
      'page > cart',
    ])
    expect([...listed]).toEqual([0, 1])
  })

  it.each([-1, Number.NaN, '50', null])('refuses %o', async (timeoutMs) => {
    using world = await measuredFabric(1)
    const call = world.fabric.node(0).callWith({ timeoutMs } as never, 'price')
    await expect(call).rejects.toBeInstanceOf(InvalidOptionError)
  })
})

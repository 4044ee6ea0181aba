/** A result that does not fit its contract fails its call or its job, and nothing of it leaves. */
import { inspect } from 'node:util'
import * as v from 'valibot'
import { describe, expect, it } from 'vitest'
import { z } from 'zod'
import { defineContract, type StandardSchema } from '../../../src/index.ts'
import { createTestFabric } from '../../../src/testing.ts'

const ROW = { name: 'Ada', hash: 'hunter2' }
const WRONG: readonly unknown[] = [
  [ROW],
  { name: ROW },
  { name: 7, hash: ROW.hash },
  ROW.hash,
  null,
]
const user = z.object({ name: z.string() })
const SCHEMAS: Record<string, StandardSchema> = {
  zod: user,
  'valibot, whose issues quote the value': v.object({ name: v.string() }),
  'an asynchronous schema': user.refine(async () => true),
}

describe.each(Object.entries(SCHEMAS))('with %s', (_, schema) => {
  it('no caller and no follower gets a result that does not fit', async () => {
    const params = [z.number()] as const
    const contract = defineContract({
      functions: {
        one: { params, returns: schema },
        parts: { params, yields: schema },
        rows: { params: [], returns: schema },
        bare: { params, returns: schema },
        pair: { params, returns: z.array(user).min(2) },
      },
      queues: { jobs: { payload: z.number(), result: schema } },
      workflows: { flow: { input: z.number(), result: schema } },
    })
    const settings = { enableDefaultQueue: true }
    using fabric = await createTestFabric({ nodes: 2, seed: 1, settings, contract })
    const node = fabric.node(1).untyped
    let attempts = 0
    const resultAt = (at: unknown) => {
      attempts++
      return at === -1 ? ROW : WRONG[Number(at)]
    }
    node.register('one', resultAt)
    node.register('parts', function* (at: number) {
      yield resultAt(at)
    })
    node.register('bare', function* (at: number) {
      yield WRONG[at]
    })
    node.register('pair', function* (at: number) {
      yield* [ROW, WRONG[at] ?? ROW]
    })
    node.register('rows', function* () {
      yield [ROW]
    })
    await fabric.settle(node.declareQueue('jobs'))
    node.consume('jobs', ({ payload }) => resultAt(payload), { onError() {} })
    const flow = node.workflow(
      'flow',
      async (run, at) => {
        await run.sleep('pause', 60_000)
        return resultAt(at)
      },
      { onError() {} },
    )
    await fabric.settle(flow.ready)
    await fabric.until(() => fabric.converged(), 10_000)
    const client = (await fabric.client(0)).untyped
    const ways: ((at: number) => Promise<unknown>)[] = [
      (at) => node.call('one', at),
      (at) => client.call('one', at),
      async (at) => ((await client.call('parts', at)) as unknown[])[0],
      async (at) => (await Array.fromAsync(client.stream('parts', at)))[0],
      async (at) => (await client.submit('jobs', at)).result(),
      async (at) => (await client.workflows.start('flow', at)).result(),
    ]
    const seen = async (work: Promise<unknown>) =>
      inspect(
        await fabric.settle(
          work.catch((error) => error),
          120_000,
        ),
        { depth: 10 },
      )
    for (const way of ways) {
      expect(await seen(way(-1))).toBe("{ name: 'Ada' }")
      for (const at of WRONG.keys())
        expect(await seen(way(at))).toMatch(/^(?!.*hunter2).*does not fit the contract/s)
    }
    expect(attempts).toBe(ways.length * (1 + WRONG.length))
    expect(await seen(client.call('pair', -1))).toBe("[ { name: 'Ada' }, { name: 'Ada' } ]")
    for (const fun of ['bare', 'pair'])
      for (const at of [1, 2])
        expect(await seen(client.call(fun, at))).toMatch(/^(?!.*hunter2).*does not fit the/s)
    for (const call of [() => client.call('rows'), () => Array.fromAsync(client.stream('rows'))])
      expect(await seen(call())).toMatch(/^(?!.*hunter2).*does not fit the contract/s)
  })
})

describe.each([false, true])('the list of the parts of a generator (rich: %s)', (richValues) => {
  it('must fit as a whole', async () => {
    const params = [z.number()] as const
    const returns = z.array(user).min(1).max(2)
    const functions = {
      users: { params, returns },
      rows: { params, returns, yields: z.looseObject({}) },
      texts: { params, returns },
      each: { params, returns: v.object({ name: v.string() }) },
      batches: { params, returns },
      days: { params, returns: z.array(richValues ? z.date() : z.string()) },
    }
    const contract = defineContract({ functions, richValues })
    using fabric = await createTestFabric({ nodes: 1, seed: 1, contract })
    const node = fabric.node(0).untyped
    const parts = {
      users: ROW,
      rows: ROW,
      texts: ROW.hash,
      each: ROW,
      batches: [ROW],
      days: new Date(0),
    }
    for (const [fun, part] of Object.entries(parts))
      node.register(fun, function* (count: number) {
        yield* Array(count).fill(part)
      })
    const call = (fun: string, count: number) => fabric.settle(node.call(fun, count))
    for (const fun of ['users', 'rows']) {
      for (const count of [0, 3]) await expect(call(fun, count)).rejects.toThrow('does not fit')
      expect(await call(fun, 2)).toEqual([{ name: 'Ada' }, { name: 'Ada' }])
    }
    await expect(call('texts', 1)).rejects.toThrow(/^(?!.*hunter2).*does not fit/)
    // In these two, `returns` describes one part.
    for (const count of [0, 3]) expect(await call('each', count)).toHaveLength(count)
    expect(await call('batches', 3)).toEqual(Array(3).fill([{ name: 'Ada' }]))
    expect(await call('days', 1)).toEqual([richValues ? parts.days : parts.days.toJSON()])
  })

  it('need not fit a schema that allows the generator to return nothing', async () => {
    const functions = {
      none: { params: [], yields: user, returns: z.void() },
      optional: { params: [], yields: user, returns: z.number().optional() },
      list: { params: [], yields: z.looseObject({}), returns: z.array(user).optional() },
      short: { params: [], yields: z.looseObject({}), returns: z.array(user).max(1).optional() },
      number: { params: [], yields: user, returns: z.number() },
    } as const
    const contract = defineContract({ functions, richValues })
    using fabric = await createTestFabric({ nodes: 1, seed: 1, contract })
    const node = fabric.node(0).untyped
    for (const fun of Object.keys(functions))
      node.register(fun, function* () {
        yield* [ROW, ROW]
      })
    for (const fun of ['none', 'optional', 'list'])
      expect(await fabric.settle(node.call(fun))).toEqual([{ name: 'Ada' }, { name: 'Ada' }])
    for (const fun of ['short', 'number'])
      await expect(fabric.settle(node.call(fun))).rejects.toThrow('does not fit')
  })
})

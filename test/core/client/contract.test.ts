/**
 * Schemas from zod, valibot and arktype validate arguments, events and queue messages at run time.
 */
import { type } from 'arktype'
import * as v from 'valibot'
import { describe, expect, it } from 'vitest'
import { z } from 'zod'
import { createRealEnv, silentLog } from '../../../src/core/base/index.ts'
import {
  connect,
  connectCluster,
  createNode,
  defineContract,
  InvalidOptionError,
  RpcError,
  SchemaError,
  type StandardSchema,
} from '../../../src/index.ts'
import { createSocketFabric, createTestFabric } from '../../../src/testing.ts'
import { addQueue } from '../../support/add-queue.ts'

interface Order {
  readonly items: { readonly count: number }[]
}

const ORDERS: Record<string, StandardSchema<Order>> = {
  zod: z.object({ items: z.array(z.object({ count: z.number() })) }),
  valibot: v.object({ items: v.array(v.object({ count: v.number() })) }),
  arktype: type({ items: type({ count: 'number' }).array() }),
  'an asynchronous schema': v.objectAsync({ items: v.array(v.object({ count: v.number() })) }),
}
const GOOD: Order = { items: [{ count: 1 }] }
const BAD = { items: [{ count: 'one' }] } as never
const settings = { enableDefaultQueue: true } as const

const failure = (promise: Promise<unknown>): Promise<unknown> => promise.catch((error) => error)

describe.each(Object.entries(ORDERS))('a contract written with %s', (_, schema) => {
  const contract = defineContract({
    functions: { count: { params: [schema] } },
    topics: { 'orders.*': schema },
    queues: { invoices: schema },
  })

  it('rejects invalid arguments, messages and events, and names the field', async () => {
    using fabric = await createTestFabric({ nodes: 2, seed: 1, settings, contract })
    let calls = 0
    fabric.register(1, 'count', (order) => order.items.length + calls++)
    await fabric.until(() => fabric.converged(), 10_000)
    const client = await fabric.client(0)
    const refused = [
      ['order', fabric.node(1).call('count', BAD)],
      ['order', client.call('count', BAD)],
      ['payload', client.send('invoices', BAD)],
      ['payload', fabric.node(0).send('invoices', BAD)],
      ['payload', fabric.node(1).submit('invoices', BAD)],
      ['payload', fabric.node(0).queues.sendAnywhere('invoices', BAD)],
      ['payload', fabric.node(0).queues.sendToClusters('invoices', BAD)],
      ['payload', client.publish('orders.new', BAD)],
    ] as const
    const errors = await fabric.settle(Promise.all(refused.map(([, sent]) => failure(sent))))
    for (const [at, [root]] of refused.entries()) {
      expect(errors[at]).toBeInstanceOf(SchemaError)
      expect(errors[at]).toMatchObject({
        code: 'schema_mismatch',
        message: expect.stringContaining(`${root}.items.0.count: `),
        issues: [{ path: [root, 'items', 0, 'count'] }],
      })
    }
    expect(await fabric.call(0, 'count', GOOD)).toBe(1)
    expect(fabric.node(0).queues.depth()).toBe(0)
  })

  it('dead-letters an invalid message immediately, and retries other failures', async () => {
    using fabric = await createTestFabric({ nodes: 1, seed: 1, settings, contract })
    const node = fabric.node(0)
    await addQueue(node, 'invoices', { maxRetries: 1 })
    // The messages are sent as an application does that does not use the contract.
    for (const payload of [BAD, GOOD]) {
      const kwargs = { queue_name: 'invoices', payload }
      await fabric.settle(node.untyped.callWith({ kwargs }, 'queue_send'))
    }
    node.consume('invoices', () => node.call('count', BAD), { onError: () => {} })
    node.register('count', () => 0)
    await fabric.advance(1_000)
    expect(await fabric.settle(node.queues.deadLetters('invoices'))).toMatchObject([
      { payload: BAD, attempts: 1, detail: expect.stringContaining('payload.items.0.count') },
      { payload: GOOD, attempts: 2 },
    ])
  })
})

describe('a contract', () => {
  it('gives receivers the output of the schemas, transformed exactly once', async () => {
    const doubled = z.number().transform((number) => number * 2)
    const contract = defineContract({
      functions: { add: { params: [doubled, z.number().default(100)] } },
      topics: { numbers: doubled },
      queues: { numbers: doubled },
    })
    await using fabric = await createSocketFabric({ nodes: 1, settings, contract })
    await using cluster = await connectCluster({ seeds: fabric.url(0), contract })
    const node = fabric.node(0)
    node.register('add', (a, b) => a + b)
    expect(await cluster.call('add', 1)).toBe(102)
    expect(await cluster.call('add', 1, undefined)).toBe(102)
    expect(await cluster.callWith({ kwargs: { b: 5 } }, 'add', 1)).toBe(7)
    await expect(cluster.callWith({}, 'add')).rejects.toMatchObject({ issues: [{ path: ['a'] }] })

    const [event, batch] = [Promise.withResolvers(), Promise.withResolvers()]
    await cluster.subscribe('numbers', ({ payload }) => event.resolve(payload))
    await cluster.publish('numbers', 2)
    await cluster.declareQueue('numbers')
    await cluster.send('numbers', 3)
    node.consumeBatch('numbers', ([first]) => batch.resolve(first?.payload), { size: 1 })
    expect([await event.promise, await batch.promise]).toEqual([4, 6])
    expect(() => node.publish('numbers', 'two' as never)).toThrow(SchemaError)
    await expect(cluster.publish('numbers', 'two' as never)).rejects.toThrow(SchemaError)
  })

  it('keeps events in order while a slow schema validates them, and skips invalid ones', async () => {
    const gate = Promise.withResolvers<void>()
    const slow = z.number().refine(async (number) => {
      if (number === 1) await gate.promise
      return number > 0
    })
    const contract = defineContract({ topics: { 'numbers.#': slow, 'numbers.text': z.string() } })
    using fabric = await createTestFabric({ nodes: 1, seed: 1, settings, contract })
    const node = fabric.node(0)
    const got: unknown[] = []
    node.subscribe('numbers.#', ({ payload }) => void got.push(payload))
    const client = await fabric.client(0)
    const sent = [client.publish('numbers.a', 1), client.publish('numbers.text', 'two')]
    node.publish('numbers.a', -1)
    await fabric.advance(1_000)
    expect(got).toEqual([])
    gate.resolve()
    await fabric.settle(Promise.all(sent))
    await fabric.advance(1_000)
    expect(got).toEqual([1, 'two'])
    expect(fabric.records(0).map(({ message }) => message)).toContainEqual(
      expect.stringMatching(/is skipped \(1 so far\): invalid event on numbers.a/),
    )
  })

  it('protects subscribers and consumers from applications that do not use it', async () => {
    const contract = defineContract({
      topics: { numbers: z.number() },
      queues: { sums: z.number() },
    })
    await using fabric = await createSocketFabric({ nodes: 1, settings })
    const env = createRealEnv({ log: silentLog })
    await using client = await connect({ url: fabric.url(0), contract, env })
    const first = Promise.withResolvers<number>()
    await client.subscribe('numbers', ({ payload }) => first.resolve(payload))
    for (const payload of ['one', 2]) fabric.node(0).publish('numbers', payload)
    expect(await first.promise).toBe(2)

    await client.declareQueue('sums')
    client.consume('sums', ({ payload }) => payload + 1)
    const job = await fabric.node(0).submit('sums', 'one')
    await expect(job.result()).rejects.toThrow('invalid message of sums: payload: ')
  })

  it.each([
    [{ queue: {} }, "a contract has no option 'queue'"],
    [{ functions: { add: z.number() } }, "function 'add' needs 'params'"],
    [
      { functions: { add: { params: { a: z.number() } } } },
      'must be a list with a Standard Schema',
    ],
    [{ queues: { mails: { to: 'string' } } }, "queue 'mails' needs 'payload'"],
    [{ topics: { 'ord*': z.number() } }, 'stand for whole words'],
    [{ topics: { orders: null } }, "topic 'orders' needs a Standard Schema"],
  ])('explains why it is invalid: %#', (given, problem) => {
    expect(() => defineContract(given as never)).toThrow(InvalidOptionError)
    expect(() => defineContract(given as never)).toThrow(problem)
  })

  it('is rejected as part of the settings of a node, with a hint on where to pass it', async () => {
    const creating = createNode({ contract: defineContract({}) } as never)
    await expect(creating).rejects.toThrow('write createNode(settings, { contract })')
  })
})

describe('schemas as the params of a function', () => {
  it('validate its arguments, and reach other nodes as JSON Schema', async () => {
    using fabric = await createTestFabric({ nodes: 2, seed: 1 })
    fabric.register(1, 'greet', (name: string) => `Hello, ${name}`, {
      params: { name: z.string().min(2), times: type('number | undefined') },
      returns: z.string(),
    })
    fabric.register(1, 'own', () => {
      throw new RpcError({ code: 422, message: 'not today' })
    })
    await fabric.until(() => fabric.converged(), 10_000)
    expect(await fabric.call(0, 'greet', 'Ada')).toBe('Hello, Ada')
    await expect(fabric.call(0, 'greet', 'A')).rejects.toThrow(/^invalid call of greet: name: /)
    await expect(fabric.call(0, 'own')).rejects.toMatchObject({ code: 'rpc_422' })
    const described = await fabric.call(0, 'rpc_describe', { query: 'greet', mode: 'scatter' })
    expect(described).toMatchObject({
      items: [
        {
          spec: {
            parameters: [
              { name: 'name', required: true, json_schema: { type: 'string', minLength: 2 } },
              { name: 'times', required: false },
            ],
            return_spec: { type_spec: { display: 'str' }, json_schema: { type: 'string' } },
          },
        },
      ],
    })
  })
})

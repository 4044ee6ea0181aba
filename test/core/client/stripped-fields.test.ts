/** A value leaves its program without the fields that its contract's schema strips. */
import { type } from 'arktype'
import * as v from 'valibot'
import { describe, expect, it } from 'vitest'
import { z } from 'zod'
import { strip } from '../../../src/core/client/contract/strip.ts'
import { defineContract, type StandardSchema } from '../../../src/index.ts'
import { createTestFabric } from '../../../src/testing.ts'
import { addQueue } from '../../support/add-queue.ts'

const USER = { id: 7, name: 'eva' }
const ROW = { ...USER, hash: 'secret' }
const user = z.object({ id: z.number(), name: z.string() })
const USERS: Record<string, StandardSchema> = {
  zod: user,
  valibot: v.object({ id: v.number(), name: v.string() }),
  arktype: type({ '+': 'delete', id: 'number', name: 'string' }),
  'an asynchronous schema': user.refine(async () => true),
}

describe.each(Object.entries(USERS))('a contract of %s', (_, schema) => {
  it('strips results, parts, events, messages and job results', async () => {
    const contract = defineContract({
      functions: { user: { params: [], returns: schema }, users: { params: [], returns: schema } },
      topics: { changed: schema },
      queues: { jobs: { payload: schema, result: schema } },
    })
    const settings = { enableDefaultQueue: true }
    using fabric = await createTestFabric({ nodes: 2, seed: 1, settings, contract })
    const node = fabric.node(1).untyped
    node.register('user', async () => ROW)
    node.register('users', async function* () {
      yield 'first'
      yield ROW
    })
    await addQueue(node, 'jobs')
    await fabric.until(() => fabric.converged(), 10_000)
    const client = (await fabric.client(0)).untyped
    expect(await fabric.settle(client.call('user'))).toEqual(USER)
    const parts: unknown[] = []
    const follow = async () => {
      for await (const part of client.stream('users')) parts.push(part)
    }
    await fabric.settle(follow())
    expect(parts).toEqual(['first', USER])
    expect(await fabric.settle(client.call('users'))).toEqual(parts)

    // A subscriber with the contract would hide the field, so a queue without a schema listens.
    await fabric.settle(client.declareQueue('heard'))
    await fabric.settle(client.queues.routeTopic('changed', 'heard'))
    await fabric.advance(5_000)
    node.publish('changed', ROW)
    await fabric.settle(client.publish('changed', ROW))
    await fabric.advance(1_000)
    const heard = await fabric.settle(client.queues.peek('heard'))
    expect(heard.map(({ payload }) => payload)).toEqual([USER, USER])

    await fabric.settle(client.send('jobs', ROW))
    const job = await fabric.settle(node.submit('jobs', ROW))
    await fabric.settle(Promise.resolve(fabric.node(1).queues?.sendAnywhere('jobs', ROW)))
    const waiting = await fabric.settle(client.queues.peek('jobs'))
    expect(waiting.map(({ payload }) => payload)).toEqual([USER, USER, USER])
    const consumer = node.consume('jobs', () => ROW)
    expect(await fabric.settle(job.result())).toEqual(USER)
    await fabric.settle(consumer.stop())
  })
})

describe('stripping', () => {
  const at = new Date(0)
  let serial = 0
  class Account {
    readonly #name: string | undefined
    constructor({ name }: { name?: string | undefined }) {
      this.#name = name
    }
    get name() {
      return this.#name
    }
  }
  const admin = z.object({ role: z.literal('admin'), hash: z.string() })

  it.each<[string, StandardSchema, unknown, unknown]>([
    ['reaches into lists', z.object({ all: z.array(user) }), { all: [ROW] }, { all: [USER] }],
    ['adds no default', user.extend({ n: z.number().default(() => serial++) }), ROW, USER],
    ['transforms nothing', user.extend({ id: z.number().transform(String) }), ROW, USER],
    ['keeps renamed fields', user.transform(({ id, name }) => ({ [name]: id })), ROW, USER],
    ['keeps what a class takes', user.partial().transform((one) => new Account(one)), ROW, USER],
    ['follows the fitting branch of a union', z.union([admin, user]), ROW, USER],
    ['keeps a Date', user.extend({ at: z.date() }), { ...ROW, at }, { ...USER, at }],
    ['passes a wrong value', user, { ...ROW, id: 'seven' }, { ...USER, id: 'seven' }],
    [
      'leaves opaque fields whole',
      z.object({ a: z.unknown(), b: z.number() }),
      { a: ROW },
      { a: ROW },
    ],
    ['leaves a loose object', user.loose(), ROW, ROW],
    ['leaves what arktype keeps', type({ id: 'number' }), ROW, ROW],
  ])('%s', async (_, schema, given, sent) => {
    expect((await strip(schema, given)).value).toStrictEqual(sent)
    expect(ROW).toHaveProperty('hash')
  })
})

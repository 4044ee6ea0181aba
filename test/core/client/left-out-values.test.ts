/** JSON turns a value that is left out into null. Every path must undo that as a call does. */
import { type } from 'arktype'
import * as v from 'valibot'
import { expect, it } from 'vitest'
import { z } from 'zod'
import { defineContract, SchemaError, type StandardSchema } from '../../../src/index.ts'
import { createTestFabric } from '../../../src/testing.ts'

const SCHEMAS: Record<string, StandardSchema> = {
  'an optional text': z.string().optional(),
  'a default': z.number().default(5),
  'no value': z.void(),
  'a required text': z.string(),
  'a nullable text': z.string().nullable(),
  'a default of valibot': v.optional(v.number(), 7),
  'an asynchronous default': v.optionalAsync(v.number(), 9),
  'an optional text of arktype': type('string | undefined'),
}
const PATHS = ['call', 'publish', 'send', 'submit', 'schedule', 'start', 'signal'] as const

/** The receiver gets what the schema makes of null, or else of undefined. */
async function expectedOf(schema: StandardSchema): Promise<unknown> {
  for (const value of [null, undefined]) {
    const verdict = await schema['~standard'].validate(value)
    if (verdict.issues === undefined) return [verdict.value]
  }
  return 'refused'
}

it.for(Object.entries(SCHEMAS))('%s gets the same value on every path', async ([, schema]) => {
  const contract = defineContract({
    functions: { one: { params: [schema] } },
    topics: { one: schema },
    queues: { one: schema },
    workflows: { one: { input: schema }, two: { input: z.null(), signals: { go: schema } } },
  })
  const settings = { enableDefaultQueue: true }
  using fabric = await createTestFabric({ nodes: 1, seed: 1, settings, contract })
  const [node, client] = [fabric.node(0), await fabric.client(0)]
  const received: unknown[] = []
  const receive = (value: unknown): void => void received.push(value)
  node.register('one', receive)
  node.subscribe('one', ({ payload }) => receive(payload))
  await fabric.settle(node.declareQueue('one'))
  node.consume('one', ({ payload }) => receive(payload))
  await fabric.settle(node.workflow('one', async (_run, input) => receive(input)).ready)
  await fabric.settle(node.workflow('two', async (run) => receive(await run.waitFor('go'))).ready)
  const waiting = await fabric.settle(client.workflows.start('two', null))
  const send = {
    call: () => client.call('one', undefined),
    publish: () => client.publish('one', undefined),
    send: () => client.send('one', undefined),
    submit: () => client.submit('one', undefined),
    schedule: () => client.queues.schedule('one', 'tick', { cron: '* * * * *' }),
    start: () => client.workflows.start('one', undefined),
    signal: () => waiting.signal('go', undefined),
  }

  for (const path of PATHS) {
    received.length = 0
    const outcome = await fabric.settle<unknown>(send[path]()).then(
      () => fabric.until(() => received.length > 0, 61_000).then(() => [...received]),
      (error) =>
        error instanceof SchemaError || /argument/.test(error.message) ? 'refused' : error,
    )
    if (path === 'schedule') await fabric.settle(client.queues.unschedule('one', 'tick'))
    const expected = await expectedOf(schema)
    expect(outcome, path).toEqual(expected)
  }
})

it('onFailed gets a rich payload that was left out as undefined, not as its tag', async () => {
  const contract = defineContract({ queues: { one: z.date().optional() }, richValues: true })
  const settings = { enableDefaultQueue: true }
  using fabric = await createTestFabric({ nodes: 1, seed: 1, settings, contract })
  const node = fabric.node(0)
  const payloads: unknown[] = []
  await fabric.settle(node.declareQueue('one', { maxRetries: 0 }))
  node.consume('one', () => Promise.reject(new Error('no')), {
    onError() {},
    onFailed: ({ payload }) => void payloads.push(payload),
  })

  await fabric.settle(node.submit('one', undefined))
  await fabric.until(() => payloads.length > 0, 60_000)

  expect(payloads).toEqual([undefined])
})

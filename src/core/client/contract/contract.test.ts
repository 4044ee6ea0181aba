import { describe, expect, it, vi } from 'vitest'
import { z } from 'zod'
import { loggingEnv } from '../../../../test/support/scripted-client.ts'
import type { QueuedMessage } from '../../../jobs/client/queued-message.ts'
import type { StandardSchema } from '../../base/index.ts'
import { InOrder } from '../../base/index.ts'
import type { Message } from '../topics/subscription.ts'
import { checkInOrder } from './check-in-order.ts'
import { defineContract } from './contract.ts'
import { leavingPart, reportingParts } from './parts.ts'
import { strip } from './strip.ts'
import { PLAIN_JSON } from './value-forms.ts'

const item = z.object({ id: z.number(), size: z.number().default(1) })
const slow = (schema: StandardSchema): StandardSchema => ({
  '~standard': {
    ...schema['~standard'],
    validate: async (value) => schema['~standard'].validate(value),
  },
})
const slowItem = slow(item)
const event = (topic: string, payload: unknown) => ({ topic, payload, publisher: 'p' }) as Message
const queued = (payload: unknown) => ({ payload, isOver: false }) as unknown as QueuedMessage
const same = (value: unknown) => value
const EXTRA = { id: 1, secret: 2 }

function setUp() {
  const { env, logged } = loggingEnv()
  const checks = defineContract({
    functions: {
      one: { params: [], returns: item },
      slow: { params: [], returns: slowItem },
      open: { params: [item] },
    },
    topics: { 'a.*': item, 'a.text': z.string(), slow: slowItem },
    queues: { plain: item, jobs: { payload: item, result: item } },
  }).createChecks(env)
  return { checks, env, logged }
}

describe('a contract', () => {
  it.each<[object, string]>([
    [{ topic: {} }, 'topic'],
    [{ functions: { f: {} } }, "function 'f' needs 'params'"],
    [{ functions: { f: { params: [1] } } }, 'params'],
    [{ functions: { f: { params: [], returns: 1 } } }, 'returns'],
    [{ queues: { q: {} } }, "queue 'q' needs 'payload'"],
    [{ topics: { t: {} } }, "topic 't' needs a Standard Schema"],
    [{ topics: { 'a.b*': item } }, 'stand for whole words'],
  ])('is refused if it is malformed (case %#)', (given, problem) => {
    expect(() => defineContract(given)).toThrow(problem)
  })

  it('strips outgoing messages without applying defaults, and refuses invalid ones', () => {
    const { checks } = setUp()
    expect([
      checks.sending('plain', EXTRA, same),
      checks.sending('jobs', EXTRA, same),
      checks.publishing('a.b', EXTRA, same),
    ]).toEqual(Array(3).fill({ id: 1 }))
    expect(checks.publishing('a.text', 'exact', same)).toBe('exact')
    expect(checks.sending('other', EXTRA, same)).toBe(EXTRA)
    expect(() => checks.sending('plain', {}, same)).toThrow('invalid message for queue plain')
  })

  it('keeps outgoing messages in order behind an asynchronous schema', async () => {
    const { checks } = setUp()
    const sent: unknown[] = []
    const send = (payload: unknown) => sent.push(payload)
    const first = checks.publishing('slow', EXTRA, send)
    expect(checks.pending).toBeInstanceOf(Promise)
    expect(await Promise.all([first, checks.publishing('other', 2, send)])).toEqual([1, 2])
    expect([sent, checks.pending]).toEqual([[{ id: 1 }, 2], undefined])
    await expect(checks.publishing('slow', {}, send)).rejects.toThrow('invalid event on slow')
  })

  it('strips the results and partial results of functions that declare them', async () => {
    const { checks } = setUp()
    expect([checks.resultsOf('open'), checks.resultsOf('toString')]).toEqual([undefined, undefined])
    expect(checks.resultsOf('one')?.strip(EXTRA)).toEqual({ id: 1 })
    expect(await checks.resultsOf('slow')?.strip(EXTRA)).toEqual({ id: 1 })
    const report = vi.fn(async () => {})
    const slow = checks.resultsOf('slow')
    if (slow) await reportingParts(slow, report)(EXTRA)
    expect(report).toHaveBeenCalledWith({ id: 1 })
  })

  it('gives handlers validated payloads, and retries all but invalid messages', async () => {
    const { checks } = setUp()
    const [handle, { backoff }] = checks.consuming(
      'jobs',
      async ({ payload }) => ({ ...(payload as object), secret: 2 }),
      { backoff: (..._: unknown[]) => 5 },
    )
    const [valid, invalid] = [queued({ id: 1 }), queued({})]
    expect(await handle(valid)).toEqual({ id: 1, size: 1 })
    await expect(handle(invalid)).rejects.toThrow('invalid message of jobs')
    expect([backoff?.(1, null, valid), backoff?.(1, null, invalid)]).toEqual([5, false])
    expect(checks.consuming('other', same, {})[0]).toBe(same)
  })

  it('skips invalid events, and logs their number at most every 10 s', async () => {
    const { checks, env, logged } = setUp()
    const payloads: unknown[] = []
    const receive = checks.receiving(({ payload }) => payloads.push(payload))
    receive(event('a.b', {}))
    await env.advance(9_999)
    await receive(event('slow', {}))
    await env.advance(1)
    for (const message of [event('a.b', {}), event('a.b', EXTRA), event('other', 3)])
      receive(message)
    expect(payloads).toEqual([{ id: 1, size: 1 }, 3])
    expect(logged).toEqual([
      expect.stringContaining('of p is skipped (1 so far)'),
      expect.stringContaining('(3 so far)'),
    ])
  })

  it("passes on a subscriber's own errors", async () => {
    const receive = setUp().checks.receiving(() => {
      throw new Error('own')
    })
    expect(() => receive(event('a.b', EXTRA))).toThrow('own')
    await expect(receive(event('slow', EXTRA))).rejects.toThrow('own')
  })

  it('lets at most 10,000 messages wait for a schema', () => {
    const order = new InOrder()
    const never = new Promise<never>(() => {})
    for (let i = 0; i < 10_000; i++) void checkInOrder(order, () => never, same)
    expect(() => checkInOrder(order, () => never, same)).toThrow('10000 messages wait')
  })
})

describe('stripping', () => {
  const at = new Date(0)
  const renamed = z.object({ a: z.number() }).transform(({ a }) => ({ b: a }))

  it.each<[string, z.ZodType, unknown, unknown]>([
    [
      'fields in lists',
      z.object({ all: z.array(item) }),
      { all: [EXTRA, { id: 2 }] },
      { all: [{ id: 1 }, { id: 2 }] },
    ],
    [
      'a field beside a date, which stays a date',
      z.object({ at: z.coerce.date() }),
      { at, secret: 2 },
      { at },
    ],
    ['only unread fields if the schema renames', renamed, { a: 1, secret: 2 }, { a: 1 }],
    ['only unread fields of an invalid value', item, { id: 'x', secret: 2 }, { id: 'x' }],
    [
      'no field that changes the output',
      z.object({ a: z.number().default(0) }).transform(({ a }) => ({ b: new Date(a) })),
      { a: 1, secret: 2 },
      { a: 1 },
    ],
    [
      'no field that adds to the output',
      z.object({ a: z.number().optional() }).transform(({ a }) => (a ? { b: a } : {})),
      { a: 1 },
      { a: 1 },
    ],
    [
      'a field that was read without effect',
      z
        .object({ a: z.number().optional(), at: z.coerce.date() })
        .transform((value) => ({ at: value.at })),
      { a: 1, at },
      { at },
    ],
    ['fields of what toJSON returns', item, { toJSON: () => EXTRA }, { id: 1 }],
    ['nothing from null', item, null, null],
  ])('removes %s', async (_, schema, value, expected) => {
    expect(await strip(schema, value)).toEqual({ value: expected })
  })

  it('treats a partial result as a whole result or as an item of one', async () => {
    for (const returns of [item, slowItem, z.array(item), slow(z.array(item))]) {
      const results = { fun: 'f', returns, yields: undefined, form: PLAIN_JSON }
      const check = async (part: unknown) => leavingPart(results, part)
      expect([await check(EXTRA), await check('text')]).toEqual([{ id: 1 }, 'text'])
      for (const part of [{ percent: 5 }, [[EXTRA]]])
        await expect(check(part)).rejects.toMatchObject({ code: 'result_mismatch' })
    }
  })
})

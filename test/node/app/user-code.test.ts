/**
 * User code runs in the node's process: functions, hooks, subscribers and consumers. The node must
 * keep running whatever that code throws or returns.
 */
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { type Client, connect, type Message } from '../../../src/client-node.ts'
import { createNode, type Node } from '../../../src/node/app/index.ts'
import { addQueue } from '../../support/add-queue.ts'

const never = (): never => {
  throw new Error('not to be read')
}
const revoked = () => {
  const { proxy, revoke } = Proxy.revocable({}, {})
  revoke()
  return proxy
}

/** Each value is created anew, because throwing changes some of them. */
const thrown: Readonly<Record<string, () => unknown>> = {
  'an error': () => new RangeError('out of stock'),
  'a text': () => 'out of stock',
  nothing: () => undefined,
  null: () => null,
  'a symbol': () => Symbol('out of stock'),
  'a frozen object': () => Object.freeze({ message: 'out of stock' }),
  'an object without a prototype': () =>
    Object.assign(Object.create(null), { message: 'out of stock' }),
  'an object whose toString throws': () => ({ toString: never }),
  'an object whose message throws': () => Object.defineProperty({}, 'message', { get: never }),
  'an error whose stack throws': () =>
    Object.defineProperty(new Error('out of stock'), 'stack', { get: never }),
  'an answer whose details hold themselves': () => {
    const details: Record<string, unknown> = {}
    details.self = details
    return { code: 7, message: 'out of stock', details }
  },
  'an answer that explains itself with a function': () => ({
    code: 7,
    message: 'out of stock',
    explanation: { why: never },
  }),
  'a proxy without its object': revoked,
  'a rejected promise': () => {
    const promise = Promise.reject(new Error('out of stock'))
    promise.catch(() => {})
    return promise
  },
}

const returned: Readonly<Record<string, () => unknown>> = {
  'an object that holds itself': () => {
    const value: Record<string, unknown> = {}
    value.self = value
    return value
  },
  'an object that holds others twice, sixty levels deep': () => {
    let value: unknown = 1
    for (let level = 0; level < 60; level++) value = [value, value]
    return value
  },
  'a bigint of 100 digits': () => 10n ** 100n,
  'a function': () => never,
  'a symbol': () => Symbol('x'),
  'a typed array': () => new Uint8Array(3),
  'a list of four thousand million holes': () => Object.assign([], { length: 4e9 }),
  'an object whose toJSON throws': () => ({ toJSON: never }),
  'an object whose member throws': () =>
    Object.defineProperty({}, 'x', { get: never, enumerable: true }),
  'a thenable that throws': () => Object.defineProperty({}, 'then', { value: never }),
  'an object whose then throws': () => Object.defineProperty({}, 'then', { get: never }),
  'a proxy without its object': revoked,
}

describe('a node', () => {
  let node: Node
  let client: Client
  const logged: string[] = []

  beforeAll(async () => {
    node = await createNode(
      { port: 0, monitoringEnabled: false, enableDefaultQueue: true, logLevel: 'ERROR' },
      { logSink: (record) => Promise.reject(new Error(`record ${logged.push(record)}`)) },
    )
    for (const [what, make] of Object.entries(thrown)) {
      const fail = () => {
        throw make()
      }
      node.register(`at once: ${what}`, fail)
      node.register(`later: ${what}`, async () => fail())
      node.register(`not allowed: ${what}`, () => 'ran', { authorize: fail })
    }
    for (const [what, make] of Object.entries(returned)) {
      node.register(`at once: returns ${what}`, make)
      node.register(`later: returns ${what}`, async () => make())
    }
    await node.start()
    client = await connect(node.url)
  })

  afterAll(async () => {
    await client.close()
    await node.stop()
  })

  const failure = (fun: string) =>
    client.call(fun).then(
      (value) => expect.unreachable(`returned ${JSON.stringify(value)}`),
      (error: unknown) => error,
    )

  it.each(Object.keys(thrown))(
    'answers when a function, or its authorisation, throws %s',
    async (what) => {
      for (const when of ['at once', 'later', 'not allowed']) {
        expect(await failure(`${when}: ${what}`)).toMatchObject({
          code: expect.stringMatching(/^(execution_failed|rpc_7)$/),
        })
      }
      expect(await client.call('echo', 1)).toBe(1)
    },
  )

  it.each(Object.keys(returned))('answers when a function returns %s', async (what) => {
    for (const when of ['at once', 'later']) {
      expect(await failure(`${when}: returns ${what}`)).toMatchObject({ code: 'execution_failed' })
    }
    expect(await client.call('echo', 1)).toBe(1)
  })

  it.each(Object.entries(thrown))(
    'keeps running when subscribers, hooks and consumers throw %s',
    async (_what, make) => {
      const fail = () => {
        throw make()
      }
      const errors = vi.spyOn(console, 'error').mockImplementation(() => {})
      onTestFinished(() => errors.mockRestore())
      const other = await createNode({
        port: 0,
        monitoringEnabled: false,
        enableDefaultQueue: true,
        logLevel: 'CRITICAL',
      })
      await using watcher = { [Symbol.asyncDispose]: () => other.stop() }
      expect(watcher).toBeDefined()
      other.use({ after: fail, error: async () => fail(), failed: fail })
      other.usePublish({ after: fail, error: async () => fail(), failed: async () => fail() })
      other.subscribe(['t'], fail)
      other.subscribe(['t'], async () => fail())
      await other.start()
      await using listener = await connect({ url: other.url, onState: fail })
      const heard = Promise.withResolvers<Message>()
      await listener.subscribe('t', heard.resolve)
      await listener.publish('t', 1)
      expect((await heard.promise).payload).toBe(1)

      await addQueue(other, 'q', { max_retries: 0 })
      const queue = other.queues?.get('q')
      const dead = Promise.withResolvers<void>()
      if (!queue) return expect.unreachable('there is a queue')
      queue.subscribe({ subscriberId: 's', topicPattern: 'later', deliver: async () => fail() })
      queue.subscribe({
        subscriberId: 's',
        topicPattern: 'now',
        deliver: () => {
          setImmediate(dead.resolve)
          fail()
        },
      })
      await other.queues?.sendAnywhere('q', 1, { topic: 'later' })
      await other.queues?.sendAnywhere('q', 1, { topic: 'now' })
      await other.queues?.sendAnywhere('q', 1, { topic: 'later', guarantee: 'fire_and_forget' })
      await dead.promise
      expect((await queue.durably.deadLetters()).map(({ reason }) => reason)).toEqual([
        'All deliveries failed',
        'All deliveries failed',
      ])
      expect(await listener.call('echo', 1)).toBe(1)
    },
  )

  it.each<[string, () => void, string]>([
    [
      'an option of a function with a typing error',
      () => node.register('f', () => 1, { authorise: () => false } as object),
      "no option 'authorise'",
    ],
    [
      'a guard that is none',
      () => node.register('f', () => 1, { authorize: true } as never),
      "option 'authorize' of function 'f' must be a function",
    ],
    ['no function', () => node.register('f', undefined as never), "'f' needs a function"],
    [
      'hooks around calls under another name',
      () => node.use({ befor: () => {} } as object),
      'hooks around calls must be functions named before',
    ],
    [
      'hooks around publications that are none',
      () => node.usePublish({ before: true } as never),
      'hooks around publications must be functions',
    ],
    [
      'an option of a queue subscriber with a typing error',
      () => {
        void addQueue(node, 'typing')
        node.queues
          ?.get('typing')
          ?.subscribe({ subscriberId: 's', topicPattern: '#', autoAck: false } as never)
      },
      "no option 'autoAck'",
    ],
  ])('rejects what would otherwise be silently ignored: %s', (_what, act, message) => {
    expect(act).toThrow(message)
  })

  it('keeps running when the logger itself rejects', async () => {
    node.subscribe(['t'], never)
    expect(node.publish('t', 1)).toBe(1)
    expect(logged).toEqual([expect.stringContaining('not to be read')])
    expect(await client.call('echo', 1)).toBe(1)
  })
})

import { describe, expect, it, vi } from 'vitest'
import { loggingEnv, watch } from '../../../../test/support/scripted-client.ts'
import {
  collectTopicMetrics,
  forwardTopics,
  subscribeToLogs,
} from '../../../node/client/topic-helpers.ts'
import { ClientClosedError, OperationRefusedError } from '../errors.ts'
import { replyTo, streamOf } from './message-stream.ts'
import { subscribeAsMember, watchPresence } from './presence.ts'
import { createInbox, type Message, messagesIn, type SubscriptionRequest } from './subscription.ts'

function setUp() {
  const unsubscribe = vi.fn(async () => {})
  const subscribe = vi.fn(
    async (
      patterns: string | readonly string[],
      _receive: (message: Message) => unknown,
      _request?: SubscriptionRequest,
    ) => ({ id: 's', patterns: [patterns].flat(), unsubscribe }),
  )
  const publish = vi.fn(async () => {})
  const deliver = (message: Partial<Message>) => subscribe.mock.lastCall?.[1](message as Message)
  const lose = (error: Error) => subscribe.mock.lastCall?.[2]?.onLost?.(error)
  return { ...loggingEnv(), subscribe, unsubscribe, publish, deliver, lose }
}

describe('presence', () => {
  const [a, b] = [{ id: 'a' }, { id: 'b' }]

  it('follows only the node that sent the latest list, and nobody after unsubscribing', async () => {
    const { deliver, env, subscribe, unsubscribe } = setUp()
    const types: string[] = []
    const room = await watchPresence(env, subscribe, 'room', ({ type }) => types.push(type), {})
    deliver({ publisher: 'old', payload: { members: [a] } })
    deliver({ publisher: 'new', payload: { members: [a] } })
    deliver({ publisher: 'old', payload: { joined: [], left: ['a'] } })
    deliver({ publisher: 'new', payload: { joined: [b], left: [] } })
    await room.unsubscribe()
    deliver({ publisher: 'new', payload: { joined: [], left: ['b'] } })
    expect([types, room.members]).toEqual([
      ['present', 'join'],
      [a, b],
    ])
    expect(unsubscribe).toHaveBeenCalledOnce()
  })

  it('logs a watcher that rejects, and reports the loss of its subscription', async () => {
    const { deliver, env, logged, lose, subscribe } = setUp()
    const onLost = vi.fn()
    await watchPresence(env, subscribe, 'room', () => Promise.reject(new Error('own')), { onLost })
    deliver({ publisher: 'n', payload: { members: [] } })
    lose(new Error('gone'))
    await env.advance(0)
    expect(logged).toEqual(['error: the presence watcher for room failed'])
    expect(onLost).toHaveBeenCalledWith(new Error('gone'))
  })

  it('refuses topics with wildcards', async () => {
    const { env, subscribe } = setUp()
    expect(() =>
      subscribeAsMember(env, subscribe, ['room', 'a.*'], () => {}, { presence: 1 }),
    ).toThrow('a.*')
    await expect(watchPresence(env, subscribe, 'a.*', () => {}, {})).rejects.toMatchObject({
      code: 'invalid_option',
    })
  })

  it.each([
    ['Invalid RPC request role: presence-join', 'the node does not support presence'],
    ['forbidden', 'forbidden'],
  ])('explains the refusal "%s"', async (refusal, message) => {
    const refuse = () => Promise.reject(new OperationRefusedError(refusal))
    await expect(
      subscribeAsMember(setUp().env, refuse, 'room', () => {}, { presence: 1 }),
    ).rejects.toThrow(message)
  })
})

describe('the ready-made subscribers', () => {
  it('receive all logs', async () => {
    const client = setUp()
    expect((await subscribeToLogs(client, ({ payload }) => payload)).patterns).toEqual(['logs.#'])
    expect(client.deliver({ payload: 1 })).toBe(1)
  })

  it('count all messages, and remember 10,000 topics and publishers', async () => {
    const client = setUp()
    const collector = await collectTopicMetrics(client, '#')
    for (let i = 0; i <= 10_000; i++)
      client.deliver({ topic: `t${i}`, publisher: `p${i}`, timestamp: i })
    const { lastMessageTime, messageCount, publishersSeen, topicsSeen } = collector.snapshot()
    expect([messageCount, lastMessageTime, topicsSeen.at(-1), publishersSeen.at(-1)]).toEqual([
      10_001,
      10_000,
      't9999',
      'p9999',
    ])
  })

  it('forward each message once, and report a failed publication', async () => {
    const client = setUp()
    await forwardTopics(client, '#')
    for (const topic of ['a', 'forwarded.a'])
      await client.deliver({ topic, payload: 1, headers: { h: 2 } })
    expect(client.publish.mock.calls).toEqual([['forwarded.a', 1, { h: 2 }]])
    client.publish.mockRejectedValue(new Error('refused'))
    await expect(client.deliver({ topic: 'a' })).rejects.toThrow('refused')
  })
})

describe('a loop over messages', () => {
  it('unsubscribes when it ends while waiting', async () => {
    const { env, subscribe, unsubscribe } = setUp()
    const messages = streamOf(subscribe, 'a', {})
    const next = messages.next()
    await env.advance(0)
    await messages.return?.()
    expect(await next).toMatchObject({ done: true })
    expect(unsubscribe).toHaveBeenCalledOnce()
  })

  it.each([
    [new ClientClosedError('closed'), { value: { done: true } }],
    [new Error('refused'), { error: { message: 'refused' } }],
  ])('gets the waiting messages before it learns of %s', async (cause, ending) => {
    const { deliver, env, lose, subscribe } = setUp()
    const messages = streamOf(subscribe, 'a', {})
    const outcomes = [1, 2].map(() => watch(messages.next()))
    deliver({ payload: 1 })
    lose(cause)
    await env.advance(0)
    expect(outcomes).toMatchObject([{ value: { value: { payload: 1 } } }, ending])
  })

  it('keeps the latest 1,000 unread messages', async () => {
    const inbox = createInbox()
    for (let payload = 0; payload <= 1_000; payload++) inbox.put({ payload } as Message)
    expect(await inbox.take()).toEqual({ payload: 1 })
  })
})

describe('a reply', () => {
  it('is awaited for 30 s, and its subscription then ends', async () => {
    const client = setUp()
    const reply = watch(replyTo(client.env, client, 'a', 1, { headers: { h: 2 } }))
    await client.env.advance(29_999)
    expect(client.publish.mock.calls).toEqual([
      ['a', 1, { h: 2, reply_to: client.subscribe.mock.lastCall?.[0] }],
    ])
    expect(reply).toStrictEqual({})
    await client.env.advance(1)
    expect(reply.error).toMatchObject({ message: 'Reply timeout after 30 seconds' })
    expect(client.unsubscribe).toHaveBeenCalledOnce()
  })

  it('is not awaited if the request was refused', async () => {
    const client = setUp()
    client.publish.mockRejectedValue(new Error('refused'))
    await expect(replyTo(client.env, client, 'a', 1, {})).rejects.toThrow('refused')
    expect(client.env.pendingTimers).toBe(0)
  })
})

describe('a message in a batch', () => {
  it('inherits all but the headers from the message before it', () => {
    const shared = { timestamp: 5, topic: 't', publisher: 'p' }
    expect(
      messagesIn([
        ['a', 1, 5, 't', 'p', { h: 1 }],
        ['b', 2],
      ]),
    ).toEqual([
      { ...shared, messageId: 'a', payload: 1, headers: { h: 1 } },
      { ...shared, messageId: 'b', payload: 2, headers: {} },
    ])
  })
})

import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { createVirtualEnv } from '../base/index.ts'
import type { Message, Subscription } from '../wire/index.ts'
import { Backlog, type BacklogOptions } from './backlog.ts'
import { type RuledTopics, type Subscriber, TopicExchange, topicProblem } from './exchange.ts'

function setUp(backlog: Partial<BacklogOptions> = {}, ruled?: RuledTopics) {
  const env = createVirtualEnv({ seed: 7, startWall: 1000 })
  const exchange = new TopicExchange(env, {
    backlog: { bytesMax: 1_000_000, retentionSeconds: 3600, messagesPerTopicMax: 1000, ...backlog },
    subscriptionsPerOwnerMax: 3,
  })
  if (ruled !== undefined) exchange.rule(ruled)
  const owner = (label: string) => {
    const received: string[] = []
    const subscriber: Subscriber = {
      label,
      deliver: (message, subscription) =>
        received.push(`${subscription.subscriptionId}:${message.messageId}`),
    }
    return { received, subscriber }
  }
  let sequence = 0
  const message = (topic: string, fields: Partial<Message> = {}): Message => {
    const messageId = `m${++sequence}`
    return {
      topic,
      timestamp: env.clock.wall(),
      messageId,
      publisher: 'p',
      text: `{"topic":"${topic}"}`,
      ...fields,
    }
  }
  return { env, exchange, message, owner }
}

/** The subscriber on whose behalf the tests request a backlog. */
const nobody: Subscriber = { label: 'nobody', deliver() {} }

function subscription(
  id: string,
  patterns: string[],
  fields: Partial<Subscription> = {},
): Subscription {
  return {
    subscriptionId: id,
    patterns: patterns.map((pattern) => ({ pattern, exact: false })),
    subscriber: 'someone',
    createdAt: 0,
    getBacklog: true,
    backlogSeconds: 300,
    ...fields,
  }
}

describe('delivery', () => {
  it('reaches a subscription once however many of its patterns match', () => {
    const { exchange, message, owner } = setUp()
    const { received, subscriber } = owner('a')
    exchange.subscribe(subscriber, {
      ...subscription('s', ['a.*', 'a.#', '#']),
      patterns: [...subscription('s', ['a.*', '#']).patterns, { pattern: 'a.b', exact: true }],
    })
    expect(exchange.publish(message('a.b'))).toBe(1)
    expect(received).toEqual(['s:m1'])
  })

  it('compares an exact pattern as plain text', () => {
    const { exchange, message, owner } = setUp()
    const { received, subscriber } = owner('a')
    exchange.subscribe(subscriber, {
      ...subscription('s', []),
      patterns: [{ pattern: 'a.*', exact: true }],
    })
    exchange.publish(message('a.b'))
    exchange.publish(message('a.*'))
    expect(received).toEqual(['s:m2'])
  })

  it('continues when a delivery removes subscriptions', () => {
    const { exchange, message, owner } = setUp()
    const first = owner('a')
    const second = owner('b')
    const fragile: Subscriber = { label: 'f', deliver: () => exchange.removeOwner(fragile) }
    exchange.subscribe(fragile, subscription('f1', ['t']))
    exchange.subscribe(fragile, subscription('f2', ['t']))
    exchange.subscribe(first.subscriber, subscription('s1', ['t']))
    exchange.subscribe(second.subscriber, {
      ...subscription('s2', []),
      patterns: [{ pattern: 't', exact: true }],
    })
    exchange.publish(message('t'))
    expect([...first.received, ...second.received].sort()).toEqual(['s1:m1', 's2:m1'])
    expect(exchange.subscriptionCount).toBe(2)
  })

  it('reaches a subscriber with two matching patterns once, even if it publishes during delivery', () => {
    const { exchange, message } = setUp()
    const topics: string[] = []
    const relay: Subscriber = {
      label: 'r',
      deliver: ({ topic }) => {
        topics.push(topic)
        if (topic === 't.a') exchange.publish(message('t.b'))
      },
    }
    exchange.subscribe(relay, {
      ...subscription('r', []),
      patterns: [
        { pattern: 't.a', exact: true },
        { pattern: 't.*', exact: false },
      ],
    })
    exchange.publish(message('t.a'))
    expect(topics).toEqual(['t.a', 't.b'])
  })

  it('reaches every subscriber once when one of them republishes on another topic', () => {
    const { exchange, message, owner } = setUp()
    const { received, subscriber } = owner('a')
    const relay: Subscriber = { label: 'r', deliver: () => exchange.publish(message('copy')) }
    exchange.subscribe(relay, {
      ...subscription('r', []),
      patterns: [{ pattern: 't', exact: true }],
    })
    exchange.subscribe(subscriber, subscription('s', ['#']))
    exchange.publish(message('t'))
    expect(received.sort()).toEqual(['s:m1', 's:m2'])
  })
})

describe('ownership', () => {
  it('lets an owner replace a subscription, including all its patterns, by reusing the id', () => {
    const { exchange, message, owner } = setUp()
    const { received, subscriber } = owner('a')
    exchange.subscribe(subscriber, subscription('s', ['old']))
    exchange.subscribe(subscriber, subscription('s', ['new']))
    exchange.publish(message('old'))
    exchange.publish(message('new'))
    expect(received).toEqual(['s:m2'])
  })

  it('refuses an id that belongs to another owner, and lets only the owner unsubscribe', () => {
    const { exchange, message, owner } = setUp()
    const a = owner('a')
    const b = owner('b')
    exchange.subscribe(a.subscriber, subscription('s', ['t']))
    expect(exchange.subscribe(b.subscriber, subscription('s', ['t']))).toMatchObject({
      ok: false,
      error: expect.stringContaining('held by another'),
    })
    expect(exchange.unsubscribe(b.subscriber, 's')).toBe(false)
    exchange.publish(message('t'))
    expect(a.received).toEqual(['s:m1'])
    exchange.removeOwner(a.subscriber)
    expect(exchange.subscribe(b.subscriber, subscription('s', ['t']))).toEqual({ ok: true })
  })

  it('notifies observers when a subscription is added, replaced or removed', () => {
    const { exchange, owner } = setUp()
    const { subscriber } = owner('a')
    const reported: string[] = []
    const report = (word: string) => (one: Subscription) =>
      void reported.push(`${word} ${one.subscriptionId} ${one.patterns[0]?.pattern}`)
    const stop = exchange.observe({ added: report('added'), removed: report('removed') })
    exchange.subscribe(subscriber, subscription('1', ['a']))
    exchange.subscribe(subscriber, subscription('1', ['c']))
    exchange.subscribe(subscriber, subscription('2', ['#']))
    exchange.unsubscribe(subscriber, '2')
    exchange.unsubscribe(subscriber, '2')
    exchange.removeOwner(subscriber)
    stop()
    exchange.subscribe(subscriber, subscription('3', ['#']))
    expect(reported).toEqual(['added 1 a', 'added 1 c', 'added 2 #', 'removed 2 #', 'removed 1 c'])
  })

  it('limits the subscriptions per owner, and reports the limit', () => {
    const { exchange, owner } = setUp()
    const { subscriber } = owner('a')
    for (const id of ['1', '2', '3'])
      expect(exchange.subscribe(subscriber, subscription(id, ['t'])).ok).toBe(true)
    expect(exchange.subscribe(subscriber, subscription('4', ['t']))).toMatchObject({
      ok: false,
      error: expect.stringContaining('overloaded'),
    })
    expect(exchange.subscribe(subscriber, subscription('3', ['u'])).ok).toBe(true)
  })

  it('leaves nothing behind when all owners are removed', () => {
    const { exchange, owner } = setUp()
    const { subscriber } = owner('a')
    const before = exchange.snapshot().trie_stats
    exchange.subscribe(subscriber, subscription('s', ['a.*.c', '#']))
    exchange.removeOwner(subscriber)
    expect(exchange.snapshot()).toMatchObject({ active_subscriptions: 0, active_subscribers: 0 })
    expect(exchange.snapshot().trie_stats.total_nodes).toBe(before.total_nodes)
  })
})

describe('limits', () => {
  const refusal = (patterns: string[], exact = false) => {
    const { exchange, owner } = setUp()
    const outcome = exchange.subscribe(owner('a').subscriber, {
      ...subscription('s', []),
      patterns: patterns.map((pattern) => ({ pattern, exact })),
    })
    expect(exchange.subscriptionCount).toBe(outcome.ok ? 1 : 0)
    return outcome.ok ? undefined : outcome.error
  }
  const segments = (n: number) => Array(n).fill('*').join('.')

  it('refuse more than 100 patterns, and say what to do', () => {
    const patterns = Array.from({ length: 101 }, (_, i) => `t.${i}`)
    expect(refusal(patterns.slice(1))).toBeUndefined()
    expect(refusal(patterns)).toBe(
      'the subscription has 101 patterns and at most 100 are allowed; spread them over several subscriptions',
    )
  })

  it('refuse a pattern of more than 64 segments or 1024 characters, even an exact one', () => {
    for (const exact of [false, true]) {
      expect(refusal([segments(64), 'x'.repeat(1024)], exact)).toBeUndefined()
      expect(refusal(['t', segments(65)], exact)).toBe(
        'the pattern has 65 segments and at most 64 are allowed; use a pattern with fewer dots',
      )
      expect(refusal(['t', 'x'.repeat(1025)], exact)).toBe(
        'the pattern has 1025 characters and at most 1024 are allowed; use a shorter pattern',
      )
    }
  })

  it('leave a subscription unchanged when its replacement is refused', () => {
    const { exchange, message, owner } = setUp()
    const { received, subscriber } = owner('a')
    exchange.subscribe(subscriber, subscription('s', ['t']))
    expect(exchange.subscribe(subscriber, subscription('s', [segments(65)])).ok).toBe(false)
    exchange.publish(message('t'))
    expect(received).toEqual(['s:m1'])
  })

  it("are checked before the owner's rights, which are slower to evaluate", () => {
    const { exchange, owner } = setUp()
    const { subscriber } = owner('a')
    let judged = 0
    const refuse = () => {
      judged++
      throw new Error('not allowed')
    }
    const subscribe = (patterns: string[]) =>
      exchange.subscribe(subscriber, subscription('s', patterns), refuse)
    expect(subscribe(new Array(101).fill('a')).ok).toBe(false)
    expect(judged).toBe(0)
    expect(() => subscribe(['a'])).toThrow('not allowed')
    expect(exchange.subscriptionCount).toBe(0)
  })

  it('tell the publisher what is wrong with a topic', () => {
    expect(topicProblem('')).toBeUndefined()
    expect(topicProblem(segments(64))).toBeUndefined()
    expect(topicProblem('x'.repeat(1024))).toBeUndefined()
    expect(topicProblem(segments(65))).toBe(
      'the topic has 65 segments and at most 64 are allowed; use a topic with fewer dots',
    )
    expect(topicProblem('x'.repeat(1025))).toBe(
      'the topic has 1025 characters and at most 1024 are allowed; use a shorter topic',
    )
  })
})

describe('backlog', () => {
  it('replays messages by age, oldest first, each once', async () => {
    const { env, exchange, message } = setUp()
    exchange.publish(message('t.a'))
    await env.advance(61_000)
    exchange.publish(message('t.c'))
    exchange.publish(message('t.a'))
    exchange.publish(message('u'))
    const ids = (sub: Subscription) => exchange.backlogFor(nobody, sub).map((m) => m.messageId)
    expect(ids(subscription('s', ['t.*', 't.#'], { backlogSeconds: 60 }))).toEqual(['m2', 'm3'])
    expect(ids(subscription('s', ['t.*'], { backlogSeconds: 0 }))).toEqual([])
  })

  it("counts the age of a message from its arrival, regardless of the publisher's clock", async () => {
    const { env, exchange, message } = setUp({ retentionSeconds: 10 })
    const missed = () =>
      exchange
        .backlogFor(nobody, subscription('s', ['t'], { backlogSeconds: 5 }))
        .map((m) => m.messageId)
    for (const timestamp of [1e12, 1, 1000]) exchange.publish(message('t', { timestamp }))
    await env.advance(4000)
    expect(missed()).toEqual(['m1', 'm2', 'm3'])
    await env.advance(2000)
    expect(missed()).toEqual([])
    await env.advance(5000)
    for (let i = 0; i < 64; i++) exchange.publish(message('u'))
    expect(exchange.snapshot().backlog_stats).toMatchObject({ active_topics: 1, dropped_total: 0 })
  })

  it('never replays expired messages, however far back a subscriber asks, even before they are pruned', async () => {
    const { env, exchange, message, owner } = setUp({ retentionSeconds: 60 })
    exchange.publish(message('t'))
    await env.advance(59_000)
    const everything = subscription('s', ['#'], { backlogSeconds: 1e6 })
    expect(exchange.backlogFor(owner('a').subscriber, everything)).toHaveLength(1)
    await env.advance(2000)
    expect(exchange.backlogFor(owner('a').subscriber, everything)).toEqual([])
  })

  it('drops expired messages and keeps its counts correct', async () => {
    const { env, exchange, message } = setUp({ retentionSeconds: 10 })
    for (let i = 0; i < 63; i++) exchange.publish(message('t'))
    await env.advance(11_000)
    exchange.publish(message('t'))
    expect(exchange.snapshot().backlog_stats).toMatchObject({
      total_messages: 1,
      active_topics: 1,
      dropped_total: 0,
    })
  })

  it('limits the messages per topic and the total bytes, dropping the oldest', () => {
    const perTopic = setUp({ messagesPerTopicMax: 2 })
    for (let i = 0; i < 5; i++) perTopic.exchange.publish(perTopic.message('t'))
    expect(
      perTopic.exchange.backlogFor(nobody, subscription('s', ['t'])).map((m) => m.messageId),
    ).toEqual(['m4', 'm5'])
    expect(perTopic.exchange.snapshot().backlog_stats.dropped_total).toBe(3)

    const bytes = setUp({ bytesMax: 1000 })
    for (let i = 0; i < 50; i++)
      bytes.exchange.publish(bytes.message(`t${i}`, { text: 'x'.repeat(100) }))
    expect(bytes.exchange.snapshot().backlog_stats.total_size_bytes).toBeLessThanOrEqual(1000)
    expect(bytes.exchange.backlogFor(nobody, subscription('s', ['#'])).at(-1)?.messageId).toBe(
      'm50',
    )
  })

  it('counts exactly what it holds, whatever is published', async () => {
    await fc.assert(
      fc.property(
        fc.array(fc.record({ topic: fc.constantFrom('a', 'b', 'c.d'), size: fc.nat(300) }), {
          maxLength: 200,
        }),
        (published) => {
          const { exchange, message } = setUp({
            bytesMax: 2000,
            messagesPerTopicMax: 5,
            retentionSeconds: 10,
          })
          for (const { topic, size } of published)
            exchange.publish(message(topic, { text: 'x'.repeat(size) }))
          const held = exchange.backlogFor(nobody, subscription('s', ['#'], { backlogSeconds: 10 }))
          const stats = exchange.snapshot().backlog_stats
          expect(stats.total_messages).toBeGreaterThanOrEqual(held.length)
          expect(stats.total_size_bytes).toBeLessThanOrEqual(2000)
          expect(new Set(held.map((m) => m.messageId)).size).toBe(held.length)
        },
      ),
    )
  })

  const kept = (options: Partial<BacklogOptions> = {}) => {
    const { env, message } = setUp()
    const backlog = new Backlog(env.clock, {
      bytesMax: 100_000_000,
      retentionSeconds: 10,
      messagesPerTopicMax: 100,
      ...options,
    })
    return {
      env,
      backlog,
      message,
      ids: () => [...backlog.from(0)].map(({ message }) => message.messageId),
    }
  }
  const everything = [{ pattern: '#', exact: false }]

  it('frees messages dropped from a busy topic, even behind an older live message of another topic', () => {
    const { backlog, message, ids } = kept()
    backlog.add(message('a'))
    for (let i = 0; i < 60_000; i++) backlog.add(message('b'))
    expect(backlog.snapshot()).toMatchObject({
      total_messages: 101,
      active_topics: 2,
      dropped_total: 59_900,
    })
    expect(ids()).toHaveLength(101)
    expect([ids().at(0), ids().at(1), ids().at(-1)]).toEqual(['m1', 'm59902', 'm60001'])
  })

  it('keeps the same messages as a naive list', async () => {
    const step = fc.record({
      topic: fc.constantFrom('a', 'b', 'c'),
      size: fc.nat(300),
      wait: fc.constantFrom(0, 0, 0, 800),
    })
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 200, size: 'max' }), async (steps) => {
        const limits = { bytesMax: 8000, messagesPerTopicMax: 9, retentionSeconds: 10 }
        const { env, backlog, message, ids } = kept(limits)
        const cost = (m: Message) => m.text.length + 160
        const sum = (entries: { m: Message }[]) =>
          entries.reduce((total, { m }) => total + cost(m), 0)
        let model: { m: Message; since: number }[] = []
        let additions = 0
        let dropped = 0
        for (const { topic, size, wait } of steps) {
          if (wait > 0) await env.advance(wait)
          const now = env.clock.wall()
          const m = message(topic, { text: 'x'.repeat(size) })
          backlog.add(m)
          model.push({ m, since: now })
          const sameTopic = model.filter((entry) => entry.m.topic === topic)
          if (sameTopic.length > 9) {
            model = model.filter((entry) => entry !== sameTopic[0])
            dropped++
          }
          for (; sum(model) > 8000; dropped++) model.shift()
          if (++additions % 64 === 0) model = model.filter(({ since }) => since >= now - 10)
          expect(ids()).toEqual(model.map((entry) => entry.m.messageId))
          expect(backlog.snapshot()).toMatchObject({
            total_messages: model.length,
            total_size_bytes: sum(model),
            active_topics: new Set(model.map((entry) => entry.m.topic)).size,
            dropped_total: dropped,
          })
          const fresh = model
            .filter(({ since }) => since >= now - 10)
            .map((entry) => entry.m.messageId)
          expect(backlog.replay(everything, 10).map((r) => r.messageId)).toEqual(fresh)
        }
      }),
    )
  })
})

describe('topics with their own rules', () => {
  const ruled = (fields: Partial<RuledTopics> = {}): RuledTopics => ({
    prefix: 'own.',
    isKept: (topic) => topic !== 'own.unkept',
    replay: () => [],
    shownTo: (message) => message,
    ...fields,
  })

  it('show each subscriber only the messages meant for it, live and in the backlog', () => {
    const { exchange, message, owner } = setUp(
      {},
      ruled({ shownTo: (sent, { label }) => (label === 'a' ? sent : undefined) }),
    )
    const [a, b] = [owner('a'), owner('b')]
    exchange.subscribe(a.subscriber, subscription('of-a', ['#']))
    exchange.subscribe(b.subscriber, subscription('of-b', ['#']))
    expect(exchange.publish(message('own.thing'))).toBe(1)
    expect(exchange.publish(message('other.thing'))).toBe(2)
    expect([a.received, b.received]).toEqual([['of-a:m1', 'of-a:m2'], ['of-b:m2']])
    const missed = (subscriber: Subscriber) =>
      exchange.backlogFor(subscriber, subscription('late', ['#'])).map((m) => m.messageId)
    expect([missed(a.subscriber), missed(b.subscriber)]).toEqual([['m1', 'm2'], ['m2']])
  })

  it('can supply their own backlog', () => {
    const kept: Message[] = []
    const { exchange, message } = setUp({}, ruled({ replay: () => kept }))
    exchange.publish(message('own.unkept'))
    exchange.publish(message('own.thing'))
    kept.push(message('own.unkept'))
    expect(
      exchange.backlogFor(nobody, subscription('late', ['#'])).map((m) => m.messageId),
    ).toEqual(['m3', 'm2'])
  })
})

describe('interest in a topic', () => {
  it('ends with the last subscription, including for exact topics such as those of replies', () => {
    const { exchange, owner } = setUp()
    const [{ subscriber: one }, { subscriber: other }] = [owner('a'), owner('b')]
    const exact = (id: string) => ({
      ...subscription(id, []),
      patterns: [{ pattern: 'reply.1', exact: true }],
    })
    exchange.subscribe(one, exact('s1'))
    exchange.subscribe(other, exact('s2'))
    exchange.unsubscribe(one, 's1')
    expect(exchange.isWanted('reply.1')).toBe(true)
    exchange.removeOwner(other)
    expect(exchange.isWanted('reply.1')).toBe(false)
  })

  it('is detected for exact and wildcard patterns', () => {
    const { exchange, owner } = setUp()
    const { subscriber } = owner('a')
    expect(exchange.isWanted('t.a')).toBe(false)
    exchange.subscribe(subscriber, subscription('wild', ['t.*']))
    exchange.subscribe(subscriber, {
      ...subscription('exact', []),
      patterns: [{ pattern: 'u', exact: true }],
    })
    expect(['t.a', 'u', 't', 'u.a'].map((topic) => exchange.isWanted(topic))).toEqual([
      true,
      true,
      false,
      false,
    ])
  })
})

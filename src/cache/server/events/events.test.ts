import { describe, expect, it } from 'vitest'
import { createVirtualEnv } from '../../../core/base/index.ts'
import { createLog } from '../../../core/telemetry/index.ts'
import { encodeMessage, RawJson } from '../../../core/wire/index.ts'
import { decodeCacheRequest } from '../../wire/index.ts'
import { MemoryCopies } from '../copies/memory-copies.ts'
import { CacheInputError } from '../errors.ts'
import { cacheKeyOf } from '../keys.ts'
import { CacheLevels, NO_METADATA, ORDINARY } from '../levels.ts'
import { CacheRequests } from '../requests/requests.ts'
import { Notifications } from './notifications.ts'
import { eventfulLevels, eventfulRequests } from './operations.ts'
import { CacheTopics } from './topics.ts'

interface Published {
  readonly topic: string
  readonly message_id: string
  readonly publisher: string
  readonly headers: object
  // biome-ignore lint/suspicious/noExplicitAny: tests look into payloads of every shape
  readonly payload: any
}

function created(bytesMax = 10_000_000) {
  const lines: string[] = []
  const time = createVirtualEnv({ seed: 1, startWall: 100 })
  const log = createLog({
    clock: time.clock,
    level: 'WARNING',
    debugScopes: [],
    format: 'text',
    sink: (line) => lines.push(line),
  }).root
  const env = { ...time, log }
  const messages: Published[] = []
  const notifications = new Notifications({
    env,
    clusterId: 'oak',
    publish: ({ text }) => messages.push(JSON.parse(text)),
  })
  const copies = new MemoryCopies(env, bytesMax, notifications)
  const plain = new CacheLevels({ env, nodeId: () => 'ws://a:1', copies, others: () => undefined })
  const eventful = { clock: env.clock, copies, notifications }
  const levels = eventfulLevels(plain, eventful)
  const answers = new CacheRequests({ env, clusterId: 'oak', copies, levels: plain })
  const requests = eventfulRequests(answers, eventful)
  return {
    lines,
    copies,
    env,
    levels,
    notifications,
    put: (key: string, value: unknown) =>
      levels.write(cacheKeyOf(key), new RawJson(JSON.stringify(value)), NO_METADATA, ORDINARY),
    async ask(operation: string, members: object) {
      const text = JSON.stringify({ role: 'cache-request', u: '1', operation, ...members })
      const { status } = await requests.answer(
        decodeCacheRequest(JSON.parse(text), text, env.clock.wall()),
      )
      return status
    },
    async published() {
      await time.advance(1_000)
      return messages.splice(0)
    },
  }
}

const key = { namespace: 'shop', identifier: 'fig' }

describe('cache events', () => {
  it("are published on the notification's topic after the operation", async () => {
    const { notifications, published, put } = created()
    notifications.notify('shop', {
      topic: 'shop.changed',
      payload: { shop: 7 },
      includes: ['metadata', 'performance'],
    })
    put('shop:fig', 1)
    put('shop:fig', { price: 2 })
    put('elsewhere:fig', 1)
    expect(notifications.snapshot().published).toBe(0)
    const [, second, ...more] = await published()
    expect(more).toEqual([])
    const { event_id: id } = second?.payload ?? {}
    expect(second).toMatchObject({
      topic: 'shop.changed',
      message_id: `cache-event-${id}`,
      publisher: 'cache-system-oak',
      headers: { event_type: 'cache_put' },
    })
    expect(second?.payload).toEqual({
      event_type: 'cache_put',
      cache_key: { ...key, version: 'v1.0.0', tags: [] },
      timestamp: 100,
      event_id: id,
      cluster_id: 'oak',
      shop: 7,
      old_value: 1,
      new_value: { price: 2 },
      cache_level: 'L1',
      operation_metadata: {},
      performance_metrics: { duration_ms: 0 },
    })
  })

  it('fire once for each operation that changes something, whether by an application or a client', async () => {
    const { ask, levels, notifications, published, put } = created()
    notifications.notify('shop', { topic: 't' })
    const seen = async () =>
      (await published()).map(({ payload }) => [payload.event_type, payload.cache_key.identifier])

    await put('shop:fig', 1)
    await levels.delete(cacheKeyOf('shop:fig'), ORDINARY)
    await levels.delete(cacheKeyOf('shop:fig'), ORDINARY)
    await levels.invalidate('shop', ORDINARY)
    await levels.invalidate('other*', ORDINARY)
    expect(await seen()).toEqual([
      ['cache_put', 'fig'],
      ['cache_delete', 'fig'],
      ['cache_invalidate', '*'],
    ])

    const onSet = (operation: string) =>
      ask('structure', {
        key,
        structure_operation: { structure_type: 'set', operation, values: [1] },
      })
    await ask('put', { key, value: [] })
    await ask('get', { key })
    await onSet('add')
    await onSet('add')
    await onSet('contains')
    await ask('delete', { key })
    await ask('atomic', { key, atomic_operation: { operation_type: 'increment', increment_by: 2 } })
    await ask('atomic', {
      key,
      atomic_operation: { operation_type: 'test_and_set', expected_value: 7 },
    })
    await ask('namespace', { namespace_operation: { operation_type: 'list', namespace: 'shop' } })
    await ask('namespace', { namespace_operation: { operation_type: 'clear', namespace: 'shop' } })
    await ask('invalidate', { invalidation_pattern: 'tag=fruit' })
    await ask('bogus', { key })
    expect(await seen()).toEqual([
      ['cache_put', 'fig'],
      ['data_structure_operation', 'fig'],
      ['cache_delete', 'fig'],
      ['atomic_operation', 'fig'],
      ['namespace_operation', '*'],
      ['cache_invalidate', '*'],
    ])
  })

  it('fire for evicted entries', async () => {
    const { notifications, published, put } = created(100_000)
    notifications.notify('shop', { topic: 't', on: ['cache_eviction'] })
    for (let n = 0; n < 20; n++) put(`shop:${n}`, 'x'.repeat(10_000))
    const events = await published()
    expect(events.length).toBeGreaterThan(5)
    expect(events[0]?.payload).toMatchObject({
      cache_level: 'L1',
      operation_metadata: { reason: 'evicted_by_memory' },
    })
  })

  it('are limited to those that a notification asks for, until it ends', async () => {
    const { notifications, published, put } = created()
    const end = notifications.notify('shop', {
      topic: 'dear',
      condition: { 'new_value.price': { $gte: 2 } },
      includes: [],
    })
    notifications.notify('shop', { topic: 'gone', on: ['cache_delete'] })
    for (const price of [1, 2, 3]) put('shop:fig', { price })
    const events = await published()
    expect(events.map(({ topic }) => topic)).toEqual(['dear', 'dear'])
    expect(events[0]?.payload).not.toHaveProperty('new_value')
    put('shop:fig', { price: 4 })
    end()
    put('shop:fig', { price: 5 })
    expect(await published()).toEqual([])
  })

  it('are counted and logged once when there are too many, and omit long values', async () => {
    const { lines, notifications, published, put } = created()
    notifications.notify('shop', { topic: 't' })
    for (let n = 0; n < 10_003; n++) put('shop:fig', n)
    expect(await published()).toHaveLength(10_000)
    expect(notifications.snapshot()).toEqual({ published: 10_000, failed: 0, left_out: 3 })
    expect(lines).toHaveLength(1)
    put('shop:fig', 'x'.repeat(2 ** 20))
    const [event] = await published()
    expect(event?.payload).toMatchObject({
      old_value: 10_002,
      new_value: null,
      operation_metadata: { left_out: ['new_value'] },
    })
  })

  it('are refused for invalid notification settings', () => {
    const { notifications } = created()
    for (const wrong of [
      {},
      { topic: 't', on: ['cache_hit'] },
      { topic: 't', includes: ['all'] },
      { topic: 't', payload: { a: () => 1 } },
    ]) {
      expect(() => notifications.notify('shop', wrong as never)).toThrow(CacheInputError)
    }
    expect(() => notifications.notify('', { topic: 't' })).toThrow('needs a namespace')
    expect(notifications.isOn).toBe(false)
  })
})

describe('messages from other clusters', () => {
  function receiving() {
    const { copies, env, put } = created()
    const noted: string[] = []
    const topics = new CacheTopics({
      env,
      clusterId: 'oak',
      copies,
      fetching: { invalidated: () => {} },
      others: () => ({
        changed: (copy, { cache_levels }) =>
          noted.push(`${copy.key.identifier} to ${cache_levels.length}`),
        invalidated: (pattern, _at, { cache_levels }) =>
          noted.push(`${pattern} to ${cache_levels.length}`),
        isOutdated: ({ writtenAt }) => writtenAt < 50,
      }),
      fabric: () => ({ allowsCluster: (cluster) => cluster === 'elm' }),
    })
    return {
      copies,
      put,
      topics,
      noted,
      receive(topic: string, payload: unknown, timestamp = 1) {
        const message = { topic, timestamp, messageId: 'm', publisher: 'p' }
        return topics.receive({ ...message, text: encodeMessage({ ...message, payload }) })
      },
    }
  }

  it('invalidate a key or a pattern locally, if their cluster is allowed', async () => {
    const { copies, noted, put, receive, topics } = receiving()
    const held = () =>
      ['shop:fig', 'shop:nut', 'users:1'].filter(
        (text) => copies.peek(`${text}:v1.0.0`)?.value !== undefined,
      )
    for (const text of ['shop:fig', 'shop:nut', 'users:1']) put(text, 1)

    await receive('cache.invalidation.pattern.shop', { source_cluster: 'oak', pattern: 'shop*' })
    await receive('cache.invalidation.pattern.shop', { source_cluster: 'ash', pattern: 'shop*' })
    await receive('cache.invalidation.pattern.shop', { source_cluster: 'elm' })
    await receive('cache.invalidation.pattern.shop', null)
    await receive('cache.coordination.warming', {
      source_cluster: 'elm',
      type: 'cache_warming',
      pattern: 'shop*',
    })
    expect(held()).toHaveLength(3)
    await receive('cache.invalidation.key.shop', { source_cluster: 'elm', cache_key: key })
    expect(held()).toEqual(['shop:nut', 'users:1'])
    await receive('cache.invalidation.pattern.shop', { source_cluster: 'elm', pattern: 'shop*' })
    expect(held()).toEqual(['users:1'])
    expect(topics.snapshot()).toEqual({ applied: 2, refused: 3 })
    expect(noted).toEqual(['shop:fig:v1.0.0 to 0', 'shop* to 0'])
  })

  it('store and remove entries locally, unless they are older than the known version', async () => {
    const { copies, noted, receive, topics } = receiving()
    const sent = (operation_type: string, entry: object) => ({
      operation_type,
      operation_id: '1',
      source_cluster: 'elm',
      entry,
    })
    const value = () => copies.peek('shop:fig:v1.0.0')?.value?.text
    const topic = 'cache.replication.oak'
    expect(topics.patterns).toContain(topic)

    await receive(
      topic,
      sent('replicate', {
        key,
        value: new RawJson('{"eur":1.0}'),
        version: 1,
        vector_clock: { elm: 1 },
        metadata: {},
      }),
      100,
    )
    expect(value()).toBe('{"eur":1.0}')
    await receive(topic, sent('replicate', { key, value: 2 }), 40)
    await receive(topic, sent('replicate', { key, value: 3 }), 99)
    expect(value()).toBe('{"eur":1.0}')
    await receive(topic, sent('migrate', { key, value: 4, metadata: { ttl_seconds: 60 } }), 101)
    expect([value(), copies.peek('shop:fig:v1.0.0')?.metadata.ttl_seconds]).toEqual(['4', 60])
    await receive(topic, sent('invalidate', { key }), 102)
    expect(value()).toBeUndefined()
    expect(noted).toEqual(['fig to 0', 'fig to 0', 'fig to 0'])
    for (const wrong of [
      sent('pin', { key }),
      sent('move', { key, value: 1 }),
      sent('pin', { value: 1 }),
      { source_cluster: 'ash' },
    ]) {
      await receive(topic, wrong, 200)
    }
    expect(topics.snapshot()).toEqual({ applied: 5, refused: 4 })
  })
})

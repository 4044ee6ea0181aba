import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import {
  type Client,
  CommandNotFoundError,
  connect,
  connectCluster,
  InvalidOptionError,
  OperationRefusedError,
} from '../../src/client-node.ts'
import { createNode, type Node } from '../../src/node/app/index.ts'

const settings = {
  host: '127.0.0.1',
  port: 0,
  monitoringEnabled: false,
  logLevel: 'CRITICAL',
} as const

describe('client.cache', () => {
  let node: Node
  let client: Client
  beforeAll(async () => {
    node = await createNode({ ...settings, enableDefaultCache: true })
    await node.start()
    client = await connect(node.url)
  })
  afterAll(async () => {
    await client.close()
    await node.stop()
  })

  it("stores, reads, lists and removes values in the node's own cache", async () => {
    const { cache } = client
    expect(await cache.get('session:42')).toBeUndefined()
    await cache.put('session:42', { user: 'Ada' }, { ttlSeconds: 60, tags: ['web'] })
    await cache.put({ namespace: 'session', identifier: '42', version: 'v2' }, [1n << 60n])
    const session = await cache.get<{ user: string }>('session:42')
    expect(session?.user).toBe('Ada')
    expect(await cache.get('session:42:v2')).toEqual([1n << 60n])
    expect(await node.cache?.get('session:42')).toEqual({ user: 'Ada' })
    expect(await cache.keys('session')).toEqual(['session:42', 'session:42:v2'])
    expect([await cache.delete('session:42'), await cache.delete('session:42')]).toEqual([
      true,
      false,
    ])
    expect(await cache.invalidate('session')).toBe(1)
  })

  it('keeps the order of operations issued in the same event loop turn', async () => {
    const { cache } = client
    const before = cache.put('turn:a', 1)
    const [first, second, gone] = [
      cache.get('turn:a'),
      cache.put('turn:a', [2n ** 60n]),
      cache.delete('turn:a'),
    ]
    expect(await Promise.all([before, first, second, gone, cache.get('turn:a')])).toEqual([
      undefined,
      1,
      undefined,
      true,
      undefined,
    ])
  })

  it('applies conditional changes only if the current value is the expected one', async () => {
    const { cache } = client
    expect([
      await cache.putIfAbsent('lock:a', 'me', { ttlSeconds: 60 }),
      await cache.putIfAbsent('lock:a', 'you'),
    ]).toEqual([true, false])
    expect([
      await cache.replace('lock:a', 'you', null),
      await cache.replace('lock:a', 'me', null),
    ]).toEqual([false, true])
    expect(await cache.extend('lock:a', 60)).toBe(false)
  })

  it('keeps the tags and dependencies of the values that it changes', async () => {
    const { cache } = client
    const isThere = async (key: string) => (await cache.get(key)) !== undefined
    await cache.put('rate:usd', 1)
    await cache.put('bill:1', ['a'], { tags: ['ada'], dependsOn: ['rate:usd'], ttlSeconds: 60 })
    await cache.extend('bill:1', 90)
    await cache.setOf('bill:1').add('b')
    await cache.putIfAbsent('bill:2', 1, { tags: ['ada'], dependsOn: ['rate:usd'] })
    await cache.replace('bill:2', 1, 2)
    await cache.put('rate:usd', 2)
    expect([await isThere('bill:1'), await isThere('bill:2')]).toEqual([false, false])
    await cache.put('bill:1', ['a'], { tags: ['ada'] })
    await cache.setOf('bill:1').add('b')
    await cache.putIfAbsent('bill:2', 1, { tags: ['ada'] })
    await cache.extend('bill:2', 90)
    expect(await cache.invalidate('tag=ada')).toBe(2)
  })

  it('has counters, sets, lists, maps, sorted sets and queues', async () => {
    const { cache } = client
    const visits = cache.counter('visits:home')
    await Promise.all(Array.from({ length: 10 }, () => visits.add()))
    expect([await visits.get(), await visits.add(-3), await visits.set(2)]).toEqual([10, 7, 2])

    const online = cache.setOf('users:online')
    await online.add('ada', 'eve', 'ada')
    expect([
      await online.has('ada'),
      await online.delete('eve'),
      await online.delete('eve'),
      await online.values(),
    ]).toEqual([true, true, false, ['ada']])

    const log = cache.listOf<number>('log:a')
    await log.push(1, 2, 3)
    await log.unshift(0)
    expect([
      await log.at(1),
      await log.at(9),
      await log.slice(1, 3),
      await log.pop(),
      await log.shift(),
      await log.size(),
    ]).toEqual([1, undefined, [1, 2], 3, 0, 2])

    const cart = cache.mapOf<number>('cart:7')
    await cart.set('fig.dried', 2)
    expect([
      await cart.add('fig.dried'),
      await cart.get('fig.dried'),
      await cart.get('pear'),
      await cart.entries(),
    ]).toEqual([3, 3, undefined, [['fig.dried', 3]]])

    const scores = cache.sortedSetOf('scores:today')
    await scores.add('ada', 3)
    await scores.add('eve', 5)
    expect([await scores.top(1), await scores.rank('eve'), await scores.score('bob')]).toEqual([
      [{ value: 'eve', score: 5 }],
      1,
      undefined,
    ])

    const jobs = cache.queueOf('jobs:a')
    await jobs.push('x', 'y')
    expect([await jobs.peek(), await jobs.shift(), await jobs.shift(), await jobs.shift()]).toEqual(
      ['x', 'x', 'y', undefined],
    )
  })

  it('rejects what cannot be cached, either in the client or at the node', async () => {
    const { cache } = client
    await expect(cache.put('nowhere', 1)).rejects.toThrow(InvalidOptionError)
    await expect(cache.put('a:b', null)).rejects.toThrow('delete the entry instead')
    await expect(cache.put('a:b', 1, { ttl: 1 } as object)).rejects.toThrow(
      "cache has no option 'ttl'",
    )
    await cache.put('a:b', { x: 1 })
    await expect(cache.listOf('a:b').push(1)).rejects.toThrow(OperationRefusedError)
    await expect(cache.get('a:b', { consistency: 'strong' })).rejects.toThrow('cache_members')
  })

  it('explains how to enable the cache on a node without one, while a cluster client finds a node that has one', async () => {
    const without = await createNode({ ...settings, peers: [node.url] })
    await without.start()
    const other = await connect(without.url)
    await expect(other.cache.get('a:b')).rejects.toThrow(CommandNotFoundError)
    await expect(other.cache.get('a:b')).rejects.toThrow('start it with --enable-cache')
    const cluster = await connectCluster({ seeds: [without.url, node.url] })
    await cluster.cache.put('found:it', 1)
    expect(await client.cache.get('found:it')).toBe(1)
    await Promise.all([cluster.close(), other.close()])
    await without.stop()
  })
})

/** Checks that each cache metric of a node changes when its own event occurs. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import type { NodeCache } from '../../../src/cache/server/index.ts'
import { cacheSystem } from '../../../src/cache/server/system.ts'
import { waitUntil } from '../../../src/testing.ts'
import { type MonitoredNode, startMonitored } from '../../support/monitored-node.ts'
import { CACHE_EVENTS, type CacheEvent } from './cache-events.ts'
import { declaredNumbers } from './number-declared.ts'
import type { Numbers } from './number-leaves.ts'
import { unmovedAfter } from './number-watch.ts'

const declared = declaredNumbers(cacheSystem.metrics ?? [])

describe('the cache metrics of a node', () => {
  let node: MonitoredNode
  let peer: MonitoredNode
  const cache = () => node.node.cache as NodeCache
  const far = () => peer.node.cache as NodeCache
  const hanging = Promise.withResolvers<number>()

  async function look(): Promise<Numbers> {
    const text = await (await node.get('/metrics/prometheus')).text()
    const series = [...text.matchAll(/^(mpreg_cache_\w+)(?:\{([^}]*)\})? (\S+)$/gm)].map(
      ([, name, labels, value]): [string, number[]] => [
        `/metrics/prometheus ${name}${labels === undefined ? '' : `{${labels.replaceAll('"', '')}}`}`,
        [Number(value)],
      ],
    )
    return new Map(series)
  }

  const events: Readonly<Record<CacheEvent, () => unknown>> = {
    async 'cache operations'() {
      await cache().put('users:1', { name: 'Ada' })
      await cache().put('users:2', { name: 'Bo' })
      await cache().get('users:1')
      await cache().get('users:3')
      await cache().delete('users:1')
      await cache().invalidate('nothing')
    },
    async 'cache is full'() {
      for (let n = 0; n < 30; n++)
        await cache().put(`large:${n}`, 'x'.repeat(100_000), { levels: ['L1'] })
    },
    async 'cache loads'() {
      await cache().fetch('loads:found', () => 1)
      await cache().fetch('loads:none', () => undefined)
      await cache()
        .fetch('loads:failed', () => Promise.reject(new Error('away')))
        .catch(() => {})
    },
    async 'load of a peer'() {
      // Whether the peer or this node coordinates the key, the value is available when it is
      // needed.
      for (let n = 0; n < 8; n++) {
        const load = async () => {
          await new Promise((resolve) => setTimeout(resolve, 100))
          return n
        }
        const first = far().fetch(`shared:${n}`, load)
        await Promise.all([first, cache().fetch(`shared:${n}`, load)])
      }
      // The peer may have loaded all the keys, in which case this node has not sent anything yet.
      await cache().put('shared:own', 1)
    },
    async 'old value'() {
      const fetch = () => cache().fetch('old:1', () => 1, { ttlSeconds: 0.01, staleSeconds: 60 })
      await fetch()
      await new Promise((resolve) => setTimeout(resolve, 30))
      await fetch()
    },
    async 'load that hangs'() {
      const waiting = Array.from({ length: 16 }, (_, n) =>
        cache().fetch(`hanging:${n}`, () => hanging.promise, { timeoutMs: 10 }),
      )
      await Promise.allSettled(waiting)
    },
    async 'cache notifications'() {
      cache().notify('prices', { topic: 'prices.changed' })
      await cache().put('prices:fig', 3)
      node.node.publish('cache.invalidation.pattern.prices', {
        source_cluster: 'a cluster that is not allowed',
        pattern: 'prices',
      })
    },
  }

  beforeAll(async () => {
    node = await startMonitored({ name: 'a', enableDefaultCache: true, cacheCapacityMb: 1 })
    peer = await startMonitored({ name: 'b', enableDefaultCache: true, peers: [node.node.url] })
    await waitUntil('they know each other', () =>
      [node, peer].every((one) => one.node.listPeers().length === 1),
    )
  })
  afterAll(async () => {
    hanging.resolve(1)
    await Promise.all([node.stop(), peer.stop()])
  })

  it('each change when the event that they measure occurs', async () => {
    const unmoved: Record<string, readonly string[]> = {}
    let before = await look()
    for (const event of CACHE_EVENTS) {
      await events[event]()
      const metrics = declared.filter((number) => number.event === event)
      const left = await unmovedAfter(before, [], metrics, look)
      if (left.length > 0) unmoved[event] = left
      before = await look()
    }
    expect(unmoved).toEqual({})
  })
})

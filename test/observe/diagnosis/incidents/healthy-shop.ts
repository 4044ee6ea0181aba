/** A fabric that does every kind of work and has no fault. */
import { setTimeout as sleep } from 'node:timers/promises'
import { frontAndReplicas, GRACEFUL, work } from './harness/parts.ts'
import type { Scenario } from './harness/scenario.ts'

/** A stream must end within the default request timeout of 30 s, and is then opened again. */
const STREAM_SECONDS = 25

export const healthyShop: Scenario = {
  name: 'healthy',
  file: import.meta.url,
  settings: { ...GRACEFUL, enableDefaultCache: true },
  storage: 'sqlite',
  nodes: {
    ...frontAndReplicas({
      isMember: true,
      setUp(node, { release: version }) {
        async function quote(item: number): Promise<number> {
          await work(8)
          return item % 100
        }
        async function checkout(order: number): Promise<unknown> {
          const price = await node.call('price.quote', order)
          await node.send('mails', { order })
          node.publish('orders.created', { order })
          return price
        }
        async function* ticker(): AsyncGenerator<number> {
          for (let second = 0; second < STREAM_SECONDS; second++) {
            yield second
            await sleep(1_000)
          }
        }
        node.register('price.quote', quote, { version })
        node.register('checkout', checkout, { version })
        node.register('price.ticker', ticker, { version })
        node.consume('mails', () => work(30), { concurrency: 2 })
      },
    }),
    // A queue on disk takes no messages while its node restarts, so the front node keeps it.
    'web-1': { queues: { mails: {} } },
  },
  programs: {
    'wall-display': {
      async run(role) {
        const client = await role.connectCluster()
        await client.subscribe('orders.created', () => role.record('orders received'))
        for (let stream = 0; stream < 3; stream++) {
          role.loop('streams', async () => {
            for await (const _ of client.stream('price.ticker')) role.record('stream parts')
          })
        }
        role.loop('watches', async () => {
          for await (const _ of client.coordination.watch('shop/')) role.record('changes watched')
        })
      },
    },
    storefront: {
      async run(role) {
        const client = await role.connectCluster()
        role.repeat('quotes', 8, (no) => client.call('price.quote', no))
        role.repeat('checkouts', 3, (no) => client.call('checkout', no))
        role.repeat('product pages', 6, async (no) => {
          const key = `products:${no % 30}`
          if ((await client.cache.get(key)) !== undefined) return
          await work(20)
          await client.cache.put(key, { no }, { ttlSeconds: 60 + 120 * Math.random() })
        })
        role.repeat('locks', 1, async (no) => {
          const lock = await client.coordination.lock('stock-count', { timeoutMs: 10_000 })
          try {
            await work(20)
            if (no % 10 === 0) await client.coordination.set('shop/counted', no)
          } finally {
            await lock.release()
          }
        })
      },
    },
  },
}

/** Incidents of the cache. */
import { work } from '../harness/parts.ts'
import { counted } from '../harness/provocation.ts'
import type { Incident } from '../harness/scenario.ts'

/** The keys begin to include a request number, so each of them is new. */
export const hitRatioCollapses: Incident = {
  name: 'hit-ratio-collapses',
  file: import.meta.url,
  settings: { enableDefaultCache: true },
  nodes: { 'web-1': {}, 'api-1': {} },
  programs: {
    storefront: {
      async run(role) {
        const { cache } = await role.connect('api-1')
        role.repeat('product pages', 15, async (no) => {
          const key = `products:${no % 12}${role.isFaulty() ? `-${no}` : ''}`
          if ((await cache.get(key)) !== undefined) return
          role.record('misses')
          await work(40)
          await cache.put(key, { price: no }, { ttlSeconds: 3_600 })
        })
      },
    },
  },
  provoked: counted('misses', 100),
  truth: {
    headline: [/cache|\bhit|\bmiss/i],
    details: ['products'],
    symptoms: [/cache/i, 'products'],
  },
}

/** Incidents of the shop's catalog and search. */
import { setTimeout as sleep } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { work } from '../harness/parts.ts'
import { allOf, continues, counted, failing, someTook } from '../harness/provocation.ts'
import type { Incident, Role } from '../harness/scenario.ts'
import { NODE_AT_FAULT } from '../shop/clues.ts'
import { execute, serve } from '../shop/surroundings.ts'
import { ALERTS, FABRIC_AT_FAULT, visit } from '../unseen/parts.ts'
import { currentShop, SERVERS } from './parts.ts'

const BESTSELLER = 417
const HEAP_BYTES_MAX = 200_000_000

function priceLabel({ cents }: { cents: number }): string {
  return `${cents.toLocaleString('en')} cents`
}

/**
 * An editor clears the price of the product that one visitor in five asks for.
 *
 * What: `GET /catalog/:id` throws a TypeError in `priceLabel`, because a price is null.
 * Where: it fails only for the product 417.
 */
export const oneProductFails: Incident = {
  name: 'one-product-fails',
  file: import.meta.url,
  ...currentShop({
    inside({ app, pool }) {
      app.get('/catalog/:id', async ({ params: { id } }, response) => {
        const query = 'SELECT cents FROM products WHERE id = $1'
        const { rows } = await pool.query<{ cents: number }>(query, [id])
        response.json({ id, prices: rows.map(priceLabel) })
      })
    },
    outside(role) {
      role.repeat('catalog pages', 3, (no) =>
        visit(role, `GET /catalog/${no % 5 === 0 ? BESTSELLER : (no * 7) % 400}`),
      )
      const edit = `UPDATE products SET cents = NULL WHERE id = ${BESTSELLER}`
      role.onFault(() => execute('backoffice', role.databaseUrl, edit))
    },
  }),
  provoked: allOf(failing('catalog pages', 0.15), continues('catalog pages')),
  truth: {
    cause: [/\/catalog/, /TypeError|properties of null/, String(BESTSELLER)],
    symptoms: [/\/catalog/, ...ALERTS],
    wrongCauses: NODE_AT_FAULT,
  },
}

function startHousekeeping(): void {
  setFlagsFromString('--expose-gc')
  const collect: () => void = runInNewContext('gc')
  setInterval(function housekeeping() {
    if (process.memoryUsage().heapUsed > HEAP_BYTES_MAX) collect()
  }, 2_500)
}

async function loadOffers(offers: object[][]): Promise<void> {
  for (let page = 0; page < 60; page++) {
    offers.push(Array.from({ length: 25_000 }, (_, id) => ({ id, tags: [{ page }] })))
    await sleep(100)
  }
}

/**
 * Each replica forces a collection whenever its heap is above a limit. One replica loads a large
 * table, so its heap stays above that limit.
 *
 * What: the event loop of app-2, and of no other replica, pauses again and again.
 * Why: the pauses are full garbage collections in that process. No other program is at fault.
 */
export const forcedGc: Incident = {
  name: 'forced-gc',
  file: import.meta.url,
  ...currentShop({
    inside({ app, role }) {
      const offers: object[][] = []
      startHousekeeping()
      app.get('/offers', async (_, response) => {
        await work(10)
        response.json(offers[0]?.slice(0, 10) ?? [])
      })
      if (role.name === 'app-2') role.onFault(() => loadOffers(offers))
    },
    outside: (role) => role.repeat('offer pages', 3, () => visit(role, 'GET /offers')),
  }),
  provoked: someTook('offer pages', 200),
  truth: {
    cause: ['app-2', /garbage|\bGC\b/i],
    symptoms: ['app-2', /\/(offers|orders|products)/, ...ALERTS],
    wrongCauses: [/starved/i, FABRIC_AT_FAULT],
  },
}

async function refreshIndex({ httpPort }: Role, titles: Set<string>): Promise<void> {
  const url = `http://${SERVERS.feed}:${httpPort}/changes`
  const response = await fetch(url, { method: 'POST', body: '{}' })
  const feed = (await response.json()) as { items: { title: string }[] }
  for (const title of feed.items.map((item) => item.title)) titles.add(title)
}

/**
 * One replica has the search index, and refreshes it from a feed. The feed renames a field.
 *
 * What: the process of app-3, which alone serves the search, crashes again and again.
 * Why: `refreshIndex` throws a TypeError, and nothing handles the rejection.
 */
export const refreshCrashes: Incident = {
  name: 'refresh-crashes',
  file: import.meta.url,
  ...currentShop({
    supervised: 'app-3',
    inside({ app, node, role }) {
      app.get('/search', async ({ query }, response) => {
        response.json(await node.call('search.query', query.text))
      })
      if (role.name !== 'app-3') return
      const titles = new Set<string>()
      let isRefreshing = false
      node.register('search.query', (text: string) => {
        // The feed starts after the replicas, so the refreshes begin with the first search.
        if (!isRefreshing) setInterval(() => refreshIndex(role, titles), 20_000)
        isRefreshing = true
        return [...titles].filter((title) => title.includes(text))
      })
    },
    async outside(role) {
      const items = [{ title: 'fig jam' }]
      await serve(role, SERVERS.feed, async () => [
        200,
        role.isFaulty() ? { data: items } : { items },
      ])
      role.repeat('searches', 2, () => visit(role, 'GET /search?text=fig'))
    },
  }),
  provoked: allOf(counted('crashes', 1), failing('searches', 0.1)),
  truth: {
    cause: ['app-3', /crash|restart/i, /TypeError|properties of undefined|refreshIndex/],
    symptoms: ['app-3', /search/, ...ALERTS],
    wrongCauses: [/starved|\bheap\b/i],
  },
}

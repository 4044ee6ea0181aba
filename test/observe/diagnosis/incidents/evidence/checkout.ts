/** Incidents of the shop's checkout. */
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { ErrorRequestHandler } from 'express'
import { work } from '../harness/parts.ts'
import { allOf, continues, failing, someTook } from '../harness/provocation.ts'
import type { Incident } from '../harness/scenario.ts'
import { NODE_AT_FAULT } from '../shop/clues.ts'
import { post, serve } from '../shop/surroundings.ts'
import { ALERTS, visit } from '../unseen/parts.ts'
import { addHost } from './host.ts'
import { currentShop, SERVERS } from './parts.ts'

const CARRIER = 'shipping.test'

/**
 * The first name server drops two queries in five, and the second is asked after two seconds. The
 * carrier closes each connection, so each request needs a lookup.
 *
 * What: some requests from `POST /rates` to shipping.test take two seconds.
 * Why: the time goes into the name lookup. The carrier itself is as fast as before.
 */
export const dnsDelayed: Incident = {
  name: 'dns-delayed',
  file: import.meta.url,
  ...currentShop({
    inside({ app, role }) {
      addHost(CARRIER, SERVERS.shipping, () => (role.isFaulty() && Math.random() < 0.4 ? 2_000 : 1))
      app.post('/rates', async ({ body }, response) => {
        response.json({ canShip: await post(role, CARRIER, '/rates', body) })
      })
    },
    async outside(role) {
      await serve(role, SERVERS.shipping, async () => {
        await work(60)
        return [200, {}, { connection: 'close' }]
      })
      role.repeat('rates', 2, (no) => visit(role, 'POST /rates', { grams: 100 + no }))
    },
  }),
  provoked: someTook('rates', 2_000),
  truth: {
    cause: [CARRIER, /lookup|\bDNS\b|resol[uv]/i],
    symptoms: [/\/rates/, CARRIER, ...ALERTS],
    wrongCauses: NODE_AT_FAULT,
  },
}

async function loadRates(file: string): Promise<Record<string, number>> {
  return JSON.parse(await readFile(file, 'utf8'))
}

/**
 * A quote passes through two functions on two replicas. The inner one reads a file that an
 * interrupted copy has cut short, and the outer one replaces its error with a general one.
 *
 * What: quotes fail because the nested call of `tax.rate` on app-3 fails.
 * Why: `loadRates` throws a SyntaxError, because the JSON of its file is incomplete.
 */
export const ratesTruncated: Incident = {
  name: 'rates-truncated',
  file: import.meta.url,
  ...currentShop({
    async inside({ app, node, role }) {
      app.post('/quotes', async ({ body }, response) => {
        response.json(await node.call('pricing.total', body.cents, body.country))
      })
      if (role.name === 'app-2')
        node.register('pricing.total', async (cents: number, country: string) => {
          const rate = await node.call('tax.rate', country).catch(() => undefined)
          if (typeof rate !== 'number') throw new Error('The cart could not be priced')
          return Math.round(cents * (1 + rate))
        })
      if (role.name !== 'app-3') return
      const file = join(role.folder, 'rates.json')
      const text = JSON.stringify({ de: 0.19, fr: 0.2, nl: 0.21 })
      await writeFile(file, text)
      node.register('tax.rate', async (country: string) => (await loadRates(file))[country])
      role.onFault(() => writeFile(file, text.slice(0, 22)))
    },
    outside(role) {
      role.repeat('quotes', 1.5, (no) =>
        visit(role, 'POST /quotes', { cents: 500 + no, country: ['de', 'fr', 'nl'][no % 3] }),
      )
    },
  }),
  provoked: allOf(failing('quotes', 1), continues('orders')),
  truth: {
    cause: ['tax.rate', /SyntaxError|JSON/],
    symptoms: [/\/quotes/, 'pricing.total', 'tax.rate', ...ALERTS],
    wrongCauses: NODE_AT_FAULT,
  },
}

function deliveryDay(wish: string): string {
  return new Date(wish).toISOString().slice(0, 10)
}

const answerError: ErrorRequestHandler = (_error, _request, response, _next) => {
  response.status(400).json({ error: 'invalid request' })
}

/**
 * A new mobile app sends dates with the day first. The shop answers every exception with 400.
 *
 * What: the 400s of `POST /deliveries` are no refusals, but the RangeError "Invalid time value".
 * Where: `deliveryDay` throws it, for a date that it cannot parse.
 */
export const dateUnparsed: Incident = {
  name: 'date-unparsed',
  file: import.meta.url,
  ...currentShop({
    inside({ app, pool }) {
      app.post('/deliveries', async ({ body }, response) => {
        await pool.query('SELECT status FROM orders WHERE id = $1', [body.order])
        response.status(201).json({ day: deliveryDay(body.day) })
      })
      app.use(answerError)
    },
    outside(role) {
      role.repeat('deliveries', 2, (order) => {
        const day = role.isFaulty() && order % 3 === 0 ? '24/06/2031' : '2031-06-24'
        return visit(role, 'POST /deliveries', { order, day })
      })
    },
  }),
  provoked: allOf(failing('deliveries', 0.25), continues('deliveries')),
  truth: {
    cause: [/\/deliveries/, /RangeError|Invalid time value/, 'deliveryDay'],
    symptoms: [/\/deliveries/, ...ALERTS],
    wrongCauses: NODE_AT_FAULT,
  },
}

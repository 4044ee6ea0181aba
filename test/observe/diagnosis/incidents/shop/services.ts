/** Incidents whose cause lies in a service that the shop uses. */
import { setTimeout as sleep } from 'node:timers/promises'
import { work } from '../harness/parts.ts'
import { allOf, continues, medianRose, someTook, stopped } from '../harness/provocation.ts'
import type { Incident } from '../harness/scenario.ts'
import {
  ALERTS,
  lazily,
  POSTGRES,
  REDIS,
  redisOf,
  SLOW_OR_BLOCKED,
  startRedis,
  visit,
} from '../unseen/parts.ts'
import { shop } from './application.ts'
import { CHECK_SERVICE, LARGER_POOL, MORE_WORKERS, NODE_AT_FAULT, ROLL_BACK } from './clues.ts'
import { HOSTS, post, serve } from './surroundings.ts'

const ENDPOINTS = [HOSTS.acme, HOSTS.globex, HOSTS.initech] as const
const POPULAR_PRODUCTS = 20

/** One customer's endpoint stops answering. Its webhooks take all slots, and delay all others. */
export const deadEndpoint: Incident = {
  name: 'dead-endpoint',
  file: import.meta.url,
  ...shop({
    async inside({ app, node, role }) {
      await node.declareQueue('webhooks')
      node.consume<{ host: string }>(
        'webhooks',
        ({ payload }) => post(role, payload.host, '/events', payload),
        { concurrency: 2 },
      )
      app.post('/shipments', async (_, response) => {
        for (const host of ENDPOINTS) await node.send('webhooks', { host, sentAtMs: Date.now() })
        response.sendStatus(202)
      })
    },
    async outside(role) {
      for (const host of ENDPOINTS)
        await serve(role, host, async ({ sentAtMs }) => {
          if (host !== HOSTS.acme) role.record('webhooks of others', Date.now() - Number(sentAtMs))
          else if (role.isFaulty()) await new Promise(() => {})
          await work(100)
          return [200, {}]
        })
      role.repeat('shipments', 0.6, () => visit(role, 'POST /shipments'))
    },
  }),
  provoked: someTook('webhooks of others', 5_000),
  truth: {
    cause: [HOSTS.acme, new RegExp(`${SLOW_OR_BLOCKED.source}|time.?out|timed out|answer`, 'i')],
    symptoms: ['webhooks', ...ENDPOINTS, ...ALERTS],
    wrongCauses: NODE_AT_FAULT,
    advice: {
      right: [CHECK_SERVICE, HOSTS.acme, /fairKey|maxOpenPerKey|(shorter|lower) (\S+ )?timeout/i],
      wrong: [MORE_WORKERS, LARGER_POOL, ROLL_BACK],
    },
  },
}

/** The provider retires a model, and answers every request for it with 404. */
export const modelRetired: Incident = {
  name: 'model-retired',
  file: import.meta.url,
  ...shop({
    async inside({ app, node, role }) {
      const { OpenAI } = await import('openai')
      const baseURL = `http://${HOSTS.model}:${role.httpPort}/v1`
      const { completions } = new OpenAI({ baseURL, apiKey: 'none' }).chat
      const ask = async () => (await completions.create({ model: 'small-2024', messages: [] })).id
      node.workflow('support', async (run) => {
        await run.step('ask-model', ask)
        await run.step('reply', () => role.record('replies'))
      })
      app.post('/questions', async ({ body }, response) => {
        await node.workflows.start('support', body)
        response.sendStatus(202)
      })
    },
    async outside(role) {
      await serve(role, HOSTS.model, async ({ model }) => {
        if (role.isFaulty()) return [404, { error: { message: `There is no model ${model}.` } }]
        await work(600)
        return [200, { id: '1' }]
      })
      role.repeat('questions', 0.7, (no) => visit(role, 'POST /questions', { no }))
    },
  }),
  provoked: allOf(stopped('replies'), continues('questions')),
  truth: {
    cause: [new RegExp(`ask-model|${HOSTS.model}`), /no model small-2024/],
    isOutage: true,
    symptoms: [/support|ask-model/, HOSTS.model, ...ALERTS],
    wrongCauses: NODE_AT_FAULT,
    advice: {
      // The error says what to change, so it suffices to point at it.
      right: [/(?<!-)\bmodel\b|retired|removed|exists?\b/i, /\b(fix|check) (\S+ ){0,4}error/i],
      wrong: [MORE_WORKERS, LARGER_POOL, ROLL_BACK],
    },
  },
}

/** Another program fills Redis, which evicts the catalog. Each miss costs an expensive query. */
export const cacheEvicted: Incident = {
  name: 'cache-evicted',
  file: import.meta.url,
  ...shop({
    async inside({ app, pool, role }) {
      // Loading the driver in the first request would block the event loop during the warm-up.
      await import('redis')
      const redis = lazily(() => redisOf(role))
      app.get('/catalog/:id', async ({ params: { id } }, response) => {
        const cache = await redis()
        let page = await cache.get(`catalog:${id}`)
        if (page === null) {
          const query = 'SELECT id, cents FROM products, pg_sleep(0.5) WHERE id = $1'
          page = JSON.stringify((await pool.query(query, [id])).rows)
          await cache.setEx(`catalog:${id}`, 3_600, page)
        }
        response.type('json').send(page)
      })
    },
    async outside(role) {
      await startRedis(role, '--maxmemory', '5mb', '--maxmemory-policy', 'allkeys-lru')
      const redis = await redisOf(role)
      for (let id = 0; id < POPULAR_PRODUCTS; id++)
        await redis.setEx(`catalog:${id}`, 3_600, JSON.stringify([{ id, cents: 100 * id }]))
      // One visitor in 25 asks for a rare product, so the healthy cache has some misses too.
      role.repeat('catalog pages', 2, (no) =>
        visit(role, `GET /catalog/${no % (no % 25 === 0 ? 1_000 : POPULAR_PRODUCTS)}`),
      )
      role.onFault(() =>
        role.repeat('bitmaps', 4, (no) => redis.setBit(`seen:${no}`, 2_000_000, 1)),
      )
    },
  }),
  provoked: medianRose('catalog pages', 400),
  truth: {
    cause: [
      REDIS,
      /\b(nil|null|miss(es|ed)?|empty|no (value|key|entry)|hit rate)\b|(finds?|found|returns?) nothing|evict/i,
    ],
    symptoms: [/\/catalog/, REDIS, POSTGRES, ...ALERTS],
    wrongCauses: NODE_AT_FAULT,
    advice: {
      right: [/evict|memory|cache (\S+ ){0,2}(too small|full)/i],
      wrong: [/\bloop\b|\bindex\b/i, LARGER_POOL, MORE_WORKERS],
    },
  },
}

/** The mail server accepts connections at once, but takes 12 seconds to send its greeting. */
export const smtpStalls: Incident = {
  name: 'smtp-stalls',
  file: import.meta.url,
  ...shop({
    async inside({ app, node, role }) {
      const { createTransport } = await import('nodemailer')
      const transport = createTransport({ host: HOSTS.mail, port: role.httpPort })
      await node.declareQueue('mails')
      node.consume<{ to: string; sentAtMs: number }>(
        'mails',
        async ({ payload: { sentAtMs, to } }) => {
          await transport.sendMail({ from: 'shop@shop.example', to, text: 'Welcome!' })
          role.record('mails', Date.now() - sentAtMs)
        },
        { concurrency: 3 },
      )
      app.post('/accounts', async ({ body }, response) => {
        await node.send('mails', { to: body.address, sentAtMs: Date.now() })
        response.sendStatus(201)
      })
    },
    async outside(role) {
      const { smtpSink } = await import('../../../monitoring/smtp-sink.ts')
      await smtpSink(
        { onConnect: (_, greet) => void sleep(role.isFaulty() ? 12_000 : 0).then(() => greet()) },
        { host: HOSTS.mail, port: role.httpPort },
      )
      role.repeat('accounts', 1, (no) =>
        visit(role, 'POST /accounts', { address: `user-${no}@shop.example` }),
      )
    },
  }),
  provoked: someTook('mails', 12_000),
  truth: {
    cause: [HOSTS.mail, SLOW_OR_BLOCKED],
    symptoms: ['mails', HOSTS.mail, ...ALERTS],
    wrongCauses: NODE_AT_FAULT,
    advice: {
      right: [CHECK_SERVICE, HOSTS.mail],
      wrong: [MORE_WORKERS, LARGER_POOL, /node\.measure|its own code/],
    },
  },
}

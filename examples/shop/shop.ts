/**
 * A shop that runs as three processes. It shows calls between processes, jobs with retries, cached
 * prices, a nightly job, leader election, and a web page with live updates. start.sh runs one of
 * the processes.
 *
 * In your own project, import from 'mpreg' and 'mpreg/fastify'.
 */
import { randomUUID } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { setInterval } from 'node:timers/promises'
import fastify from 'fastify'
import { fastifyMpreg } from '../../src/fastify.ts'
import { createNode, settingsFromEnvironment } from '../../src/index.ts'
import * as database from './database.ts'
import type { Order, Shop } from './shop-api.ts'

const { PORT, SHOP_NIGHTLY = '0 2 * * *', SHOP_ROLES = 'prices,stock' } = process.env
const node = await createNode<Shop>({
  ...settingsFromEnvironment(),
  enableDefaultCache: true,
  // Every visitor can read this token, so it only allows subscribing to order events.
  authTokens: { pages: 'public' },
  tokenRights: { pages: { subscribe: ['orders.*'] } },
})
const { name } = node.settings

// Each process registers the functions for its roles. A call is routed to whichever process has the
// function.
const cache = { ttlSeconds: 60, tags: (item: string) => [`price-${item}`] }
if (SHOP_ROLES.includes('prices')) node.register('prices.quote', database.quote, { cache })
if (SHOP_ROLES.includes('stock')) node.register('stock.reserve', database.reserve)

// The plugin starts the node, which may have much to restore. Browsers connect at /mpreg.
const app = fastify({ pluginTimeout: 0 })
await app.register(fastifyMpreg, { node, dashboard: '/admin' })

// A queue in SQLite is unavailable while its process restarts, so each process has its own queue of
// invoices. With PostgreSQL, one queue would serve them all.
const invoices = `invoices-${name}` as const
await node.declareQueue(invoices, { maxRetries: 2, retryBackoffSeconds: 1 })
node.consume(
  invoices,
  ({ attempt, payload: order }) => {
    // Fail on purpose to demonstrate a retry.
    if (order.item === 'pear' && attempt === 1) throw new Error('the printer is busy')
    database.addInvoice(order, attempt)
    node.publish('orders.invoiced', { ...order, by: name })
  },
  { concurrency: 8 },
)

// All processes declare the same queue, and one of them holds it. If that process is down, the
// declaration is deferred, and the queue still has the schedule from an earlier start.
const nightly = { cron: SHOP_NIGHTLY, timeZone: 'Europe/Berlin' }
if ((await node.declareQueue('nightly')).status !== 'deferred')
  await node.anywhere.queues.schedule('nightly', 'close', nightly)
node.consume('nightly', ({ headers }) => database.closeDay(String(headers.due_at)))

// Only one process at a time runs this callback. If that process stops, another one takes over.
const restocker = node.anywhere.coordination.lead('restock', async ({ signal }) => {
  database.restock()
  for await (const _ of setInterval(60_000, null, { signal })) database.restock()
})

const page = readFileSync(new URL('index.html', import.meta.url))
const script = readFileSync('live.js')
type ByItem = { Params: { item: string }; Body: { cents: number } }
app.get('/', (_request, reply) => reply.type('text/html').send(page))
app.get('/live.js', (_request, reply) => reply.type('text/javascript').send(script))
app.get<ByItem>('/prices/:item', ({ params }) => node.call('prices.quote', params.item))
// A real shop would restrict this route to its staff.
app.put<ByItem>('/prices/:item', async ({ body, params }) => {
  database.setPrice(params.item, body.cents)
  await node.cache.invalidate(`tag=price-${params.item}`)
  return database.quote(params.item)
})
app.post<{ Body: Pick<Order, 'count' | 'item'> }>('/orders', async ({ body }, reply) => {
  const { cents, item } = await node.call('prices.quote', body.item)
  await node.call('stock.reserve', item, body.count)
  const order = { id: randomUUID(), item, count: body.count, cents: cents * body.count }
  await node.send(invoices, order)
  node.publish('orders.created', order)
  return reply.code(201).send(order)
})

node.stopOnSignals({ workers: [restocker] })
console.log(`${name} is ready at ${await app.listen({ port: Number(PORT), host: '127.0.0.1' })}`)

/** Incidents whose cause is a database, or the way in which the application uses one. */
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import type { Node } from '../../../../../src/node/app/index.ts'
import { isNew, onReplicas, WITH_DEPLOY, web } from '../causes/replicas.ts'
import { ERROR_RATE_ALERT, LATENCY_ALERT } from '../harness/judge.ts'
import { work } from '../harness/parts.ts'
import { failing, medianRose, someTook } from '../harness/provocation.ts'
import type { Incident, NodePlan, Role } from '../harness/scenario.ts'
import { SERVER_HOST, startRedis } from '../unseen/parts.ts'

/** Returns the URL of a relay to the database, which delays all bytes once the fault has begun. */
async function behindSlowLink({ databaseUrl, isFaulty }: Role): Promise<string> {
  const url = new URL(databaseUrl)
  const target = { host: url.hostname, port: Number(url.port), noDelay: true }
  const relay = (from: Socket, to: Socket) =>
    from
      .on('data', (data) => (isFaulty() ? setTimeout(() => to.write(data), 100) : to.write(data)))
      .on('close', () => to.destroy())
      .on('error', () => {})
  const server = createServer({ noDelay: true }, (socket) => {
    const database = connect(target)
    relay(socket, database)
    relay(database, socket)
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  url.port = String((server.address() as AddressInfo).port)
  return url.href
}

const THUMBNAILS: NodePlan = {
  settingsOf: async (role) =>
    role.name === 'app-2' ? { databaseUrl: await behindSlowLink(role) } : {},
  async started(node, role) {
    await node.declareQueue('thumbnails')
    node.consume('thumbnails', () => work(20), { concurrency: 4 })
    const series = role.name === 'app-2' ? 'jobs' : 'other jobs'
    role.repeat(series, 2, async (no) => (await node.submit('thumbnails', no)).result())
  },
}

export const dbLinkDelay: Incident = {
  name: 'db-link-delay',
  file: import.meta.url,
  ...onReplicas(THUMBNAILS),
  programs: {},
  provoked: medianRose('jobs', 200),
  truth: {
    headline: ['PostgreSQL', 'app-2'],
    shown: ['app-2'],
    symptoms: ['thumbnails', /storage/i, LATENCY_ALERT],
  },
}

const REDIS_FUNCTIONS = ['cart.add', 'quota.check', 'session.get']

async function redisAt(port: number) {
  const { Redis } = await import('ioredis')
  return new Redis(port, SERVER_HOST).on('error', () => {})
}

export const redisBlocked: Incident = {
  name: 'redis-blocked',
  file: import.meta.url,
  ...onReplicas({
    async started(node, { httpPort }) {
      const redis = await redisAt(httpPort)
      for (const name of REDIS_FUNCTIONS) node.register(name, () => redis.incr(name))
      node.register('banner.get', () => work(5))
    },
  }),
  programs: {
    cache: {
      async run(role) {
        await startRedis(role, '--enable-debug-command', 'yes')
        const redis = await redisAt(role.httpPort)
        role.onFault(async () => {
          for (;;) await redis.call('DEBUG', 'SLEEP', '0.5').then(() => work(20))
        })
      },
    },
    'shop-web': web(Object.fromEntries([...REDIS_FUNCTIONS, 'banner.get'].map((fun) => [fun, 3]))),
  },
  provoked: medianRose('cart.add', 100),
  truth: {
    headline: [/^requests to (?:\w+ at )?127\.0\.0\.2:\d+/i],
    shown: [/127\.0\.0\.2:\d+/],
    symptoms: [...REDIS_FUNCTIONS, LATENCY_ALERT],
  },
}

async function poolOf({ databaseUrl }: Role, options = {}) {
  const { Pool } = await import('pg')
  const pool = new Pool({ connectionString: databaseUrl, max: 3, ...options })
  return pool.on('error', () => {})
}

export const poolHeld: Incident = {
  name: 'pool-held',
  file: import.meta.url,
  ...WITH_DEPLOY,
  ...onReplicas({
    async started(node, role) {
      const pool = await poolOf(role, { connectionTimeoutMillis: 4_000 })
      node.register('account.get', async () => (await pool.query('SELECT 1')).rows)
      node.register('ticket.summarise', async () => {
        const client = await pool.connect()
        await client.query('SELECT 1')
        if (!isNew(role)) client.release()
        await work(3_000)
        if (isNew(role)) client.release()
      })
    },
  }),
  programs: { 'help-web': web({ 'account.get': 6, 'ticket.summarise': 4 }) },
  provoked: someTook('account.get', 2_000),
  truth: {
    headline: [/pool/, 'ticket.summarise'],
    shown: ['ticket.summarise'],
    symptoms: ['account.get', 'ticket.summarise', /pool/, ERROR_RATE_ALERT, LATENCY_ALERT],
  },
}

async function serveOrders(node: Node, role: Role): Promise<void> {
  const { default: express } = await import('express')
  const pool = await poolOf(role, { options: '-c role=shop' })
  await node.declareQueue('receipts')
  node.consume('receipts', () => work(10))
  express()
    .set('env', 'test')
    .post('/orders', async (_, response) => {
      await pool.query('INSERT INTO public.orders DEFAULT VALUES')
      response.json(await node.send('receipts', null))
    })
    .listen({ host: '127.0.0.1', port: role.httpPort, reusePort: true })
}

export const grantRevoked: Incident = {
  name: 'grant-revoked',
  file: import.meta.url,
  ...onReplicas({ started: serveOrders }),
  programs: {
    shoppers: {
      async run(role) {
        const admin = await poolOf(role)
        await admin.query(
          'CREATE ROLE shop; CREATE TABLE public.orders (); GRANT INSERT ON public.orders TO shop',
        )
        role.onFault(() => admin.query('REVOKE INSERT ON public.orders FROM shop'))
        role.repeat('orders', 3, async () => {
          const response = await fetch(`http://127.0.0.1:${role.httpPort}/orders`, {
            method: 'POST',
          })
          await response.text()
          if (!response.ok) throw new Error(`status ${response.status}`)
        })
      },
    },
  },
  provoked: failing('orders', 0.9),
  truth: {
    headline: [/42501|permission denied/],
    details: [/POST \/orders/],
    shown: [/42501|permission denied/],
    symptoms: [/POST \/orders/, 'receipts'],
    wrongCauses: [/storage operations/i],
  },
}

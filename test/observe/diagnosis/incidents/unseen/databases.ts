/** Incidents between the application and its own MySQL or PostgreSQL database. */
import { setTimeout as sleep } from 'node:timers/promises'
import { setAttribute } from '../../../../../src/index.ts'
import { isNew, onReplicas, WITH_DEPLOY, web } from '../causes/replicas.ts'
import { NEW_RELEASE, work } from '../harness/parts.ts'
import { allOf, continues, failing, medianRose, stopped } from '../harness/provocation.ts'
import type { Incident, Role } from '../harness/scenario.ts'
import {
  ALERTS,
  FABRIC_AT_FAULT,
  listen,
  MYSQL,
  mysqlPoolOf,
  POSTGRES,
  startMysql,
  visit,
} from './parts.ts'

/**
 * A release writes a value into the text of a statement that it passes to `execute`, so each search
 * prepares a new statement. They stay open until the server reaches `max_prepared_stmt_count`.
 */
export const preparedStatementsLeak: Incident = {
  name: 'prepared-statements-leak',
  file: import.meta.url,
  ...WITH_DEPLOY,
  ...onReplicas({
    async started(node, role) {
      const pool = await mysqlPoolOf(role)
      node.register('catalog.search', async (price: number) => {
        const [rows] = isNew(role)
          ? await pool.execute(`SELECT id FROM products WHERE price < ${price} LIMIT 20`)
          : await pool.execute('SELECT id FROM products WHERE price < ? LIMIT 20', [price])
        return rows
      })
      node.register('product.get', async (id: number) => {
        const [rows] = await pool.execute('SELECT price FROM products WHERE id = ?', [id])
        return rows
      })
    },
  }),
  programs: {
    database: {
      run: (role) =>
        startMysql(
          role,
          'CREATE TABLE products (id int PRIMARY KEY, price int)',
          '--max-prepared-stmt-count=150',
        ),
    },
    'shop-web': web({ 'catalog.search': 4, 'product.get': 3 }),
  },
  provoked: failing('catalog.search', 0.8),
  truth: {
    headline: [/prepared.st(atement|mt)|\b1461\b/i],
    details: ['catalog.search', NEW_RELEASE],
    symptoms: ['catalog.search', 'product.get', MYSQL, ...ALERTS],
    wrongCauses: [FABRIC_AT_FAULT],
  },
}

async function serveReviews(role: Role): Promise<void> {
  const { fastify } = await import('fastify')
  const pool = await mysqlPoolOf(role)
  const app = fastify()
  app.post<{ Body: { app: string; text: string } }>('/reviews', async ({ body }) => {
    setAttribute('app', body.app)
    await pool.query('INSERT INTO reviews (body) VALUES (?)', [body.text])
    return { isSaved: true }
  })
  app.get('/reviews', async () => (await pool.query('SELECT body FROM reviews LIMIT 5'))[0])
  await app.ready()
  await listen(app.server, role)
}

/**
 * The iOS app begins to add emoji to reviews, and MySQL refuses them because the column has the
 * three-byte character set. A harmless deploy of the replicas begins 40 seconds earlier.
 */
export const emojiRefused: Incident = {
  name: 'emoji-refused',
  file: import.meta.url,
  ...WITH_DEPLOY,
  ...onReplicas({ started: (_, role) => serveReviews(role) }),
  programs: {
    database: {
      run: (role) => startMysql(role, 'CREATE TABLE reviews (body text CHARACTER SET utf8mb3)'),
    },
    visitors: {
      run(role) {
        let ending = '.'
        role.onFault(async () => {
          ending = await sleep(40_000, ' \u{1F44D}')
        })
        role.repeat('review pages', 2, () => visit(role, 'GET /reviews'))
        role.repeat('reviews', 4, (no) => {
          const app = ['web', 'android', 'web', 'ios'][no % 4]
          const text = `It fits well${app === 'ios' ? ending : '.'}`
          return visit(role, 'POST /reviews', { app, text })
        })
      },
    },
  },
  provoked: failing('reviews', 0.2),
  truth: {
    headline: [
      new RegExp(`reviews|${MYSQL.source}`, 'i'),
      /incorrect string value|TRUNCATED_WRONG_VALUE|\b1366\b|\bios\b/i,
    ],
    symptoms: [/\/reviews/, MYSQL, ...ALERTS],
    wrongCauses: [NEW_RELEASE, /roll.?back/i, FABRIC_AT_FAULT],
  },
}

/**
 * A release sets the pool's `idleTimeoutMillis` to 30, meaning seconds. Almost every query now
 * waits for a new connection, which has always taken a second, while the queries stay fast.
 */
export const connectionChurn: Incident = {
  name: 'connection-churn',
  file: import.meta.url,
  ...WITH_DEPLOY,
  ...onReplicas({
    async started(node, role) {
      const { Pool } = await import('pg')
      const config = {
        connectionString: role.databaseUrl,
        idleTimeoutMillis: isNew(role) ? 30 : 600_000,
        // This delay stands for TLS and a login through the cloud provider's identity service.
        options: '-c post_auth_delay=1',
      }
      const pool = new Pool(config).on('error', () => {})
      await Promise.all([pool.query('SELECT 1'), pool.query('SELECT 1')])
      node.register('booking.get', async (id: number) => {
        return (await pool.query('SELECT $1::int AS booking', [id])).rows
      })
      node.register('rooms.list', async () => {
        return (await pool.query('SELECT generate_series(1, 5) AS room')).rows
      })
    },
  }),
  programs: { 'hotel-web': web({ 'booking.get': 2, 'rooms.list': 1.3 }) },
  provoked: medianRose('booking.get', 500),
  truth: {
    headline: [
      new RegExp(`pool|${POSTGRES.source}`, 'i'),
      /connecting|to connect|\bconnects?\b|(new|open\w*|establish\w*) (\S+ ){0,2}connections?|churn/i,
    ],
    symptoms: ['booking.get', 'rooms.list', /pool/i, POSTGRES, ...ALERTS],
    wrongCauses: [/(exhausted|too small)|\block(s|ed)?\b|\bindex\b/i, FABRIC_AT_FAULT],
  },
}

/**
 * Inside its transaction, `order.place` runs one query on the pool of Postgres.js instead of on the
 * transaction. After one burst of orders, every connection belongs to a transaction that waits for
 * another connection for ever. An unrelated function fails for three seconds before that.
 */
export const transactionAwaitsPool: Incident = {
  name: 'transaction-awaits-pool',
  file: import.meta.url,
  ...onReplicas({
    async started(node, role) {
      const { default: postgres } = await import('postgres')
      const sql = postgres(role.databaseUrl, { max: 5 })
      let outageEndsAtMs = 0
      role.onFault(() => {
        outageEndsAtMs = performance.now() + 3_000
      })
      node.register('order.place', async (no: number) => {
        await sql.begin(async (transaction) => {
          await transaction`SELECT ${no}::int AS reserved`
          await work(80)
          await sql`SELECT 19 AS tax_rate`
        })
        role.record('orders placed')
      })
      node.register('order.list', async () => {
        await sql`SELECT generate_series(1, 5) AS id`
        role.record('orders listed')
      })
      node.register('weather.get', async () => {
        await work(20)
        if (performance.now() < outageEndsAtMs) throw new Error('the forecast is being updated')
      })
    },
  }),
  programs: {
    'shop-web': web({ 'order.place': 1, 'order.list': 3, 'weather.get': 2 }),
    'sale-web': {
      async run(role) {
        const client = await role.connectCluster()
        role.onFault(async () => {
          await sleep(20_000)
          await Promise.allSettled(
            Array.from({ length: 60 }, (_, no) => client.call('order.place', no)),
          )
        })
      },
    },
  },
  watchSeconds: 150,
  provoked: allOf(stopped('orders placed'), stopped('orders listed'), continues('weather.get')),
  truth: {
    headline: ['order.place', /pool|connections?\b|transaction/i],
    symptoms: [
      'order.place',
      'order.list',
      'weather.get',
      /pool|transaction/i,
      POSTGRES,
      ...ALERTS,
    ],
    wrongCauses: [/vacuum|\bindex\b|event loop/i, FABRIC_AT_FAULT],
  },
}

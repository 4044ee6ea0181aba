/**
 * A shop on three replicas, with Express, `pg`, a payment API and the workflow `fulfil`. It adds no
 * measurements of its own. An incident adds only the feature that it breaks, to keep the load low.
 */
import { createServer } from 'node:http'
import type { Express } from 'express'
import { Pool } from 'pg'
import type { Node } from '../../../../../src/node/app/index.ts'
import { onReplicas } from '../causes/replicas.ts'
import { work } from '../harness/parts.ts'
import type { Role, Scenario } from '../harness/scenario.ts'
import { listen, visit } from '../unseen/parts.ts'
import { HOSTS, post, serve, sessionOf } from './surroundings.ts'

interface Replica {
  readonly app: Express
  readonly node: Node
  readonly pool: Pool
  readonly role: Role
}

export interface ShopPlan {
  /** Adds routes, consumers and workflows to each replica. */
  inside?(replica: Replica): unknown
  /** Starts services, users and the fault. The tables exist by then, but no order does. */
  outside?(role: Role): unknown
  /** Returns the URL to which the application's pool connects, if that is not the server itself. */
  poolUrlOf?(role: Role): string
  /** Returns the URL of the database from which `fulfil` loads its order. */
  readUrlOf?(role: Role): string
  lacksWorker?(role: Role): boolean
  omitsCurrency?(role: Role): boolean
  isPaymentDown?(): boolean
}

const USER = { username: 'shop_app', password: 'first-password' } as const
const SCHEMA = `
  CREATE TABLE products AS SELECT id, 100 * id AS cents FROM generate_series(0, 999) AS id;
  ALTER TABLE products ADD PRIMARY KEY (id);
  CREATE TABLE orders (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, cents int, status text);
  CREATE TABLE coupons (code text PRIMARY KEY, is_active boolean, uses int);
  INSERT INTO coupons VALUES ('WINTER', true, 0);
  CREATE ROLE ${USER.username} LOGIN PASSWORD '${USER.password}';
  GRANT ALL ON products, orders, coupons TO ${USER.username}`

/** The users see the series `orders`, `product pages`, `orders paid` and `orders declined`. */
export function shop(plan: ShopPlan): Omit<Scenario, 'file' | 'name'> {
  const replicas = onReplicas({ started: (node, role) => startReplica(node, role, plan) })
  return {
    ...replicas,
    programs: { outside: { run: (role) => startOutside(role, plan) } },
  }
}

function poolOf(url: string): Pool {
  const connectionString = Object.assign(new URL(url), USER).href
  const config = { max: 4, connectionTimeoutMillis: 5_000, idleTimeoutMillis: 60_000 }
  // An idle connection reports an error when the server ends its session.
  return new Pool({ connectionString, ...config }).on('error', () => {})
}

async function startReplica(node: Node, role: Role, plan: ShopPlan): Promise<void> {
  const { default: express } = await import('express')
  const pool = poolOf(plan.poolUrlOf?.(role) ?? role.databaseUrl)
  const app = express().use(express.json())
  app.get('/products/:id', async ({ params }, response) => {
    response.json((await pool.query('SELECT * FROM products WHERE id = $1', [params.id])).rows)
  })
  app.post('/orders', async ({ body }, response) => {
    const { rows } = await pool.query<{ id: number }>(
      "INSERT INTO orders (cents, status) VALUES ($1, 'new') RETURNING id",
      [body.cents],
    )
    await node.workflows.start('fulfil', rows[0]?.id)
    response.status(201).json(rows[0])
  })
  const replica = { app, node, pool, role }
  if (!plan.lacksWorker?.(role)) fulfilOrders(replica, plan)
  await plan.inside?.(replica)
  await listen(createServer(app), role)
}

function fulfilOrders({ node, pool, role }: Replica, plan: ShopPlan): void {
  const reads = plan.readUrlOf === undefined ? pool : poolOf(plan.readUrlOf(role))
  const currency = plan.omitsCurrency?.(role) ? undefined : 'eur'
  node.workflow('fulfil', async (run, id: number) => {
    const cents = await run.step('load-order', async () => {
      const { rows } = await reads.query<{ cents: number }>(
        'SELECT cents FROM orders WHERE id = $1',
        [id],
      )
      if (rows[0] === undefined) throw new Error(`order ${id} not found`)
      return rows[0].cents
    })
    const charge = () => post(role, HOSTS.payments, '/charges', { cents, currency })
    const isPaid = await run.step('charge', charge, { retries: 5, retryDelayMs: 1_000 })
    await run.step('save', async () => {
      const status = isPaid ? 'paid' : 'declined'
      await pool.query('UPDATE orders SET status = $2 WHERE id = $1', [id, status])
      role.record(`orders ${status}`)
    })
  })
}

/** The users and all services share one process, which is no part of the fabric. */
async function startOutside(role: Role, plan: ShopPlan): Promise<void> {
  const migration = await sessionOf('prisma-migrate', role.databaseUrl)
  await migration.query(SCHEMA)
  await migration.end()
  await serve(role, HOSTS.payments, async ({ currency }) => {
    await work(80)
    if (plan.isPaymentDown?.()) {
      role.record('failed charges')
      return [503, { error: 'try again later' }]
    }
    return currency === undefined ? [400, { error: 'currency is required' }] : [200, { paid: true }]
  })
  await plan.outside?.(role)
  role.repeat('orders', 1, (no) => visit(role, 'POST /orders', { cents: 500 + no }))
  role.repeat('product pages', 1.3, (no) => visit(role, `GET /products/${no % 1_000}`))
}

/** Incidents of the shop's invoices and reports. */
import { startPooler } from '../harness/database.ts'
import { work } from '../harness/parts.ts'
import { allOf, continues, counted, medianRose } from '../harness/provocation.ts'
import type { Incident, Role } from '../harness/scenario.ts'
import { NODE_AT_FAULT, WHOLE_SHOP } from '../shop/clues.ts'
import { execute, HOSTS, post, serve, sessionOf } from '../shop/surroundings.ts'
import { ALERTS, POSTGRES, visit } from '../unseen/parts.ts'
import { currentShop, SERVERS } from './parts.ts'

const SERVER_CONNECTIONS = 5

function poolUrlOf({ databaseUrl, httpPort }: Role): string {
  return Object.assign(new URL(databaseUrl), { host: `${SERVERS.pooler}:${httpPort}` }).href
}

/**
 * The shop reaches PostgreSQL through PgBouncer, and an export begins to use the same pooler.
 *
 * What: queries wait for a connection of the pooler. The server runs them as fast as before.
 * Why: the program bi-export occupies all of those connections with long statements.
 */
export const poolerTaken: Incident = {
  name: 'pooler-taken',
  file: import.meta.url,
  ...currentShop({
    poolUrlOf,
    async outside(role) {
      const view = 'CREATE VIEW revenue AS SELECT status, cents FROM orders, pg_sleep(4)'
      await execute('prisma-migrate', role.databaseUrl, view)
      await startPooler(poolUrlOf(role), role.databaseUrl, SERVER_CONNECTIONS).ready
      role.onFault(async () => {
        const sessions = await Promise.all(
          Array.from({ length: SERVER_CONNECTIONS }, () => sessionOf('bi-export', poolUrlOf(role))),
        )
        const report = 'SELECT status, sum(cents) FROM revenue GROUP BY status'
        for (const session of sessions) role.loop('reports', () => session.query(report))
      })
    },
  }),
  provoked: medianRose('product pages', 1_000),
  truth: {
    cause: [/pooler|PgBouncer|connections/i, 'bi-export'],
    symptoms: [...WHOLE_SHOP, SERVERS.pooler],
    wrongCauses: NODE_AT_FAULT,
  },
}

/**
 * One step inserts an invoice and then mails it. The mail service begins to fail a third of its
 * requests, which a retry would overcome if the step were idempotent.
 *
 * What: runs of `invoice` fail in the step `issue`, whose insert violates the key of `invoices`.
 * Why: the step's first attempt had inserted the row, and then got 503 from the mail service.
 */
export const retryHitsOwnRow: Incident = {
  name: 'retry-hits-own-row',
  file: import.meta.url,
  ...currentShop({
    inside({ app, node, pool, role }) {
      node.workflow('invoice', async (run, order: number) => {
        async function issue(): Promise<void> {
          await pool.query('INSERT INTO invoices (order_id) VALUES ($1)', [order])
          await post(role, HOSTS.mail, '/messages', { order })
        }
        await run.step('issue', issue, { retries: 3, retryDelayMs: 1_000 })
        await run.step('archive', () => work(20).then(() => role.record('mailed invoices')))
      })
      app.post('/invoices', async ({ body }, response) => {
        await node.workflows.start('invoice', body.order)
        response.sendStatus(202)
      })
    },
    async outside(role) {
      await execute(
        'prisma-migrate',
        role.databaseUrl,
        'CREATE TABLE invoices (order_id int PRIMARY KEY); GRANT ALL ON invoices TO shop_app',
      )
      await serve(role, HOSTS.mail, async ({ order }) => {
        await work(60)
        if (!role.isFaulty() || Number(order) % 3 !== 0) return [200, {}]
        role.record('missing invoices')
        return [503, { error: 'try again later' }]
      })
      role.repeat('invoices', 1, (order) => visit(role, 'POST /invoices', { order }))
    },
  }),
  provoked: allOf(counted('missing invoices', 5), continues('mailed invoices')),
  truth: {
    cause: ['issue', /duplicate|unique/i, /\b503\b/],
    symptoms: [/invoice|issue/, HOSTS.mail, POSTGRES, ...ALERTS],
    wrongCauses: NODE_AT_FAULT,
  },
}

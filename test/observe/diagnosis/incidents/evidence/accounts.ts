/** Incidents of the shop's customer accounts. */
import { work } from '../harness/parts.ts'
import { allOf, continues, medianRose, stopped } from '../harness/provocation.ts'
import type { Incident } from '../harness/scenario.ts'
import { NODE_AT_FAULT } from '../shop/clues.ts'
import { execute, post, serve } from '../shop/surroundings.ts'
import { ALERTS, POSTGRES, visit } from '../unseen/parts.ts'
import { currentShop, SERVERS } from './parts.ts'

/**
 * The account page has four statements. One cannot use its table's index, which does not matter
 * until the history of an acquired shop is imported into that table.
 *
 * What: `GET /account` is slow because of one of its statements in PostgreSQL.
 * Where: it is the SELECT from `sign_ins` by `lower(email)`.
 */
export const historyImported: Incident = {
  name: 'history-imported',
  file: import.meta.url,
  ...currentShop({
    inside({ app, pool }) {
      app.get('/account', async ({ query: { email } }, response) => {
        const results = [
          await pool.query('SELECT id, status FROM orders ORDER BY id DESC LIMIT 5'),
          await pool.query('SELECT code FROM coupons WHERE is_active'),
          await pool.query('SELECT max(at) FROM sign_ins WHERE lower(email) = $1', [email]),
          await pool.query('SELECT id, cents FROM products ORDER BY id LIMIT 3'),
        ]
        response.json(results.map(({ rows }) => rows))
      })
    },
    async outside(role) {
      const insert = (count: number) =>
        `INSERT INTO sign_ins SELECT 'User-' || no || '@shop.example', now()
          FROM generate_series(1, ${count}) AS no`
      await execute(
        'prisma-migrate',
        role.databaseUrl,
        'CREATE TABLE sign_ins (email text, at timestamptz); CREATE INDEX ON sign_ins (email)',
        'GRANT ALL ON sign_ins TO shop_app',
        insert(200),
      )
      role.repeat('account pages', 0.7, (no) =>
        visit(role, `GET /account?email=user-${no % 200}@shop.example`),
      )
      role.onFault(() => execute('psql', role.databaseUrl, insert(800_000)))
    },
  }),
  provoked: medianRose('account pages', 150),
  truth: {
    cause: [/\/account/, 'sign_ins'],
    symptoms: [/\/account/, POSTGRES, ...ALERTS],
    wrongCauses: NODE_AT_FAULT,
  },
}

/**
 * The credit at the SMS provider runs out. The consumer only logs a refusal, so no message fails.
 *
 * What: the SMS provider refuses every request with 402.
 * Where: the consumer of `login-codes` sends those requests, and acknowledges its messages anyway.
 */
export const creditUsedUp: Incident = {
  name: 'credit-used-up',
  file: import.meta.url,
  ...currentShop({
    async inside({ app, node, role }) {
      await node.declareQueue('login-codes')
      node.consume<{ account: number }>('login-codes', async ({ payload }) => {
        if (!(await post(role, SERVERS.texts, '/messages', payload)))
          console.warn('A login code was not sent')
      })
      app.post('/logins', async ({ body }, response) => {
        await node.send('login-codes', body)
        response.sendStatus(202)
      })
    },
    async outside(role) {
      await serve(role, SERVERS.texts, async () => {
        await work(70)
        if (role.isFaulty()) return [402, { error: 'insufficient balance' }]
        role.record('received codes')
        return [200, {}]
      })
      role.repeat('logins', 1, (account) => visit(role, 'POST /logins', { account }))
    },
  }),
  provoked: allOf(stopped('received codes'), continues('logins')),
  truth: {
    cause: [SERVERS.texts, /\b402\b/, 'login-codes'],
    symptoms: ['login-codes', SERVERS.texts, ...ALERTS],
    wrongCauses: NODE_AT_FAULT,
  },
}

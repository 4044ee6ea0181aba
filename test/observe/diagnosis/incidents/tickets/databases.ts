/** Incidents between the box office and its databases. */

import type { EventEmitter } from 'node:events'
import { mkdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { work } from '../harness/parts.ts'
import { allOf, continues, failing, someTook, stopped } from '../harness/provocation.ts'
import type { Incident } from '../harness/scenario.ts'
import { inTransaction } from '../postmortems/application.ts'
import { shop } from '../shop/application.ts'
import { FIND_LEAK, LARGER_POOL, MORE_WORKERS, NODE_AT_FAULT, ROLL_BACK } from '../shop/clues.ts'
import { execute } from '../shop/surroundings.ts'
import { ALERTS, lazily, POSTGRES, REDIS, redisOf, startRedis, visit } from '../unseen/parts.ts'
import { administer, alterRole } from './application.ts'

/**
 * The role's default isolation becomes serializable, and the application does not retry.
 * Answer: POST /holds fails, and its transactions have serialization failures.
 * Severity: warning or critical. Step: retry the transaction, or restore the isolation level.
 */
export const isolationRaised: Incident = {
  name: 'isolation-raised',
  file: import.meta.url,
  ...shop({
    inside({ app, pool }) {
      app.post('/holds', async (_, response) => {
        await inTransaction(pool, async (db) => {
          await db.query('SELECT free FROM shows WHERE id = 1')
          await work(80)
          await db.query('UPDATE shows SET free = free - 1 WHERE id = 1')
        })
        response.sendStatus(201)
      })
    },
    async outside(role) {
      await administer(
        role,
        'CREATE TABLE shows AS SELECT 1 AS id, 90000 AS free',
        'GRANT ALL ON shows TO shop_app',
      )
      for (const _ of ['web', 'app']) role.repeat('holds', 1, () => visit(role, 'POST /holds'))
      role.onFault(() => alterRole(role, 'default_transaction_isolation = serializable'))
    },
  }),
  provoked: allOf(failing('holds', 0.3), continues('holds')),
  truth: {
    cause: [/\/holds/, /serializ|40001/i],
    symptoms: [/\/holds|shows/, POSTGRES, ...ALERTS],
    wrongCauses: NODE_AT_FAULT,
    advice: { right: [/retry|isolation/i], wrong: [LARGER_POOL, MORE_WORKERS, ROLL_BACK] },
  },
}

/**
 * A new timeout ends the sessions of a consumer that renders a PDF inside its transaction.
 * Answer: messages of 'printing' fail, and PostgreSQL ends sessions that are idle in a transaction.
 * Severity: critical. Step: raise that timeout, or move the work out of the transaction.
 */
export const idleTransactionsEnded: Incident = {
  name: 'idle-transactions-ended',
  file: import.meta.url,
  ...shop({
    async inside({ app, node, pool, role }) {
      // Without a listener, the end of a session that is in use would crash the process.
      const events = pool as unknown as EventEmitter
      events.on('connect', (client: EventEmitter) => client.on('error', () => {}))
      await node.declareQueue('printing')
      node.consume('printing', async () => {
        await inTransaction(pool, async (db) => {
          await db.query('SELECT cents FROM products WHERE id = 1')
          await work(800)
          await db.query('UPDATE coupons SET uses = uses + 1')
        })
        role.record('printed tickets')
      })
      app.post('/tickets', async ({ body }, response) => {
        await node.send('printing', body)
        response.sendStatus(202)
      })
    },
    outside(role) {
      role.repeat('tickets', 0.7, (no) => visit(role, 'POST /tickets', { no }))
      role.onFault(() => alterRole(role, 'idle_in_transaction_session_timeout = 500'))
    },
  }),
  provoked: allOf(stopped('printed tickets'), continues('tickets')),
  truth: {
    cause: [/printing/, /idle.in.transaction|25P03/i],
    isOutage: true,
    symptoms: [/printing/, POSTGRES, ...ALERTS],
    wrongCauses: NODE_AT_FAULT,
    advice: {
      right: [/idle.in.transaction|(outside|out of|shorten) (\S+ ){0,3}transaction/i],
      wrong: [LARGER_POOL, MORE_WORKERS, ROLL_BACK],
    },
  },
}

/**
 * A cron job refreshes a materialized view without CONCURRENTLY, for 6 of every 15 seconds.
 * Answer: GET /seats waits for a lock, and the REFRESH of the program 'cron' holds it.
 * Severity: warning or critical. Step: refresh concurrently, or stop that job.
 */
export const viewRefreshBlocks: Incident = {
  name: 'view-refresh-blocks',
  file: import.meta.url,
  ...shop({
    inside({ app, pool }) {
      app.get('/seats', async (_, response) => {
        response.json((await pool.query('SELECT free FROM availability')).rows)
      })
    },
    async outside(role) {
      await administer(
        role,
        // The pause stands for an expensive query, without using the processor.
        "CREATE FUNCTION count_seats() RETURNS int AS 'SELECT pg_sleep(6); SELECT 9' LANGUAGE sql",
        'CREATE MATERIALIZED VIEW availability AS SELECT count_seats() AS free',
        'GRANT SELECT ON availability TO shop_app',
      )
      role.repeat('seat maps', 1, () => visit(role, 'GET /seats'))
      const refresh = () =>
        execute('cron', role.databaseUrl, 'REFRESH MATERIALIZED VIEW availability')
      role.onFault(() => role.repeat('refreshes', 1 / 15, refresh))
    },
  }),
  provoked: someTook('seat maps', 2_000),
  truth: {
    cause: [/\/seats|availability/, /\block/i, /REFRESH|cron/],
    symptoms: [/\/seats|availability/, POSTGRES, ...ALERTS],
    wrongCauses: NODE_AT_FAULT,
    advice: {
      right: [/concurrently|cron|pg_(terminate|cancel)_backend/i],
      wrong: [LARGER_POOL, MORE_WORKERS, FIND_LEAK, /\bindex\b/i],
    },
  },
}

/**
 * Redis loses the folder of its snapshots, and refuses all writes after a failed save.
 * Answer: POST /carts fails, and Redis cannot persist to disk (MISCONF).
 * Severity: critical. Step: repair the disk or folder of Redis, whose log has the reason.
 */
export const snapshotFails: Incident = {
  name: 'snapshot-fails',
  file: import.meta.url,
  ...shop({
    inside({ app, role }) {
      const redis = lazily(() => redisOf(role))
      app.post('/carts', async ({ body: { no } }, response) => {
        await (await redis()).set(`cart:${no}`, 'open')
        response.sendStatus(201)
      })
    },
    async outside(role) {
      const folder = join(role.folder, 'snapshots')
      mkdirSync(folder)
      await startRedis({ ...role, folder }, '--save', '5', '1')
      role.repeat('carts', 2, (no) => visit(role, 'POST /carts', { no }))
      role.onFault(() => rmSync(folder, { recursive: true, maxRetries: 3 }))
    },
  }),
  provoked: failing('carts', 0.9),
  truth: {
    cause: [/\/carts/, /MISCONF|snapshot|persist/i],
    isOutage: true,
    symptoms: [/\/carts/, REDIS, ...ALERTS],
    wrongCauses: NODE_AT_FAULT,
    advice: {
      right: [/disk|snapshot|Redis('s)? log/i],
      wrong: [LARGER_POOL, MORE_WORKERS, ROLL_BACK, /maxmemory/],
    },
  },
}

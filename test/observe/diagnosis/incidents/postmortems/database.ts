/** Incidents in the application's own tables and in its connection pool. */
import { randomInt } from 'node:crypto'
import { SLOW } from '../harness/judge.ts'
import { work } from '../harness/parts.ts'
import { failing, medianRose, someTook } from '../harness/provocation.ts'
import type { Incident } from '../harness/scenario.ts'
import {
  ALERTS,
  application,
  inTransaction,
  openDatabase,
  statementOnFault,
  users,
} from './application.ts'

/** The application's own queries are named by their server. */
const DATABASE = /127\.0\.0\.1:\d+|database|postgres|\bsql\b|\bquer(y|ies)\b|statement/i

/** A 32-bit key runs out. A function and a workflow step both insert into that table. */
export const SEQUENCE_EXHAUSTED: Incident = {
  name: 'sequence-exhausted',
  file: import.meta.url,
  source: 'https://blog.vonng.com/en/pg/sequence-overflow',
  ...application(async (node) => {
    const pool = await openDatabase(
      node,
      'CREATE TABLE activity (id serial PRIMARY KEY, kind text)',
    )
    async function log(kind: string): Promise<void> {
      await pool.query('INSERT INTO activity (kind) VALUES ($1)', [kind])
    }
    node.workflow('onboarding', async (run) => {
      await run.step('provision', () => work(15))
      await run.step('announce', () => log('joined'))
    })
    node.register('comment', () => log('commented'))
    node.register(
      'sign-up',
      async (no: number) => (await node.workflows.start('onboarding', no)).id,
    )
  }),
  programs: {
    admin: statementOnFault("SELECT setval('activity_id_seq', 2147483640)"),
    web: users({ comment: 8, 'sign-up': 2 }),
  },
  provoked: failing('comment', 0.9),
  truth: {
    headline: [/comment|onboarding|announce|activity|database|postgres/i],
    details: [/activity_id_seq|maximum value of sequence/i],
    symptoms: [/comment|onboarding|announce|sign-up/, DATABASE, ...ALERTS],
  },
}

/** A lookup loses its index, and scans the table. The other statements stay fast. */
export const INDEX_MISSING: Incident = {
  name: 'index-missing',
  file: import.meta.url,
  source: 'https://www.aimadetools.com/blog/missing-index-postmortem/',
  ...application(async (node) => {
    const pool = await openDatabase(
      node,
      `CREATE TABLE purchases WITH (parallel_workers = 0) AS
         SELECT id, 'Buyer' || id || '@example.org' AS email FROM generate_series(1, 400000) id;
       ALTER TABLE purchases ADD PRIMARY KEY (id);
       CREATE INDEX purchases_by_email ON purchases (lower(email));
       ANALYZE purchases`,
    )
    node.register('order-history', async (no: number) => {
      const email = `buyer${no}@example.org`
      return (await pool.query('SELECT id FROM purchases WHERE lower(email) = $1', [email])).rows
    })
    node.register('receipt', async (no: number) => {
      return (await pool.query('SELECT email FROM purchases WHERE id = $1', [no])).rows
    })
  }),
  programs: {
    admin: statementOnFault('DROP INDEX purchases_by_email'),
    web: users({ 'order-history': 3, receipt: 8 }),
  },
  provoked: medianRose('order-history', 50),
  // The operator must learn which lookup is slow, and that the database takes the time.
  truth: {
    headline: [
      /order-history|purchases|database|postgres/i,
      new RegExp(`${SLOW.source}|scan|index`, 'i'),
    ],
    details: [/order-history|purchases/, new RegExp(`${DATABASE.source}|purchases`, 'i')],
    symptoms: [/order-history|receipt|purchases|cpu|processor/i, DATABASE, ...ALERTS],
  },
}

/** Refund jobs begin to arrive. They update two rows in the opposite order to payments. */
export const ROWS_DEADLOCK: Incident = {
  name: 'rows-deadlock',
  file: import.meta.url,
  source: 'https://github.com/baserow/baserow/issues/2078',
  ...application(async (node, role) => {
    const pool = await openDatabase(
      node,
      'CREATE TABLE balances AS SELECT id, 0 AS cents FROM generate_series(0, 7) id',
    )
    function transfer(from: number, to: number, checkMs: number): Promise<void> {
      return inTransaction(pool, async (db) => {
        await db.query('UPDATE balances SET cents = cents - 1 WHERE id = $1', [from])
        await work(checkMs)
        await db.query('UPDATE balances SET cents = cents + 1 WHERE id = $1', [to])
      })
    }
    node.register('pay', () => {
      const shop = randomInt(4)
      return transfer(shop, shop + 4, 20)
    })
    await node.declareQueue('refunds')
    node.consume<number>('refunds', ({ payload }) => transfer(payload + 4, payload, 150))
    role.onFault(() => role.repeat('sent', 1, () => node.submit('refunds', randomInt(4))))
  }),
  programs: { web: users({ pay: 8 }) },
  provoked: someTook('pay', 900),
  truth: {
    headline: [/\bpay\b|refunds|balances|database|postgres|SQLSTATE/i],
    details: [/deadlock|40P01/i],
    symptoms: ['pay', /refunds|balances|\bpool|\block/i, DATABASE, ...ALERTS],
  },
}

/**
 * In a sale, all buyers want one article, at the usual total rate. Their short transactions queue
 * for its row and fill the pool, so that readers wait too.
 */
export const HOT_ROW: Incident = {
  name: 'hot-row',
  file: import.meta.url,
  source: 'https://rubel.dev/blog/database-performance-mitigating-hot-row-contention-in-postgres',
  ...application(async (node, role) => {
    const pool = await openDatabase(
      node,
      'CREATE TABLE inventory AS SELECT id, 100000 AS units FROM generate_series(0, 499) id',
    )
    node.register('reserve', (no: number) =>
      inTransaction(pool, async (db) => {
        const article = role.isFaulty() ? 7 : no % 500
        await db.query('UPDATE inventory SET units = units - 1 WHERE id = $1', [article])
        await work(100)
      }),
    )
    node.register('availability', async (no: number) => {
      return (await pool.query('SELECT units FROM inventory WHERE id = $1', [no % 500])).rows
    })
  }),
  programs: { web: users({ availability: 8, reserve: 12 }) },
  provoked: medianRose('reserve', 600),
  // A larger pool would not help, so the problem must name the lock or the waiting statement.
  truth: {
    headline: [/reserve|inventory|database|postgres/i],
    details: [/reserve|inventory/, /\block(s|ed|ing)?\b|contention|blocked by|update\W+inventory/i],
    symptoms: [/reserve|availability|inventory|\bpool/i, DATABASE, ...ALERTS],
  },
}

/** One request returns its connection without a rollback. Later users of that connection fail. */
export const POOL_TAINTED: Incident = {
  name: 'pool-tainted',
  file: import.meta.url,
  source: 'https://github.com/brianc/node-postgres/issues/154',
  ...application(async (node, role) => {
    const pool = await openDatabase(
      node,
      'CREATE TABLE members AS SELECT id, 30 AS age FROM generate_series(0, 99) id',
    )
    async function query(sql: string, values?: unknown[]): Promise<unknown> {
      const db = await pool.connect()
      try {
        return (await db.query(sql, values)).rows
      } finally {
        db.release()
      }
    }
    // These parallel queries keep the whole pool in use. An idle connection would soon be closed.
    node.register('profile', () =>
      Promise.all(
        [1, 2, 3, 4, 5, 6].map((id) => query('SELECT * FROM members WHERE id = $1', [id])),
      ),
    )
    node.register('directory', () => query('SELECT id FROM members LIMIT 10'))
    let isBadInputDue = role.name === 'app-2'
    node.register('edit-age', async () => {
      const age = role.isFaulty() && isBadInputDue ? 'thirty' : 30
      if (role.isFaulty()) isBadInputDue = false
      const db = await pool.connect()
      try {
        await db.query('BEGIN')
        await db.query('UPDATE members SET age = $1 WHERE id = 1', [age])
        await db.query('COMMIT')
      } finally {
        db.release()
      }
    })
  }),
  programs: {
    // Each user stays on one replica, as behind a load balancer with sticky sessions.
    web: {
      async run(role) {
        for (const replica of ['app-1', 'app-2']) {
          const client = await role.connect(replica)
          for (const [fun, rate] of Object.entries({
            home: 2,
            profile: 3,
            directory: 3,
            'edit-age': 1,
          }))
            role.repeat(fun, rate, (no) => client.call(fun, no))
        }
      },
    },
  },
  provoked: failing('profile', 0.1),
  // A restart of that replica ends the incident.
  truth: {
    headline: [/profile|directory|edit-age|app-2|database|postgres|transaction/i],
    details: ['app-2', /transaction.{0,10}aborted|aborted transaction|25P02/i],
    symptoms: [/profile|directory|edit-age|app-2|transaction/, DATABASE, ...ALERTS],
  },
}

/** Incidents between the marketplace and PostgreSQL. */
import { work } from '../harness/parts.ts'
import { allOf, continues, failing, someTook, stopped } from '../harness/provocation.ts'
import type { Incident, Role } from '../harness/scenario.ts'
import { inTransaction } from '../postmortems/application.ts'
import { shop } from '../shop/application.ts'
import {
  CHECK_SERVICE,
  FIND_LEAK,
  LARGER_POOL,
  MORE_WORKERS,
  NODE_AT_FAULT,
  WHOLE_SHOP,
} from '../shop/clues.ts'
import { post, serve, sessionOf } from '../shop/surroundings.ts'
import { ALERTS, POSTGRES, visit } from '../unseen/parts.ts'

const FRAUD_API = '127.0.0.11'

async function administer(role: Role, ...statements: string[]): Promise<void> {
  const session = await sessionOf('psql', role.databaseUrl)
  for (const statement of statements) await session.query(statement)
  await session.end()
}

/** A fraud API slows down. A consumer calls it while it locks an auction's row, so bids wait. */
export const lockSpansRequest: Incident = {
  name: 'lock-spans-request',
  file: import.meta.url,
  ...shop({
    async inside({ app, node, pool, role }) {
      await node.declareQueue('screenings')
      node.consume('screenings', () =>
        inTransaction(pool, async (db) => {
          await db.query('SELECT cents FROM auctions WHERE id = 1 FOR UPDATE')
          await post(role, FRAUD_API, '/scores', { auction: 1 })
        }),
      )
      app.post('/flags', async ({ body }, response) => {
        await node.send('screenings', body)
        response.sendStatus(202)
      })
      app.post('/bids', async (_, response) => {
        await pool.query('UPDATE auctions SET cents = cents + 100 WHERE id = 1')
        response.sendStatus(201)
      })
    },
    async outside(role) {
      await administer(
        role,
        'CREATE TABLE auctions AS SELECT 1 AS id, 100 AS cents',
        'GRANT ALL ON auctions TO shop_app',
      )
      await serve(role, FRAUD_API, async () => {
        await work(role.isFaulty() ? 3_000 : 30)
        return [200, {}]
      })
      role.repeat('flags', 0.3, (no) => visit(role, 'POST /flags', { no }))
      role.repeat('bids', 1.1, () => visit(role, 'POST /bids'))
    },
  }),
  provoked: someTook('bids', 1_500),
  truth: {
    cause: [FRAUD_API, /screenings/, /\block|transaction/i],
    symptoms: [/\/bids|screenings|auctions/, FRAUD_API, ...WHOLE_SHOP],
    wrongCauses: NODE_AT_FAULT,
    advice: {
      right: [
        CHECK_SERVICE,
        FRAUD_API,
        /(outside|out of|before|after|shorten) (\S+ ){0,3}transaction|commit before/i,
      ],
      wrong: [LARGER_POOL, MORE_WORKERS, /\bindex\b/i],
    },
  },
}

/** PostgreSQL demands a synchronous standby that is absent. Commits hang and fill the pools. */
export const commitsAwaitStandby: Incident = {
  name: 'commits-await-standby',
  file: import.meta.url,
  ...shop({
    async outside(role) {
      await administer(
        role,
        'ALTER SYSTEM SET synchronous_commit = local',
        'ALTER ROLE shop_app SET synchronous_commit = on',
        'SELECT pg_reload_conf()',
      )
      role.onFault(() =>
        administer(
          role,
          "ALTER SYSTEM SET synchronous_standby_names = 'zone_b'",
          'SELECT pg_reload_conf()',
        ),
      )
    },
  }),
  provoked: allOf(stopped('orders paid'), failing('orders', 1)),
  truth: {
    cause: [POSTGRES, /SyncRep|standby|replication|synchronous replica/i],
    isOutage: true,
    symptoms: WHOLE_SHOP,
    wrongCauses: [/starved|event loop|\bheap\b|leak/i],
    advice: {
      right: [/standby|replication|synchronous/i],
      wrong: [LARGER_POOL, FIND_LEAK, MORE_WORKERS, /\bindex\b/i],
    },
  },
}

/** A new period has no partition in the ledger, to which a trigger copies each paid order. */
export const ledgerPartitionMissing: Incident = {
  name: 'ledger-partition-missing',
  file: import.meta.url,
  ...shop({
    async outside(role) {
      await administer(
        role,
        'CREATE TABLE books AS SELECT 1 AS period_no',
        'CREATE TABLE ledger (period_no int, cents int) PARTITION BY LIST (period_no)',
        'CREATE TABLE ledger_1 PARTITION OF ledger FOR VALUES IN (1)',
        'GRANT ALL ON books, ledger TO shop_app',
        `CREATE FUNCTION book() RETURNS trigger LANGUAGE plpgsql AS $$
           BEGIN INSERT INTO ledger SELECT period_no, NEW.cents FROM books; RETURN NEW; END $$`,
        'CREATE TRIGGER book AFTER UPDATE ON orders FOR EACH ROW EXECUTE FUNCTION book()',
      )
      role.onFault(() => administer(role, 'UPDATE books SET period_no = 2'))
    },
  }),
  provoked: allOf(stopped('orders paid'), continues('orders')),
  truth: {
    cause: [/ledger/, /partition/i],
    isOutage: true,
    symptoms: WHOLE_SHOP,
    wrongCauses: [/starved|event loop|\bheap\b|network partition|storage operations/i],
    advice: {
      // The error says what to change, so it suffices to point at it.
      right: [/partition/i, /\bfix (\S+ ){0,4}error/i],
      wrong: [LARGER_POOL, FIND_LEAK, MORE_WORKERS],
    },
  },
}

/** Row-level security is enabled without a policy. Queries succeed, and every listing is a 404. */
export const rowsHidden: Incident = {
  name: 'rows-hidden',
  file: import.meta.url,
  ...shop({
    inside({ app, pool }) {
      app.get('/listings/:id', async ({ params }, response) => {
        const { rows } = await pool.query('SELECT * FROM listings WHERE id = $1', [params.id])
        response.status(rows.length === 0 ? 404 : 200).json(rows)
      })
    },
    async outside(role) {
      await administer(
        role,
        'CREATE TABLE listings AS TABLE products',
        'GRANT ALL ON listings TO shop_app',
      )
      role.repeat('listings', 1.5, (no) => visit(role, `GET /listings/${no % 1_000}`))
      role.onFault(() => administer(role, 'ALTER TABLE listings ENABLE ROW LEVEL SECURITY'))
    },
  }),
  provoked: allOf(failing('listings', 1), continues('orders')),
  truth: {
    cause: [
      /listings/,
      POSTGRES,
      /\b(no|0|zero) rows?\b|\bempty\b|(finds?|found|returns?) nothing|row.level/i,
    ],
    isOutage: true,
    symptoms: [/listings/, POSTGRES, ...ALERTS],
    wrongCauses: NODE_AT_FAULT,
    advice: {
      right: [
        /row.level|polic(y|ies)|migration|permission|(rows|data|table) (\S+ ){0,3}(deleted|exist|missing|visible|changed)/i,
      ],
      wrong: [LARGER_POOL, MORE_WORKERS, /\bindex\b/i],
    },
  },
}

/** A crawler finds an expensive route. Its queries take all connections, and orders wait. */
export const crawlerFillsPool: Incident = {
  name: 'crawler-fills-pool',
  file: import.meta.url,
  ...shop({
    inside({ app, pool }) {
      app.get('/price-history/:id', async ({ params }, response) => {
        // The pause stands for a scan of cold data, without using the processor.
        const query = 'SELECT cents FROM products, pg_sleep(4) WHERE id = $1'
        response.json((await pool.query(query, [params.id])).rows)
      })
    },
    outside(role) {
      const read = (no: number) => visit(role, `GET /price-history/${no % 1_000}`)
      role.repeat('histories', 0.2, read)
      role.onFault(() => role.repeat('crawled histories', 3.5, read))
    },
  }),
  provoked: someTook('orders', 2_000),
  truth: {
    cause: [
      /\/price-history/,
      /pool|connections/i,
      /surge|flood|spike|traffic|times as (many|often)|more (requests|often)|rate (\S+ )?(rose|risen|grew)|((a|per) (second|minute)|\/s)\b.{0,30}(up from|usual|before|instead)/i,
    ],
    symptoms: [/\/price-history/, ...WHOLE_SHOP],
    wrongCauses: [...NODE_AT_FAULT, /leak/i],
    advice: {
      right: [
        /rate.limit|throttl|(own|separate) pool|\b(limit|block|cache) (\S+ ){0,4}(requests|route|caller|client|\S*price-history)|(who|what) (sends|calls)/i,
      ],
      wrong: [FIND_LEAK, MORE_WORKERS],
    },
  },
}

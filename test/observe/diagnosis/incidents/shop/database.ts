/** Incidents between the shop and PostgreSQL. */
import { startDatabase } from '../harness/database.ts'
import { allOf, continues, failing, stopped } from '../harness/provocation.ts'
import type { Incident, Role } from '../harness/scenario.ts'
import { POSTGRES, visit } from '../unseen/parts.ts'
import { shop } from './application.ts'
import {
  FIND_LEAK,
  FULFILMENT,
  LARGER_POOL,
  MORE_WORKERS,
  NODE_AT_FAULT,
  WHOLE_SHOP,
} from './clues.ts'
import { beginReport, execute, HOSTS } from './surroundings.ts'

const OUTAGE = { isOutage: true, symptoms: WHOLE_SHOP, wrongCauses: NODE_AT_FAULT } as const

/** A migration renames a column before the code that uses the new name is deployed. */
export const columnRenamed: Incident = {
  name: 'column-renamed',
  file: import.meta.url,
  ...shop({
    outside({ databaseUrl, onFault }) {
      onFault(() =>
        execute('prisma-migrate', databaseUrl, 'ALTER TABLE orders RENAME cents TO total'),
      )
    },
  }),
  provoked: allOf(failing('orders', 1), continues('product pages')),
  truth: {
    ...OUTAGE,
    cause: [POSTGRES, /(unknown|undefined|missing) column|column .*does not exist/i],
    advice: { right: [/migrat|schema|column/i], wrong: [LARGER_POOL, FIND_LEAK, MORE_WORKERS] },
  },
}

/**
 * A secret manager changes the application's password and ends its sessions. The nodes log in as
 * another user, so their own storage still works.
 */
export const passwordRotated: Incident = {
  name: 'password-rotated',
  file: import.meta.url,
  ...shop({
    outside({ databaseUrl, onFault }) {
      onFault(() =>
        execute(
          'vault',
          databaseUrl,
          "ALTER ROLE shop_app PASSWORD 'second-password'",
          "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'shop_app'",
        ),
      )
    },
  }),
  provoked: allOf(failing('orders', 1), failing('product pages', 1)),
  truth: {
    ...OUTAGE,
    cause: [POSTGRES, /login|password|authenticat|credentials/i],
    advice: {
      right: [/password|(check|correct|update|renew|give) (\S+ ){0,5}(credentials|secret|login)/i],
      wrong: [LARGER_POOL, FIND_LEAK, MORE_WORKERS],
    },
  },
}

/** A campaign ends, and the path for an inactive coupon returns without releasing its client. */
export const clientLeaked: Incident = {
  name: 'client-leaked',
  file: import.meta.url,
  ...shop({
    inside({ app, pool }) {
      app.post('/coupons', async ({ body: { code } }, response) => {
        const client = await pool.connect()
        const { rows } = await client.query<{ is_active: boolean }>(
          'SELECT is_active FROM coupons WHERE code = $1',
          [code],
        )
        if (!rows[0]?.is_active) return void response.json({ percent: 0 })
        await client.query('UPDATE coupons SET uses = uses + 1 WHERE code = $1', [code])
        client.release()
        response.json({ percent: 10 })
      })
    },
    outside(role) {
      role.repeat('coupons', 0.7, () => visit(role, 'POST /coupons', { code: 'WINTER' }))
      role.onFault(() => execute('psql', role.databaseUrl, 'UPDATE coupons SET is_active = false'))
    },
  }),
  watchSeconds: 150,
  provoked: allOf(failing('orders', 1), failing('product pages', 1)),
  truth: {
    ...OUTAGE,
    cause: [/pool|connection/i, /\/coupons/, /leak|(not|never|without) (\S+ )?(releas|return)/i],
    advice: { right: [/\breleas(e|es|ed|ing)\b/i], wrong: [LARGER_POOL, MORE_WORKERS] },
  },
}

/** ALTER TABLE waits behind a long report. Orders wait behind it, until they fill the pools. */
export const migrationQueued: Incident = {
  name: 'migration-queued',
  file: import.meta.url,
  ...shop({
    outside(role) {
      role.onFault(async () => {
        await beginReport(role, 3_600)
        await execute('prisma-migrate', role.databaseUrl, 'ALTER TABLE orders ADD note text')
      })
    },
  }),
  watchSeconds: 150,
  provoked: allOf(failing('orders', 1), failing('product pages', 1)),
  truth: {
    ...OUTAGE,
    cause: [/\block/i, /(?<!\/)\borders\b/, /ALTER TABLE|prisma-migrate/, 'metabase'],
    advice: {
      right: [
        /pg_(terminate|cancel)_backend/,
        /\b(end|cancel|stop|terminate) (\S+ ){0,3}(transaction|session|migration|ALTER)/i,
      ],
      wrong: [LARGER_POOL, FIND_LEAK, MORE_WORKERS],
    },
  },
}

function standbyUrlOf({ databaseUrl, httpPort }: Role): string {
  return Object.assign(new URL(databaseUrl), { host: `${HOSTS.standby}:${httpPort}` }).href
}

/** A streaming standby stops replaying. It answers as fast as ever, but lacks all new orders. */
export const standbyBehind: Incident = {
  name: 'standby-behind',
  file: import.meta.url,
  ...shop({
    readUrlOf: standbyUrlOf,
    async outside(role) {
      const settings = [`listen_addresses=${HOSTS.standby}`, `port=${role.httpPort}`]
      await startDatabase(role.databaseUrl, ...settings).ready
      role.onFault(() => execute('psql', standbyUrlOf(role), 'SELECT pg_wal_replay_pause()'))
    },
  }),
  provoked: allOf(stopped('orders paid'), continues('orders')),
  truth: {
    cause: [
      new RegExp(`standby|read replica|${HOSTS.standby}`, 'i'),
      /\b(no|0|zero|without( a)?) rows?\b|\bempty\b|(finds?|found|returns?) nothing|\blag|is (\S+ ){0,2}behind|replay/i,
    ],
    isOutage: true,
    symptoms: [...FULFILMENT, HOSTS.standby, POSTGRES],
    wrongCauses: NODE_AT_FAULT,
    advice: {
      right: [/standby|replication|\blag|primary|replica\b.*behind/i],
      wrong: [LARGER_POOL, MORE_WORKERS, /\bindex\b/i],
    },
  },
}

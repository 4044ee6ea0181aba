/** Events that resemble incidents but harm no user, and so must raise no warning. */
import { setTimeout as sleep } from 'node:timers/promises'
import { allOf, continues, counted } from '../harness/provocation.ts'
import type { Incident, Role } from '../harness/scenario.ts'
import { shop } from './application.ts'
import { beginReport, sessionOf } from './surroundings.ts'

const LOCK_NOT_AVAILABLE = '55P03'

let outageEndsAtMs = 0

/** The payment API answers with 503 for five seconds, and the retries of the step absorb that. */
export const paymentBlip: Incident = {
  name: 'payment-blip',
  file: import.meta.url,
  ...shop({
    isPaymentDown: () => performance.now() < outageEndsAtMs,
    outside(role) {
      role.onFault(() => {
        outageEndsAtMs = performance.now() + 5_000
      })
    },
  }),
  provoked: allOf(counted('failed charges', 3), continues('orders paid')),
}

async function migrateCarefully(role: Role): Promise<void> {
  const session = await sessionOf('prisma-migrate', role.databaseUrl)
  for (;;) {
    try {
      await session.query("SET LOCAL lock_timeout = '100ms'; ALTER TABLE orders ADD note text")
      break
    } catch (error) {
      if ((error as { code?: string }).code !== LOCK_NOT_AVAILABLE) throw error
      role.record('lock timeouts')
      await sleep(4_300)
    }
  }
  await session.query('CREATE INDEX CONCURRENTLY ON orders (note)')
  await session.end()
  role.record('migrations')
}

/** A migration with a short lock timeout tries again and again, until a long report has ended. */
export const carefulMigration: Incident = {
  name: 'careful-migration',
  file: import.meta.url,
  ...shop({
    outside: (role) => role.onFault(() => beginReport(role, 70).then(() => migrateCarefully(role))),
  }),
  provoked: allOf(counted('lock timeouts', 3), counted('migrations', 1), continues('orders paid')),
}

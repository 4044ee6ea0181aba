import { it } from 'vitest'
import { isPostgresNeeded } from '../../../node/storage/postgres-server.ts'
import { serveTenantsThroughKills } from './kills.ts'

it.runIf(isPostgresNeeded)(
  'tenants and their model keep their limits through kills',
  async () => {
    console.log(
      await serveTenantsThroughKills({ runs: 1_000, tenants: 20, kills: 30, perSecond: 10 }),
    )
  },
  1_800_000,
)

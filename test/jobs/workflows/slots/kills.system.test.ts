import { it } from 'vitest'
import { isPostgresNeeded } from '../../../node/storage/postgres-server.ts'
import { serveTenantsThroughKills } from './kills.ts'

it.runIf(isPostgresNeeded)('tenants and their model keep their limits through kills', async () => {
  await serveTenantsThroughKills({ runs: 20, tenants: 3, kills: 1, perSecond: 10 })
})

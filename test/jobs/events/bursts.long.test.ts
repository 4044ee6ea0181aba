import { it } from 'vitest'
import { isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { inPostgres } from '../../support/nodes.ts'
import { checkBurstCost } from './burst-cost.ts'

it.runIf(isPostgresNeeded)(
  'a batch or a debounce of 10,000 events costs no more statements than a plain trigger',
  async () => checkBurstCost(await inPostgres(), 10_000),
)

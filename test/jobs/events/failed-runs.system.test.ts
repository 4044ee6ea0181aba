/** Failed runs and their events with real storages. failed-runs.test.ts plays all scenarios. */
import { beforeAll, describe, it } from 'vitest'
import { createRealEnv, silentLog } from '../../../src/core/base/index.ts'
import type { UntypedDatabaseWorker } from '../../../src/postgres.ts'
import { isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { sampleTests } from '../../support/sampled.ts'
import { clientOf, newName, useDatabase } from '../database-client/database.ts'
import { encrypted, withKeys } from '../encryption/keys.ts'
import { inPostgres, inSqlite, type OpenWorld, type World } from '../workflows/generated/worlds.ts'
import { Outage, SCENARIOS } from './failed-runs.ts'

function playAll(open: OpenWorld): void {
  let world: World
  beforeAll(async () => {
    world = await encrypted(open)(1, false)
    return () => world.close()
  })
  it.each(Object.entries(SCENARIOS))('%s', (_, work) => work(new Outage(world)))
}

/** Its two processes are a worker and a client of `mpreg/postgres`. */
class OutageOfWorker extends Outage {
  override async define(...given: Parameters<Outage['define']>) {
    const client = this.node(0) as unknown as UntypedDatabaseWorker
    const worker = await super.define(...given)
    await client.declareQueue(`workflow.${this.name}`, { requireEncryption: true })
    void client.work()
    return worker
  }
}

/** The other scenarios reach into the queue of a node. */
const WITHOUT_NODE = Object.entries(SCENARIOS).filter(([, work]) => !`${work}`.includes('.queue()'))

describe('in SQLite', () => {
  sampleTests()
  playAll(inSqlite)
})

describe.runIf(isPostgresNeeded)('in PostgreSQL', () => {
  sampleTests()
  const database = useDatabase()
  playAll((...given) => inPostgres(database.url)(...given))

  it.each(WITHOUT_NODE)('on a worker that requires encryption, %s', async (_, work) => {
    const place = { databaseUrl: database.url, clusterId: newName(), encryption: withKeys('k') }
    const clients = [await clientOf(place), await clientOf(place)]
    const world = { env: createRealEnv({ log: silentLog }), node: (at: number) => clients[at] }
    await work(new OutageOfWorker(world as unknown as World))
  })
})

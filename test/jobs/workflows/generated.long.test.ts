/**
 * Runs 20,000 generated programs in the simulator, 5,000 with the bundle for browsers, and 500 on
 * each real storage.
 */

import { Client } from 'pg'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import {
  createPostgresServer,
  isPostgresNeeded,
  type PostgresServer,
} from '../../node/storage/postgres-server.ts'
import { seeds, share } from '../../support/sweeps.ts'
import { withBrowserWorkers } from './generated/browser-workers.ts'
import { CASE_SIZE, checkSeed } from './generated/explore.ts'
import { inPostgres, inSqlite, simulated } from './generated/worlds.ts'

const seedsFor = (programs: number) => seeds(programs / CASE_SIZE)

const inBrowsers = await withBrowserWorkers(simulated)

const COUNT_DELIVERED = `
  CREATE SEQUENCE public.delivered;
  CREATE FUNCTION public.count_delivered() RETURNS trigger LANGUAGE plpgsql
    AS $$ BEGIN PERFORM nextval('public.delivered'); RETURN NULL; END $$;
  CREATE TRIGGER count_delivered AFTER INSERT ON mpreg.message FOR EACH ROW
    WHEN (NEW.due IS NOT NULL AND NEW.consumers IS NOT NULL) EXECUTE FUNCTION public.count_delivered()`

describe('generated programs end as the interpreter does', () => {
  it.each(seedsFor(20_000))('in the simulator, with seed %i', (seed) => checkSeed(simulated, seed))

  it.each(seedsFor(5_000))('on the bundle for browsers, with seed %i', (seed) =>
    checkSeed(inBrowsers, seed),
  )

  it.each(seedsFor(500))('on SQLite, with seed %i', (seed) => checkSeed(inSqlite, seed))

  describe.runIf(isPostgresNeeded)('on PostgreSQL', () => {
    let server: PostgresServer
    let admin: Client
    beforeAll(async () => {
      server = await createPostgresServer()
      await server.start()
      await (await inPostgres(server.url)(0, false)).close()
      admin = new Client({ connectionString: server.url })
      await admin.connect()
      await admin.query(COUNT_DELIVERED)
    })
    afterAll(async () => {
      await admin.end()
      await server.dispose()
    })
    it.each(seedsFor(500))('with seed %i', (seed) => checkSeed(inPostgres(server.url), seed))

    // A sample may have only cases whose queues do not deliver on insert.
    it.runIf(share(500) >= 500)('after some of their runs were delivered on insert', async () => {
      const { rows } = await admin.query<{ last_value: number }>(
        'SELECT last_value::integer FROM public.delivered',
      )
      expect(rows[0]?.last_value).toBeGreaterThan(10)
    })
  })
})

import { describe, expect, it } from 'vitest'
import { isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { useDatabase } from '../database-client/database.ts'

describe.runIf(isPostgresNeeded)('a queue that requires encryption', () => {
  const database = useDatabase()

  it('refuses a plain blocked job whose id looks like that of a kept run', async () => {
    await database.node.declareQueue('q', { requireEncryption: true })
    const insert = database.sql(`INSERT INTO mpreg.job (queue, name, state, message, after)
      SELECT number, 'well~kept-garden', 'blocked', '{"payload":"1","options":{}}', '[]'
      FROM mpreg.queue WHERE name = 'q'`)
    await expect(insert).rejects.toThrow('requires encryption')
  })
})

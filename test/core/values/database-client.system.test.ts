/** The client of `mpreg/postgres` and a node on PostgreSQL copy the values that they are given. */
import { afterAll, beforeAll, describe } from 'vitest'
import type { Node } from '../../../src/index.ts'
import { connect, type DatabaseClient } from '../../../src/postgres.ts'
import { startNode, useDatabase } from '../../jobs/database-client/database.ts'
import { isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { addReceivers, SLOW_CONTRACT } from './receivers.ts'
import { walkMethods } from './walk.ts'

describe.runIf(isPostgresNeeded)('on PostgreSQL', { timeout: 120_000 }, () => {
  const database = useDatabase()
  let node: Node
  let url: string
  beforeAll(async () => {
    url = await database.another()
    node = await startNode(url, { defaults: '0.6', queuePreset: 'standard' })
    await addReceivers(node)
  })
  afterAll(() => node.stop())

  describe('a node', () => walkMethods(() => ({ api: node, node }), /^queues\.send$/))

  describe.for([
    { kind: 'without a contract', contract: undefined },
    { kind: 'with asynchronous schemas', contract: SLOW_CONTRACT },
  ])('the database client $kind', ({ contract }) => {
    let api: Pick<DatabaseClient, 'close'>
    beforeAll(async () => {
      api = await connect({ databaseUrl: url, contract })
    })
    afterAll(() => api.close())
    walkMethods(() => ({ api, node }), /^(callWith|queues\.(peek|deadLetters))$/)
  })
})

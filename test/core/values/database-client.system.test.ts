/** The client of `mpreg/postgres` and a node on PostgreSQL copy the values that they are given. */
import { afterAll, beforeAll, describe } from 'vitest'
import type { Node } from '../../../src/index.ts'
import { connect, type DatabaseWorker } from '../../../src/postgres.ts'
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
    node = await startNode(url, { queuePreset: 'standard' })
    await addReceivers(node)
  })
  afterAll(() => node.stop())

  describe('a node', () => walkMethods(() => ({ api: node, node }), /^queues\.send$/))

  describe.for([
    { kind: 'without a contract', contract: undefined },
    { kind: 'with asynchronous schemas', contract: SLOW_CONTRACT },
  ])('the database client $kind', ({ contract }) => {
    let api: Pick<DatabaseWorker, 'close'>
    let working: Promise<unknown>
    beforeAll(async () => {
      const worker = (await connect({ databaseUrl: url, contract })) as unknown as DatabaseWorker
      api = worker
      // A worker refuses to work without a definition, and the cases add theirs later.
      worker.consume('idle', () => {})
      working = worker.work()
    })
    afterAll(() => api.close().then(() => working))
    walkMethods(() => ({ api, node }), /^(callWith|queues\.(peek|deadLetters))$/)
  })
})

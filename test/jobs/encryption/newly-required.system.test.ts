/** The database enforces `requireEncryption` before a replica has read that option. */
import { describe, expect, it } from 'vitest'
import { queueSystem } from '../../../src/jobs/server/system.ts'
import { isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { inTransaction, newName, poolOf, useDatabase } from '../database-client/database.ts'
import { nodesOn } from './nodes.ts'

describe.runIf(isPostgresNeeded)('a replica without keys whose options are out of date', () => {
  const database = useDatabase()

  it('stores no plain work, and still sends to other queues', async () => {
    const node = await nodesOn({ databaseUrl: database.url, clusterId: newName() }).start()
    await node.declareQueue('open')
    for (const name of ['idle', 'consumed']) {
      await node.declareQueue(name)
      if (name === 'consumed') {
        node.consume(name, () => 1)
        await (await node.submit(name, 1)).result()
      }
      await node.declareQueue(name, { requireEncryption: true })
      const cipher = node.system(queueSystem)?.get(name)?.encryption.cipher
      Object.defineProperty(cipher, 'isRequired', { value: false })
      for (const call of [
        () => node.send(name, 1),
        () => node.submit(name, 1),
        () => node.submit(name, 1, { messageId: 'chosen' }),
        () =>
          inTransaction(poolOf(database.url), (transaction) => node.send(name, 1, { transaction })),
      ]) {
        const other = node.send('open', 1)
        await expect.soft(call(), `${call}`).rejects.toThrow('requires encryption')
        await other
      }
      // These calls share a statement, and only the offending ones fail.
      const queues = ['open', name, 'open', name, 'open']
      const sent = await Promise.allSettled(queues.map((queue) => node.send(queue, 1)))
      expect(sent.map(({ status }) => status === 'fulfilled')).toEqual(
        queues.map((queue) => queue === 'open'),
      )
    }
  })
})

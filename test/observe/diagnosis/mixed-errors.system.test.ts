/** PostgreSQL counts a failure only once it is stored, and by then other runs have failed too. */
import { describe, expect, it } from 'vitest'
import { newName, useDatabase } from '../../jobs/database-client/database.ts'
import { withKeys } from '../../jobs/encryption/keys.ts'
import { eventually, nodesOn } from '../../jobs/encryption/nodes.ts'
import { isPostgresNeeded } from '../../node/storage/postgres-server.ts'

describe.runIf(isPostgresNeeded)('runs that fail together on PostgreSQL', () => {
  const database = useDatabase()

  it.each([false, true])('are counted by their own causes (encrypted: %s)', async (isEncrypted) => {
    const { start } = nodesOn({
      databaseUrl: database.url,
      clusterId: newName(),
      monitoringEnabled: true,
    })
    const node = await start(isEncrypted ? withKeys('k1') : undefined)
    function ask(code: string): never {
      throw new Error('Failed query', { cause: Object.assign(new Error(code), { code }) })
    }
    await node.workflow(
      'draft',
      (run, code: string) => run.step('ask', () => ask(code), { retries: 0 }),
      { concurrency: 10, onError() {} },
    ).ready
    const codes = Array.from({ length: 7 }, (_, no) => (no < 4 ? 'locked' : 'erased'))
    await Promise.all(codes.map((code) => node.workflows.start('draft', code)))
    const counts = [
      { count: 4, error: expect.stringContaining('locked') },
      { count: 3, error: expect.stringContaining('erased') },
    ]
    const outcomes = node.queues?.get('workflow.draft')?.outcomes
    await eventually(() => expect(outcomes?.deaths.list()).toMatchObject(counts))
    expect(outcomes?.streak(0)?.errors).toMatchObject(counts)
  })
})

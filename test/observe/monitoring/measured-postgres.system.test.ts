import { expect, it } from 'vitest'
import { groupRows } from '../../../src/core/telemetry/index.ts'
import type { WorkInterval } from '../../../src/core/wire/index.ts'
import { createPostgresServer, isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { startMonitored } from '../../support/monitored-node.ts'

it.runIf(isPostgresNeeded)(
  'measures the messages of a queue in PostgreSQL, its statements and its pool',
  { timeout: 60_000 },
  async ({ onTestFinished }) => {
    const server = await createPostgresServer()
    onTestFinished(() => server.dispose())
    await server.start()
    const persistenceConfig = { mode: 'postgres', postgresUrl: server.url } as const
    const { node } = await startMonitored({
      name: 'a',
      enableDefaultQueue: true,
      persistenceConfig,
    })
    onTestFinished(() => node.stop())
    const intervals: WorkInterval[] = []
    node.debugWork().onInterval((interval) => intervals.push(interval))
    const rows = () =>
      groupRows(
        intervals.flatMap((interval) => interval.rows),
        [],
      )
    const cellOf = (operation: string) =>
      rows().find(({ labels, name }) => name === 'mails' && labels.operation === operation)?.cell

    await node.declareQueue('mails', { retryBackoffSeconds: 0 })
    const failOnce = ({ attempt }: { readonly attempt: number }): void => {
      if (attempt === 1) throw new Error('the server is busy')
    }
    node.consume('mails', failOnce, { onError() {} })
    const id = await node.send('mails', 'hello')
    await expect
      .poll(() => cellOf('handle'), { timeout: 40_000 })
      .toMatchObject({ count: 2, failures: 1 })
    expect(Object.values(cellOf('handle')?.errors ?? {})).toEqual([
      { count: 1, example: `the server is busy (message ${id})`, owner: [expect.any(String)] },
    ])
    expect(cellOf('handle')?.wait).toBeDefined()
    expect(cellOf('send')).toMatchObject({ count: 1 })
    expect(rows()).toContainEqual(expect.objectContaining({ kind: 'storage', name: 'queues.add' }))
    expect(intervals[0]?.resources.map(({ resource }) => resource)).toContain('database_pool')
  },
)

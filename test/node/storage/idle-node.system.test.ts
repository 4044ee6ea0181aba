/**
 * The budget of an idle node, as PostgreSQL's server counts its statements. A busy machine can only
 * add statements, so each case takes the lowest count of several tries.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { describe, it } from 'vitest'
import { createNode, type SettingsInput } from '../../../src/index.ts'
import { useDatabase } from '../../jobs/database-client/database.ts'
import { CountingProxy } from '../../support/counting-proxy.ts'
import { isPostgresNeeded } from './postgres-server.ts'

const STATEMENTS_PER_SECOND = 4
/** Consumers renew their waits within this time, and workers renew their leases twice. */
const IDLE_SECONDS = 21
const TRIES = 8
/** Cursors begin to survey after 256 messages. */
const EARLIER_RUNS = 300

interface Setup {
  readonly workflows: number
  readonly replicas: number
  readonly defaults?: SettingsInput['defaults']
}

describe.runIf(isPostgresNeeded)('an idle node', { timeout: 280_000 }, () => {
  const database = useDatabase()

  it.concurrent.for<Setup>([
    { workflows: 10, replicas: 1 },
    { workflows: 10, replicas: 2, defaults: '0.7' },
    { workflows: 100, replicas: 1, defaults: '0.8' },
    { workflows: 100, replicas: 2 },
  ])(
    'stays within its budget with $workflows workflows, $replicas replicas and the defaults $defaults',
    async ({ defaults, replicas, workflows }, { expect, onTestFinished }) => {
      async function startReplica() {
        const proxy = await CountingProxy.start(url)
        onTestFinished(() => proxy[Symbol.asyncDispose]())
        const node = await createNode({
          ...{ host: '127.0.0.1', port: 0, monitoringPort: 0, logLevel: 'ERROR' },
          ...{ databaseUrl: proxy.url, ...(defaults && { defaults }) },
        })
        onTestFinished(() => node.stop())
        await node.start()
        // One after the other, so that their leases are not all renewed at the same moment.
        for (let at = 0; at < workflows; at++)
          await node.workflow(`flow-${at}`, () => at, { on: `event-${at}`, onFailed() {} }).ready
        return { node, proxy }
      }
      const url = await database.another()
      const all = [await startReplica(), ...(replicas > 1 ? [await startReplica()] : [])]
      const { node } = all[0] as (typeof all)[number]
      await node.events.send('event-1', {})
      const run = async () => (await node.workflows.start('flow-0', null)).result()
      await Promise.all(Array.from({ length: EARLIER_RUNS }, run))
      await sleep(10_000)

      let lowest = Number.POSITIVE_INFINITY
      for (let tries = 0; tries < TRIES && lowest > STATEMENTS_PER_SECOND; tries++) {
        for (const { proxy } of all) proxy.reset()
        const beganMs = performance.now()
        await sleep(1000 * IDLE_SECONDS)
        const count = Math.max(...all.map(({ proxy }) => proxy.statements))
        lowest = Math.min(lowest, (1000 * count) / (performance.now() - beganMs))
      }
      expect(lowest).toBeGreaterThan(0)
      expect(lowest).toBeLessThanOrEqual(STATEMENTS_PER_SECOND)
    },
  )
})

/**
 * The budget of an idle node, as PostgreSQL's server counts its statements. A busy machine can only
 * add statements, so each case takes the lowest count of several tries.
 */
import { constants, setPriority } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import { describe, it } from 'vitest'
import { createNode } from '../../../src/index.ts'
import { startSite } from '../../cluster/users/users-world.ts'
import { useDatabase } from '../../jobs/database-client/database.ts'
import { CountingProxy } from '../../support/counting-proxy.ts'
import { sampleOf } from '../../support/sampled.ts'
import { freePort, isPostgresNeeded } from './postgres-server.ts'

const STATEMENTS_PER_SECOND = 4
/** Consumers renew their waits within this time, and workers renew their leases twice. */
const IDLE_SECONDS = 21
const TRIES = 8
const SOON = { timeout: 60_000, interval: 250 }
/** Cursors begin to survey after 256 messages. */
const EARLIER_RUNS = 300

interface Setup {
  readonly workflows: number
  readonly replicas: number
}

// Whenever a poll is late, the features ask their questions themselves. So this process and the
// server that it starts should not wait for the processor behind other tests.
try {
  setPriority(constants.priority.PRIORITY_HIGH)
} catch {
  // Without that privilege, only the further tries help.
}

describe.runIf(isPostgresNeeded)('an idle node', { timeout: 280_000 }, () => {
  const database = useDatabase()

  it.concurrent.for<Setup>(
    sampleOf([
      { workflows: 10, replicas: 1 },
      { workflows: 10, replicas: 2 },
      { workflows: 100, replicas: 1 },
      { workflows: 100, replicas: 2 },
    ]),
  )(
    'stays within its budget with $workflows workflows and $replicas replicas',
    async ({ replicas, workflows }, { expect, onTestFinished }) => {
      async function startReplica() {
        const proxy = await CountingProxy.start(url)
        onTestFinished(() => proxy[Symbol.asyncDispose]())
        const node = await createNode({
          ...{ host: '127.0.0.1', port: 0, monitoringPort: 0, logLevel: 'ERROR' },
          databaseUrl: proxy.url,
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

  it('notices what a replica without a link does after a rest', async ({ expect }) => {
    const databaseUrl = await database.another()
    // Each advertises a port on which nothing listens, so only the database connects them.
    const startApart = async () =>
      startSite(
        {},
        {
          ...{ host: '127.0.0.1', databaseUrl, monitoringEnabled: true, monitoringPort: 0 },
          advertisedUrls: [`ws://127.0.0.1:${await freePort()}`],
        },
      )
    const [resting, { node: other }] = [await startApart(), await startApart()]
    const user = await resting.logIn({ id: 'ada', issuedAt: 1 }, { reconnect: false })
    await other.declareQueue('mails')
    await sleep(11_000)

    other.consume('mails', () => {})
    await other.send('mails', null)
    const lock = await other.coordination?.lock('nightly')
    await other.users.revoke('ada')
    const services = () => resting.node.queues?.get('mails')?.shared?.services()
    const locks = async () =>
      (await fetch(`${resting.node.monitoringUrl}/mgmt/v1/catalog?type=locks`)).text()
    await expect.poll(services, SOON).toMatchObject([{ taken: 1, inFlight: 0 }])
    await expect.poll(locks, SOON).toContain('nightly')
    await lock?.release()
    await expect.poll(locks, SOON).not.toContain('nightly')
    await expect.poll(() => user.state, SOON).toBe('closed')
  })
})

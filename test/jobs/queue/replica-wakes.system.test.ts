/**
 * Replicas hear of each other's messages and results without a poll and without `NOTIFY`. A lock on
 * the table of schedules, which only the poll reads, keeps the poll from hiding a lost wake-up.
 */
import { Client } from 'pg'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { createNode, type Node } from '../../../src/index.ts'
import {
  createPostgresServer,
  isPostgresNeeded,
  type PostgresServer,
} from '../../node/storage/postgres-server.ts'

/** A consumer asks again by itself after 20 s. */
const SOON = { timeout: 15_000 }

describe.runIf(isPostgresNeeded)('linked replicas', () => {
  let server: PostgresServer
  let nodes: [Node, Node]

  async function session(): Promise<Client> {
    const client = new Client({ connectionString: server.url })
    await client.connect()
    onTestFinished(() => client.end())
    return client
  }

  beforeAll(async () => {
    server = await createPostgresServer()
    await server.start()
    const start = async (name: string) => {
      const settings = { name, host: '127.0.0.1', port: 0, logLevel: 'ERROR' } as const
      // A new node has only two connections for its work, and the locked polls may take both.
      const node = await createNode({
        ...settings,
        databaseUrl: server.url,
        databaseConnectionsMax: 10,
      })
      await node.start()
      return node
    }
    nodes = [await start('ada'), await start('bob')]
  })
  afterAll(async () => {
    for (const node of nodes) await node.stop()
    await server.dispose()
  })

  /** Returns once a job has gone from one replica to the other and back without a notification. */
  async function consumeWithoutPolls(queue: string) {
    const [ada, bob] = nodes
    const [handled, notified]: [unknown[], unknown[]] = [[], []]
    for (const node of nodes) await node.declareQueue(queue)
    const consumer = bob.consume(queue, ({ payload }) => {
      handled.push(payload)
      return payload
    })
    onTestFinished(() => consumer.stop())
    const admin = await session()
    admin.on('notification', (one) => notified.push(one))
    await admin.query('LISTEN mpreg_wake')
    async function countNotifications(): Promise<number> {
      notified.length = 0
      await (await ada.submit(queue, 'warm')).result()
      await admin.query('SELECT pg_sleep(0.1)')
      return notified.length
    }
    await expect.poll(countNotifications, { timeout: 60_000 }).toBe(0)
    const locker = await session()
    await locker.query('BEGIN; LOCK mpreg.schedule')
    const blocked = `
      SELECT DISTINCT application_name FROM pg_locks JOIN pg_stat_activity USING (pid)
      WHERE NOT granted AND relation = 'mpreg.schedule'::regclass`
    await expect.poll(async () => (await admin.query(blocked)).rows.length, SOON).toBe(2)
    handled.length = 0
    return { admin, handled, notified }
  }

  it('wake a consumer and return its result', { timeout: 90_000 }, async () => {
    const { admin, handled, notified } = await consumeWithoutPolls('linked')
    const large = 'x'.repeat(5_000)
    const results: unknown[] = []
    for (const payload of [1, large, null]) {
      const job = await nodes[0].submit('linked', payload)
      void job.result().then((result) => results.push(result))
      await expect.poll(() => results.at(-1), SOON).toBe(payload)
    }
    await admin.query('SELECT')
    expect([handled, notified]).toEqual([[1, large, null], []])
  })

  it('wake a consumer when a transaction has committed', { timeout: 90_000 }, async () => {
    const { admin, handled, notified } = await consumeWithoutPolls('committed')
    const transaction = await session()
    // The node looks out for a commit for a second, and a busy machine may need longer.
    async function commitOne(): Promise<number> {
      await transaction.query('BEGIN')
      await nodes[0].send('committed', 'paid', { transaction })
      await transaction.query('COMMIT')
      return handled.length
    }
    await expect.poll(commitOne, { ...SOON, interval: 200 }).toBeGreaterThan(0)
    await admin.query('SELECT')
    expect(notified).toEqual([])
  })
})

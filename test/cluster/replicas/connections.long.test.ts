/** Replicas in processes of their own share a server that admits few connections. */
import { setTimeout as sleep } from 'node:timers/promises'
import { Client } from 'pg'
import { describe, expect, it, onTestFinished } from 'vitest'
import { createPostgresServer, isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { TcpProxy } from '../../support/tcp-proxy.ts'
import { type ReplicaEvent, type ReplicaProcess, startReplica } from './replica-process.ts'

const WORK_MS = 10_000

async function connect(url: string): Promise<Client> {
  const client = new Client({ connectionString: url }).on('error', () => {})
  await client.connect()
  onTestFinished(() => client.end())
  return client
}

/** @param limit The connection limit of the replicas' user, or -1 for the server's own limit. */
async function setUp(limit: number, load: number) {
  const server = await createPostgresServer({ fsync: true })
  await server.start()
  const admin = await connect(server.url)
  await admin.query(`CREATE ROLE shop LOGIN CONNECTION LIMIT ${limit}`)
  await admin.query('CREATE DATABASE shop OWNER shop')
  const url = Object.assign(new URL('/shop', server.url), { username: 'shop' }).href
  const proxy = await TcpProxy.start(url)
  const events: ReplicaEvent[] = []
  const replicas: ReplicaProcess[] = []
  onTestFinished(async () => {
    await Promise.all(replicas.map((replica) => replica.end()))
    await proxy[Symbol.asyncDispose]()
    await server.dispose()
  })
  function start(): Promise<string> {
    const replica = startReplica({ DATABASE_URL: proxy.url, LOAD: String(load) }, events)
    replicas.push(replica)
    return replica.ready
  }
  const idsOf = (kind: ReplicaEvent['what']) =>
    events.filter(({ what }) => what === kind).map(({ id }) => id)
  async function expectEachJobOnce(): Promise<void> {
    for (const replica of replicas) replica.signal('SIGUSR2')
    const open = () => new Set(idsOf('accepted')).difference(new Set(idsOf('finished'))).size
    await expect.poll(open, { timeout: 120_000, interval: 1_000 }).toBe(0)
    console.log(`${idsOf('accepted').length} jobs, with at most ${proxy.peak} connections`)
    expect(idsOf('refused')).toEqual([])
    expect(idsOf('began').length).toBe(new Set(idsOf('began')).size)
  }
  return { expectEachJobOnce, proxy, replicas, start, url }
}

describe.runIf(isPostgresNeeded)('replicas', { timeout: 600_000 }, () => {
  it('work and deploy as three within 15 connections', async () => {
    const { expectEachJobOnce, replicas, start } = await setUp(15, 50)
    await Promise.all([start(), start(), start()])
    await sleep(WORK_MS)
    for (const old of replicas.slice()) {
      await start()
      await sleep(WORK_MS / 5)
      old.signal('SIGUSR2')
      await sleep(200)
      await old.end('SIGTERM')
    }
    await expectEachJobOnce()
  })

  it('start as twenty at once, and leave 20 connections of a default server', async () => {
    const { expectEachJobOnce, proxy, start, url } = await setUp(-1, 2)
    await Promise.all(Array.from({ length: 20 }, start))
    await Promise.all(Array.from({ length: 20 }, () => connect(url)))
    await sleep(WORK_MS)
    await expectEachJobOnce()
    // The server admits 100, of which three are for superusers.
    expect(proxy.peak).toBeLessThanOrEqual(77)
  })
})

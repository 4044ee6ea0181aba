/**
 * docs/deploy/upgrading.md promises that this release can open what the last release stored, and
 * that the last release can then open it again. The test therefore replaces one node twice on the
 * same storage, killing it each time.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, expect, it, vi } from 'vitest'
import { type Client, connect } from '../../src/client-node.ts'
import type { SettingsInput } from '../../src/node/app/index.ts'
import { freePorts } from '../../src/tools/testing/free-ports.ts'
import { createPostgresServer, isPostgresNeeded } from '../node/storage/postgres-server.ts'
import { type Actor, startActor } from '../support/actor.ts'
import { buildRelease, LAST_RELEASE } from './releases.ts'
import { PRESENT } from './rolling-upgrade.ts'

const LAST = buildRelease(LAST_RELEASE).module('index.js')
const ends: (() => unknown)[] = []

afterEach(async () => {
  for (const end of ends.splice(0).reverse()) await end()
})

type Queued = readonly { readonly message_id: string; readonly payload: unknown }[]

const keys = ['users:1:v1.0.0', `users:${'long'.repeat(200)}:v1.0.0`]

/** Stores a sample of everything that a node keeps. */
async function store(client: Client): Promise<void> {
  await client.call('queue_create', 'orders', { queue_type: 'priority', max_retries: 0 })
  await client.call('queue_create', 'plain', { enable_deduplication: true })
  for (let no = 0; no < 40; no++) await client.call('queue_send', 'orders', { no, text: 'ä€𝄞' })
  await client.call('queue_send', 'plain', 'now')
  await sendWith(client, { delay_seconds: 3_600 }, 'later')
  await client.callWith(
    { kwargs: { time_zone: 'Europe/Berlin' } },
    'queue_schedule',
    'plain',
    'daily',
    '0 9 * * 1-5',
    'report',
  )
  await client.call('queue_route_topic', 'news.#', 'plain')
  const [refused, done] = (await client.call('queue_receive', 'orders', 2)) as Queued
  await client.callWith({ kwargs: { requeue: false } }, 'queue_nack', 'orders', refused?.message_id)
  await client.call('queue_ack', 'orders', done?.message_id)
  await client.call('queue_pause', 'orders')
  for (const key of keys) await client.cache.put(key, { key }, { ttlSeconds: 3_600 })
  await client.call('namespace_policy_apply', {
    rules: [{ namespace: 'svc.private', visibility: ['old'] }],
    enabled: true,
  })
}

const sendWith = (client: Client, options: object, payload: unknown) =>
  client.callWith({ kwargs: { options } }, 'queue_send', 'plain', payload)

/** Reads all of the stored data, as applications see it. */
async function contents(client: Client) {
  const payloads = async (fun: string, queue: string) =>
    // The delayed message is only counted, at the end, because some releases do not list it after a
    // restart.
    ((await client.call(fun, queue, 1_000)) as Queued)
      .map(({ payload }) => payload)
      .filter((payload) => payload !== 'later')
  const info = async (queue: string) => {
    const { paused, schedules, topic_routes } = (await client.call('queue_info', queue)) as Record<
      string,
      unknown
    >
    return { paused, schedules, topic_routes }
  }
  const { rules } = (await client.call('namespace_policy_export')) as { rules: unknown }
  return {
    orders: [await info('orders'), await payloads('queue_peek', 'orders')],
    plain: [await info('plain'), await payloads('queue_peek', 'plain')],
    dead: await payloads('queue_dead_letters', 'orders'),
    cache: await Promise.all(keys.map((key) => client.cache.get(key))),
    rules,
  }
}

interface Stored {
  readonly settings: SettingsInput
  /** Writes and reads data that only this kind of storage keeps. */
  readonly more?: (client: Client, round: number) => Promise<unknown>
}

function sqlite(port: number): Stored {
  const folder = mkdtempSync(join(tmpdir(), 'mpreg-stored-'))
  ends.push(() => rmSync(folder, { recursive: true }))
  let token = 0
  return {
    settings: {
      port,
      coordinationMembers: [`ws://127.0.0.1:${port}`],
      enableLedger: true,
      persistenceConfig: { mode: 'sqlite', dataDir: folder },
    },
    async more(client, round) {
      const { coordination } = client
      // The group must elect its leader first.
      const lock = await vi.waitFor(() => coordination.lock('nightly'), { timeout: 60_000 })
      expect(lock.token).toBeGreaterThan(token)
      token = lock.token
      await lock.release()
      if (round === 0) for (const name of ['a', 'b']) await coordination.set(name, { name })
      const { public_key } = (await client.call('ledger_status')) as { public_key: string }
      return [(await coordination.list('')).map(({ key, value }) => [key, value]), public_key]
    },
  }
}

async function postgres(): Promise<Stored> {
  const server = await createPostgresServer()
  ends.push(() => server.dispose())
  await server.start()
  return { settings: { persistenceConfig: { mode: 'postgres', postgresUrl: server.url } } }
}

it(`a SQLite file${isPostgresNeeded ? ' and a PostgreSQL database' : ''} of the last release opens whole, and the last release opens it again`, async () => {
  const storages = [sqlite(...((await freePorts(1)) as [number]))]
  if (isPostgresNeeded) storages.push(await postgres())
  let actor: Actor | undefined
  ends.push(() => actor?.end())

  /** Runs one process with a node for each storage, and kills it when the work is done. */
  async function run<T>(
    release: string,
    work: (client: Client, more: () => Promise<unknown>, index: number) => Promise<T>,
    round: number,
  ): Promise<T[]> {
    actor = await startActor(release)
    const results: T[] = []
    for (const [index, { more, settings }] of storages.entries()) {
      await actor.start({
        name: 'oak',
        clusterId: 'kept',
        logLevel: 'CRITICAL',
        monitoringEnabled: false,
        enableDefaultQueue: true,
        enableDefaultCache: true,
        ...settings,
      })
      const client = await connect(actor.url)
      results.push(await work(client, async () => more?.(client, round), index))
      await client.close()
    }
    await actor.end('SIGKILL')
    return results
  }

  const stored = await run(
    LAST,
    async (client, more) => {
      await store(client)
      return [await contents(client), await more()]
    },
    0,
  )
  const changed = await run(
    PRESENT,
    async (client, more, index) => {
      expect([await contents(client), await more()]).toEqual(stored[index])
      await client.send('plain', 'new', { messageId: 'mine' })
      await client.cache.put(keys[0] as string, 'new', { ttlSeconds: 3_600 })
      const now = await contents(client)
      expect(now.plain[1]).toEqual(['now', 'new'])
      return now
    },
    1,
  )
  await run(
    LAST,
    async (client, more, index) => {
      expect([await contents(client), await more()]).toEqual([changed[index], stored[index]?.[1]])
      await client.call('queue_resume', 'orders')
      expect(await client.call('queue_receive', 'orders', 100)).toHaveLength(38)
      expect(await client.call('queue_purge', 'plain')).toMatchObject({ purged: 3 })
    },
    2,
  )
})

/** What replicas do when their database goes back in time. Each test has a server of its own. */
import { join } from 'node:path'
import { describe, it, type TestContext } from 'vitest'
import type * as Mpreg from '../../../src/index.ts'
import { all, next, rest } from '../../jobs/output/events.ts'
import { mpreg } from '../../support/run-mpreg.ts'
import { sampleOf } from '../../support/sampled.ts'
import { isPostgresNeeded, type PostgresServer } from '../storage/postgres-server.ts'
import {
  baseBackup,
  coldCopy,
  createEarlierSchema,
  dump,
  PATIENCE,
  run,
  sql,
  startReplica,
  startServer,
} from './servers.ts'

/** Makes a backup, and returns the function that restores it. */
type Backup = (server: PostgresServer, url: string) => Promise<() => Promise<void>>

const recreate = async (server: PostgresServer) => {
  await sql(server.url, 'DROP DATABASE shop WITH (FORCE)')
  await sql(server.url, 'CREATE DATABASE shop')
}

const LEAVING_TRACES: Record<string, Backup> = {
  'a dump with --clean, through psql': async (server, url) => {
    const file = join(server.folder, 'clean.sql')
    await run(server, 'pg_dump', '--schema=mpreg', '--clean', `--file=${file}`, url)
    return () => run(server, 'psql', '-X1', '--set=ON_ERROR_STOP=1', `--file=${file}`, url)
  },
  'pg_restore into a recreated database': async (server, url) => {
    const file = join(server.folder, 'shop.dump')
    await run(server, 'pg_dump', '--format=custom', `--file=${file}`, url)
    return async () => {
      await recreate(server)
      await run(server, 'pg_restore', '--exit-on-error', `--dbname=${url}`, file)
    }
  },
  'a base backup': (server) => baseBackup(server),
  'a standby that lags': async (server) => {
    const startStandby = await baseBackup(server, '--write-recovery-conf')
    return async () => {
      await startStandby()
      await sql(server.url, 'SELECT pg_promote()')
    }
  },
}
const BACKUPS: Record<string, Backup> = {
  ...LEAVING_TRACES,
  'the folder of a stopped server': coldCopy,
}

async function startShop(test: TestContext) {
  const server = await startServer(test)
  await sql(server.url, 'CREATE DATABASE shop')
  return { server, url: server.url.replace(/postgres$/, 'shop') }
}

const locksOf = (node: Mpreg.Node) => node.anywhere.coordination

async function nextToken(node: Mpreg.Node): Promise<number> {
  const lock = await locksOf(node).lock('nightly', { timeoutMs: PATIENCE.timeout })
  await lock.release()
  return lock.token
}

async function tokenAfterMany(node: Mpreg.Node): Promise<number> {
  for (let count = 0; count < 10; count++) await nextToken(node)
  return nextToken(node)
}

/** Collects the values of a key, and the name of the error that ends the watch. */
function watch(node: Mpreg.Node, after: number | undefined): unknown[] {
  const heard: unknown[] = []
  void (async () => {
    for await (const { value } of locksOf(node).watch('open', { after })) heard.push(value)
  })().catch((error: Error) => heard.push(error.name))
  return heard
}

describe.runIf(isPostgresNeeded)('a restored database', () => {
  it.for(sampleOf(Object.entries(BACKUPS)))(
    'under running replicas: %s',
    async ([, backUp], test) => {
      const { expect } = test
      const { server, url } = await startShop(test)
      const [ada, bob] = await Promise.all([startReplica(test, url), startReplica(test, url)])
      const saved = await locksOf(ada).set('open', 'saved')
      const restore = await backUp(server, url)

      await nextToken(bob)
      const highest = await tokenAfterMany(ada)
      const held = await locksOf(ada).lock('held', { leaseSeconds: 15 })
      const ahead = watch(ada, saved)
      const lost = await locksOf(ada).set('open', 'lost')
      await expect.poll(() => ahead, PATIENCE).toEqual(['lost'])
      await restore()

      expect(await nextToken(bob)).toBeGreaterThan(Math.max(highest, held.token))
      await expect.poll(() => ahead, PATIENCE).toEqual(['lost', 'HistoryGoneError'])
      await expect.poll(() => held.signal.aborted, PATIENCE).toBe(true)
      expect(await locksOf(ada).get('open')).toMatchObject({ value: 'saved', revision: saved })
      const behind = watch(ada, saved)
      expect(await locksOf(bob).set('open', 'again', saved)).toBeGreaterThan(lost as number)
      await expect.poll(() => behind, PATIENCE).toEqual(['again'])

      await ada.declareQueue('orders')
      bob.consume<number>('orders', ({ payload }) => payload + 1, { onError() {} })
      expect(await (await ada.submit('orders', 1)).result()).toBe(2)
      const registered = () => sql(url, 'SELECT FROM mpreg.replica WHERE ended IS NULL')
      await expect.poll(registered, PATIENCE).toHaveLength(2)
    },
  )

  it.for(sampleOf(Object.entries(LEAVING_TRACES)))(
    'while no replica runs: %s',
    async ([, backUp], test) => {
      const { server, url } = await startShop(test)
      const before = await startReplica(test, url)
      const restore = await backUp(server, url)
      const highest = await tokenAfterMany(before)
      await before.stop()
      await restore()
      test.expect(await nextToken(await startReplica(test, url))).toBeGreaterThan(highest)
    },
  )

  it('raises the tokens each time that the same dump is restored', async (test) => {
    const { server, url } = await startShop(test)
    const node = await startReplica(test, url)
    const restore = await dump(server, url)
    for (let round = 0; round < 3; round++) {
      const highest = await tokenAfterMany(node)
      await restore()
      test.expect(await nextToken(node)).toBeGreaterThan(highest)
    }
  })

  it('is not assumed after a restart, and ends no watch and no lock after a crash, whose tokens fit in 32 bits', async (test) => {
    const { expect } = test
    const { server, url } = await startShop(test)
    const node = await startReplica(test, url)
    const heard = watch(node, await locksOf(node).set('open', 0))
    const held = await locksOf(node).lock('held', { leaseSeconds: 600 })
    await server.stop('SIGINT')
    await server.start()
    expect(await nextToken(node)).toBeLessThan(100)
    await locksOf(node).set('open', 1)
    await server.stop()
    await server.start()
    await locksOf(node).set('open', 2)
    await expect.poll(() => heard, PATIENCE).toEqual([1, 2])
    expect(await sql(url, 'SELECT token::int FROM mpreg.lease')).toEqual([{ token: held.token }])
    expect(await nextToken(node)).toBeLessThan(2 ** 31)
  })

  it('takes its tokens from the clock if the backup of a server is old', async (test) => {
    const { server, url } = await startShop(test)
    await (await startReplica(test, url)).stop()
    await sql(url, "UPDATE mpreg.epoch SET checked = now() - interval '11 min'")
    const restore = await baseBackup(server)
    const beforeUs = Date.now() * 1000
    await restore()
    test.expect(await nextToken(await startReplica(test, url))).toBeGreaterThan(beforeUs)
  })

  it('is left empty by running replicas, which raise the tokens once it has tables', async (test) => {
    const { expect } = test
    const { server, url } = await startShop(test)
    const ada = await startReplica(test, url)
    await ada.declareQueue('orders')
    const highest = await tokenAfterMany(ada)
    const heard = watch(ada, highest)
    await recreate(server)
    await expect
      .poll(() => ada.declareQueue('mails').catch(String), PATIENCE)
      .toContain('lacks a part of the schema mpreg')

    const bob = await startReplica(test, url)
    await bob.declareQueue('mails')
    await tokenAfterMany(bob)
    expect(await nextToken(ada)).toBeGreaterThan(highest)
    await expect.poll(() => heard, PATIENCE).toEqual(['HistoryGoneError'])
    await expect.poll(() => ada.queues?.get('orders'), PATIENCE).toBeUndefined()
  })

  it('takes back the chunks that it has lost from their live reader', async (test) => {
    const { server, url } = await startShop(test)
    const [ada, bob] = await Promise.all([startReplica(test, url), startReplica(test, url)])
    await ada.declareQueue('chat', { defaultVisibilityTimeoutSeconds: 5 })
    const job = bob.job('chat', (await ada.submit('chat', null)).id)
    const restore = await dump(server, url)
    const restored = Promise.withResolvers<void>()
    let tries = 0
    ada.consume('chat', async ({ output }) => {
      const own = ++tries
      await output.write(`start ${own}`)
      await restored.promise
      await output.write(`end ${own}`)
    })
    const live = job.output()
    test.expect(await next(live)).toBe('start 1')
    await restore()
    restored.resolve()
    const events = await rest(live)
    const counted = [`start ${tries}`, `end ${tries}`, '(completed)']
    test.expect(events.slice(-4)).toEqual(['(rewind)', ...counted])
    test.expect(await all(job)).toEqual(counted)
  })

  it('gives no new queue the number of a lost one', async (test) => {
    const { server, url } = await startShop(test)
    const node = await startReplica(test, url)
    const restore = await dump(server, url)
    await node.declareQueue('lost')
    const numbers = () => sql(url, 'SELECT number FROM mpreg.queue')
    const before = await numbers()
    await restore()
    await node.declareQueue('new')
    test.expect(await numbers()).not.toEqual(before)
  })

  it('gets back the revocations that running replicas know', async (test) => {
    const { server, url } = await startShop(test)
    const node = await startReplica(test, url)
    const restore = await dump(server, url)
    await node.users.revoke('mallory')
    await restore()
    const stored = () => sql(url, "SELECT FROM mpreg.pair WHERE value LIKE '%mallory%'")
    await test.expect.poll(stored, PATIENCE).toHaveLength(1)
  })

  it('is migrated by running replicas if the dump has an earlier schema', async (test) => {
    const { server, url } = await startShop(test)
    const node = await startReplica(test, url)
    await node.declareQueue('orders')
    const job = await node.submit('orders', 1)
    const [{ message, queue }] = (await sql(
      url,
      'SELECT to_json(q)::text AS queue, to_json(m)::text AS message FROM mpreg.queue q JOIN mpreg.message m ON queue = number',
    )) as [{ queue: string; message: string }]
    await createEarlierSchema(server.url)
    await sql(
      server.url,
      `INSERT INTO mpreg.queue SELECT * FROM json_populate_record(NULL::mpreg.queue, $$${queue}$$);
       INSERT INTO mpreg.message SELECT * FROM json_populate_record(NULL::mpreg.message, $$${message}$$)`,
    )
    const restore = await dump(server, server.url)
    const highest = await tokenAfterMany(node)
    await restore(url)
    test.expect(await nextToken(node)).toBeGreaterThan(highest)
    node.consume('orders', () => 'shipped')
    test.expect(await node.job('orders', job.id).result()).toBe('shipped')
  })

  it('is migrated again if an earlier dump with --clean has left the newer objects', async (test) => {
    const { server, url } = await startShop(test)
    await createEarlierSchema(url)
    const file = join(server.folder, 'clean.sql')
    await run(server, 'pg_dump', '--schema=mpreg', '--clean', `--file=${file}`, url)
    const before = await startReplica(test, url)
    const highest = await tokenAfterMany(before)
    await before.stop()
    // The dump fails to drop the schema, and psql goes on.
    await run(server, 'psql', '-X', `--file=${file}`, url)
    test.expect(await nextToken(await startReplica(test, url))).toBeGreaterThan(highest)
  })

  it('gets higher tokens from raise-tokens if nothing reveals the restore', async (test) => {
    const { expect } = test
    const { server, url } = await startShop(test)
    const before = await startReplica(test, url)
    const highest = await tokenAfterMany(before)
    await before.stop()
    await recreate(server)
    const words = ['storage', 'raise-tokens', url]
    expect(await mpreg(words)).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('--cluster'),
    })
    expect(await mpreg([...words, '--cluster', before.settings.clusterId])).toMatchObject({
      code: 0,
    })
    expect(await nextToken(await startReplica(test, url))).toBeGreaterThan(highest)
  })
})

/** The databases, users and pools with which the client of `mpreg/postgres` cannot work at once. */
import { chmodSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Pool } from 'pg'
import postgres from 'postgres'
import { describe, expect, it, onTestFinished } from 'vitest'
import { connect as connectToNode } from '../../../src/client-node.ts'
import {
  connect,
  type DatabaseClient,
  DatabaseSetupError,
  InvalidOptionError,
  NotConnectedError,
  WorkflowNotFoundError,
} from '../../../src/postgres.ts'
import { isPgBouncerNeeded, startPgBouncer } from '../../node/storage/pgbouncer.ts'
import { isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { TcpProxy } from '../../support/tcp-proxy.ts'
import { clientOf, inTransaction, newName, poolOf, startNode, useDatabase } from './database.ts'

describe('connect', () => {
  it.each([
    [{}, 'Check that the variable'],
    [{ databaseUrl: undefined }, 'Check that the variable'],
    ['ws://user:secret@127.0.0.1:1', 'use mpreg/client'],
    [{ url: 'postgres://user:secret@127.0.0.1:1' }, "no option 'url'"],
    [{ databaseUrl: 'postgres://127.0.0.1:1', pool: new Pool({}) }, 'not both'],
    [{ pool: postgres('postgres://user:secret@127.0.0.1:1') }, 'pass databaseUrl'],
    [{ pool: null }, 'a Pool of pg'],
  ])('refuses wrong options without showing a password: %#', async (options, advice) => {
    const error = await connect(options as never).catch((thrown) => thrown)
    expect(error).toBeInstanceOf(InvalidOptionError)
    expect(error.message).toContain(advice)
    expect(error.message).not.toContain('secret')
  })

  it.each([
    'postgres://127.0.0.1:1',
    { url: 'postgresql://127.0.0.1:1' },
    { databaseUrl: undefined },
    { pool: {} },
  ])('of mpreg/client names the entry point for a database: %j', async (target) => {
    await expect(connectToNode(target as never)).rejects.toThrow("from 'mpreg/postgres'")
  })
})

describe.runIf(isPostgresNeeded)('the database client', () => {
  const database = useDatabase()

  /** Returns the errors of a start without and within a transaction, which must survive it. */
  async function refusals(client: DatabaseClient, pool: Pool): Promise<string[]> {
    const text = (error: Error) => `${error.name}: ${error.message}`
    const alone = await client.workflows.start('import', 1).then(() => 'started', text)
    return inTransaction(pool, async (transaction) => {
      const within = client.workflows.start('import', 1, { transaction })
      const outcome = await within.then(() => 'started', text)
      await transaction.query('SELECT')
      return [alone, outcome]
    })
  }
  const both = (text: RegExp) => [expect.stringMatching(text), expect.stringMatching(text)]

  async function defineImport(url: string, settings = {}): Promise<void> {
    const node = await startNode(url, settings)
    await node.workflow('import', (_, input) => input).ready
    await node.stop()
  }

  it('creates no schema and migrates none, and works as soon as a worker has', async () => {
    const url = await database.another()
    const [client, pool] = [await clientOf(url), poolOf(url)]
    expect(await refusals(client, pool)).toEqual(both(/^DatabaseSetupError.*no node has ever/))
    await expect(client.job('any', 'a').result()).rejects.toThrow(DatabaseSetupError)
    expect((await pool.query("SELECT FROM pg_namespace WHERE nspname = 'mpreg'")).rows).toEqual([])

    await defineImport(url)
    await pool.query('UPDATE mpreg.migration SET number = -number WHERE number > 100')
    expect(await refusals(client, pool)).toEqual(both(/^DatabaseSetupError.*earlier release/))
    await pool.query('UPDATE mpreg.migration SET number = abs(number)')
    await pool.query(
      "INSERT INTO mpreg.migration VALUES (9999, 'later'); UPDATE mpreg.format SET format = 3",
    )
    expect(await refusals(client, pool)).toEqual(both(/^DatabaseSetupError.*run the newer/))
    await pool.query('UPDATE mpreg.format SET format = 2')
    expect(await refusals(client, pool)).toEqual(['started', 'started'])

    const run = await client.workflows.start('import', 'while no worker runs')
    expect((await run.status()).state).toBe('waiting')
    const node = await startNode(url)
    onTestFinished(() => node.stop())
    node.workflow('import', (_, input) => input)
    expect(await run.result()).toBe('while no worker runs')
  })

  it('names the cluster of the workers, and creates no queue', async () => {
    const url = await database.another()
    await defineImport(url, { clusterId: 'shop' })
    const pool = poolOf(url)
    expect(await refusals(await clientOf(url), pool)).toEqual(both(/but of 'shop'.*clusterId/))
    const client = await clientOf({ databaseUrl: url, clusterId: 'shop' })
    expect(await refusals(client, pool)).toEqual(['started', 'started'])
    await expect(client.workflows.start('export', 1)).rejects.toThrow(WorkflowNotFoundError)
    const missing = { errorCode: 'queue_not_found' }
    await expect(client.send('typo', 1)).rejects.toMatchObject(missing)
    await expect(client.send('typo', 1, { messageId: 'a' })).rejects.toMatchObject(missing)
    await expect(client.submit('typo', 1)).rejects.toMatchObject(missing)
  })

  it('names the rights that a user lacks, and works with those of the guide', async () => {
    await defineImport(database.url)
    await database.sql('CREATE ROLE app LOGIN')
    const url = database.url.replace('mpreg@', 'app@')
    const [client, pool] = [await clientOf(url), poolOf(url)]
    expect(await refusals(client, pool)).toEqual(both(/^DatabaseSetupError.*grant USAGE/))
    const page = new URL('../../../docs/reference/serverless.md', import.meta.url)
    const guide = readFileSync(page, 'utf8')
    const grants = /```sql\n(.*?)```/s.exec(guide)?.[1] ?? ''
    await database.sql(grants.replace(', INSERT, UPDATE, DELETE', ''))
    expect(await refusals(client, pool)).toEqual([expect.stringMatching(/grant USAGE/), 'started'])
    expect((await client.workflows.get('import', 'none').status()).state).toBe('unknown')
    await database.sql(grants)
    expect(await refusals(client, pool)).toEqual(['started', 'started'])
    const run = await client.workflows.startOrSignal('import', 1, {
      id: 'a',
      signal: 'go',
      value: 1,
    })
    expect([await run.signal('go', 2), await run.cancel(), await run.retry()]).toEqual([
      true,
      true,
      true,
    ])
    const stranger = await clientOf(database.url.replace('mpreg@', 'stranger@'))
    await expect(stranger.send('any', 1)).rejects.toThrow(/refuses this client.*in databaseUrl/)
  })

  it('checks the user and the database of every transaction, which can then continue', async () => {
    const [pool, queue] = [poolOf(database.url), newName()]
    await database.node.declareQueue(queue)
    await database.sql('CREATE ROLE visitor')
    const client = await clientOf(database.url)
    const send = (through: Pool, setUp: string, name = queue) =>
      inTransaction(through, async (transaction) => {
        await transaction.query(setUp)
        const outcome = await client.send(name, 1, { transaction }).catch((error) => error)
        await transaction.query('SELECT')
        return outcome
      })
    const empty = poolOf(await database.another())
    for (const name of [queue, 'unread']) {
      expect(await send(pool, 'SELECT')).toBeTypeOf('string')
      expect(await send(pool, 'SET LOCAL ROLE visitor', name)).toBeInstanceOf(DatabaseSetupError)
      expect(await send(empty, 'SELECT', name)).toBeInstanceOf(DatabaseSetupError)
    }
    const url = await database.another()
    const other = await startNode(url)
    onTestFinished(() => other.stop())
    await other.declareQueue(queue)
    for (const through of [pool, poolOf(url), pool])
      expect(await send(through, 'SELECT')).toBeTypeOf('string')
  })

  it('names the rights that a user who may only read lacks', async () => {
    const queue = newName()
    await defineImport(database.url)
    await database.node.declareQueue(queue)
    await database.sql(`CREATE ROLE reader LOGIN; GRANT USAGE ON SCHEMA mpreg TO reader;
      GRANT SELECT ON ALL TABLES IN SCHEMA mpreg TO reader`)
    const client = await clientOf(database.url.replace('mpreg@', 'reader@'))
    const after = [await database.node.submit(queue, 0)]
    const calls = [
      client.send(queue, 1),
      client.send(queue, 2),
      client.submit(queue, 3),
      client.submit(queue, 4, { after }),
      client.workflows.start('import', 5),
      client.workflows.startOrSignal('import', 6, { id: 'read', signal: 'go', value: 1 }),
    ].map((call) => call.then(String, String))
    expect(await Promise.all(calls)).toEqual(
      Array(6).fill(expect.stringMatching(/^DatabaseSetupError: PostgreSQL.*grant USAGE/)),
    )
  })

  it.runIf(isPgBouncerNeeded)('says that PgBouncer refuses the login', async () => {
    const folder = mkdtempSync(join(tmpdir(), 'mpreg-users-'))
    onTestFinished(() => rmSync(folder, { recursive: true }))
    chmodSync(folder, 0o755)
    const file = join(folder, 'users.txt')
    writeFileSync(file, '"mpreg" "right"\n', { mode: 0o644 })
    const settings = { auth_type: 'scram-sha-256', auth_file: file }
    await using pooler = await startPgBouncer(database.url, settings)
    for (const wrong of [{ password: 'wrong' }, { username: 'other' }, { pathname: '/absent' }]) {
      const { href } = Object.assign(new URL(pooler.url), { password: 'right' }, wrong)
      for (const target of [href, { pool: poolOf(href) }]) {
        const client = await clientOf(target)
        expect
          .soft(await client.send('any', 1).catch(String))
          .toMatch(/^DatabaseSetupError.*check the user, password and database/)
      }
    }
  })

  it.each(['a URL', 'a pool'])('with %s, outlasts an outage of the database', async (way) => {
    const queue = newName()
    await database.node.declareQueue(queue)
    await using proxy = await TcpProxy.start(database.url)
    proxy.cut()
    const client = await clientOf(way === 'a URL' ? proxy.url : { pool: poolOf(proxy.url) })
    await expect(client.submit(queue, 1)).rejects.toThrow(NotConnectedError)
    proxy.restore()
    const result = (await client.submit(queue, 1)).result()
    proxy.cut()
    await expect(client.job(queue, 'a').status()).rejects.toThrow('cannot be used now')
    const consumer = database.node.consume(queue, () => 'done')
    onTestFinished(() => consumer.stop())
    proxy.restore()
    expect(await result).toBe('done')
  })

  it('needs no second connection within a transaction, and fails a call that waits for it', async () => {
    const [pool, queue] = [poolOf(database.url), newName()]
    await database.node.declareQueue(queue)
    const settings =
      'SELECT name, setting FROM pg_settings WHERE name !~ $$^plpgsql.$$ ORDER BY name'
    const before = (await pool.query(settings)).rows
    const client = await inTransaction(pool, async (transaction) => {
      const created = await clientOf({ pool })
      await created.submit(queue, 'within', { transaction })
      await expect(created.submit(queue, 'forgotten')).rejects.toThrow('as the option transaction')
      return created
    })
    await client.submit(queue, 'after')
    expect((await client.jobs.list(queue)).jobs).toHaveLength(2)
    await client.close()
    expect((await pool.query(settings)).rows).toEqual(before)
  })
})

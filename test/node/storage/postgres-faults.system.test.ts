/**
 * Tests how faults of PostgreSQL and the network affect a storage, and the errors that are reported
 * for them.
 */
import { Pool } from 'pg'
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { Database } from '../../../src/core/storage/postgres/database.ts'
import { encryptionWarning } from '../../../src/core/storage/postgres/servers.ts'
import type { PostgresQueueStorage } from '../../../src/jobs/storage/index.ts'
import { openPostgresStorage } from '../../../src/node/storage/index.ts'
import { CertificateDirectory, mintCertificate } from '../../core/transport/mint-certificate.ts'
import { TcpProxy } from '../../support/tcp-proxy.ts'
import { createPostgresServer, isPostgresNeeded, type PostgresServer } from './postgres-server.ts'

describe.runIf(isPostgresNeeded)('a storage in PostgreSQL', () => {
  const authority = mintCertificate({ name: 'authority', isCa: true })
  const certificate = mintCertificate({ name: 'database', issuer: authority })
  let server: PostgresServer
  let admin: Pool
  const opened: PostgresQueueStorage[] = []

  beforeAll(async () => {
    const rules = ['hostnossl all careful 127.0.0.1/32 reject']
    server = await createPostgresServer({ certificate, rules })
    await server.start()
    // A connection would otherwise keep the short timeout that a test gives to the role.
    admin = new Pool({ connectionString: `${server.url}?options=-c%20statement_timeout%3D0` })
  })
  afterEach(async () => {
    for (const storage of opened.splice(0)) await storage.close()
  })
  afterAll(async () => {
    await admin.end()
    await server.dispose()
  })

  function open(url = server.url, node = 'Ada'): PostgresQueueStorage {
    const storage = openPostgresStorage({ url, cluster: 'c', node })
    opened.push(storage)
    return storage
  }

  it('lets the server cancel a statement before the node gives up on it, or sooner if an administrator has configured that', async () => {
    const settings = async (storage: PostgresQueueStorage) => {
      await storage.keys.put('n', 'limit', '', null)
      return storage.keys.get('n', 'limit', 0)
    }
    await open().opened
    await admin.query(`
      CREATE FUNCTION note_limit() RETURNS trigger LANGUAGE plpgsql
        AS 'BEGIN NEW.value := current_setting(''statement_timeout''); RETURN NEW; END';
      CREATE TRIGGER note BEFORE INSERT ON mpreg.pair FOR EACH ROW WHEN (NEW.key = 'limit') EXECUTE FUNCTION note_limit()`)
    expect(await settings(open(undefined, 'Bob'))).toBe('25s')
    await admin.query("ALTER ROLE mpreg SET statement_timeout = '20s'")
    expect(await settings(open(undefined, 'Eve'))).toBe('20s')
    await admin.query('ALTER ROLE mpreg RESET statement_timeout; DROP FUNCTION note_limit CASCADE')
  })

  it('counts as unavailable while the server is read-only, as after a failover, and failed writes are retried', async () => {
    const { keys, opened: ready } = open()
    await ready
    await admin.query('ALTER SYSTEM SET default_transaction_read_only = on')
    await admin.query('SELECT pg_reload_conf()')
    const outcome = () => keys.put('n', 'k', 'v', null).then(() => 'stored', String)
    await expect.poll(outcome).toMatch(/storage|read-only/)
    await expect(keys.put('n', 'k', 'v', null)).rejects.toMatchObject({
      code: 'storage_unavailable',
      message: expect.stringMatching(/read-only.*must point to the server that accepts writes$/),
    })
    await admin.query('ALTER SYSTEM RESET default_transaction_read_only')
    await admin.query('SELECT pg_reload_conf()')
    await expect.poll(outcome).toBe('stored')
  })

  it('names the session and the table when a lock makes a statement time out', async () => {
    await open().opened
    await admin.query("ALTER ROLE mpreg SET statement_timeout = '300ms'")
    const { keys, lastingLock, opened: ready } = open(undefined, 'Bob')
    await ready
    const migration = await admin.connect()
    try {
      await migration.query("SET application_name = 'schema-migration'; BEGIN; LOCK mpreg.pair")
      await expect(keys.put('n', 'k', 'v', null)).rejects.toMatchObject({
        code: 'storage_unavailable',
        message: expect.stringMatching(
          /schema-migration \(user mpreg, pid \d+\) has locked the table pair/,
        ),
      })
      // Heartbeats write to another table, so they would never notice this lock.
      await expect.poll(() => lastingLock()?.text, { timeout: 30_000 }).toMatch(/^schema-migration/)
    } finally {
      migration.release(true)
      await admin.query('ALTER ROLE mpreg RESET statement_timeout')
    }
    await expect.poll(lastingLock, { timeout: 30_000 }).toBeUndefined()
  })

  it('leaves no session waiting on the server when a heartbeat gives up on a lock', async () => {
    await admin.query('CREATE TABLE beats ()')
    const locker = await admin.connect()
    onTestFinished(() => locker.release(true))
    await locker.query('BEGIN; LOCK TABLE beats')
    const { url } = server
    const database = new Database({ url, node: 'Ada', connectionsMax: 2, onListening() {} })
    onTestFinished(() => database.close())
    await database.open()
    await expect(database.query('SELECT FROM beats', [], 'heartbeat')).rejects.toThrow('timeout')
    const { rows } = await admin.query(
      "SELECT FROM pg_stat_activity WHERE wait_event_type = 'Lock'",
    )
    expect(rows).toHaveLength(0)
    const limit = "SELECT current_setting('statement_timeout') AS limit"
    expect(await database.query(limit, [], 'lease')).toEqual([{ limit: '25s' }])
  })

  it('keeps entries whose keys are too long for an index', async () => {
    const { keys } = open()
    const long = (end: string) =>
      `b${Array.from({ length: 700 }, (_, n) => `${n * 7919}é`).join('')}${end}`
    const entries = { a: '1', [long('1')]: '2', [long('2')]: '3', c: '4' }
    for (const [key, value] of Object.entries(entries)) await keys.put('long', key, value, null)
    await keys.put('long', long('3'), 'over', 1)
    const all = Object.entries(entries).map(([key, value]) => ({ key, value }))
    expect(await keys.page('long', '', 9, 2)).toEqual(all)
    expect(await keys.page('long', long('1'), 1, 2)).toEqual(all.slice(2, 3))
    expect(await keys.list('long', 'b', 2)).toEqual(all.slice(1, 3))
    await keys.put('long', long('1'), 'new', null)
    expect(await keys.get('long', long('1'), 2)).toBe('new')
    expect([await keys.remove('long', long('1')), await keys.remove('long', long('1'))]).toEqual([
      true,
      false,
    ])
    expect(await keys.get('long', long('1'), 2)).toBeUndefined()
  })

  it('uses a schema that an administrator has created for its user', async () => {
    await admin.query('CREATE DATABASE prepared')
    await admin.query('CREATE ROLE guest LOGIN')
    await admin.query('REVOKE ALL ON DATABASE prepared FROM PUBLIC')
    await admin.query('GRANT CONNECT ON DATABASE prepared TO guest')
    const url = server.url.replace(/postgres$/, 'prepared')
    const guest = url.replace('mpreg@', 'guest@')
    await expect(open(guest).opened).rejects.toMatchObject({
      code: 'storage_not_writable',
      message: expect.stringContaining('make the schema mpreg'),
    })
    const inside = new Pool({ connectionString: url })
    await inside.query('CREATE SCHEMA mpreg AUTHORIZATION guest')
    await open(guest).opened
    // From then on, the user does not even need the right to create tables.
    await inside.query('ALTER SCHEMA mpreg OWNER TO mpreg; GRANT USAGE ON SCHEMA mpreg TO guest')
    await inside.end()
    await open(guest, 'Bob').opened
  })

  it('wakes other nodes for any number of queues at once', async () => {
    const [ada, bob] = [open(), open(undefined, 'Bob')]
    await Promise.all([ada.opened, bob.opened])
    const woken = new Set<number>()
    bob.shared.wakes.listen({ woken: (queue) => woken.add(queue), completed() {} })
    // The node learns of the other nodes only after a while.
    await expect.poll(() => [ada.shared.wakes.wake(1), woken.size][1]).toBe(1)
    const queues = Array.from({ length: 3_000 }, (_, n) => 1_000_000 + n)
    for (const queue of queues) ada.shared.wakes.wake(queue)
    await expect.poll(() => woken.size).toBe(1 + queues.length)
  })

  it('receives notifications from other nodes again after a firewall has silently dropped its connection', async () => {
    await using forgetful = await TcpProxy.start(server.url)
    const storage = open(forgetful.url)
    await storage.opened
    const woken: number[] = []
    storage.shared.wakes.listen({ woken: (queue) => woken.push(queue), completed() {} })
    const wakeUp = (queue: number) => admin.query(`SELECT pg_notify('mpreg_wake', 'Bob ${queue}')`)
    await wakeUp(1)
    await expect.poll(() => woken).toEqual([1])
    forgetful.forget()
    await wakeUp(2)
    await expect
      .poll(async () => [await wakeUp(3), woken.includes(3)][1], { timeout: 60_000, interval: 250 })
      .toBe(true)
    expect(woken).not.toContain(2)
  })

  describe('with encryption', () => {
    const careful = () => server.url.replace('mpreg@', 'careful@')

    it('says how to enable it if the server requires it', async () => {
      await admin.query('CREATE ROLE careful LOGIN SUPERUSER')
      await expect(open(`${careful()}?sslmode=disable`).opened).rejects.toMatchObject({
        code: 'storage_not_writable',
        message: expect.stringMatching(
          /no encryption.*insists on encryption, remove sslmode=disable$/,
        ),
      })
    })

    it('verifies the certificate, and says how to specify its CA', async () => {
      using directory = new CertificateDirectory()
      const file = directory.write('ca.pem', authority.certPem)
      for (const mode of ['require', 'verify-full'])
        await expect(open(`${careful()}?sslmode=${mode}`).opened).rejects.toMatchObject({
          code: 'storage_unavailable',
          message: expect.stringContaining('does not trust'),
        })
      await open(`${careful()}?sslmode=require&sslrootcert=${file}`).opened
      const { rows } = await admin.query<{ ssl: boolean }>(
        "SELECT ssl FROM pg_stat_ssl JOIN pg_stat_activity USING (pid) WHERE usename = 'careful'",
      )
      expect(rows.length).toBeGreaterThan(0)
      expect(rows.every(({ ssl }) => ssl)).toBe(true)
      await expect(
        open(`${careful()}?sslmode=verify-full&sslrootcert=${file}.missing`).opened,
      ).rejects.toThrow(/ca\.pem\.missing.*see the files/)
    })
  })
})

describe('an unencrypted connection to PostgreSQL', () => {
  it('triggers a warning if it leaves this host, unless that is explicitly intended', () => {
    const at = (host: string) => ({ host, dialled: host, port: 1 })
    const far = at('db.example.org')
    expect(encryptionWarning(far, undefined, false)).toContain('db.example.org without encryption')
    expect(encryptionWarning(far, undefined, true)).toBeUndefined()
    expect(encryptionWarning(far, 'disable', false)).toBeUndefined()
    for (const host of ['localhost', '127.0.0.1', '::1', '/run/postgresql'])
      expect(encryptionWarning(at(host), undefined, false)).toBeUndefined()
  })
})

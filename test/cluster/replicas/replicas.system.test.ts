/** Tests the main promises of `databaseUrl`. Each test has a cluster of its own in one database. */
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Pool } from 'pg'
import { afterAll, beforeAll, describe, it, type TestContext, vi } from 'vitest'
import type { NodeTokens } from '../../../src/cluster/tokens/node-tokens.ts'
import { tokensSystem } from '../../../src/cluster/tokens/system.ts'
import { connect, createNode, type Node, type SettingsInput } from '../../../src/index.ts'
import { silencesSystem } from '../../../src/observe/silences/system.ts'
import { RunningMachine } from '../../node/multiprocess/running-machine.ts'
import {
  createPostgresServer,
  freePort,
  isPostgresNeeded,
  type PostgresServer,
} from '../../node/storage/postgres-server.ts'
import { type ReplicaEvent, startReplica } from './replica-process.ts'

const PATIENCE = { timeout: 45_000, interval: 200 }

describe.runIf(isPostgresNeeded).concurrent('replicas', { timeout: 180_000 }, () => {
  const folder = mkdtempSync(join(tmpdir(), 'mpreg-replicas-'))
  let server: PostgresServer
  let admin: Pool
  beforeAll(async () => {
    vi.stubEnv('XDG_STATE_HOME', folder)
    server = await createPostgresServer()
    await server.start()
    admin = new Pool({ connectionString: server.url })
    await admin.query("ALTER ROLE mpreg SET default_transaction_isolation = 'serializable'")
  })
  afterAll(async () => {
    await admin.end()
    await server.dispose()
    rmSync(folder, { recursive: true })
  })

  async function start({ onTestFinished, task }: TestContext, input: SettingsInput = {}) {
    const fixed = { host: '127.0.0.1', logLevel: 'CRITICAL', clusterId: task.id } as const
    const node = await createNode({ ...fixed, databaseUrl: server.url, ...input })
    onTestFinished(() => node.stop())
    await node.start()
    return node
  }

  function spawn({ onTestFinished, task }: TestContext, events: ReplicaEvent[]) {
    const replica = startReplica({ DATABASE_URL: server.url, CLUSTER: task.id }, events)
    onTestFinished(() => replica.end())
    return replica
  }

  async function count(sql: string, ...values: unknown[]): Promise<number> {
    const { rows } = await admin.query<{ count: string }>(`SELECT count(*) FROM ${sql}`, values)
    return Number(rows[0]?.count)
  }

  // biome-ignore lint/suspicious/noExplicitAny: the tests look into bodies of several shapes
  async function ask(node: Node, path: string): Promise<any> {
    return (await fetch(`${node.monitoringUrl}/mgmt/v1${path}`)).json()
  }

  it('find each other, and trust the callers that the others name', async (test) => {
    const authTokens = { shop: 'a-token-of-the-shop' }
    const [ada, bob] = await Promise.all([start(test, { authTokens }), start(test, { authTokens })])
    bob.register('refund', () => 'done', { authorize: ({ caller }) => caller.identity === 'shop' })
    const client = await connect({ url: ada.url, authToken: authTokens.shop })
    test.onTestFinished(() => client.close())
    await test.expect.poll(() => client.call('refund').catch(String), PATIENCE).toBe('done')
  })

  it('stop calling a replica frozen once it has been killed', async (test) => {
    const ada = await start(test)
    const bob = spawn(test, [])
    const url = await bob.ready
    const textOf = async (path: string) => JSON.stringify(await ask(ada, path))
    const problems = async () => JSON.stringify((await ask(ada, '/problems')).problems)
    await test.expect.poll(() => textOf('/nodes'), PATIENCE).toContain(url)
    bob.signal('SIGSTOP')
    await test.expect.poll(problems, PATIENCE).toContain('accepts connections')
    await test.expect
      .poll(() => count('mpreg.replica WHERE cluster = $1', test.task.id), PATIENCE)
      .toBe(1)
    await bob.end()
    await test.expect.poll(problems, PATIENCE).not.toMatch(/accepts connections|peer_auth_token/)
  })

  it('carry the user of a web server to each other, and refuse its anonymous clients', async (test) => {
    const everywhere = { host: undefined, advertisedHost: '127.0.0.1' }
    const [ada, bob] = [await start(test, everywhere), await start(test, everywhere)]
    bob.register('orders', () => 'mine', { authorize: ({ caller }) => caller.user?.id === 'eve' })
    const web = createServer().listen(0, '127.0.0.1')
    test.onTestFinished(() => void web.close())
    await once(web, 'listening')
    ada.attach(web, { path: '/open' })
    ada.attach(web, { path: '/live', authenticate: () => ({ id: 'eve', call: ['orders'] }) })
    const url = `ws://127.0.0.1:${(web.address() as AddressInfo).port}`
    await test.expect(connect(`${url}/open`)).rejects.toThrow(/401|credential/i)
    const client = await connect({ url: `${url}/live`, authToken: 'session' })
    test.onTestFinished(() => client.close())
    await test.expect.poll(() => client.call('orders').catch(String), PATIENCE).toBe('mine')
  })

  it('link with a node that has tokens instead, while a cluster is moved', async (test) => {
    const tokens = { peerAuthToken: 'n-2026', peerAuthTokens: { nodes: 'n-2026' } }
    const persistenceConfig = { mode: 'postgres', postgresUrl: server.url } as const
    const old = await start(test, { ...tokens, databaseUrl: null, persistenceConfig })
    const moved = await start(test, { ...tokens, peers: [old.url] })
    old.register('old', () => 'answered')
    await test.expect.poll(() => moved.call('old').catch(String), PATIENCE).toBe('answered')
  })

  it('keep locks, settings, revocations, silences and history when all are replaced', async (test) => {
    const { expect, task } = test
    const keyFile = join(folder, 'key')
    writeFileSync(keyFile, 'k'.repeat(40), { mode: 0o600 })
    const tokensOf = (node: Node) => node.system(tokensSystem) as NodeTokens
    const callsAt = async (node: Node) =>
      (await ask(node, '/work?kind=call&name=add')).work[0]?.count ?? 0
    const old = await Promise.all(
      ['ada', 'bob'].map((name) => start(test, { name, tokenKeyFiles: [keyFile] })),
    )
    const ada = old[0] as Node
    for (const node of old) {
      node.register('add', (a: number) => a + 1)
      for (let i = 0; i < 3; i++) await node.call('add', i)
    }
    await ada.coordination?.set('limit', 100)
    const lease = await ada.coordination?.lock('nightly', { leaseSeconds: 600 })
    const { text, token } = await tokensOf(ada).create({
      name: 'eve',
      role: 'admin',
      days: 1,
      by: '',
    })
    await tokensOf(ada).revoke(token.id, 'ada')
    const silence = { subject: 'cluster', id: task.id, by: 'ada', reason: 'move' } as const
    await ada.system(silencesSystem)?.set({ ...silence, until: Date.now() / 1000 + 3_600 })
    await expect.poll(() => callsAt(ada), PATIENCE).toBe(6)
    for (const node of old) await node.stop()

    const cy = await start(test, { name: 'cy', tokenKeyFiles: [keyFile] })
    const di = await start(test, { name: 'di' })
    expect(await cy.coordination?.get('limit')).toMatchObject({ value: 100 })
    expect(await cy.call('lock_info', 'nightly')).toMatchObject({
      places: [{ token: lease?.token }],
    })
    expect(await tokensOf(cy).read(text)).toEqual({ refusal: expect.stringMatching(/revoked/) })
    expect(cy.system(silencesSystem)?.running()).toMatchObject([silence])
    await expect.poll(() => count('mpreg.replica WHERE cluster = $1', task.id), PATIENCE).toBe(2)
    await expect.poll(() => callsAt(di), PATIENCE).toBe(6)
    const homes = `(SELECT DISTINCT split_part(namespace, '/', 2) FROM mpreg.pair
      WHERE starts_with(namespace, $1 || '/')) homes`
    expect(await count(homes, task.id), 'those of cy, di and the cluster').toBe(3)

    await cy.stop()
    await expect.poll(() => count('mpreg.replica WHERE cluster = $1', task.id), PATIENCE).toBe(1)
    await expect.poll(() => callsAt(di), PATIENCE).toBe(6)
  })

  it.for(['SIGKILL', 'SIGSTOP'] as const)(
    'run the job of a replica elsewhere after %s, long before its visibility timeout',
    async (signal, test) => {
      const { expect } = test
      const events: ReplicaEvent[] = []
      const [ada, victim] = [await start(test), spawn(test, events)]
      await victim.ready
      await ada.declareQueue('work')
      const job = await ada.submit('work', { id: 'one', ms: 3_000 })
      await expect.poll(() => events.at(-1)?.what, { ...PATIENCE, interval: 10 }).toBe('began')
      victim.signal(signal)
      const [began, release] = [Promise.withResolvers<void>(), Promise.withResolvers<string>()]
      ada.consume('work', () => {
        began.resolve()
        return release.promise
      })
      await began.promise
      if (signal === 'SIGSTOP') {
        victim.signal('SIGCONT')
        // Its consumer takes the next job only after it has tried to settle the first.
        await (await ada.submit('work', { id: 'two', ms: 0 })).result()
        const url = await victim.ready
        const registered = () => count('mpreg.replica WHERE $1 = ANY (urls) AND ended IS NULL', url)
        await expect.poll(registered, PATIENCE).toBe(1)
      }
      release.resolve('ada')
      expect(await job.result()).toBe('ada')
    },
  )

  it("leave a remote client's job with it when its node dies", async (test) => {
    const { expect, task } = test
    const [ada, victim] = [await start(test), spawn(test, [])]
    const client = await connect(await victim.ready)
    test.onTestFinished(() => client.close())
    await ada.declareQueue('remote', { defaultVisibilityTimeoutSeconds: 600 })
    await ada.send('remote', 1)
    const kwargs = { queue_name: 'remote', subscriber_id: 'worker' }
    await expect
      .poll(
        () => client.callWith({ kwargs }, 'queue_receive').then(JSON.stringify, String),
        PATIENCE,
      )
      .toMatch(/message_id/)
    await victim.end()
    await expect.poll(() => count('mpreg.replica WHERE cluster = $1', task.id), PATIENCE).toBe(1)
    expect(await count("mpreg.message WHERE consumers = '{worker}' AND due > now()")).toBe(1)
  })

  it('that cannot reach each other still share revocations, and the doctor reports them', async (test) => {
    const { expect } = test
    const keyFile = join(folder, 'other-key')
    writeFileSync(keyFile, 'o'.repeat(40), { mode: 0o600 })
    // Both advertise a port on which nothing listens, as behind address translation.
    const apart = async () => ({
      advertisedUrls: [`ws://127.0.0.1:${await freePort()}`],
      tokenKeyFiles: [keyFile],
    })
    const [ada, bob] = [await start(test, await apart()), await start(test, await apart())]
    const [atAda, atBob] = [ada, bob].map((node) => node.system(tokensSystem) as NodeTokens)
    await atAda?.revoke('01ARZ3NDEKTSV4RRFFQ69G5FAV', 'ada')
    await expect.poll(() => atBob?.revoked.length, PATIENCE).toBe(1)
    const problems = async () => JSON.stringify(await ask(ada, '/problems'))
    await expect.poll(problems, PATIENCE).toMatch(/replicas_apart.*a replica that it cannot reach/)
  })

  it('keep the due time of a schedule that each of them declares again', async (test) => {
    const node = await start(test)
    const { queues } = node.anywhere
    const yearly = { cron: '0 0 1 1 *', payload: null }
    await node.declareQueue('reports')
    const { dueAt } = await queues.schedule('reports', 'yearly', yearly)
    await admin.query("UPDATE mpreg.schedule SET due = due - 1000 WHERE name = 'yearly'")
    test.expect(await queues.schedule('reports', 'yearly', yearly)).toEqual({ dueAt: dueAt - 1 })
    test
      .expect(await queues.schedule('reports', 'yearly', { ...yearly, payload: 1 }))
      .toEqual({ dueAt: dueAt - 1 })
    test
      .expect(await queues.schedule('reports', 'yearly', { ...yearly, cron: '0 0 1 JAN *' }))
      .toEqual({ dueAt })
  })

  it('can be the processes of one machine', { concurrent: false }, async (test) => {
    const settings = {
      databaseUrl: server.url,
      clusterId: test.task.id,
      advertisedHost: '127.0.0.1',
    }
    const machine = new RunningMachine(settings)
    await test.expect.poll(() => machine.pids, PATIENCE).toHaveLength(2)
    await test.expect.poll(() => machine.firstUrl, PATIENCE).not.toBe('')
    const client = await connect(machine.firstUrl)
    test.onTestFinished(() => client.close())
    await test.expect.poll(() => client.call('list_peers'), PATIENCE).toHaveLength(1)
  })
})

/**
 * Tests nodes that keep their state in PostgreSQL and jointly serve the queues of their cluster.
 */
import { setTimeout as pause } from 'node:timers/promises'
import { Pool } from 'pg'
import {
  afterAll,
  afterEach,
  beforeAll,
  beforeEach,
  describe,
  expect,
  it,
  onTestFinished,
  vi,
} from 'vitest'
import { type Client, connect } from '../../../src/client-node.ts'
import { createRealEnv, silentLog } from '../../../src/core/base/index.ts'
import { queueDoctor } from '../../../src/jobs/server/diagnosis/doctor.ts'
import {
  createNode,
  type Node,
  type NodeQueues,
  type SettingsInput,
} from '../../../src/node/app/index.ts'
import { openPostgresStorage } from '../../../src/node/storage/index.ts'
import { createProcessFabric } from '../../cluster/fabric/process-fabric.ts'
import { addQueue } from '../../support/add-queue.ts'
import {
  createPostgresServer,
  isPostgresNeeded,
  type PostgresServer,
} from '../storage/postgres-server.ts'

/**
 * How long the application waits before it retries a request that was refused while the server was
 * down.
 */
const RETRY_MS = 20

describe.runIf(isPostgresNeeded)('nodes that use PostgreSQL', () => {
  let server: PostgresServer
  let url: string
  let clusterId: string
  let clusters = 0
  const running: Node[] = []

  beforeAll(async () => {
    server = await createPostgresServer()
    await server.start()
    url = server.url.replace('mpreg@', 'mpreg:hush@')
  })
  beforeEach(() => {
    clusterId = `cluster-${++clusters}`
  })
  afterEach(async () => {
    for (const node of running.splice(0)) await node.stop()
  })
  afterAll(() => server.dispose())

  const settings = (): SettingsInput => ({
    host: '127.0.0.1',
    clusterId,
    enableDefaultQueue: true,
    logLevel: 'CRITICAL',
    persistenceConfig: { mode: 'postgres', postgresUrl: url },
  })

  async function start(
    name: string,
    more: SettingsInput = {},
  ): Promise<Node & { readonly queues: NodeQueues }> {
    const node = await createNode({ ...settings(), port: 0, name, ...more })
    running.push(node)
    await node.start()
    return node as Node & { readonly queues: NodeQueues }
  }

  /** Returns the queue information as a client gets it. */
  async function infoOf(node: Node): Promise<{ readonly statistics: object }> {
    return (await node.call('queue_info', 'jobs')) as { readonly statistics: object }
  }

  it('accept a message id once, whichever node it is sent to, and keep an older message with the same id', async () => {
    const [ada, bob] = [await start('Ada'), await start('Bob')]
    await addQueue(ada, 'jobs')
    await expect.poll(() => bob.queues.get('jobs')).toBeDefined()
    const send = ({ queues }: { queues: NodeQueues }, n: number) =>
      queues.sendAnywhere('jobs', n, { messageId: 'report' })
    const answers = await Promise.all([ada, bob, ada, bob].map((node) => send(node, 1)))
    expect(answers.map(({ message_id, success }) => [message_id, success])).toEqual(
      Array(4).fill(['report', true]),
    )
    // Simulates the passing of five minutes.
    const client = new Pool({ connectionString: server.url })
    await client.query('UPDATE mpreg.fingerprint SET ends = now()')
    await client.end()
    const later = await send(bob, 2)
    expect(later).toMatchObject({ success: true, message_id: expect.not.stringMatching('report') })
    expect(await send(ada, 2)).toMatchObject({ success: true, message_id: later.message_id })
    const got = (await ada.queues.get('jobs')?.receive({ subscriberId: 'w', max: 9 })) ?? []
    expect(got.map(({ message_id, payload }) => [message_id, payload.text])).toEqual([
      ['report', '1'],
      [later.message_id, '2'],
    ])
  })

  it('restore their queues, known nodes, route keys, namespace rules and publications after a restart', async () => {
    const now = Date.now() / 1000
    const theirs = {
      cluster_id: 'beta',
      node_id: 'ws://127.0.0.1:9',
      queue_name: 'theirs',
      advertised_at: now,
      ttl_seconds: 300,
    }
    const key = { key_id: 'k1', public_key: 'ab'.repeat(32), added_at: now, expires_at: null }
    const keys = { generated_at: now, clusters: { beta: { primary_key_id: 'k1', keys: [key] } } }
    const earlier = openPostgresStorage({ url, cluster: clusterId, node: 'Ada' })
    await earlier.keys.put(
      'mpreg:fabric',
      'fabric.catalog.snapshot',
      JSON.stringify({ generated_at: now, queues: [theirs] }),
      null,
    )
    await earlier.keys.put('mpreg:fabric', 'fabric.route_keys.snapshot', JSON.stringify(keys), null)
    await earlier.close()

    const more: SettingsInput = {
      federationConfig: { federationMode: 'permissive_bridging' },
      fabricRouteKeyRegistry: { clusters: {} },
    }
    const before = await start('Ada', more)
    await addQueue(before, 'jobs', { max_retries: 7 })
    await before.queues.sendAnywhere('jobs', { n: 1 }, { topic: 't' })
    await before.call('namespace_policy_apply', {
      enabled: true,
      rules: [{ namespace: 'shop' }],
      actor: 'ada',
    })
    before.publish('orders.eu', { order: 1 })
    await running.pop()?.stop()

    const after = await start('Ada', more)
    expect(after.queues.get('jobs')?.config.max_retries).toBe(7)
    expect(await after.queues.get('jobs')?.receive({ subscriberId: 'w' })).toMatchObject([
      { payload: { text: '{"n":1}' } },
    ])
    expect(after.queues.discover('theirs')).toHaveLength(1)
    expect(await after.call('namespace_policy_export')).toMatchObject({
      rules: [{ namespace: 'shop' }],
    })
    const subscriber = await connect(after.url)
    const missed = Promise.withResolvers<unknown>()
    await subscriber.subscribe('orders.*', ({ payload }) => missed.resolve(payload), {
      backlogSeconds: 60,
    })
    expect(await missed.promise).toEqual({ order: 1 })
    await subscriber.close()
    const report = await (await fetch(`${after.monitoringUrl}/metrics/persistence`)).text()
    expect(JSON.parse(report).persistence_snapshots).toMatchObject({
      mode: 'postgres',
      postgres: expect.stringMatching(/^PostgreSQL at 127\.0\.0\.1:\d+\/postgres$/),
      fabric: { route_keys: { clusters: 1 }, snapshot_restored_counts: { queues: 1 } },
    })
    for (const path of ['/metrics/persistence', '/systems/persistence', '/systems/queue']) {
      expect(await (await fetch(`${after.monitoringUrl}${path}`)).text(), path).not.toContain(
        'hush',
      )
    }
  })

  it('serve a queue together, so each receives what others sent and settles what others delivered', async () => {
    const ada = await start('Ada')
    const bob = await start('Bob', { peers: [ada.url] })
    const [here, there] = [ada.queues, bob.queues]
    expect(await addQueue(ada, 'jobs', { max_retries: 0 })).toBe(true)
    expect(await addQueue(bob, 'jobs')).toBe(false)
    for (const n of [1, 2])
      expect(await here.sendAnywhere('jobs', n)).toMatchObject({ success: true })
    const [first, second] =
      (await bob.queues.get('jobs')?.receive({ subscriberId: 'w', max: 9 })) ?? []
    expect([first, second]).toMatchObject([
      { payload: { text: '1' }, attempt: 1 },
      { payload: { text: '2' } },
    ])
    expect(
      await ada.queues.get('jobs')?.extend(first?.message_id ?? '', 'w', { seconds: 90 }),
    ).toBe(true)
    expect(await here.get('jobs')?.durably.acknowledge(first?.message_id ?? '', 'w')).toBe(true)
    expect(await there.get('jobs')?.durably.acknowledge(first?.message_id ?? '', 'w')).toBe(false)
    expect(
      await here.get('jobs')?.durably.reject(second?.message_id ?? '', 'w', { detail: 'broken' }),
    ).toBe(true)
    expect(await there.get('jobs')?.durably.deadLetters()).toMatchObject([
      {
        message: { payload: { text: '2' } },
        reason: 'Max retries exceeded',
        detail: 'broken',
        attempts: 1,
        last_delivered_to: ['w'],
      },
    ])

    const waiting = ada.queues.get('jobs')?.receive({ subscriberId: 'w', waitSeconds: 60 })
    expect(await there.get('jobs')?.durably.redrive()).toBe(1)
    expect(await waiting).toMatchObject([{ payload: { text: '2' }, attempt: 1 }])
    expect(await bob.anywhere.queues.remove('jobs')).toBe(true)
    await expect.poll(() => ada.queues.get('jobs')).toBeUndefined()
  })

  it('deliver matching messages to subscribers wherever they were sent, and enqueue a publication once', async () => {
    const ada = await start('Ada')
    const bob = await start('Bob', { peers: [ada.url] })
    await addQueue(ada, 'jobs')
    await expect.poll(() => bob.queues.get('jobs')).toBeDefined()
    const seen: string[] = []
    let failures = 1
    ada.queues.get('jobs')?.subscribe({
      subscriberId: 's',
      topicPattern: 'order.#',
      deliver({ attempt, payload }) {
        if (failures-- > 0) throw new Error('not yet')
        seen.push(`${payload.text} ${attempt}`)
      },
    })
    await bob.queues.sendAnywhere('jobs', 0, { topic: 'other' })
    await bob.queues.sendAnywhere('jobs', 1, { topic: 'order.new' })
    await expect.poll(() => seen).toEqual(['1 2'])

    await bob.anywhere.queues.routeTopic('order.*', 'jobs')
    await expect.poll(() => ada.queues.info('jobs')?.topic_routes).toEqual(['order.*'])
    await expect.poll(() => ada.explainTopic('order.x').nodes.length).toBeGreaterThan(0)
    ada.publish('order.x', 2)
    await expect.poll(() => seen).toEqual(['1 2', '2 1'])
    await bob.queues.sendAnywhere('jobs', 3, { topic: 'order.last' })
    await expect.poll(() => seen).toEqual(['1 2', '2 1', '3 1'])
    expect(await bob.queues.get('jobs')?.receive({ subscriberId: 'w', max: 9 })).toMatchObject([
      { topic: 'other' },
    ])
  })

  it('keep the route of a queue while all its nodes are down, until it is deleted', async () => {
    const startPlain = async (peers: string[]) => {
      const plain = { host: '127.0.0.1', port: 0, clusterId, logLevel: 'CRITICAL' } as const
      const node = await createNode({ ...plain, peers })
      running.push(node)
      await node.start()
      return node
    }
    const web = await startPlain([])
    const peers = [web.url]
    const ada = await start('Ada', { peers, monitoringEnabled: true, monitoringPort: 0 })
    await ada.declareQueue('orders')
    await ada.anywhere.queues.routeTopic('orders.#', 'orders')
    const listed = () => web.call('catalog_query', { entry_type: 'queues', queue_name: 'orders' })
    await expect.poll(listed).toMatchObject({ items: [{ node_id: ada.url }] })
    const drain = ada.debugManagement()?.commands.find(({ path }) => path === '/node/{id}/drain')
    const order = { params: { id: ada.url }, query: {}, body: { reason: 'upgrade', force: true } }
    await drain?.run({
      ...order,
      actor: 'ada',
      address: '',
      permissions: ['operate', 'administer'],
    })
    await expect.poll(listed).toMatchObject({ items: [] })
    await web.publishAndWait('orders.new', 0)
    await ada.publishAndWait('orders.new', 1)
    await ada.stop()
    const refused = { code: 'operation_refused', message: expect.stringContaining('orders') }
    await expect(web.publishAndWait('orders.new', 'lost')).rejects.toMatchObject(refused)
    const late = await startPlain(peers)
    await expect(late.publishAndWait('orders.new', 'lost')).rejects.toMatchObject(refused)

    const alone = await start('Alone')
    await alone.publishAndWait('orders.new', 2)
    await alone.stop()
    const bob = await start('Bob', { peers })
    await vi.waitFor(() => late.publishAndWait('orders.new', 3), 10_000)
    const waiting = await bob.anywhere.queues.peek('orders')
    expect(waiting.map(({ payload }) => payload)).toEqual([0, 1, 2, 3])
    await bob.call('queue_delete', 'orders')
    await bob.stop()
    for (const node of [web, late]) await vi.waitFor(() => node.publishAndWait('orders.new', 4))
  })

  it('list a queue once, and explain which node delivered to which consumer', async () => {
    const ada = await start('Ada')
    const bob = await start('Bob', { peers: [ada.url] })
    await addQueue(ada, 'jobs', { max_size: 2 })
    await expect.poll(() => bob.queues.get('jobs')).toBeDefined()
    for (const n of [1, 2]) await ada.queues.sendAnywhere('jobs', n, { topic: 't' })
    const nodes = [ada.url, bob.url].sort()
    for (const node of [ada, bob]) {
      const listed = async () =>
        ((await node.call('queue_list')) as { nodes: string[] }[]).map((queue) =>
          queue.nodes.toSorted(),
        )
      await expect.poll(listed).toEqual([nodes])
    }
    await expect.poll(() => bob.queues.info('jobs')?.statistics.current_queue_size).toBe(2)
    const found = queueDoctor.examine({
      nodes: [ada.diagnosis(), bob.diagnosis()],
    } as unknown as Parameters<typeof queueDoctor.examine>[0])
    expect(found).toMatchObject([
      {
        code: 'queue_full',
        summary: expect.stringContaining(`of nodes ${nodes.join(', ')} is full`),
      },
    ])

    for (const node of [ada, bob])
      await node.queues.get('jobs')?.receive({ subscriberId: `worker of ${node.settings.name}` })
    const reasons = () =>
      bob.explain
        .queue('jobs')
        .candidates.flatMap(({ id, reasons }) =>
          reasons.flatMap(({ code, text }) => (code === 'served' ? `${id} ${text}` : [])),
        )
    await expect
      .poll(() => reasons().sort())
      .toEqual(
        [ada, bob]
          .map(
            ({ settings, url }) =>
              `${url} delivered 1 (1 in flight) within the hour: worker of ${settings.name} 1 (1 in flight)`,
          )
          .sort(),
      )
  })

  it('send recurring messages by the clock of the database server, whatever their own clocks say', async () => {
    const real = createRealEnv({ log: silentLog })
    const wall = () => real.clock.wall() - 7_200
    const env = { ...real, clock: { ...real.clock, wall } }
    const behind = await createNode({ ...settings(), port: 0, name: 'Ada' }, { env })
    running.push(behind)
    await behind.start()
    const queues = (behind as typeof behind & { readonly queues: NodeQueues }).queues
    await addQueue(behind, 'jobs')
    await queues.schedule('jobs', 'tick', { cron: '* * * * * *', payload: 1 })
    const [message] =
      (await queues.get('jobs')?.receive({ subscriberId: 'w', waitSeconds: 60 })) ?? []
    const dueMs = Date.parse(`${message?.options.headers.due_at}`)
    expect(Math.abs(dueMs - Date.now())).toBeLessThan(3_600_000)
  })

  it('send every tick of a schedule, although recording one of them takes several ticks', async () => {
    const [ada, bob] = [await start('Ada'), await start('Bob')]
    await ada.declareQueue('jobs')
    const dueMs: number[] = []
    bob.consume('jobs', ({ headers }) => dueMs.push(Date.parse(`${headers.due_at}`)))
    const client = await connect(ada.url)
    await client.queues.schedule('jobs', 'tick', { cron: '* * * * * *' })
    await expect.poll(() => dueMs.length).toBeGreaterThan(0)

    const database = new Pool({ connectionString: server.url, max: 1 })
    await database.query('BEGIN; SELECT FROM mpreg.schedule FOR UPDATE; SELECT pg_sleep(3.5)')
    // A replica that starts may declare the schedule with another payload.
    const declared = client.queues.schedule('jobs', 'tick', { cron: '* * * * * *', payload: 2 })
    await database.query('COMMIT')
    await Promise.all([declared, database.end()])
    const endMs = Date.now() + 1_000
    await expect.poll(() => Math.max(...dueMs)).toBeGreaterThan(endMs)
    await client.close()

    const firstMs = Math.min(...dueMs)
    expect(dueMs.toSorted()).toEqual(dueMs.map((_, n) => firstMs + n * 1000))
  })

  it('notify a node that has just started, without waiting for their next heartbeat', async () => {
    const open = async (node: string) => {
      const storage = openPostgresStorage({ url: alone.url, cluster: clusterId, node })
      onTestFinished(() => storage.close())
      await storage.opened
      return storage.shared
    }
    const alone = await createPostgresServer()
    onTestFinished(() => alone.dispose())
    await alone.start()
    // Without intervals, no heartbeat follows the first.
    vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] })
    onTestFinished(() => void vi.useRealTimers())
    const [ada, bob] = [await open('Ada'), await open('Bob')]
    const woken: number[] = []
    bob.wakes.listen({ woken: (queue) => woken.push(queue), completed() {} })
    async function expectWake(queue: number): Promise<void> {
      for (let tries = 0; tries < 500 && !woken.includes(queue); tries++) {
        ada.wakes.wake(queue)
        await pause(RETRY_MS)
      }
      expect(woken).toContain(queue)
    }

    await expectWake(1)
    const database = new Pool({ connectionString: alone.url, max: 1 })
    await database.query(
      "SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity WHERE pid <> pg_backend_pid() AND backend_type = 'client backend'",
    )
    await database.end()
    await expectWake(2)
  })

  it('reject delivery guarantees that no node could provide', async () => {
    const node = await start('Ada')
    const { queues } = node
    await addQueue(node, 'jobs')
    for (const guarantee of ['broadcast', 'quorum'] as const) {
      await expect(queues.sendAnywhere('jobs', 1, { topic: 't', guarantee })).rejects.toThrow(
        `does not support ${guarantee} delivery`,
      )
    }
    expect(await queues.sendAnywhere('jobs', 1, { topic: 'a\u0000' })).toMatchObject({
      success: false,
      error_message: expect.stringMatching(
        /cannot store text with the character U\+0000: remove that character$/,
      ),
    })
  })

  it('refuse messages while the database is down, and resume with everything that they had accepted when it is back', async () => {
    const node = await start('Ada')
    const client = await connect(node.url)
    await client.call('queue_create', 'jobs')
    expect(await client.call('queue_send', 'jobs', 'before')).toMatchObject({ success: true })
    const [taken] = (await client.call('queue_receive', 'jobs')) as { message_id: string }[]
    expect(await client.call('queue_send', 'jobs', 'too')).toMatchObject({ success: true })
    await server.stop()
    expect(await client.call('queue_send', 'jobs', 'during')).toMatchObject({
      success: false,
      error_message: expect.stringMatching(
        /PostgreSQL at 127\.0\.0\.1:\d+\/postgres cannot be used now/,
      ),
    })
    await expect(client.call('queue_ack', 'jobs', taken?.message_id)).rejects.toThrow(
      'cannot be used now',
    )
    const waiting = client.call('queue_receive', 'jobs', 9)
    await expect(waiting).rejects.toThrow('cannot be used now')
    await server.start()
    expect(await client.call('queue_send', 'jobs', 'after')).toMatchObject({ success: true })
    expect(await client.call('queue_receive', 'jobs', 9)).toMatchObject([
      { payload: 'too' },
      { payload: 'after' },
    ])
    // Messages that were acknowledged during the outage end up settled.
    await expect
      .poll(
        async () =>
          ((await client.call('queue_info', 'jobs')) as { statistics: object }).statistics,
      )
      .toMatchObject({ current_in_flight_count: 2, messages_acknowledged: 1 })
    await client.close()
  })

  it('lose no message when PostgreSQL is stopped and started under load', async () => {
    const ada = await start('Ada')
    const bob = await start('Bob', { peers: [ada.url] })
    await addQueue(ada, 'jobs')
    await expect.poll(() => bob.queues.get('jobs')).toBeDefined()
    const refusals = new Set<string>()
    const handled: number[] = []
    const acknowledged = new Set<number>()
    /**
     * Messages whose consumer got an error instead of a confirmation. They are either settled or
     * redelivered.
     */
    const uncertain = new Set<number>()

    const produce = async ({ queues }: typeof ada, first: number): Promise<void> => {
      for (let n = first; n < 200; n += 2) {
        const send = () => queues.sendAnywhere('jobs', n, { topic: 't', messageId: `job-${n}` })
        for (let answer = await send(); !answer.success; answer = await send()) {
          refusals.add(answer.error_message ?? '')
          await pause(RETRY_MS)
        }
      }
    }
    const consume = async ({ queues }: typeof ada, subscriberId: string): Promise<void> => {
      const queue = queues.get('jobs')
      while (new Set([...acknowledged, ...uncertain]).size < 200) {
        const messages =
          (await queue
            ?.receive({ subscriberId, waitSeconds: 0.2 })
            .catch(() => pause(RETRY_MS, []))) ?? []
        for (const { message_id, payload } of messages) {
          const n = Number(payload.text)
          handled.push(n)
          try {
            if (await queues.get('jobs')?.durably.acknowledge(message_id, subscriberId))
              acknowledged.add(n)
          } catch {
            uncertain.add(n)
          }
        }
      }
    }
    const work = Promise.all([
      produce(ada, 0),
      produce(bob, 1),
      consume(ada, 'a'),
      consume(bob, 'b'),
    ])
    await expect.poll(() => acknowledged.size).toBeGreaterThan(20)
    const settled = new Set(acknowledged)
    await server.stop()
    await expect.poll(() => refusals.size).toBeGreaterThan(0)
    await server.start()
    await work
    for (const refusal of refusals)
      expect(refusal).toMatch(/PostgreSQL at 127\.0\.0\.1:\d+\/postgres cannot be used now/)
    expect(new Set(handled).size).toBe(200)
    const again = handled.filter((n, index) => handled.indexOf(n) !== index)
    expect(again.filter((n) => settled.has(n))).toEqual([])
    // Messages that consumers acknowledged during the outage end up settled.
    await expect
      .poll(async () => (await infoOf(ada)).statistics)
      .toMatchObject({ current_queue_size: 0, current_in_flight_count: 0 })
  })

  it('lose no message when one of them is killed under load, and redeliver only those that were in flight', async () => {
    const fabric = createProcessFabric(settings())
    const clients: Client[] = []
    try {
      const ada = await fabric.start('Ada')
      const bob = await start('Bob', { peers: [ada.url] })
      const [toAda, toBob] = await Promise.all([connect(ada.url), connect(bob.url)])
      clients.push(toAda, toBob)
      await toAda.call('queue_create', 'jobs', { default_visibility_timeout_seconds: 2 })
      // Until the other node has the queue too, it forwards the requests that it gets.
      const nodesWithIt = async () =>
        ((await toBob.call('queue_list', 'jobs')) as { nodes?: string[] }[])[0]?.nodes?.length
      await expect.poll(nodesWithIt).toBe(2)
      const handled: number[] = []
      const acknowledged = new Set<number>()
      /**
       * Messages that were acknowledged on a node that was killed before it answered. They are
       * either settled or redelivered.
       */
      const unanswered = new Set<number>()
      const underWay = Promise.withResolvers<void>()

      const isOver = async (client: Client): Promise<boolean> => {
        if (new Set([...acknowledged, ...unanswered]).size < 300) return false
        const { statistics } = (await client.call('queue_info', 'jobs')) as {
          statistics: Record<string, number>
        }
        return statistics.current_queue_size === 0 && statistics.current_in_flight_count === 0
      }
      const work = async (client: Client): Promise<void> => {
        while (!(await isOver(client))) {
          const messages = (await client.call('queue_receive', 'jobs', 5, 1)) as {
            message_id: string
            payload: number
          }[]
          for (const { message_id, payload } of messages) {
            handled.push(payload)
            unanswered.add(payload)
            const { acknowledged: isDone } = (await client.call(
              'queue_ack',
              'jobs',
              message_id,
            )) as { acknowledged: boolean }
            unanswered.delete(payload)
            if (isDone) acknowledged.add(payload)
            if (acknowledged.size >= 60) underWay.resolve()
          }
        }
      }
      const sendTo = async (client: Client, n: number): Promise<boolean> => {
        const kwargs = { queue_name: 'jobs', payload: n, message_id: `job-${n}` }
        return ((await client.callWith({ kwargs }, 'queue_send')) as { success: boolean }).success
      }
      /**
       * Messages that the killed node did not confirm are resent to the other node with the same
       * id.
       */
      const produce = async (client: Client, first: number): Promise<void> => {
        for (let n = first; n < 300; n += 2) {
          const isSent = await sendTo(client, n).catch(() => false)
          expect(isSent || (await sendTo(toBob, n))).toBe(true)
        }
      }
      const produced = Promise.all([produce(toAda, 0), produce(toBob, 1)])
      const cut = work(toAda).catch(() => {})
      const rest = work(toBob)
      await underWay.promise
      const settled = new Set(acknowledged)
      await fabric.kill('Ada')
      await toAda.close()
      await produced
      await rest
      expect(new Set([...acknowledged, ...unanswered]).size).toBe(300)
      const again = handled.filter((n, index) => handled.indexOf(n) !== index)
      expect(again.filter((n) => settled.has(n))).toEqual([])
      expect(again.length).toBeLessThanOrEqual(5)
      await cut
    } finally {
      for (const client of clients) await client.close()
      await fabric.stop()
    }
  })
})

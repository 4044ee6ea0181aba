/** A message that finds an idle consumer on its sender's node is inserted as delivered. */
import { Client } from 'pg'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { createNode, type Node, type QueueOptions } from '../../../src/index.ts'
import { JOB_RELAY_PREFIX, jobWaiterHeaders } from '../../../src/jobs/wire/index.ts'
import {
  createPostgresServer,
  isPostgresNeeded,
  type PostgresServer,
} from '../../node/storage/postgres-server.ts'

const SOON = { timeout: 15_000 }
const NOTE_INSERTS = `
  CREATE TABLE public.inserted (name text, is_delivered boolean);
  CREATE FUNCTION note_insert() RETURNS trigger LANGUAGE plpgsql AS $$
  BEGIN
    IF NEW.body LIKE '%poison%' THEN RAISE 'no poison' USING ERRCODE = '22000'; END IF;
    INSERT INTO public.inserted VALUES (NEW.name, NEW.consumers IS NOT NULL);
    RETURN NULL;
  END $$;
  CREATE TRIGGER note_insert AFTER INSERT ON mpreg.message FOR EACH ROW EXECUTE FUNCTION note_insert()`

describe.runIf(isPostgresNeeded)('delivery on insert', () => {
  let server: PostgresServer
  let admin: Client
  let names = 0

  async function session(): Promise<Client> {
    const client = new Client({ connectionString: server.url })
    await client.connect()
    return client
  }

  async function start(clusterId: string): Promise<Node> {
    const settings = { host: '127.0.0.1', port: 0, logLevel: 'CRITICAL' } as const
    const node = await createNode({ ...settings, clusterId, databaseUrl: server.url })
    await node.start()
    return node
  }

  beforeAll(async () => {
    server = await createPostgresServer()
    await server.start()
    await (await start('first')).stop()
    admin = await session()
    await admin.query(NOTE_INSERTS)
  })
  afterAll(async () => {
    await admin.end()
    await server.dispose()
  })

  async function replicas(count: number, options: QueueOptions = {}): Promise<[Node, ...Node[]]> {
    const cluster = `cluster-${++names}`
    const nodes: Node[] = []
    while (nodes.length < count) nodes.push(await start(cluster))
    onTestFinished(async () => void (await Promise.all(nodes.map((node) => node.stop()))))
    for (const node of nodes) await node.declareQueue('q', options)
    await expect
      .poll(() => nodes.map((node) => node.listPeers().length), SOON)
      .toEqual(nodes.map(() => count - 1))
    return nodes as [Node, ...Node[]]
  }

  async function idle(node: Node, queue = 'q', consumers = 1): Promise<void> {
    const waiting = async () =>
      (await node.anywhere.queues.info(queue)).statistics.waiting_receivers
    await expect.poll(waiting, SOON).toBe(consumers)
  }

  async function wereDelivered(ids: readonly string[]): Promise<boolean[]> {
    const { rows } = await admin.query<{ name: string; is_delivered: boolean }>(
      'SELECT * FROM public.inserted WHERE name = ANY ($1)',
      [ids],
    )
    return ids.map((id) => rows.find(({ name }) => name === id)?.is_delivered as boolean)
  }

  it('applies to messages, jobs and runs, also with ids of the sender', async () => {
    const [node] = await replicas(1)
    node.consume('q', ({ attempt, payload }) => [payload, attempt], { concurrency: 2 })
    // A fair queue inserts the row first and then delivers it, which the trigger cannot see.
    const options = { queue: { fairShare: false } }
    await node.workflow('flow', (run, input) => run.step('echo', () => input), options).ready
    const ids: string[] = []
    for (const id of [undefined, `id-${names}`]) {
      await idle(node)
      ids.push(await node.send('q', 1, { messageId: id && `message-${id}` }))
      await idle(node)
      const job = await node.submit('q', 2, { messageId: id && `job-${id}` })
      expect([job.isNew, await job.result()]).toEqual([true, [2, 1]])
      await idle(node, 'workflow.flow')
      const run = await node.workflows.start('flow', 3, { id: id && `run-${id}` })
      expect(await run.result()).toBe(3)
      ids.push(job.id, run.id)
    }
    expect(await wereDelivered(ids)).toEqual(new Array(6).fill(true))
  })

  it('fills the free places by priority, and leaves the other messages waiting', async () => {
    const [node] = await replicas(1, { queueType: 'priority' })
    const handled: unknown[] = []
    const gate = Promise.withResolvers<void>()
    node.consume('q', ({ payload }) => handled.push(payload) && gate.promise, { concurrency: 2 })
    await idle(node)
    // On a busy machine, `node.send` can put a part of a burst off until the next turn.
    const sends = [0, 5, 0, 9].map((priority, at) =>
      (node.queues as NonNullable<Node['queues']>).sendAnywhere('q', at, { options: { priority } }),
    )
    const ids = (await Promise.all(sends)).map(({ message_id }) => `${message_id}`)
    expect(await wereDelivered(ids)).toEqual([false, true, false, true])
    gate.resolve()
    await expect.poll(() => handled, SOON).toEqual([3, 1, 0, 2])
  })

  it('lets the sender go on before the handler begins', async () => {
    const [node] = await replicas(1)
    const known = new Set<string>()
    node.consume('q', ({ messageId }) => known.has(messageId))
    await idle(node)
    const job = await node.submit('q', null)
    known.add(job.id)
    expect([await job.result(), ...(await wereDelivered([job.id]))]).toEqual([true, true])
  })

  it('delivers nothing from a queue that another node has just paused', async () => {
    const [node] = await replicas(1)
    const handled: unknown[] = []
    node.consume('q', ({ payload }) => handled.push(payload))
    await idle(node)
    await admin.query('UPDATE mpreg.queue SET paused = true WHERE cluster = $1', [
      `cluster-${names}`,
    ])
    expect(await wereDelivered([await node.send('q', 1)])).toEqual([false])
    expect(handled).toEqual([])
  })

  it('handles a repeated id once', async () => {
    const [node] = await replicas(1)
    const handled: unknown[] = []
    node.consume('q', ({ payload }) => handled.push(payload), { concurrency: 9 })
    const send = (payload: number, id: string) => node.send('q', payload, { messageId: id })
    await idle(node)
    await Promise.all([send(1, 'a'), send(2, 'a'), send(3, 'b')])
    await idle(node)
    await Promise.all([send(4, 'b'), send(5, 'c')])
    await expect.poll(() => handled, SOON).toEqual([1, 3, 5])
  })

  it("goes on while an application's open transaction has sent the same id", async () => {
    const [node] = await replicas(1)
    const application = await session()
    onTestFinished(() => application.end())
    const handled: unknown[] = []
    const errors: unknown[] = []
    const onError = (error: unknown) => void errors.push(error)
    node.consume('q', ({ payload }) => handled.push(payload), { concurrency: 9, onError })
    await application.query('BEGIN')
    await node.send('q', 'rolled back', { messageId: 'a', transaction: application })
    await idle(node)
    const blocked = node.send('q', 'blocked', { messageId: 'a' })
    await node.send('q', 'free')
    await expect.poll(() => handled, SOON).toEqual(['free'])
    await application.query('ROLLBACK')
    await blocked
    await expect.poll(() => handled, SOON).toEqual(['free', 'blocked'])
    expect(errors).toEqual([])
  })

  it('accepts messages while an acknowledgement waits for a lock', async () => {
    const [node] = await replicas(1)
    const other = await session()
    onTestFinished(() => other.end())
    const gate = Promise.withResolvers<void>()
    const handled: unknown[] = []
    node.consume('q', ({ payload }) => handled.push(payload) && gate.promise, { concurrency: 4 })
    await idle(node)
    const id = await node.send('q', 'first')
    await idle(node)
    await other.query('BEGIN')
    await other.query('SELECT FROM mpreg.message WHERE name = $1 FOR UPDATE', [id])
    gate.resolve()
    const accepted: string[] = []
    for (const payload of ['second', 'third']) {
      void node.send('q', payload).then(() => accepted.push(payload))
      await expect.poll(() => accepted, SOON).toContain(payload)
    }
    await other.query('ROLLBACK')
    await expect.poll(() => handled, SOON).toEqual(['first', 'second', 'third'])
  })

  it('fails only the message that the server rejects', async () => {
    const [node] = await replicas(1)
    const handled: unknown[] = []
    node.consume('q', ({ payload }) => handled.push(payload), { concurrency: 9 })
    await idle(node)
    const sends = ['a', 'poison', 'b'].map((text) => node.send('q', text, { topic: 't' }))
    const outcomes = (await Promise.allSettled(sends)).map(({ status }) => status)
    expect(outcomes).toEqual(['fulfilled', 'rejected', 'fulfilled'])
    await expect.poll(() => handled, SOON).toEqual(['a', 'b'])
  })

  describe.each([false, true])('with fairShare %s', (fairShare) => {
    it('keeps a late job of an erased run from its handler, and delivers the others', async () => {
      const [node] = await replicas(1, { fairShare })
      const handled: unknown[] = []
      node.consume('q', ({ payload }) => handled.push(payload), { concurrency: 9 })
      await idle(node)
      const relay = `${JOB_RELAY_PREFIX}${'0'.repeat(26)}`
      await admin.query(
        `INSERT INTO mpreg.fingerprint (queue, text, message, ends)
         SELECT number, 'erased ' || $2, '', now() + interval '1 hour' FROM mpreg.queue WHERE cluster = $1`,
        [`cluster-${names}`, relay],
      )
      const headers = jobWaiterHeaders({ queue_name: 'workflow.parent', job_id: relay })
      const [, other] = await Promise.all([
        node.submit('q', 'erased', { headers }),
        node.submit('q', 'other'),
      ])
      await other.result()
      expect(handled).toEqual(['other'])
    })
  })

  it('accepts the messages of a fair queue while another session has locked it', async () => {
    const [node] = await replicas(1, { fairShare: true })
    const other = await session()
    onTestFinished(() => other.end())
    const handled: unknown[] = []
    node.consume('q', ({ payload }) => handled.push(payload), { concurrency: 9 })
    await idle(node)
    await other.query('BEGIN')
    await other.query('SELECT FROM mpreg.queue WHERE cluster = $1 FOR NO KEY UPDATE', [
      `cluster-${names}`,
    ])
    for (const payload of ['first', 'second']) await node.send('q', payload, { fairKey: 'ada' })
    expect(handled).toEqual([])
    await other.query('ROLLBACK')
    await expect.poll(() => handled, SOON).toEqual(['first', 'second'])
  })

  it('lets one sender keep at most twice as much as each other replica gets', async () => {
    const nodes = await replicas(3)
    const [sender] = nodes
    const takers: number[] = []
    for (const [at, node] of nodes.entries()) {
      node.consume('q', () => takers.push(at), { concurrency: 16 })
      await idle(node)
    }
    await admin.query('TRUNCATE public.inserted')
    let left = 6_000
    async function lane(): Promise<void> {
      while (left-- > 0) await sender.send('q', null)
    }
    await Promise.all(Array.from({ length: 16 }, lane))
    await expect.poll(() => takers.length, SOON).toBe(6_000)
    const shares = nodes.map((_, at) => takers.filter((taker) => taker === at).length)
    // The other messages go to the first consumer that asks, which depends on the scheduler.
    const { rows: kept } = await admin.query('SELECT FROM public.inserted WHERE is_delivered')
    expect(kept.length, `${shares}`).toBeLessThanOrEqual(2 * Math.min(...shares))
    expect(shares).not.toContain(0)
  }, 120_000)
})

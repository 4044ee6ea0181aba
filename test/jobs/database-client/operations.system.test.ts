/** What the client of `mpreg/postgres` does, from a URL, from a pool and through PgBouncer. */
import { setTimeout as sleep } from 'node:timers/promises'
import * as fc from 'fast-check'
import { Client } from 'pg'
import { describe, expect, expectTypeOf, it, onTestFinished } from 'vitest'
import { z } from 'zod'
import { connect as connectToNode, type SubmitOptions } from '../../../src/client-node.ts'
import { JOB_PARTS } from '../../../src/jobs/storage/index.ts'
import {
  ClientClosedError,
  connect,
  type DatabaseClient,
  defineContract,
  JobCancelledError,
  JobFailedError,
  JobNotFoundError,
  SchemaError,
  WorkflowNotFoundError,
} from '../../../src/postgres.ts'
import { isPgBouncerNeeded, startPgBouncer } from '../../node/storage/pgbouncer.ts'
import { isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { collect } from '../../support/collect.ts'
import { sampled } from '../../support/sampled.ts'
import { clientOf, inTransaction, newName, poolOf, startNode, useDatabase } from './database.ts'

describe.runIf(isPostgresNeeded)('the database client', () => {
  const database = useDatabase()

  const WAYS: Readonly<Record<string, () => Promise<DatabaseClient>>> = {
    'a URL': () => clientOf(database.url),
    'a pool': () => clientOf({ pool: poolOf(database.url) }),
    ...(isPgBouncerNeeded && {
      async PgBouncer() {
        const pooler = await startPgBouncer(database.url)
        onTestFinished(() => pooler[Symbol.asyncDispose]())
        return clientOf(pooler.url)
      },
    }),
  }

  /** Defines a workflow that returns its input and the value of the signal `go`. */
  async function waitingWorkflow(options = {}): Promise<string> {
    const name = newName()
    const worker = database.node.workflow(
      name,
      async (run, input) => {
        await run.step('write', ({ output }) => output.write('hello'))
        run.reportProgress('written')
        return [input, await run.waitFor('go')]
      },
      options,
    )
    onTestFinished(() => worker.stop())
    await worker.ready
    return name
  }

  describe.each(Object.entries(WAYS))('with %s', (_, open) => {
    it('starts, follows, signals and cancels runs', async () => {
      const [client, name] = [await open(), await waitingWorkflow()]
      const run = await client.workflows.start(name, { n: 1 }, { id: 'a' })
      expect([run.isNew, (await client.workflows.start(name, 2, { id: 'a' })).isNew]).toEqual([
        true,
        false,
      ])
      const events = collect(run.output())
      for await (const { state } of run.watch()) if (state === 'suspended') break
      expect(await run.status()).toMatchObject({ state: 'suspended', progress: 'written' })
      expect(await client.workflows.get(name, 'a').signal('go', 'ü')).toBe(true)
      expect(await run.result()).toEqual([{ n: 1 }, 'ü'])
      expect(await events).toMatchObject([{ value: 'hello' }, { state: 'completed' }])
      expect(await run.signal('go', 'late')).toBe(false)

      const unwanted = await client.workflows.start(name, null)
      expect(await unwanted.cancel('enough')).toBe(true)
      await expect(unwanted.result()).rejects.toThrow(JobCancelledError)
      await expect(client.workflows.get(name, 'none').result()).rejects.toThrow(JobNotFoundError)
      expect((await client.jobs.list(run.queue)).jobs).toHaveLength(2)
    })

    it('leaves no run of startOrSignal blocked, and retries a failed job', async () => {
      const [client, name] = [await open(), await waitingWorkflow()]
      const run = await client.workflows.startOrSignal(name, 1, { id: 'a', signal: 'go', value: 2 })
      expect([run.isNew, (await run.status()).state]).not.toEqual([true, 'blocked'])
      expect(await run.result()).toEqual([1, 2])

      const queue = newName()
      await database.node.declareQueue(queue, { maxRetries: 0 })
      let calls = 0
      const consumer = database.node.consume(queue, () => {
        if (++calls === 1) throw new Error('first')
        return 'second'
      })
      onTestFinished(() => consumer.stop())
      const job = await client.submit(queue, null)
      await expect(job.result()).rejects.toThrow(JobFailedError)
      await expect.poll(() => job.retry()).toBe(true)
      expect(await job.result()).toBe('second')
    })
  })

  it('answers generated sends as a node does, and stores the same messages', async () => {
    const client = await clientOf({ pool: poolOf(database.url) })
    const pool = poolOf(database.url)
    const key = fc.constantFrom('a', 'b', 'c"\\{,}?$1', 'ü\ud83d', '\0')
    const send = fc.record({
      method: fc.constantFrom('send', 'submit'),
      isInTransaction: fc.boolean(),
      payload: fc.oneof(fc.constantFrom(1, 2 ** 60, 'lone \ud83d', null), fc.jsonValue()),
      options: fc.record(
        {
          messageId: fc.constantFrom('x', 'y', 'with space'),
          fairKey: key,
          orderKey: key,
          replaceKey: key,
          priority: fc.constantFrom(1, 5, 'high'),
          headers: fc.constant({ h: 'v' }),
        },
        { requiredKeys: [] },
      ),
    })
    const config = fc.record(
      {
        fairShare: fc.constant(true),
        maxSizePerKey: fc.integer({ min: 1, max: 2 }),
        queueType: fc.constant('priority' as const),
        enableDeduplication: fc.constant(true),
      },
      { requiredKeys: [] },
    )
    const sends = fc.array(send, { minLength: 4, maxLength: 10 })
    const property = fc.property(config, sends, async (queueOptions, all) => {
      const trial = async (sender: Pick<DatabaseClient, 'send'>) => {
        const queue = newName()
        await database.node.declareQueue(queue, queueOptions)
        const outcomes: string[] = []
        for (const { isInTransaction, method, options, payload } of all) {
          const act = (transaction?: SubmitOptions['transaction']) =>
            sender[method as 'send'](queue, payload, { ...(options as object), transaction }).then(
              () => 'accepted',
              (error) =>
                `${error.name}: ${error.message.replaceAll(queue, 'QUEUE').replace(/ at 127\S+/, '')}`,
            )
          outcomes.push(await (isInTransaction ? inTransaction(pool, act) : act()))
        }
        const rows = await database.sql(
          `SELECT m.rank, key, fair_key, replace_key, split_part(body, chr(10), 2) AS payload
          FROM mpreg.message m JOIN mpreg.queue q ON number = queue WHERE q.name = $1 ORDER BY m.id`,
          [queue],
        )
        return { outcomes, rows }
      }
      expect(await trial(client)).toEqual(await trial(database.node))
    })
    await fc.assert(property, { numRuns: sampled(40) })
  })

  it('keeps the order and the size limit in a burst, and follows a change of the options', async () => {
    const [client, queue] = [await clientOf(database.url), newName()]
    await database.node.declareQueue(queue, { maxSize: 20 })
    const numbers = Array.from({ length: 30 }, (_, n) => n)
    const sent = numbers.map((n) => (n % 3 ? client.send(queue, n) : client.send(queue, n, {})))
    const outcomes = await Promise.all(
      sent.map((one) =>
        one.then(
          () => 'ok',
          (e) => e.errorCode,
        ),
      ),
    )
    expect(outcomes).toEqual(numbers.map((n) => (n < 20 ? 'ok' : 'queue_full')))
    await using remote = await connectToNode(database.node.url)
    const waiting = await remote.queues.peek(queue, { limit: 30 })
    expect(waiting.map(({ payload }) => payload)).toEqual(numbers.slice(0, 20))
    await expect((await clientOf(database.url)).send(queue, 0)).rejects.toThrow('maximum capacity')
    await database.node.declareQueue(queue, { maxSize: 21 })
    await expect.poll(() => client.send(queue, 20)).toBeTypeOf('string')
  })

  it('holds runs for their slot, and limits their line also within a transaction', async () => {
    const pool = poolOf(database.url)
    const client = await clientOf({ pool })
    const name = await waitingWorkflow({ queue: { maxOpenPerKey: 1, maxSizePerKey: 1 } })
    const options = { fairKey: 'acme' }
    const first = await client.workflows.start(name, 1, options)
    // A run that waits for its slot is suspended too.
    for await (const { progress, state } of first.watch())
      if (state === 'suspended' && progress !== undefined) break
    const start = (input: number) =>
      inTransaction(pool, (transaction) =>
        client.workflows.start(name, input, { ...options, transaction }),
      )
    const second = await start(2)
    await expect(start(3)).rejects.toMatchObject({ errorCode: 'key_full' })
    await inTransaction(pool, (transaction) => second.signal('go', 'b', { transaction }))
    expect(await second.status()).toMatchObject({ attempts: 0 })
    await first.signal('go', 'a')
    expect(await second.result()).toEqual([2, 'b'])
  })

  it('submits jobs that wait for those of another queue, up to the limit', async () => {
    const [client, parts, wholes] = [await clientOf(database.url), newName(), newName()]
    await database.node.declareQueue(parts)
    await database.node.declareQueue(wholes, { maxSize: 1 })
    const after = [await database.node.submit(parts, 20)]
    const whole = await client.submit(wholes, null, { after })
    for (const sender of [client, await clientOf(database.url)])
      await expect(sender.submit(wholes, null, { after })).rejects.toThrow('maximum capacity')
    const consumers = [
      database.node.consume<number>(parts, ({ payload }) => payload + 1),
      database.node.consume(wholes, () => 'whole'),
    ]
    expect(await whole.result()).toBe('whole')
    await Promise.all(consumers.map((consumer) => consumer.stop()))
  })

  async function holdsOn(id: string): Promise<string[]> {
    const holds = await database.sql<{ name: string }>(
      'SELECT name FROM mpreg.job_part WHERE job = $1 AND starts_with(name, $2)',
      [id, JOB_PARTS.hold],
    )
    return holds.map(({ name }) => name)
  }

  it('retries across queues that it has not used yet', async () => {
    const [parts, wholes, { node }] = [newName(), newName(), database]
    await node.declareQueue(parts)
    await node.declareQueue(wholes)
    const part = await node.submit(parts, null)
    const whole = await node.submit(wholes, null, { after: [part] })
    await part.cancel()
    await expect(whole.result()).rejects.toThrow(JobFailedError)
    expect(await (await clientOf(database.url)).job(parts, part.id).retry()).toBe(true)
    expect((await whole.status()).state).toBe('blocked')

    await whole.cancel()
    const earlier = await holdsOn(part.id)
    expect(await (await clientOf(database.url)).job(wholes, whole.id).retry()).toBe(true)
    expect((await holdsOn(part.id)).filter((hold) => !earlier.includes(hold))).toHaveLength(1)
  })

  it('has released the holds of a refused job when the call returns', async () => {
    const [pool, queue] = [poolOf(database.url), newName()]
    const client = await clientOf({ pool })
    await database.node.declareQueue(queue)
    const part = await client.submit(queue, null)
    for (const absent of [client.job(queue, 'absent'), client.job('absent', 'a')]) {
      await expect(client.submit(queue, null, { after: [part, absent] })).rejects.toThrow('absent')
      expect([pool.idleCount, pool.waitingCount]).toEqual([1, 0])
      expect(await holdsOn(part.id)).toEqual([])
    }
  })

  it('notifies the nodes, also at a commit, but from only one open transaction', async () => {
    const [client, queue] = [await clientOf(database.url), newName()]
    await database.node.declareQueue(queue)
    const listener = new Client({ connectionString: database.url })
    const heard: string[] = []
    listener.on('notification', ({ payload = '' }) => heard.push(payload))
    await listener.connect()
    onTestFinished(() => listener.end())
    await listener.query('LISTEN mpreg_wake')
    const count = async (): Promise<number> => {
      await listener.query('SELECT')
      return heard.filter((text) => text.startsWith('client ')).length
    }
    await client.send(queue, 1)
    await expect.poll(count).toBe(1)
    await inTransaction(poolOf(database.url), async (transaction) => {
      await client.send(queue, 2, { transaction })
      await inTransaction(poolOf(database.url), (other) =>
        client.send(queue, 3, { transaction: other }),
      )
      expect(await count()).toBe(1)
    })
    await expect.poll(count).toBe(2)
  })

  it('stores a schedule, whose runs the nodes start', async () => {
    const [client, name] = [await clientOf(database.url), await waitingWorkflow()]
    const { dueAt } = await client.workflows.schedule(name, 'often', { cron: '* * * * * *' })
    expect(dueAt).toBeTypeOf('number')
    await expect
      .poll(async () => (await client.jobs.list(`workflow.${name}`)).jobs.length)
      .toBeGreaterThan(0)
    expect(await client.workflows.unschedule(name, 'often')).toBe(true)
  })

  it('takes its types and its checks from a contract', async () => {
    const contract = defineContract({
      richValues: true,
      workflows: { typed: { input: z.object({ at: z.date() }), result: z.date() } },
    })
    await using worker = await connectToNode({ url: database.node.url, contract })
    await worker.workflow('typed', (_, { at }) => at).ready
    await using client = await connect({ databaseUrl: database.url, contract })
    const result = await (await client.workflows.start('typed', { at: new Date(5) })).result()
    expectTypeOf(result).toEqualTypeOf<Date>()
    expect(result).toEqual(new Date(5))
    // @ts-expect-error The input lacks its member.
    await expect(client.workflows.start('typed', {})).rejects.toThrow(SchemaError)
    // @ts-expect-error The contract has no such workflow.
    await expect(client.workflows.start('typo', {})).rejects.toThrow(WorkflowNotFoundError)
  })

  it('finishes the calls that have begun when it is closed, and ends the waits', async () => {
    const [client, name] = [await clientOf(database.url), await waitingWorkflow()]
    const waiting = (await client.workflows.start(name, 1)).result().catch((error) => error)
    const started = client.workflows.start(name, 2, { id: 'last' })
    await client.close()
    expect((await started).isNew).toBe(true)
    expect(await waiting).toBeInstanceOf(ClientClosedError)
    await expect(client.workflows.start(name, 3)).rejects.toThrow(ClientClosedError)
  })

  it.each(['start', 'startOrSignal'])(
    'finishes a %s whose schemas are slow when it is closed',
    async (method) => {
      const name = await waitingWorkflow()
      const slow = z.number().refine(() => sleep(30, true))
      const contract = defineContract({
        workflows: { [name]: { input: slow, signals: { go: slow } } },
      })
      const client = await clientOf({ databaseUrl: database.url, contract })
      const started =
        method === 'start'
          ? client.workflows.start(name, 1)
          : client.workflows.startOrSignal(name, 1, { id: 'a', signal: 'go', value: 2 })
      const outcome = started.then(({ isNew }) => isNew, String)
      await client.close()
      expect(await Promise.race([outcome, sleep(0, 'pending')])).toBe(true)
    },
  )

  it.each(['a node', 'its client', 'the database client'])(
    'says that a workflow does not exist, whatever %s asks of it',
    async (who) => {
      const node = await startNode(database.url)
      onTestFinished(() => node.stop())
      await using remote = await connectToNode({ url: node.url })
      const own = await clientOf(database.url)
      const { workflows } = who === 'a node' ? node : who === 'its client' ? remote : own
      const run = workflows.get('absent', 'a')
      const errors = await inTransaction(poolOf(database.url), async (transaction) => {
        const attempts = [
          workflows.start('absent', null),
          workflows.start('absent', null, { transaction }),
          workflows.startOrSignal('absent', null, { id: 'a', signal: 'go', value: 1 }),
          workflows.schedule('absent', 'nightly', { cron: '0 2 * * *' }),
          workflows.unschedule('absent', 'nightly'),
          run.signal('go', 1),
          run.signal('go', 1, { transaction }),
          run.cancel(),
          run.retry(),
        ]
        return Promise.all(attempts.map((one) => one.catch((error) => error)))
      })
      expect(errors.map(({ name }) => name)).toEqual(Array(9).fill('WorkflowNotFoundError'))
      for (const { cause, message } of errors) {
        expect(cause?.message).toContain('workflow.absent does not exist')
        expect(message).not.toContain('no run was started')
      }
    },
  )
})

/** Each question of the poll is quiet while nothing changes, and notices what it guards. */
import { setTimeout as sleep } from 'node:timers/promises'
import { Client } from 'pg'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { Database } from '../../../src/core/storage/postgres/database.ts'
import type { Question } from '../../../src/core/storage/postgres/poll-watches.ts'
import type { Query } from '../../../src/core/storage/postgres/query.ts'
import { type PostgresQueueStorage, TRIGGER_LEASES } from '../../../src/jobs/storage/index.ts'
import { openPostgresStorage } from '../../../src/node/storage/postgres/storage.ts'
import { useDatabase } from '../../jobs/database-client/database.ts'
import { isPostgresNeeded } from './postgres-server.ts'

const SOON = { timeout: 60_000 }
const LEASE = { name: 'lock', holder: 'ada', holders: 1, info: '', leaseMs: 600_000 }
const REPLICA = { id: 'a', name: 'ada', urls: [], publicKey: '', isMeasured: true }

describe.runIf(isPostgresNeeded)('the poll', { timeout: 120_000 }, () => {
  const database = useDatabase()

  /** The storage polls often, one poll at a time. */
  async function open() {
    const url = await database.another()
    const storage = openPostgresStorage({ url, cluster: 'c', node: 'ada' })
    await storage.opened
    const admin = new Client({ connectionString: url })
    await admin.connect()
    let isOpen = true
    const polls = { answered: 0, failed: 0 }
    void (async () => {
      for (; isOpen; await sleep(100))
        await storage.shared.list().then(
          () => polls.answered++,
          () => polls.failed++,
        )
    })()
    onTestFinished(async () => {
      isOpen = false
      await admin.end()
      await storage.close()
    })
    const sql = (async (text, values) => (await admin.query(text, values as [])).rows) as Query
    const answerTo = async (question: Question) =>
      Object.values(((await question.ask(sql)) as object[])[0] ?? {})[0]
    return { answerTo, polls, sql, storage }
  }

  /** Resolves once a poll has answered that nothing is due. */
  async function rest({ watches }: PostgresQueueStorage, question: Question): Promise<void> {
    const rested = Promise.withResolvers<void>()
    const cancel = watches.add(1_000, question, (isDue) => isDue || rested.resolve())
    await rested.promise.finally(cancel)
  }

  it('answers questions with and without queues, and returns the same queues', async () => {
    const { storage } = await open()
    const { shared } = storage
    await rest(storage, shared.needsPruning)
    expect(await shared.list()).toEqual([])
    for (const name of ['b', 'a']) await shared.define(name, '{}')
    const [plain] = await shared.list()
    let answers = 0
    const cancel = storage.watches.add(1_000, shared.needsPruning, (isDue) => isDue || answers++)
    onTestFinished(cancel)
    while (answers < 2) {
      const [first, second] = await shared.list()
      expect([first, second?.name]).toEqual([{ ...plain, nowMs: expect.any(Number) }, 'a'])
    }
  })

  it('notices each change of the replicas', async () => {
    const { answerTo, sql, storage } = await open()
    const { replicas } = storage
    const question = replicas.differsFrom(() => replicas.latest)
    for (const change of [
      async () => {},
      () => replicas.register(REPLICA),
      () => replicas.register({ ...REPLICA, urls: ['ws://a:1', 'ws://b:1'] }),
      () => sql("UPDATE mpreg.replica SET owner = 'silent'"),
      () => sql('UPDATE mpreg.replica SET ended = now()'),
      () => sql('DELETE FROM mpreg.replica'),
    ]) {
      await change()
      expect(await answerTo(question)).toBe(true)
      await replicas.list()
      expect(await answerTo(question)).toBe(false)
    }
  })

  it.for<[string, (storage: PostgresQueueStorage, sql: Query) => [Question, ...(() => unknown)[]]]>(
    [
      [
        'locks and settings',
        ({ leases, settings }, sql) => [
          leases.changes,
          () => leases.acquire(LEASE),
          () => leases.acquire({ ...LEASE, holder: 'bob' }),
          () => leases.release(LEASE),
          () => sql('UPDATE mpreg.lease SET expires = now()'),
          () => settings.write({ id: 'w', expected: [], writes: [{ key: 'k', value: '1' }] }),
        ],
      ],
      [
        "the cluster's keys",
        ({ changesOfKeys, shared: { clusterKeys: keys } }, sql) => [
          changesOfKeys('n'),
          () => keys.put('n', 'a', '1', null),
          () => keys.put('n', 'a', '2', null),
          () => keys.put('n', 'long'.repeat(1_000), '1', null),
          () => sql('UPDATE mpreg.long_pair SET expires = 1'),
          () => keys.remove('n', 'a'),
        ],
      ],
      [
        'the counts of deliveries',
        ({ shared }, sql) => [
          shared.countChanges,
          () => shared.recordDeliveries([{ queue: 1, consumer: 'c', taken: 1, isBrief: true }]),
          () => shared.recordDeliveries([{ queue: 1, consumer: 'c', taken: 0 }]),
          () => sql('DELETE FROM mpreg.served'),
        ],
      ],
    ],
  )('notices each change of %s', async ([, changesOf]) => {
    const { answerTo, sql, storage } = await open()
    await storage.shared.define('q', '{}')
    const [question, ...changes] = changesOf(storage, sql)
    expect(changes.length).toBeGreaterThan(2)
    for (const change of changes) {
      const before = await answerTo(question)
      await change()
      expect(await answerTo(question)).not.toBe(before)
    }
    await rest(storage, question)
  })

  it.for([
    "served (queue, node, consumer, since, taken) VALUES (1, '', '', now() - interval '2 h', 1)",
    "key_pace (queue, key, paced) VALUES (1, 'k', now() - interval '1 min')",
    "fingerprint (queue, text, message, ends) VALUES (1, 't', 'm', now())",
  ])('notices an expired row in %s', async (row) => {
    const { answerTo, sql, storage } = await open()
    await storage.shared.define('q', '{}')
    await sql(`INSERT INTO mpreg.${row}`)
    expect(await answerTo(storage.shared.needsPruning)).toBe(true)
    await storage.shared.prune()
    expect(await answerTo(storage.shared.needsPruning)).toBe(false)
  })

  /** Returns the question that something adds to the watches. */
  function questionOf(add: (watches: never) => unknown): Question {
    const watches = { add: vi.fn() }
    add(watches as never)
    return watches.add.mock.calls[0]?.[1]
  }

  it.for([1_256, 999])('wakes resting cursors when the ids move from 1,000 to %i', async (id) => {
    const { answerTo, sql, storage } = await open()
    const { cursors } = storage.shared
    const question = questionOf((watches) => cursors.slowDownWhileIdle(watches, () => false))
    await sql("SELECT setval('mpreg.message_id_seq', 1000)")
    await vi.waitFor(async () => {
      await cursors.advance()
      expect(await answerTo(question)).toBe(false)
    }, SOON)
    await sql("SELECT setval('mpreg.message_id_seq', $1)", [id])
    expect(await answerTo(question)).toBe(true)
  })

  it('notices a restore that another node has noticed first', async () => {
    const { sql, storage } = await open()
    const restored = vi.fn()
    storage.onRestored?.(restored)
    // This keeps the regular write of the epoch from revealing the restore.
    await sql(`DELETE FROM mpreg.current_epoch; SELECT mpreg.enter_epoch('c', NULL);
      UPDATE mpreg.epoch SET checked = now() + interval '1 h'`)
    await storage.leases.expire()
    await vi.waitFor(() => expect(restored).toHaveBeenCalledOnce(), SOON)
  })

  it('is not needed to notice a restore while the queues are locked', async () => {
    const { sql, storage } = await open()
    const restored = vi.fn()
    storage.onRestored?.(restored)
    await sql('BEGIN; DELETE FROM mpreg.current_epoch; COMMIT; BEGIN; LOCK mpreg.message')
    await vi.waitFor(() => expect(restored).toHaveBeenCalledOnce(), SOON)
  })

  it.for([
    ['is locked', 'BEGIN; LOCK mpreg.lease'],
    ['is missing', 'ALTER TABLE mpreg.lease RENAME TO gone'],
  ])('goes on while the table of a question %s', async ([, harm]) => {
    const { polls, sql, storage } = await open()
    await sql(harm as string)
    const dues: boolean[] = []
    onTestFinished(storage.watches.add(1_000, storage.leases.changes, (isDue) => dues.push(isDue)))
    await vi.waitFor(() => expect(dues.slice(0, 2)).toEqual([true, true]), SOON)
    const { answered } = polls
    await vi.waitFor(() => expect(polls.answered).toBeGreaterThan(answered), SOON)
    expect(polls.failed).toBe(0)
  })

  it('extends only the trigger leases that still exist, and shortens none', async () => {
    const { sql, storage } = await open()
    const { clusterKeys, triggerLeases } = storage.shared
    const stored = { expired: 100, later: 900, own: 300, silent: 300 }
    for (const [key, ms] of Object.entries(stored))
      await clusterKeys.put(TRIGGER_LEASES, key, '', ms)
    const extended = await triggerLeases.extend(['expired', 'later', 'own', 'removed'], 200, 500)
    expect(extended.sort()).toEqual(['later', 'own'])
    const rows = await sql('SELECT json_object_agg(key, expires) AS stored FROM mpreg.pair')
    expect(rows).toEqual([{ stored: { ...stored, own: 500 } }])
  })

  it('leaves each statement on the reserved connection its own time limit', async () => {
    const options = { url: database.url, node: 'ada', connectionsMax: 2, onListening() {} }
    const own = new Database(options)
    await own.open()
    onTestFinished(() => own.close())
    const limits: unknown[] = []
    for (const urgency of ['heartbeat', 'heartbeat', 'lease', 'heartbeat', 'work'] as const) {
      const text = "SELECT current_setting('statement_timeout') AS ms"
      limits.push((await own.query<{ ms: string }>(text, [], urgency))[0]?.ms)
    }
    expect(limits).toEqual(['4s', '4s', '25s', '4s', '25s'])
  })
})

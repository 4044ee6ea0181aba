/**
 * Tests storage in PostgreSQL. The tests need the server binaries (Debian package `postgresql`).
 * Without them, the tests fail only in CI.
 */
import { readFileSync } from 'node:fs'
import { Pool } from 'pg'
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest'
import { matchesTopicGlob } from '../../../src/core/base/index.ts'
import { PostgresOperations } from '../../../src/jobs/server/engines/postgres/postgres-operations.ts'
import type { PostgresQueueStorage } from '../../../src/jobs/storage/index.ts'
import {
  failDelivery,
  releaseMessage,
} from '../../../src/jobs/storage/postgres/statements/deliveries.ts'
import { openPostgresStorage } from '../../../src/node/storage/index.ts'
import { storageCases } from './cases.ts'
import { createPostgresServer, isPostgresNeeded, type PostgresServer } from './postgres-server.ts'

describe.runIf(isPostgresNeeded)('with a server', () => {
  let server: PostgresServer
  let clusters = 0
  const opened: PostgresQueueStorage[] = []

  beforeAll(async () => {
    server = await createPostgresServer()
    await server.start()
  })
  afterEach(async () => {
    clusters++
    for (const storage of opened.splice(0)) await storage.close()
  })
  afterAll(() => server.dispose())

  /** The storages of one test share a cluster name that no other test uses. */
  function open(node: string): PostgresQueueStorage {
    const storage = openPostgresStorage({ url: server.url, cluster: `${clusters}`, node })
    opened.push(storage)
    return storage
  }

  storageCases('PostgreSQL', () => ({ open: async () => open('Ada'), dispose() {} }), false)

  it('finds its own state when it is opened, and not that of other nodes', async () => {
    const ada = open('Ada')
    await ada.keys.put('n', 'k', 'mine', null)
    await ada.logs.write('log', { entries: ['a', 'b', 'c'], state: 's' })
    await ada.logs.trim('log', 2)
    const [again, bob] = [open('Ada'), open('Bob')]
    expect([await again.keys.get('n', 'k', 0), await bob.keys.get('n', 'k', 0)]).toEqual([
      'mine',
      undefined,
    ])
    expect(await again.logs.bounds('log')).toEqual({ first: 2, next: 4, state: 's' })
    expect(await again.logs.read('log', 2, 9)).toEqual(['b', 'c'])
  })

  it('migrates tables of an older format, with their contents', async () => {
    const url = server.url.replace(/postgres$/, 'older')
    const admin = new Pool({ connectionString: server.url })
    await admin.query('CREATE DATABASE older')
    await admin.end()
    const client = new Pool({ connectionString: url })
    await client.query(readFileSync(new URL('postgres-format-1.sql', import.meta.url), 'utf8'))
    await client.end()
    const storage = openPostgresStorage({ url, cluster: 'c', node: 'Ada' })
    opened.push(storage)
    await storage.opened
    expect(await storage.keys.get('n', 'k', 0)).toBe('v')
    expect(storage.found).toMatchObject([
      {
        name: 'jobs',
        routes: '{"a.*": "at_least_once"}',
        isPaused: false,
        waiting: 2,
        inFlight: 1,
        dead: 1,
      },
    ])
    const [{ number = 0 } = {}] = storage.found
    expect(
      await storage.shared.remove(number, { id: 'taken', consumer: 'w', attempt: 1 }),
    ).toBeDefined()
    const request = { max: 9, consumer: 'w', topics: null, lifetimeSeconds: null, perSecond: null }
    expect((await storage.shared.fetch(number, request)).messages).toMatchObject([
      { attempt: 1, body: 'm' },
    ])
    expect(await storage.shared.letters(number, null)).toMatchObject([{ body: 'd', reason: 'why' }])
  })

  it('says what is wrong with its URL, without revealing the password', async () => {
    const at = (url: string) => openPostgresStorage({ url, cluster: 'c', node: 'Ada' }).opened
    const missing = server.url.replace('mpreg@', 'mpreg:hush@').replace(/postgres$/, 'nowhere')
    await expect(at(missing)).rejects.toMatchObject({
      code: 'storage_not_writable',
      message: expect.stringMatching(
        /^(?!.*hush).*"nowhere" does not exist.*persistence_config\.postgres_url/,
      ),
    })
  })

  describe('a queue that nodes share', () => {
    const sent = {
      topic: 't',
      rank: 0,
      key: null,
      delaySeconds: 0,
      deliveriesMax: 2,
      pulledSeconds: 60,
      pushedSeconds: 60,
      fingerprint: undefined,
    }
    const any = { max: 100, topics: null, lifetimeSeconds: null, perSecond: null }

    /** @returns The number of the queue. */
    async function define({ shared }: PostgresQueueStorage, config = {}): Promise<number> {
      expect(await shared.define('q', JSON.stringify(config))).toBe(true)
      expect(await shared.define('q', '{}')).toBe(false)
      return (await shared.list())[0]?.number ?? 0
    }

    /** @param consumer The name of the consumer, or null for the subscribers of the node. */
    async function bodies(
      { shared }: PostgresQueueStorage,
      queue: number,
      consumer: string | null = 'w',
      more = {},
    ): Promise<string[]> {
      return (
        await shared.fetch(queue, { ...any, consumer: consumer ?? undefined, ...more })
      ).messages.map(({ body }) => body)
    }

    it('delivers each message to only one node', async () => {
      const [ada, bob] = [open('Ada'), open('Bob')]
      const queue = await define(ada)
      await Promise.all(
        Array.from({ length: 100 }, (_, n) =>
          ada.shared.add(queue, { ...sent, id: `${n}`, body: `${n}` }),
        ),
      )
      const takes = await Promise.all(
        Array.from({ length: 20 }, (_, n) => bodies(n % 2 ? ada : bob, queue, 'w', { max: 7 })),
      )
      expect(takes.flat()).toHaveLength(100)
      expect(new Set(takes.flat()).size).toBe(100)
    })

    it.each([
      ['failed', failDelivery],
      ['released', releaseMessage],
    ])(
      'never redelivers a replaced message that was %s by a node that then died',
      async (_, end) => {
        const bob = open('Bob')
        const queue = await define(bob)
        const add = (id: string) =>
          bob.shared.add(queue, { ...sent, id, body: id, replaceKey: 'k' })
        await add('old')
        expect(await bodies(bob, queue)).toEqual(['old'])
        await add('new')
        // The other node runs only the statement that ends the delivery.
        const ada = new Pool({ connectionString: server.url })
        const claim = { queue, id: 'old', consumer: 'w', attempt: 1, owner: 'Ada' }
        const failure = { reason: 'why', detail: null, requeue: true, delaySeconds: 0 }
        const ended = await end(
          async <Row>(sql: string, values: readonly unknown[] = []) =>
            (await ada.query<Row>(sql, [...values])).rows,
          { ...claim, ...failure, consumers: undefined },
        )
        await ada.end()
        expect(ended).toHaveLength(1)
        expect(await bodies(bob, queue)).toEqual(['new'])
        const replaced: string[] = []
        bob.shared.onReplaced((all) => replaced.push(...all.map(({ id }) => id)))
        await expect.poll(() => bob.shared.sweep().then(() => replaced)).toEqual(['old'])
        expect(await bodies(bob, queue)).toEqual([])
      },
    )

    it('rejects only the invalid message, not those that are sent at the same time', async () => {
      const ada = open('Ada')
      const queue = await define(ada)
      const add = (id: string, more = {}) =>
        ada.shared.add(queue, { ...sent, id, body: id, ...more })
      const outcomes = await Promise.allSettled([
        add('1'),
        add('2', { topic: 'a\u0000' }),
        add('3'),
        add('3'),
      ])
      expect(outcomes).toMatchObject([
        { value: { id: '1', isNew: true } },
        { reason: { code: 'storage_unfit' } },
        { value: { isNew: true } },
        { value: { isNew: false } },
      ])
      expect(await bodies(ada, queue)).toEqual(['1', '3'])
    })

    it('redelivers the messages of a stopped or dead node to subscribers on other nodes', async () => {
      const [ada, bob] = [open('Ada'), open('Bob')]
      const queue = await define(ada)
      await ada.shared.add(queue, { ...sent, id: '1', body: 'm' })
      expect(await bodies(ada, queue, null)).toEqual(['m'])
      expect(await bodies(bob, queue)).toEqual([])
      await ada.shared.add(queue, { ...sent, id: '2', body: 'fetched' })
      expect(await bodies(ada, queue, 'w')).toEqual(['fetched'])
      await ada.close()
      // The consumer is still working on the message that it fetched, and acknowledges it on
      // another node.
      expect(await bodies(bob, queue, null)).toEqual(['m'])

      const eve = open('Eve')
      await eve.opened
      const client = new Pool({ connectionString: server.url })
      await client.query(
        "INSERT INTO mpreg.owner VALUES ('dead', 'Bob', now() - interval '1 minute')",
      )
      await client.query(
        "INSERT INTO mpreg.owner VALUES ('long ago', 'Bob', now() - interval '2 hours')",
      )
      await client.query("UPDATE mpreg.message SET owner = 'dead' WHERE queue = $1", [queue])
      // The message has had its last allowed delivery, so it becomes a dead letter.
      await expect
        .poll(async () => [await eve.shared.sweep(), await eve.shared.list()][1])
        .toMatchObject([{ dead: 1, inFlight: 1 }])
      const { rows } = await client.query("SELECT id FROM mpreg.owner WHERE id = 'long ago'")
      await client.end()
      expect(rows).toEqual([])
      expect(await eve.shared.remove(queue, { id: '2', consumer: 'w', attempt: 1 })).toBeDefined()
    })

    it('lets only the consumer that holds a message settle it, on any node', async () => {
      const [ada, bob] = [open('Ada'), open('Bob')]
      const queue = await define(ada, { retry_backoff_seconds: 0 })
      await ada.shared.add(queue, { ...sent, id: '1', body: 'm' })
      await bodies(ada, queue, 'w')
      const failure = {
        reason: 'why',
        detail: 'so',
        requeue: true,
        delaySeconds: undefined,
        consumers: undefined,
      }
      expect(
        await bob.shared.remove(queue, { id: '1', consumer: 'other', attempt: undefined }),
      ).toBeUndefined()
      expect(
        await bob.shared.fail(queue, { id: '1', consumer: 'w', attempt: 2 }, failure),
      ).toBeUndefined()
      expect(await bob.shared.fail(queue, { id: '1', consumer: 'w', attempt: 1 }, failure)).toEqual(
        { queue, id: '1', isDead: false, isCancelled: false },
      )
      expect(await bodies(bob, queue, 'w')).toEqual(['m'])
      expect(
        await ada.shared.fail(queue, { id: '1', consumer: 'w', attempt: undefined }, failure),
      ).toMatchObject({ isDead: true })
      expect(await bob.shared.letters(queue, null)).toMatchObject([
        { body: 'm', reason: 'why', detail: 'so', attempts: 2, consumers: '["w"]' },
      ])
      expect(await bob.shared.redrive(queue, 9, undefined)).toBe(1)
      expect(await bodies(ada, queue, 'w')).toEqual(['m'])
      expect(await bob.shared.remove(queue, { id: '1', consumer: 'w', attempt: 1 })).toMatchObject({
        hasKey: false,
      })
      expect(await ada.shared.list()).toMatchObject([{ waiting: 0, inFlight: 0, dead: 0 }])
    })

    it('delivers the highest priority first, delayed messages later, and expired messages never', async () => {
      const ada = open('Ada')
      const queue = await define(ada)
      for (const [id, rank] of [1, 10, 5, 10].entries())
        await ada.shared.add(queue, { ...sent, id: `${id}`, body: `${id}`, rank })
      await ada.shared.add(queue, { ...sent, id: 'late', body: 'late', delaySeconds: 0.01 })
      expect(await bodies(ada, queue, 'w', { lifetimeSeconds: 0 })).toEqual([])
      expect(await bodies(ada, queue, 'w')).toEqual(['1', '3', '2', '0'])
      await expect
        .poll(async () => [await ada.shared.sweep(), await bodies(ada, queue)][1])
        .toEqual(['late'])
    })

    it('delivers one message per key at a time, however many consumers ask', async () => {
      const [ada, bob] = [open('Ada'), open('Bob')]
      const queue = await define(ada)
      const bodiesOfKeys = ['a1', 'b1', 'a2', '-', 'a3', 'b2']
      for (const body of bodiesOfKeys) {
        await ada.shared.add(queue, {
          ...sent,
          id: body,
          body,
          key: body === '-' ? null : body.slice(0, 1),
        })
      }
      const both = await Promise.all([
        bodies(ada, queue),
        bodies(bob, queue),
        bodies(ada, queue, null),
        bodies(bob, queue, 'x'),
      ])
      expect(both.flat().sort()).toEqual(['-', 'a1', 'b1'])
      const failure = {
        reason: 'why',
        detail: null,
        requeue: true,
        delaySeconds: 0,
        consumers: undefined,
      }
      const who = both.findIndex((taken) => taken.includes('a1'))
      const claim = { id: 'a1', consumer: ['w', 'w', undefined, 'x'][who], attempt: undefined }
      const other = who % 2 === 1 ? bob : ada
      expect(await other.shared.fail(queue, claim, failure)).toMatchObject({ isDead: false })
      // The message is retried before the next message is delivered.
      expect(await bodies(bob, queue)).toEqual(['a1'])
      expect(await ada.shared.remove(queue, { id: 'a1', consumer: 'w', attempt: 2 })).toMatchObject(
        { hasKey: true },
      )
      expect(await bodies(bob, queue)).toEqual(['a2'])
    })

    it('enforces its rate limit across all nodes', async () => {
      const [ada, bob] = [open('Ada'), open('Bob')]
      const queue = await define(ada)
      for (let n = 0; n < 9; n++) await ada.shared.add(queue, { ...sent, id: `${n}`, body: `${n}` })
      const asked = { ...any, consumer: 'w', perSecond: 0.01 }
      const takes = await Promise.all(
        [ada, bob, ada, bob].map(({ shared }) => shared.fetch(queue, asked)),
      )
      expect(takes.flatMap(({ messages }) => messages)).toMatchObject([{ body: '0' }])
      for (const { waitSeconds } of takes) expect(waitSeconds).toBeGreaterThan(90)
      expect((await bob.shared.fetch(queue, { ...asked, perSecond: null })).messages).toHaveLength(
        8,
      )
    })

    it('reports which messages a consumer holds, and which of them are on their last delivery', async () => {
      const [ada, bob] = [open('Ada'), open('Bob')]
      const queue = await define(ada)
      for (const id of ['1', '2', '3', '4'])
        await ada.shared.add(queue, { ...sent, id, body: id, deliveriesMax: id === '1' ? 1 : 2 })
      expect(await bodies(ada, queue, 'w', { max: 2 })).toEqual(['1', '2'])
      expect(await bodies(bob, queue, 'v', { max: 1 })).toEqual(['3'])
      const held = [
        { id: '1', attempt: 1, isLast: true },
        { id: '2', attempt: 1, isLast: false },
      ]
      expect(await bob.shared.inFlightAt(queue, 'w', 9)).toEqual(held)
      expect(await bob.shared.inFlightAt(queue, 'w', 1)).toEqual(held.slice(0, 1))
      const claim = { id: '2', consumer: 'w', attempt: 1 }
      const failure = { reason: 'r', detail: null, requeue: true, delaySeconds: 0 }
      await ada.shared.fail(queue, claim, { ...failure, consumers: undefined })
      expect(await bodies(bob, queue, 'v', { max: 1 })).toEqual(['2'])
      await ada.shared.remove(queue, { id: '1', consumer: 'w', attempt: 1 })
      expect(await ada.shared.inFlightAt(queue, 'w', 9)).toEqual([])
      expect(await ada.shared.inFlightAt(queue, 'v', 9)).toEqual([
        { id: '3', attempt: 1, isLast: false },
        { id: '2', attempt: 2, isLast: true },
      ])
    })

    it('reserves each dead letter for one move, however many nodes request it', async () => {
      const [ada, bob] = [open('Ada'), open('Bob')]
      const queue = await define(ada)
      const ids = Array.from({ length: 50 }, (_, n) => `${n}`)
      const death = { attempts: 2, consumers: '["w"]', detail: 'no such user', diedAt: 100 }
      for (const id of ids)
        await ada.shared.addLetter(queue, { ...sent, id, body: id }, { ...death, reason: 'why' })
      const moves = await Promise.all(
        [ada, bob].map(({ shared }, at) => shared.reserveLetters(queue, `${at}`, ids, 60)),
      )
      expect(moves.flat()).toHaveLength(50)
      expect(new Set(moves.flat().map(({ body }) => body)).size).toBe(50)
      expect(moves.flat()[0]).toMatchObject({ ...death, reason: 'why' })
      // No other operation gets the reserved letters in the meantime, and the same move gets them
      // again after a restart.
      expect(await bob.shared.redrive(queue, 99, undefined)).toBe(0)
      expect(await bob.shared.removeLetters(queue, ids)).toBe(0)
      const first = moves[0]?.map(({ body }) => body) ?? []
      expect(await bob.shared.reserveLetters(queue, '0', first, 60)).toHaveLength(first.length)
      await ada.shared.settleLetters(queue, '0', first, true)
      await ada.shared.settleLetters(queue, '1', ids, false)
      expect(await ada.shared.letterErrors(queue)).toHaveLength(50 - first.length)
      expect(await bob.shared.redrive(queue, 99, undefined)).toBe(50 - first.length)
    })

    it('resumes a move with the messages that a node had reserved for it when it was killed', async () => {
      const ada = open('Ada')
      const queue = await define(ada)
      for (const id of ['1', '2']) {
        const body = `["${id}","t","at_least_once",1,null]\n1`
        await ada.shared.add(queue, { ...sent, id, body })
      }
      /** Creates the operations for one run of the node. */
      const operations = () =>
        new PostgresOperations({
          number: queue,
          store: ada.shared,
          defaults: () => ({}) as never,
          room: () => 9,
          changed() {},
          letterRow: () => ({}) as never,
        })
      const idsFor = async (run: PostgresOperations, move: string) => {
        const chosen = { move, sentUntil: 1e10, ids: undefined, idEnd: '' }
        return (await run.reserve(1, chosen)).map(({ message_id: id }) => id)
      }
      expect(await idsFor(operations(), 'a')).toEqual(['1'])
      expect(await idsFor(operations(), 'a')).toEqual(['1'])
      expect(await idsFor(operations(), 'b')).toEqual(['2'])
    })

    it('wakes the other nodes, but not the calling one', async () => {
      const [ada, bob] = [open('Ada'), open('Bob')]
      const queue = await define(ada)
      await bob.opened
      const woken: string[] = []
      ada.shared.wakes.listen({ woken: (number) => woken.push(`ada ${number}`), completed() {} })
      bob.shared.wakes.listen({ woken: (number) => woken.push(`bob ${number}`), completed() {} })
      // The node learns of the other nodes only after a while.
      await expect
        .poll(() => [ada.shared.wakes.wake(queue), woken.includes(`bob ${queue}`)][1])
        .toBe(true)
      expect(woken).not.toContain(`ada ${queue}`)
    })

    it.each([
      ['its extended delivery', false],
      ['its second delivery, if only the first was extended', true],
    ])('tells any node the time of a message since %s', async (_, isRedelivered) => {
      const [ada, bob] = [open('Ada'), open('Bob')]
      const queue = await define(ada)
      await ada.shared.add(queue, { ...sent, id: '1', body: '1', pulledSeconds: 7_200 })
      await bodies(ada, queue, 'w')
      const client = new Pool({ connectionString: server.url })
      await client.query("UPDATE mpreg.message SET due = due - interval '1 h' WHERE queue = $1", [
        queue,
      ])
      await client.end()
      const claim = { id: '1', consumer: 'w', attempt: 1 }
      for (const node of [ada, bob]) await node.shared.extend(queue, claim, undefined)
      if (isRedelivered) {
        await ada.shared.release(queue, claim)
        await bodies(ada, queue, 'w')
      }
      const removed = await bob.shared.remove(queue, claim)
      expect(Math.floor(Number(removed?.ms) / 3_600_000)).toBe(isRedelivered ? 0 : 1)
    })

    it('records which node served which consumer', async () => {
      const [ada, bob] = [open('Ada'), open('Bob')]
      const queue = await define(ada)
      await ada.shared.add(queue, { ...sent, id: '1', body: '1' })
      await bodies(bob, queue, 'w')
      await ada.shared.recordDeliveries([{ queue, consumer: 'v', taken: 2 }])
      await ada.shared.recordDeliveries([{ queue, consumer: 'v', taken: 3 }])
      expect(await bob.shared.recordDeliveries([{ queue, consumer: 'w', taken: 1 }])).toEqual([
        { queue, node: 'Ada', consumer: 'v', taken: 5, inFlight: 0 },
        { queue, node: 'Bob', consumer: 'w', taken: 1, inFlight: 1 },
      ])
    })

    it('lists a consumer as brief until its node says that it has stayed', async () => {
      const ada = open('Ada')
      const count = { queue: await define(ada), consumer: 'v', taken: 1 }
      const report = async (isBrief: boolean) =>
        (await ada.shared.recordDeliveries([{ ...count, isBrief }]))[0]?.isBrief
      expect([await report(true), await report(false)]).toEqual([true, undefined])
    })

    it('forgets consumers that were served an hour ago, and messages that are too old for deduplication', async () => {
      const ada = open('Ada')
      const queue = await define(ada)
      for (const seconds of [0, 60])
        await ada.shared.add(queue, {
          ...sent,
          id: `${seconds}`,
          body: 'm',
          fingerprint: { text: `${seconds}`, seconds },
        })
      await ada.shared.recordDeliveries([{ queue, consumer: 'v', taken: 2 }])
      const client = new Pool({ connectionString: server.url })
      await client.query("UPDATE mpreg.served SET since = since - interval '2 hours'")
      await ada.shared.prune()
      const { rows } = await client.query(
        'SELECT text, (SELECT count(*) FROM mpreg.served) AS served FROM mpreg.fingerprint WHERE queue = $1',
        [queue],
      )
      await client.end()
      expect(rows).toEqual([{ text: '60', served: '0' }])
    })

    it('remembers recently sent messages, whichever node sent them', async () => {
      const [ada, bob] = [open('Ada'), open('Bob')]
      const queue = await define(ada)
      const once = { ...sent, body: 'm', fingerprint: { text: 'f', seconds: 60 } }
      expect(await ada.shared.add(queue, { ...once, id: '1' })).toEqual({ id: '1', isNew: true })
      expect(await bob.shared.add(queue, { ...once, id: '2' })).toEqual({
        id: '1',
        isNew: false,
        isRepeated: false,
      })
      expect(await bob.shared.add(queue, { ...sent, body: 'm', id: '1' })).toEqual({
        id: '1',
        isNew: false,
        isTaken: true,
      })
      await bob.shared.drop('q')
      await expect(ada.shared.add(queue, { ...sent, id: '3', body: 'm' })).rejects.toMatchObject({
        code: 'storage_missing',
      })
    })

    it('adds a message only if both its fingerprint and its key are new, and otherwise records neither', async () => {
      const [ada, bob] = [open('Ada'), open('Bob')]
      const queue = await define(ada)
      const add = ({ shared }: PostgresQueueStorage, id: string, text: string, key: string) =>
        shared.add(queue, {
          ...sent,
          id,
          body: id,
          fingerprint: { text, seconds: 60 },
          repeatKey: { text: key, seconds: 60 },
        })
      expect(await add(ada, '1', 'a', 'k1')).toEqual({ id: '1', isNew: true })
      const isRepeated = { id: '1', isNew: false, isRepeated: true }
      expect(await add(bob, '2', 'b', 'k1')).toEqual(isRepeated)
      expect(await add(bob, '3', 'a', 'k3')).toEqual({ ...isRepeated, isRepeated: false })
      expect(await add(bob, '4', 'b', 'k3')).toEqual({ id: '4', isNew: true })
      const both = await Promise.all(
        [ada, bob, ada, bob].map((storage, n) => add(storage, `5${n}`, `c${n % 2}`, 'k5')),
      )
      expect(both.filter(({ isNew }) => isNew)).toHaveLength(1)
      expect(await bodies(ada, queue)).toHaveLength(3)
    })

    it('gives subscribers the topics that their patterns match', async () => {
      const ada = open('Ada')
      const queue = await define(ada)
      const topics = ['a', 'ab', 'a.b', 'a.b.c', 'b.a', 'a+b', 'a.(b)', 'x.y.a']
      for (const topic of topics)
        await ada.shared.add(queue, { ...sent, id: topic, topic, body: topic })
      for (const pattern of [
        'a',
        'a*',
        '*',
        '#',
        'a.*',
        'a.#',
        '#.a',
        '*.b.*',
        'a+b',
        'a.(b)',
        'a.#.c',
        '*.*',
      ]) {
        const request = { ...any, consumer: undefined, topics: [pattern] }
        const { token, messages } = await ada.shared.fetch(queue, request)
        const taken = messages.map(({ body }) => body)
        expect(taken, pattern).toEqual(topics.filter((topic) => matchesTopicGlob(pattern, topic)))
        await ada.shared.giveBack(queue, token, taken)
      }
    })
  })
})

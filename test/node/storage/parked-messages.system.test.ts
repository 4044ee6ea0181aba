/** Parking a message behind its order key must change neither what is delivered, nor when. */
import * as fc from 'fast-check'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { sampled, sampleOf } from '../../support/sampled.ts'
import { FIRST_SEED } from '../../support/sweeps.ts'
import { type KeyedStore, openKeyedStore } from './keyed-store.ts'
import { createPostgresServer, isPostgresNeeded, type PostgresServer } from './postgres-server.ts'

const KINDS = [
  ['plain', {}],
  ['fair', { keyLimits: { inFlight: null, perSecond: null } }],
] as const

/** The messages that may be delivered, as a search without parking finds them. */
const DELIVERABLE = `
  SELECT name FROM mpreg.message c
  WHERE due IS NULL AND died IS NULL AND (attempt > 0 OR NOT EXISTS (
    SELECT FROM mpreg.message e
    WHERE e.key = c.key AND died IS NULL
      AND (attempt > 0 OR due IS NULL AND (-e.rank, e.id) < (-c.rank, c.id))))
  ORDER BY rank DESC, id`
const STRANDED = `
  SELECT name FROM mpreg.message
  WHERE is_parked AND attempt = 0 AND name = ANY (ARRAY(${DELIVERABLE}))
    AND key NOT IN (SELECT key FROM mpreg.key_change)`
const MOVE = { move: 'm', ids: undefined, idEnd: '', sentUntil: 1e10 }

async function drain(rig: KeyedStore): Promise<string[]> {
  const handled: string[] = []
  for (let [id] = await rig.take(1); id !== undefined; [id] = await rig.take(1)) {
    handled.push(id)
    await rig.acknowledge(id)
  }
  return handled
}

/** Returns what one node can do to the queue. A number varies each operation. */
function operationsOf(rig: KeyedStore, node: string) {
  const { query, queue } = rig
  const store = rig.newStore()
  const held: string[] = []
  let sent = 0
  const send = (n: number, more: object) =>
    Promise.all(
      Array.from({ length: 1 + (n % 7) }, () =>
        rig.add(`${node}-${sent++}`, ['a', 'b', 'a', 'c', null][n % 5] ?? null, more),
      ),
    )
  const settle = (how: (id: string) => Promise<unknown>) => () =>
    Promise.all(held.splice(0, 1).map(how))
  async function take(n: number): Promise<string[]> {
    const taken = await rig.take(1 + (n % 9), {}, store)
    held.push(...taken)
    return taken
  }
  const others: ((n: number) => Promise<unknown>)[] = [
    (n) => send(n, {}),
    (n) => send(n, { rank: (n % 3) - 1 }),
    (n) => send(n, { delaySeconds: 1e-6 }),
    () => Promise.all(held.splice(0).map(rig.acknowledge)),
    settle(rig.acknowledge),
    settle((id) => rig.fail(id, { delaySeconds: 1e-6 })),
    settle((id) => rig.fail(id, { requeue: false })),
    settle((id) => store.release(queue, rig.claim(id))),
    () => store.sweep(),
    () => store.redrive(queue, 2, undefined),
    async (n) =>
      store.settleReserved(queue, 'm', await store.reserve(queue, n % 9, MOVE, 600), n % 2 > 0),
    (n) =>
      query(`DELETE FROM mpreg.message WHERE id = ANY (ARRAY(
        SELECT id FROM mpreg.message WHERE consumers IS NULL AND id % 3 <> ${n % 4}
        FOR UPDATE SKIP LOCKED))`),
  ]
  return { take, others }
}

const stepsOf = (seed: number, numRuns: number) =>
  fc.sample(fc.noBias(fc.tuple(fc.nat(15), fc.nat(9_999))), { seed, numRuns })

describe.runIf(isPostgresNeeded)('parked messages', { timeout: 300_000 }, () => {
  let server: PostgresServer
  beforeAll(async () => {
    server = await createPostgresServer()
    await server.start()
  })
  afterAll(() => server.dispose())

  it.each(sampleOf(KINDS))('keep their place in a %s queue', async (_, kind) => {
    const rig = await openKeyedStore(server.url, kind)
    const { others, take } = operationsOf(rig, 'n')
    let parked = 0
    for (const [which, n] of await stepsOf(1, 800)) {
      await others[which]?.(n)
      if (which < others.length) continue
      const next = await rig.query<{ name: string }>(`${DELIVERABLE} LIMIT ${1 + (n % 9)}`)
      expect(await take(n)).toEqual(next.map(({ name }) => name))
      parked += (await rig.query('SELECT FROM mpreg.message WHERE is_parked')).length
    }
    expect(parked).toBeGreaterThan(200)
  })

  it('are never stranded by nodes that work at the same time', async () => {
    const rig = await openKeyedStore(server.url)
    const nodes = [1, 2, 3, 4].map(async (seed) => {
      const { others, take } = operationsOf(rig, `${seed}`)
      for (const [which, n] of await stepsOf(FIRST_SEED + seed, sampled(300))) {
        await (others[which] ?? take)(n)
        expect(await rig.query(STRANDED)).toEqual([])
      }
    })
    await Promise.all(nodes)
  })

  it.each(['READ COMMITTED', 'REPEATABLE READ'])(
    'hold nothing up in an open transaction at %s, and follow when it commits',
    async (level) => {
      const rig = await openKeyedStore(server.url)
      const application = await rig.session()
      await rig.query(rig.insert('early', 3, "'a'"))
      await application.query(`CREATE ROLE "${level}"; GRANT USAGE ON SCHEMA mpreg TO "${level}"`)
      await application.query(`BEGIN ISOLATION LEVEL ${level}; ${rig.insert('late', 3, "'a'")}`)
      expect(await drain(rig)).toEqual(['early1', 'early2', 'early3'])
      // The user that commits has no rights on the tables.
      await application.query(`SET ROLE "${level}"; COMMIT`)
      expect(await drain(rig)).toEqual(['late1', 'late2', 'late3'])
    },
  )

  it.each([
    ['COMMIT', ['m4']],
    ['ROLLBACK', ['m3', 'm4']],
  ])('follow when a transaction that deletes the first one ends with %s', async (end, rest) => {
    const rig = await openKeyedStore(server.url)
    const application = await rig.session()
    await rig.query(rig.insert('m', 4, "'a'"))
    await application.query("BEGIN; DELETE FROM mpreg.message WHERE name = 'm3'")
    expect(await drain(rig)).toEqual(['m1', 'm2'])
    await rig.store.sweep()
    await application.query(end)
    expect((await rig.store.sweep()).ready).toEqual([rig.queue])
    expect(await drain(rig)).toEqual(rest)
    expect(await rig.query('SELECT FROM mpreg.key_change')).toEqual([])
  })

  it.each(KINDS)(
    'overtake unwanted messages, and follow expired ones, in a %s queue',
    async (_, kind) => {
      const rig = await openKeyedStore(server.url, kind)
      await rig.query(rig.insert('old', 3, "'a'"))
      for (const id of ['1', '2', '3']) await rig.add(id, 'a', { topic: 'wanted' })
      expect(await rig.take(9, { topics: ['wanted'] })).toEqual(['1'])
      await rig.fail('1')
      expect(await rig.take(9, { topics: ['wanted'] })).toEqual(['1'])
      await rig.acknowledge('1')
      await rig.query("UPDATE mpreg.message SET sent = now() - interval '1 h' WHERE topic = 't'")
      await rig.store.expire(rig.queue, 3_600)
      expect(await rig.take(9, { lifetimeSeconds: 3_600 })).toEqual(['2'])
    },
  )
})

/** Statements that meet parked messages must not overlook the others. */
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { openKeyedStore } from './keyed-store.ts'
import { createPostgresServer, isPostgresNeeded, type PostgresServer } from './postgres-server.ts'

describe.runIf(isPostgresNeeded)('in PostgreSQL', () => {
  let server: PostgresServer
  beforeAll(async () => {
    server = await createPostgresServer()
    await server.start()
  })
  afterAll(() => server.dispose())

  it.each([
    ['an acknowledgement', 1],
    ['a deletion', 0],
  ])('a purge removes the message that %s is unparking', async (_, attempt) => {
    const rig = await openKeyedStore(server.url)
    const other = await rig.session()
    await rig.query(rig.insert('m', 4, "'a'"))
    await rig.query("DELETE FROM mpreg.message WHERE name = 'm1'")
    await rig.query(`UPDATE mpreg.message SET attempt = ${attempt} WHERE name = 'm2'`)
    await other.query(
      "BEGIN; DELETE FROM mpreg.message WHERE name = 'm2'; SET CONSTRAINTS ALL IMMEDIATE",
    )
    const ended = vi.fn()
    const purging = rig.store.purge(rig.queue).finally(ended)
    const waiting = () => rig.query('SELECT FROM pg_locks WHERE NOT granted')
    await vi.waitUntil(async () => (await waiting()).length + ended.mock.calls.length, 30_000)
    await other.query('COMMIT')
    expect(await purging).toBe(2)
  })

  it.each(['acknowledges', 'inserts'])(
    'a first fetch that also %s goes on parking',
    async (too) => {
      const rig = await openKeyedStore(server.url)
      await rig.add('plain', null)
      expect(await rig.take(1)).toEqual(['plain'])
      const other = await rig.session()
      await other.query(
        `BEGIN ISOLATION LEVEL REPEATABLE READ; ${rig.insert('m', 1_100, "'a'")}; COMMIT`,
      )
      expect(await rig.take(1, {}, rig.newStore())).toEqual(['m1'])
      await rig.query(rig.insert('behind', 1, 'NULL'))
      const message = { id: 'new', body: 'new', key: null, topic: 't', rank: 0, delaySeconds: 0 }
      const limits = { deliveriesMax: 1, pulledSeconds: 60, pushedSeconds: 60 }
      const [taken] = await Promise.all([
        rig.take(1),
        too === 'inserts'
          ? rig.store.add(rig.queue, { ...message, ...limits, fingerprint: undefined }, true)
          : rig.acknowledge('plain'),
      ])
      expect(taken).toEqual(['behind1'])
    },
  )
})

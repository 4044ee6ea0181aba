/** Counts the pages that PostgreSQL reads to send, fetch and acknowledge one message. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { sampled, sampleOf } from '../../support/sampled.ts'
import { type KeyedStore, openKeyedStore } from './keyed-store.ts'
import { createPostgresServer, isPostgresNeeded, type PostgresServer } from './postgres-server.ts'

const FAIR = { keyLimits: { inFlight: null, perSecond: null } }
const AT_RATE = { perSecond: 1e6 }

/** The first round also makes plans, and marks the index entries of dead rows. */
async function secondOf(rig: KeyedStore, round: () => Promise<void>): Promise<number> {
  await rig.pagesOf(round)
  return rig.pagesOf(round)
}

function pagesOfOther(rig: KeyedStore, key: string | null): Promise<number> {
  return secondOf(rig, async () => {
    await rig.add('other', key)
    expect(await rig.take(16)).toEqual(['other'])
    await rig.acknowledge('other')
  })
}

describe.runIf(isPostgresNeeded)('the cost of a message', { timeout: 300_000 }, () => {
  let server: PostgresServer
  beforeAll(async () => {
    server = await createPostgresServer({ settings: ['autovacuum=off'] })
    await server.start()
  })
  afterAll(() => server.dispose())

  it.each([
    [sampled(100_000), 'plain', {}],
    [5_000, 'fair', FAIR],
    [5_000, 'rate-limited', AT_RATE],
  ])('at most doubles behind %i of one key in a %s queue', async (count, _, kind) => {
    const rig = await openKeyedStore(server.url, kind)
    await rig.query(rig.insert('hot', 100, "'hot'"))
    let held = 1
    expect(await rig.take(16)).toEqual(['hot1'])
    const measure = async () => ({
      keyed: await pagesOfOther(rig, 'cold'),
      keyless: await pagesOfOther(rig, null),
      flooded: await secondOf(rig, async () => {
        await rig.add(`last${held}`, 'hot')
        await rig.acknowledge(`hot${held}`)
        expect(await rig.take(16)).toEqual([`hot${++held}`])
      }),
    })
    const few = await measure()
    for (let sent = 0; sent < count; sent += 1_000)
      await rig.query(rig.insert(`${sent}-`, 1_000, "'hot'"))
    const many = await measure()
    for (const name of ['keyed', 'keyless', 'flooded'] as const)
      expect.soft(many[name], name).toBeLessThanOrEqual(2 * few[name])
  })

  describe.each(
    sampleOf([
      ['plain', {}],
      ['fair', FAIR],
      ['rate-limited', AT_RATE],
    ] as const),
  )('in a %s queue', (_, kind) => {
    it('at most doubles with 2,500 keys that wait for a retry, or that are free', async () => {
      const rig = await openKeyedStore(server.url, kind)
      async function pagesBehind(keys: number): Promise<number> {
        await rig.query(rig.insert(`first${keys}-`, keys, `'${keys}-' || n`, "now() + '1 day'"))
        await rig.query('UPDATE mpreg.message SET attempt = 1 WHERE due IS NOT NULL')
        await rig.query(rig.insert(`second${keys}-`, keys, `'${keys}-' || n`))
        return pagesOfOther(rig, 'cold')
      }
      const few = await pagesBehind(100)
      const many = await pagesBehind(2_500)
      await rig.query(rig.insert('free', 2_500, "'free' || n"))
      let next = 0
      const free = await secondOf(rig, async () =>
        expect(await rig.take(1)).toEqual([`free${++next}`]),
      )
      expect(Math.max(many, free)).toBeLessThanOrEqual(2 * few)
    })
  })

  it('at most doubles behind 2,500 delayed messages of one key that have become due', async () => {
    const rig = await openKeyedStore(server.url)
    await rig.add('head', 'hot')
    await rig.take(1)
    async function pagesBehind(count: number): Promise<number> {
      await rig.query(rig.insert(`${count}-`, count, "'hot'", 'now()'))
      for (let due = count; due > 0; due -= 1_000) await rig.store.sweep()
      return pagesOfOther(rig, null)
    }
    const few = await pagesBehind(100)
    expect(await pagesBehind(2_500)).toBeLessThanOrEqual(2 * few)
  })
})

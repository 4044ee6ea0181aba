import { describe, expect, it } from 'vitest'
import { createVirtualEnv } from '../../../core/base/index.ts'
import { RawJson } from '../../../core/wire/index.ts'
import { createMemoryData, openMemoryStorage } from '../../../jobs/storage/index.ts'
import { CACHE_LEVELS } from '../../wire/index.ts'
import { cacheKeyOf, keyText } from '../keys.ts'
import { CacheLevels, NO_METADATA, ORDINARY } from '../levels.ts'
import type { Copies, Found } from './copies.ts'
import type { Copy } from './copy.ts'
import { MemoryCopies } from './memory-copies.ts'
import { StoredCopies, type StoredCopiesLimits } from './stored-copies.ts'

const LEVELS = new Set(CACHE_LEVELS)
const [ADA, BOB] = ['ws://ada:1', 'ws://bob:1']
const LARGE = 'x'.repeat(5_000)

function copyOf(
  identifier: string,
  value: unknown,
  writtenAt: number,
  more: Partial<Copy> = {},
): Copy {
  const key = cacheKeyOf({ namespace: 'n', identifier, tags: ['t'] })
  const json = value === undefined ? undefined : new RawJson(JSON.stringify(value))
  return {
    key,
    value: json,
    metadata: { ...NO_METADATA, created_by: 'oak' },
    writtenAt,
    clock: { [ADA]: 1 },
    writer: ADA,
    ...more,
  }
}
const text = (identifier: string): string => keyText(cacheKeyOf({ namespace: 'n', identifier }))

/** Creates a node that can be restarted with the same storage. */
function created(limits: Partial<StoredCopiesLimits> = {}) {
  const virtual = createVirtualEnv({ seed: 1, startWall: 1_000 })
  let aheadSeconds = 0
  const clock = { ...virtual.clock, wall: () => virtual.clock.wall() + aheadSeconds }
  const env = { ...virtual, clock }
  /** Shifts the host's clock by the given number of seconds. */
  const setClock = (seconds: number): void => {
    aheadSeconds += seconds
  }
  const data = createMemoryData()
  const storage = openMemoryStorage(data)
  const calls: string[] = []
  const disk = { isFull: false }
  const keys = new Proxy(storage.keys, {
    get(target, method: 'get') {
      return (namespace: string, ...rest: [string, number]) => {
        calls.push(`${method} ${namespace}`)
        if (disk.isFull && (method as string) === 'put')
          return Promise.reject(new Error('the disk is full'))
        return target[method](namespace, ...rest)
      }
    },
  })
  async function started(): Promise<Copies> {
    const copies = new StoredCopies(
      {
        env,
        memory: new MemoryCopies(env, 100_000),
        nodeId: () => ADA,
        storage: () => ({ keys }),
      },
      { bytesMax: 1_000_000, indexBytesMax: 1_000_000, tombstoneSeconds: 100, ...limits },
    )
    await copies.start()
    return copies
  }
  const rows = () => [...data.keys].map(([namespace, entries]) => [namespace, entries.size])
  return { env, calls, disk, rows, setClock, started }
}
const valueIn = (found: Found | undefined): unknown => found?.copy.value?.parse()

describe('copies in storage', () => {
  it('survive a restart, which does not load the large ones', async () => {
    const { calls, env, started } = created()
    const before = await started()
    const copies = [
      copyOf('small', 1, 5, { bornMs: -995_000 }),
      copyOf('large', LARGE, 5, { clock: { [ADA]: 2, [BOB]: 1 }, bornMs: -995_000 }),
    ]
    for (const copy of copies) expect(await before.keep(copy, LEVELS)).toBe('stored')
    await before.stop()
    await env.advance(60_000)
    calls.length = 0
    const after = await started()
    expect(after.downMs).toBe(60_000)
    expect(after.statistics()).toMatchObject({ entries: 0, storedEntries: 2 })
    expect(calls.filter((call) => call.endsWith('values'))).toEqual([])
    for (const copy of copies) {
      const { identifier } = copy.key
      expect(await after.find(text(identifier), LEVELS)).toEqual({
        copy,
        level: 'L2',
        receivedMs: 0,
        accesses: 1,
      })
      expect(await after.find(text(identifier), LEVELS)).toMatchObject({
        copy,
        level: 'L1',
        receivedMs: 0,
      })
    }
  })

  it.each([
    ['two hours ahead', 7_200],
    ['two hours back', -7_200],
    ['a year ahead', 31_536_000],
    ['a year back', -31_536_000],
  ])('keep their TTL if the clock was set %s before a restart', async (_how, seconds) => {
    const { env, setClock, started } = created()
    setClock(100_000_000)
    const metadata = { ...NO_METADATA, ttl_seconds: 100 }
    const written = (identifier: string) =>
      copyOf(identifier, 1, env.clock.wall(), { metadata, bornMs: env.clock.monotonic() })
    const before = await started()
    await before.keep(written('a'), LEVELS)
    setClock(seconds)
    await before.keep(written('b'), LEVELS)
    await env.advance(50_000)
    await before.stop()
    await env.advance(40_000)
    const after = await started()
    const values = async () => [
      valueIn(await after.find(text('a'), LEVELS)),
      valueIn(await after.find(text('b'), LEVELS)),
    ]
    expect(await values()).toEqual([1, 1])
    await env.advance(11_000)
    expect(await values()).toEqual([undefined, undefined])
    await after.stop()
  })

  it.each([7_200, 86_400, 31_536_000])(
    'are replaced by writes after a restart, even if the clock was %s s ahead before',
    async (seconds) => {
      const { env, setClock, started } = created()
      const key = cacheKeyOf({ namespace: 'n', identifier: 'a' })
      const levelsOf = (copies: Copies) =>
        new CacheLevels({ env, nodeId: () => ADA, copies, others: () => undefined })
      setClock(seconds)
      const before = await started()
      await levelsOf(before).write(key, new RawJson('"then"'), NO_METADATA, ORDINARY)
      await before.stop()
      setClock(-seconds)
      const after = await started()
      await levelsOf(after).write(key, new RawJson('"now"'), NO_METADATA, ORDINARY)
      expect(valueIn(await after.find(text('a'), LEVELS))).toBe('now')
      await after.stop()
      expect(valueIn(await (await started()).find(text('a'), LEVELS))).toBe('now')
    },
  )

  it('never replace newer ones, and deleted entries stay deleted', async () => {
    const { started } = created()
    const before = await started()
    await before.keep(copyOf('a', 2, 5), LEVELS)
    await before.keep(copyOf('b', 2, 5), LEVELS)
    await before.keep(copyOf('b', undefined, 6), LEVELS)
    const after = await started()
    expect(await after.keep(copyOf('a', 1, 4), LEVELS, BOB)).toBe('older')
    expect(await after.keep(copyOf('b', 2, 5), LEVELS, BOB)).toBe('older')
    expect([
      valueIn(await after.find(text('a'), LEVELS)),
      await after.find(text('b'), LEVELS),
    ]).toEqual([2, undefined])
    expect(await after.keep(copyOf('a', LARGE, 7), LEVELS, BOB)).toBe('stored')
    expect(await after.keep(copyOf('a', 3, 8), LEVELS, BOB)).toBe('stored')
    expect(valueIn(await (await started()).find(text('a'), LEVELS))).toBe(3)
  })

  it('outlive the copies in memory, and have their own limit', async () => {
    const { rows, started } = created({ bytesMax: 200_000 })
    const copies = await started()
    for (let n = 0; n < 100; n++) await copies.keep(copyOf(`${n}`, LARGE + n, 5), LEVELS)
    const { entries, storedEntries } = copies.statistics()
    expect([entries < 20, storedEntries > 30, storedEntries < 40]).toEqual([true, true, true])
    expect(valueIn(await copies.find(text('70'), LEVELS))).toBe(`${LARGE}70`)
    await copies.stop()
    expect(rows()).toEqual(
      expect.arrayContaining([
        ['mpreg:cache.l2', storedEntries],
        ['mpreg:cache.l2.values', storedEntries],
      ]),
    )
  })

  it('are removed with the entry that they depend on, whether or not they are in memory', async () => {
    const { rows, started } = created()
    const before = await started()
    const metadata = {
      ...NO_METADATA,
      dependencies: [cacheKeyOf({ namespace: 'n', identifier: 'user' })],
    }
    await before.keep(copyOf('user', 1, 5), LEVELS)
    await before.keep(copyOf('page', 1, 5, { metadata }), LEVELS)
    await before.keep(copyOf('other', 1, 5), LEVELS)
    const after = await started()
    await after.find(text('user'), LEVELS)
    expect(await after.drop(({ key }) => key.identifier === 'user', BOB)).toBe(2)
    expect([
      await after.find(text('user'), LEVELS),
      await after.find(text('page'), LEVELS),
    ]).toEqual([undefined, undefined])
    expect(after.statistics().storedEntries).toBe(1)
    expect(rows()).toContainEqual(['mpreg:cache.l2', 1])
  })

  it('may fail to be written, in which case the value stays in memory and no older value returns', async () => {
    const { disk, started } = created()
    const before = await started()
    await before.keep(copyOf('a', 1, 5), LEVELS)
    disk.isFull = true
    expect([
      await before.keep(copyOf('a', 2, 6), LEVELS),
      valueIn(await before.find(text('a'), LEVELS)),
    ]).toEqual(['stored', 2])
    disk.isFull = false
    expect(await (await started()).find(text('a'), LEVELS)).toBeUndefined()
  })

  it('expire', async () => {
    const { env, rows, started } = created()
    const copies = await started()
    await copies.keep(
      copyOf('a', 1, 1_000, { metadata: { ...NO_METADATA, ttl_seconds: 5 } }),
      LEVELS,
    )
    await env.advance(4_000)
    expect(valueIn(await (await started()).find(text('a'), LEVELS))).toBe(1)
    await env.advance(4_000)
    expect([await copies.find(text('a'), LEVELS), copies.statistics().storedEntries]).toEqual([
      undefined,
      0,
    ])
    expect(rows()).toContainEqual(['mpreg:cache.l2', 0])
  })
})

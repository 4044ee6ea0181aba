/** Tests how long entries live when the system clock of a host is changed. */
import { describe, expect, it } from 'vitest'
import { simulateCaches } from '../support/simulated-caches.ts'

const HOUR = 3_600
const TTL = 100

describe.each([
  ['two hours', 2 * HOUR],
  ['a day', 24 * HOUR],
  ['a year', 365 * 24 * HOUR],
])('the time to live of an entry when a clock is changed by %s', (_name, seconds) => {
  it.each([
    ['ahead', seconds],
    ['back', -seconds],
  ])('is unaffected (%s)', async (_direction, jump) => {
    const caches = simulateCaches({ nodes: 2, members: () => [] })
    const { time } = caches
    const [set, other] = [caches.node(0).cache, caches.node(1).cache]
    const settled = async <T>(work: Promise<T>): Promise<T> => {
      await time.advance(2_000)
      return work
    }
    const loaded = (from: typeof set, key: string) =>
      settled(from.fetch(key, () => 'loaded again', { ttlSeconds: TTL }))

    await time.advance(60_000)
    const startedMs = time.clock.monotonic()
    await set.put('n:before', 1, { ttlSeconds: TTL })
    await settled(set.fetch('n:loaded', () => 1, { ttlSeconds: TTL }))
    await set.put('n:forever', 1)
    caches.skew(0, jump)
    await set.put('n:after', 1, { ttlSeconds: TTL })
    await other.put('n:other', 1, { ttlSeconds: TTL })
    const read = async (from: typeof set) => {
      const keys = ['n:before', 'n:after', 'n:other', 'n:forever']
      return settled(Promise.all(keys.map((key) => from.get(key))))
    }
    await time.advance(1_000)
    expect([await read(set), await read(other)]).toEqual(Array(2).fill([1, 1, 1, 1]))

    await time.advance(startedMs + 90_000 - time.clock.monotonic())
    expect([await read(set), await read(other)]).toEqual(Array(2).fill([1, 1, 1, 1]))
    expect(await loaded(set, 'n:loaded')).toBe(1)

    await time.advance(startedMs + 104_000 - time.clock.monotonic())
    const gone = [undefined, undefined, undefined, 1]
    expect([await read(set), await read(other)]).toEqual(Array(2).fill(gone))
    expect(await loaded(set, 'n:loaded')).toBe('loaded again')
  })
})

/** Tests which write wins after the clock of a host was far ahead and has been corrected. */
import { describe, expect, it } from 'vitest'
import { simulateCaches } from '../support/simulated-caches.ts'

const HOUR = 3_600

describe.each([
  ['two hours', 2 * HOUR],
  ['a day', 24 * HOUR],
  ['a year', 365 * 24 * HOUR],
])('a write after a clock was %s ahead', (_name, seconds) => {
  async function written() {
    const caches = simulateCaches({ nodes: 5, members: () => [] })
    const { time } = caches
    const nodes = [0, 1, 2, 3, 4].map((index) => caches.node(index))
    const settled = async <T>(work: Promise<T>): Promise<T> => {
      await time.advance(2_000)
      return work
    }
    const readAll = (key: string) => settled(Promise.all(nodes.map(({ cache }) => cache.get(key))))
    caches.skew(0, seconds)
    await time.advance(60_000)
    await settled(caches.node(0).cache.put('n:a', 'from then'))
    caches.skew(0, -seconds)
    const holdsNothing = nodes.find(({ copies }) => copies.peek('n:a:v1.0.0') === undefined)
    if (holdsNothing === undefined) throw new Error('every node has a copy')
    return { caches, time, settled, readAll, other: holdsNothing.cache }
  }

  it('wins on every node, even if the writer has not seen the previous value', async () => {
    const { other, readAll, settled, time } = await written()
    await settled(other.put('n:a', 'later'))
    expect(await readAll('n:a')).toEqual(Array(5).fill('later'))
    await time.advance(2 * HOUR * 1000)
    expect(await readAll('n:a')).toEqual(Array(5).fill('later'))
  })

  it('also wins much later', async () => {
    const { other, readAll, settled, time } = await written()
    await time.advance(1.75 * HOUR * 1000)
    await settled(other.put('n:a', 'later'))
    expect(await readAll('n:a')).toEqual(Array(5).fill('later'))
  })

  it('is invalidated together with all older writes', async () => {
    const { other, readAll, settled } = await written()
    await settled(other.invalidate('n'))
    expect(await readAll('n:a')).toEqual(Array(5).fill(undefined))
  })

  it('reaches nodes that were unreachable at the time', async () => {
    const { caches, readAll, settled, time } = await written()
    await settled(caches.node(0).cache.put('n:b', 'before'))
    await readAll('n:b')
    caches.partition([0])
    await time.advance(5_000)
    await settled(caches.node(0).cache.put('n:b', 'meanwhile'))
    caches.heal()
    await time.advance(120_000)
    expect(await readAll('n:b')).toEqual(Array(5).fill('meanwhile'))
  })
})
